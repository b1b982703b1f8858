//! The forks of the catalog on which dry runs of `turnpike migrate` make their changes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use turnpike_catalog::Catalog;
use turnpike_control::wire::Error;
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_observe::tasks;

/// Maximum number of rehearsals on a node. A further one replaces the one that was used longest ago.
const MAX_REHEARSALS: usize = 2;
/// A rehearsal may add this fraction of the catalog's budget to the node's memory.
const SHARE: u64 = 4;
/// Time without a call after which a rehearsal ends. Reading a large account takes long.
const IDLE: Duration = Duration::from_secs(3600);
/// Interval between checks for that.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Length of the random part of an ID.
const ID_LENGTH: usize = 26;

/// A node's rehearsals, with the one that was used last at the end. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Rehearsals(Arc<Mutex<Vec<Rehearsal>>>);

struct Rehearsal {
    id: String,
    fork: Catalog,
    /// The fork's memory at which calls are rejected, in bytes.
    limit: u64,
    used: Instant,
}

impl Rehearsals {
    /// Forks the catalog, and returns an ID that starts with the node's ID and a hyphen.
    pub(super) fn begin(&self, catalog: &Catalog) -> String {
        let id = format!("{}-{}", catalog.cluster().id(), lowercase_alphanumeric(ID_LENGTH));
        let limit = catalog.memory().saturating_add(catalog.budget() / SHARE);
        let new = Rehearsal { id: id.clone(), fork: catalog.fork(), limit, used: Instant::now() };
        let mut all = self.0.lock();
        if all.len() >= MAX_REHEARSALS {
            all.remove(0);
        }
        all.push(new);
        tasks::spawn(self.clone().expire(id.clone()));
        id
    }

    async fn expire(self, id: String) {
        while self.0.lock().iter().any(|it| it.id == id && it.used.elapsed() < IDLE) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        self.end(&id);
    }

    pub(super) fn end(&self, id: &str) {
        self.0.lock().retain(|rehearsal| rehearsal.id != id);
    }

    /// The fork for a call.
    pub(super) fn fork(&self, id: &str) -> Result<Catalog, Error> {
        let mut all = self.0.lock();
        let Some(at) = all.iter().position(|rehearsal| rehearsal.id == id) else {
            return Err(Error::not_found(
                "The dry run has ended, because it was idle, other dry runs began, or its node \
                 restarted. Run it again.",
            ));
        };
        let found = all.remove(at);
        if found.fork.memory() > found.limit {
            return Err(Error::limit_exceeded(
                "The dry run needs more than a quarter of the catalog's memory budget. Try some \
                 APIs at a time with --api, or raise --catalog-mib.",
            ));
        }
        let fork = found.fork.clone();
        all.push(Rehearsal { used: Instant::now(), ..found });
        Ok(fork)
    }
}
