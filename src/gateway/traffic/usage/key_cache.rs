//! The API keys that a worker has seen. Each worker has a cache of its own, so nothing is locked.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use super::enrollment::{Enrollment, Holder, NotEnrolled};
use super::key_access::KeyAccess;
use super::registry::PlanRegistry;
use turnpike_model::id::{ApiId, StageName};

/// Maximum number of keys that a worker remembers.
const MAX_KEYS: usize = 100_000;
/// Number of keys up to which those whose access was revoked may stay. They hold the state of their
/// plans, deleted ones too.
const MIN_KEYS: usize = 64;

/// One worker's cache of what API keys may do, by their values.
pub struct KeyCache {
    registry: PlanRegistry,
    known: RefCell<Known>,
    enrollment: Enrollment,
}

/// What keys may do, by their values.
struct Known {
    keys: HashMap<String, Vec<Cached>>,
    /// Number of keys at which room is made before another one is added.
    limit: usize,
}

struct Cached {
    api: ApiId,
    stage: StageName,
    access: Arc<KeyAccess>,
}

impl KeyCache {
    /// An empty cache.
    pub fn new(registry: PlanRegistry) -> Self {
        let known = RefCell::new(Known { keys: HashMap::new(), limit: MIN_KEYS });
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
        Box::pin(self.enrollment.enroll(self.registry.store(), holder)).await?;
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
        let is_for_stage = |one: &Cached| one.stage == *stage && one.api == *api;
        let found = known.keys.get(value).and_then(|all| all.iter().find(|one| is_for_stage(one)));
        if let Some(found) = found.filter(|found| found.access.is_current()) {
            return Ok(Some(Arc::clone(&found.access)));
        }
        let access = self.registry.look_up(value, api, stage)?;
        let Some(access) = access else { return Ok(None) };
        if known.keys.len() >= known.limit && !known.keys.contains_key(value) {
            known.make_room();
        }
        let all = known.keys.entry(value.to_owned()).or_default();
        all.retain(|one| one.access.is_current() && !is_for_stage(one));
        let cached = Cached { api: api.clone(), stage: stage.clone(), access: Arc::clone(&access) };
        all.push(cached);
        Ok(Some(access))
    }
}

impl Known {
    /// Removes the keys whose access has been revoked, and all keys if that is not enough.
    fn make_room(&mut self) {
        self.keys.retain(|_, all| {
            all.retain(|one| one.access.is_current());
            !all.is_empty()
        });
        if self.keys.len() > MAX_KEYS / 2 {
            self.keys.clear();
        }
        self.limit = next_limit(self.keys.len());
    }
}

/// The limit after room was made: twice the keys that are left, so that looking at all of them
/// costs each new key little.
fn next_limit(left: usize) -> usize {
    (2 * left).clamp(MIN_KEYS, MAX_KEYS)
}
