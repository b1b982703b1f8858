//! The responses of custom resources and the signals of wait conditions. They come without a
//! signature, to any node: who knows the URL of a mailbox may write to it.

use std::collections::BTreeMap;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::Stacks;
use crate::stack::{Stack, last_part};
use crate::template::{check_size, scalar};
use turnpike_catalog::{Edit, Key, Sealed, keys};
use turnpike_control::wire::Error;

/// What the paths of mailboxes begin with, on the admin address.
pub const SIGNAL_PATH: &str = "/_signals/";
/// Maximum size of a signal, in bytes.
pub const MAX_SIGNAL: usize = 4096;
/// Maximum number of signals in a mailbox.
pub(crate) const MAX_SIGNALS: usize = 100;

/// Signals by their `UniqueId`. The first of each counts.
pub(crate) type Signals = BTreeMap<String, Value>;

/// Where signals for a stack are kept.
pub(crate) struct Mailbox<'a> {
    stacks: &'a Stacks,
    key: Key<Sealed>,
    pub(crate) url: String,
}

impl<'a> Mailbox<'a> {
    /// The mailbox with this secret name.
    pub(crate) fn new(stacks: &'a Stacks, stack: &str, name: &str) -> Self {
        let key = keys::stack_secrets(stack, "signals")
            .key(&stacks.store.catalog.fingerprint(name.as_bytes()));
        Self { stacks, key, url: format!("http://{}{SIGNAL_PATH}{stack}/{name}", stacks.admin) }
    }

    /// The mailbox that a URL or a path names.
    pub(crate) fn at(stacks: &'a Stacks, url: &str) -> Self {
        Self::new(stacks, url.rsplit('/').nth(1).unwrap_or_default(), last_part(url))
    }

    /// The mailbox of `SignalResource` for a resource. No URL reaches it, since its name has a slash.
    pub(crate) fn of_resource(stacks: &'a Stacks, stack: &Stack, resource: &str) -> Self {
        Self::new(stacks, stack.id(), &format!("{}/{resource}", stack.operation.id))
    }

    /// `None` unless it is open.
    pub(crate) fn read(&self) -> Result<Option<Signals>, Error> {
        self.stacks.store.open(&self.key)
    }

    /// Lets it take signals, unless it does.
    pub(crate) fn open(&self) -> Result<Edit, Error> {
        let create = || Edit::new().create(&self.key, &self.stacks.store.seal(&Signals::new()));
        Ok(self.read()?.map_or_else(create, |_| Edit::new()))
    }

    pub(crate) fn close(&self) -> Edit {
        Edit::new().discard(&self.key)
    }

    pub(crate) async fn deliver(&self, signal: &Value) -> Result<(), Error> {
        let store = &self.stacks.store;
        // Each time that it is overtaken, another signal has been delivered.
        for _ in 0..=MAX_SIGNALS {
            let found = store.get(&self.key)?.ok_or_else(closed)?;
            let mut signals: Signals = store.unseal(&found.value)?;
            signals
                .entry(scalar(&signal["UniqueId"]).unwrap_or_default())
                .or_insert_with(|| signal.clone());
            if signals.len() > MAX_SIGNALS {
                break;
            }
            match store.commit(Edit::new().update(&self.key, &found, &store.seal(&signals))).await {
                Err(Error::Overtaken) => store.catalog.fresh().await?,
                result => return result,
            }
        }
        Err(Error::validation(format!("A resource can receive at most {MAX_SIGNALS} signals.")))
    }
}

fn closed() -> Error {
    Error::access_denied("No resource is waiting for a signal at this URL.")
}

impl Stacks {
    /// Takes the JSON that was put to a path below [`SIGNAL_PATH`].
    pub fn signal<'a>(
        &'a self,
        path: &'a str,
        body: &'a [u8],
    ) -> LocalBoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            // Who doesn't even know a stack costs the cluster nothing.
            self.store
                .get::<Stack>(&keys::stacks().key(path.rsplit('/').nth(1).unwrap_or_default()))?
                .ok_or_else(closed)?;
            self.store.catalog.fresh().await?;
            let signal: Value = serde_json::from_slice(body).unwrap_or_default();
            if !signal["Status"].is_string() || check_size(&signal).is_err() {
                return Err(Error::bad_request("A signal must be a JSON object with a Status."));
            }
            Mailbox::at(self, path).deliver(&signal).await
        })
    }
}
