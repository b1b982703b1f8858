//! Records when the keys of portals' customers were last used. Requests only note the time, and a
//! background task commits the notes.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use turnpike_catalog::{Catalog, Documents, Edit, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::KeyUse;
use turnpike_observe::job_failed;
use turnpike_observe::tasks::next_turn;

/// Minimum time between two notes, and between two writes, for one key, in seconds.
const RESOLUTION: i64 = 300;
/// Interval between commits.
const INTERVAL: Duration = Duration::from_secs(2);
/// Maximum number of keys in one commit.
const BATCH: usize = 1000;
/// Maximum number of notes that await a commit. Further uses are not recorded.
const MAX_NOTES: usize = 100_000;

/// The uses on this node that are not committed yet.
#[derive(Default)]
pub(crate) struct KeyUses(Mutex<HashMap<ApiKeyId, i64>>);

/// Notes the uses of one key.
pub(crate) struct UseTracker {
    uses: Arc<KeyUses>,
    /// The time of the last note.
    noted: AtomicI64,
}

impl UseTracker {
    pub(crate) fn new(uses: &Arc<KeyUses>) -> Self {
        Self { uses: Arc::clone(uses), noted: AtomicI64::new(0) }
    }

    pub(crate) fn note(&self, key: &str, now: i64) {
        if now - self.noted.load(Ordering::Relaxed) >= RESOLUTION {
            self.noted.store(now, Ordering::Relaxed);
            self.uses.add(ApiKeyId::new(key), now);
        }
    }
}

impl KeyUses {
    fn add(&self, key: ApiKeyId, time: i64) {
        let mut notes = self.0.lock();
        if notes.len() < MAX_NOTES {
            let noted = notes.entry(key).or_default();
            *noted = time.max(*noted);
        }
    }
}

/// Commits the notes for as long as `uses` exists.
pub(crate) async fn record(uses: Weak<KeyUses>, catalog: Catalog) {
    loop {
        next_turn(INTERVAL).await;
        let Some(uses) = uses.upgrade() else { return };
        let batch: Vec<_> = uses.0.lock().extract_if(|_, _| true).take(BATCH).collect();
        let edit = catalog.read(|documents| changes(documents, &batch));
        if edit.keys().next().is_some()
            && let Err(error) = catalog.commit(edit).await
        {
            job_failed!("key-uses", %error, "failed to record the use of API keys; retrying");
            batch.into_iter().for_each(|(key, time)| uses.add(key, time));
        }
    }
}

/// Skips deleted keys, and keys whose use another node has recorded recently.
fn changes(documents: &Documents<'_>, notes: &[(ApiKeyId, i64)]) -> Edit {
    let mut edit = Edit::new();
    for (key, time) in notes {
        let known = documents.get(&keys::api_key_use(key)).ok().flatten();
        let is_newer = known.is_none_or(|known| time - known.value.time >= RESOLUTION);
        if is_newer && documents.exists(&keys::api_key(key)) {
            edit = edit.require(&keys::api_key(key));
            edit = edit.put(&keys::api_key_use(key), &KeyUse { time: *time });
        }
    }
    edit
}
