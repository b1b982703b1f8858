//! Stacks in the catalog. Templates, properties and outputs may have secrets, and are sealed.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::atomic::{AtomicI64, AtomicU32, Ordering};
use std::time::Duration;

use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::definition::Definition;
use crate::stack::{Event, Link, Output, Resource, Stack, last_part};
use turnpike_catalog::migrations::convert_stack_resource;
use turnpike_catalog::{Catalog, Document, Edit, Key, Prefix, Sealed, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_model::arn;
use turnpike_observe::clock::{Clock, rfc3339_millis};
use turnpike_observe::tasks::next_turn;

/// A wait looks again after this time even if nothing has changed: deadlines pass, leaders change.
const TICK: Duration = Duration::from_secs(1);
/// Minimum time between two looks of a wait, however many commits there are.
const REST: Duration = Duration::from_millis(10);
/// Maximum time by which an event may be ahead of the clock, in milliseconds.
const MAX_LEAD: i64 = 1000;
/// Longer secrets are compressed, in bytes.
const MAX_UNCOMPRESSED: usize = 4096;
/// The first byte of a compressed secret; JSON never has it.
const COMPRESSED: u8 = 0;

/// The catalog, as stacks use it.
#[derive(Clone)]
pub(crate) struct Store {
    pub(crate) catalog: Catalog,
    pub(crate) clock: Clock,
}

/// Where the parts of a stack are.
impl Stack {
    pub(crate) fn key(&self) -> Key<Self> {
        keys::stacks().key(self.id())
    }

    /// Newest first.
    pub(crate) fn events(&self) -> Prefix<Event> {
        keys::stack_parts(self.id(), "events")
    }

    pub(crate) fn resources(&self) -> Prefix<Sealed> {
        keys::stack_secrets(self.id(), "resources")
    }

    pub(crate) fn definitions(&self) -> Prefix<Sealed> {
        keys::stack_secrets(self.id(), "definitions")
    }

    /// What the steps of this phase have done.
    pub(crate) fn journal(&self) -> Prefix<Sealed> {
        keys::stack_secrets(self.id(), "journal")
    }

    /// What it has one of: `outputs`, `actor`, `drift`.
    pub(crate) fn secret(&self, name: &str) -> Key<Sealed> {
        keys::stack_secrets(self.id(), "own").key(name)
    }
}

impl Store {
    pub(crate) fn get<T: Document>(&self, key: &Key<T>) -> Result<Option<Stored<T>>, Error> {
        Ok(self.catalog.get(key)?)
    }

    /// All documents under a prefix, decoded outside the catalog's lock.
    pub(crate) fn list<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        Ok(self.catalog.values(prefix)?)
    }

    /// The names of all documents under a prefix.
    pub(crate) fn names<T: Document>(&self, prefix: &Prefix<T>) -> Vec<String> {
        let found = self.catalog.pick_all(prefix);
        found.iter().map(|document| document.name().to_owned()).collect()
    }

    pub(crate) async fn commit(&self, edit: Edit) -> Result<(), Error> {
        Ok(Box::pin(self.catalog.commit(edit)).await.map(drop)?)
    }

    /// A stack by its name or ARN. A deleted one is found only by its ARN.
    pub(crate) fn find(&self, name: &str) -> Result<Option<Stored<Stack>>, Error> {
        if name.starts_with("arn:") {
            let found = self.get::<Stack>(&keys::stacks().key(last_part(name)))?;
            return Ok(found.filter(|found| found.value.arn == name));
        }
        let link = self.get::<Link>(&keys::stack_names().key(name))?;
        link.map_or(Ok(None), |link| self.get(&keys::stacks().key(&link.value.0)))
    }

    /// The same, which must exist.
    pub(crate) fn stack(&self, name: &str) -> Result<Stored<Stack>, Error> {
        self.find(name)?
            .ok_or_else(|| Error::validation(format!("Stack with id {name} does not exist")))
    }

    /// The name by which [`Self::find`] finds the stack that a call in a region means.
    pub(crate) fn stored_name(&self, name: &str, region: &str) -> String {
        arn::stored_name(name, region, |name| {
            Some(self.find(name).ok()??.value.region().to_owned())
        })
    }

    pub(crate) fn seal(&self, value: &impl Serialize) -> Sealed {
        let text = serde_json::to_vec(value).expect("the maps of stacks have texts as keys");
        if text.len() <= MAX_UNCOMPRESSED {
            return self.catalog.seal(&text);
        }
        let mut bytes = vec![COMPRESSED];
        DeflateEncoder::new(&text[..], Compression::fast())
            .read_to_end(&mut bytes)
            .expect("memory takes everything");
        self.catalog.seal(&bytes)
    }

    pub(crate) fn unseal<T: DeserializeOwned>(&self, sealed: &Sealed) -> Result<T, Error> {
        let text = self.catalog.unseal(sealed).and_then(|bytes| {
            let [COMPRESSED, rest @ ..] = &bytes[..] else { return Some(bytes) };
            let mut text = Vec::new();
            DeflateDecoder::new(rest).read_to_end(&mut text).ok().map(|_| text)
        });
        text.and_then(|text| serde_json::from_slice(&text).ok()).ok_or_else(|| {
            Error::validation(
                "The stack cannot be decrypted: it was encrypted with a different cluster secret \
                 or encryption key.",
            )
        })
    }

    /// A sealed document.
    pub(crate) fn open<T: DeserializeOwned>(&self, key: &Key<Sealed>) -> Result<Option<T>, Error> {
        self.get(key)?.map(|found| self.unseal(&found.value)).transpose()
    }

    /// One of a stack's definitions, or of its change sets.
    pub(crate) fn find_definition(
        &self,
        stack: &Stack,
        id: &str,
    ) -> Result<Option<Definition>, Error> {
        self.open(&stack.definitions().key(id))
    }

    /// Empty for a stack that is in review or deleted.
    pub(crate) fn definition(&self, stack: &Stack) -> Result<Definition, Error> {
        let Some(id) = &stack.definition else { return Ok(Definition::default()) };
        self.find_definition(stack, id)?.ok_or(Error::Overtaken)
    }

    /// By logical ID.
    pub(crate) fn resources(&self, stack: &Stack) -> Result<BTreeMap<String, Resource>, Error> {
        let all = self.open_resources(stack, &self.list(&stack.resources())?)?;
        Ok(all.into_iter().map(|it| (it.name.clone(), it)).collect())
    }

    /// Opens some of the documents in [`Stack::resources`].
    pub(crate) fn open_resources(
        &self,
        stack: &Stack,
        sealed: &[Sealed],
    ) -> Result<Vec<Resource>, Error> {
        let definitions = LazyCell::new(|| {
            let ids = stack.definition.iter().chain(&stack.previous);
            let opened = ids.map(|id| self.open(&stack.definitions().key(id)).ok().flatten());
            opened.collect::<Option<Vec<Value>>>().unwrap_or_default()
        });
        let open = |sealed: &Sealed| {
            let mut resource = self.unseal(sealed)?;
            convert_stack_resource(&mut resource, || &definitions[..]);
            serde_json::from_value(resource).map_err(|error| {
                // The error's own message may quote a secret.
                tracing::error!(stack = stack.arn, kind = ?error.classify(), "a stack is damaged");
                Error::internal()
            })
        };
        sealed.iter().map(open).collect()
    }

    pub(crate) fn outputs(&self, stack: &Stack) -> Result<Vec<Output>, Error> {
        Ok(self.open(&stack.secret("outputs"))?.unwrap_or_default())
    }

    /// Adds the event that a resource, or the stack itself, has got its status.
    pub(crate) fn event(&self, stack: &Stack, resource: &Resource) -> Edit {
        // Ordered by the catalog's index, since the clocks of two nodes may differ.
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let index = self.catalog.read(|documents| documents.index());
        let place = format!("{:016x}{:08x}", !index, !COUNT.fetch_add(1, Ordering::Relaxed));
        let event = json!({
            "EventId": new_id(),
            "OperationId": Some(&stack.operation.id).filter(|id| !id.is_empty()),
            "LogicalResourceId": resource.name,
            "PhysicalResourceId": resource.id,
            "ResourceType": resource.kind,
            "Timestamp": rfc3339_millis(self.event_time()),
            "ResourceStatus": resource.status,
            "ResourceStatusReason": resource.reason,
            "ClientRequestToken": stack.operation.token,
        });
        Edit::new().put(&stack.events().key(&place), &Event(event))
    }

    /// The time of a new event. Clients sort events by time, so no two get the same millisecond.
    fn event_time(&self) -> i64 {
        static LAST: AtomicI64 = AtomicI64::new(0);
        let now = self.clock.millis();
        let next = |last: i64| if (now..now + MAX_LEAD).contains(&last) { last + 1 } else { now };
        let (Ok(last) | Err(last)) =
            LAST.try_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(next(last)));
        next(last)
    }

    /// Looks again after changes of the catalog, until something is found or fails.
    pub(crate) async fn until<T>(
        &self,
        mut look: impl FnMut() -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        loop {
            let mut changes = self.catalog.watch(self.catalog.read(|documents| documents.index()));
            if let Some(found) = look()? {
                return Ok(found);
            }
            if tokio::time::timeout_at(next_turn(TICK).deadline(), changes.next()).await.is_ok() {
                tokio::time::sleep(REST).await;
            }
        }
    }
}

/// A random UUID.
pub(crate) fn new_id() -> String {
    uuid::Uuid::new_v4().to_string()
}
