//! The API keys that a worker has seen. Each worker has a cache of its own, so nothing is locked.

use std::cell::RefCell;
use std::sync::Arc;

use foldhash::HashMap;
use smallvec::SmallVec;

use super::keys::enrollment::{Enrollment, Holder, NotEnrolled};
use super::keys::key_access::KeyAccess;
use super::registry::PlanRegistry;
use turnpike_model::id::{ApiId, StageName};

/// Maximum number of keys that a worker remembers. A key counts once for each stage.
const MAX_KEYS: usize = 200_000;
/// Number of keys up to which those whose access was revoked may stay. They hold the state of their
/// plans, deleted ones too.
const MIN_KEYS: usize = 64;

/// One worker's cache of what API keys may do, by their values.
pub struct KeyCache {
    registry: PlanRegistry,
    known: RefCell<Known>,
    enrollment: Enrollment,
}

/// An API, a stage and a key's value. The usual ones are stored inside the table, because with many
/// keys, each further pointer is a cache miss.
type Name = SmallVec<u8, 64>;

/// What keys may do.
struct Known {
    keys: HashMap<Name, Arc<KeyAccess>>,
    /// Number of keys at which room is made before another one is added.
    limit: usize,
}

impl KeyCache {
    /// An empty cache.
    pub fn new(registry: PlanRegistry) -> Self {
        let known = RefCell::new(Known { keys: HashMap::default(), limit: MIN_KEYS });
        Self { registry, known, enrollment: Enrollment::default() }
    }

    /// The access of a token holder's key. A new holder is enrolled first, if a plan allows it.
    pub(crate) async fn access_of_holder(
        &self,
        holder: Holder<'_>,
    ) -> Result<Arc<KeyAccess>, NotEnrolled> {
        let access = || self.access(holder.value.stored(), holder.api, holder.stage);
        if let Some(access) = access()? {
            return Ok(access);
        }
        Box::pin(self.enrollment.enroll(self.registry.ledger(), holder)).await?;
        // The key is missing only if an operator has changed it at this moment.
        access()?.ok_or(NotEnrolled::Busy)
    }

    /// What the key with this value may do at a stage; none if it has no access to it.
    pub fn access(
        &self,
        value: &str,
        api: &ApiId,
        stage: &StageName,
    ) -> Result<Option<Arc<KeyAccess>>, turnpike_catalog::Error> {
        let mut known = self.known.borrow_mut();
        let mut name = Name::new();
        // Neither an API's ID nor a stage's name contains a slash.
        for part in [api.as_str(), "/", stage.as_str(), "/", value] {
            name.extend_from_slice_copy(part.as_bytes());
        }
        if let Some(found) = known.keys.get(&name).filter(|found| found.is_current()) {
            return Ok(Some(Arc::clone(found)));
        }
        let access = self.registry.look_up(value, api, stage)?;
        let Some(access) = access else { return Ok(None) };
        if known.keys.len() >= known.limit && !known.keys.contains_key(&name) {
            known.make_room();
        }
        known.keys.insert(name, Arc::clone(&access));
        Ok(Some(access))
    }
}

impl Known {
    /// Removes the keys whose access has been revoked, and others at random if that is not enough.
    fn make_room(&mut self) {
        let mut room = 0..MAX_KEYS / 8 * 7;
        self.keys.retain(|_, access| access.is_current() && room.next().is_some());
        self.limit = next_limit(self.keys.len());
    }
}

/// The limit after room was made: twice the keys that are left, so that looking at all of them
/// costs each new key little.
fn next_limit(left: usize) -> usize {
    (2 * left).clamp(MIN_KEYS, MAX_KEYS)
}
