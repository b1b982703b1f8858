//! Adds `responseElements` to the event of a change. That event is committed before the response
//! exists, so the node completes it afterwards, together with the others of the last moment. The
//! caller does not wait for that commit.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::event::Event;
use crate::history::{Audit, PATIENCE};
use crate::trail::Trail;
use turnpike_catalog::{Documents, Edit, keys};

/// Maximum number of completed events that wait on a node. Further ones stay without a response.
const MAX_WAITING: usize = 1000;
/// Maximum number of completed events in one commit.
const MAX_BATCH: usize = 100;
/// Time for which completed events are collected for one commit.
const COLLECTING: Duration = Duration::from_millis(100);
/// Time after which an open event is delivered without its response, in seconds.
const MAX_OPEN: u64 = 10;

impl Event {
    /// Whether a trail may deliver it at this time, in seconds since 1970.
    pub(crate) fn is_final(&self, now: i64) -> bool {
        !self.is_open || now.abs_diff(self.seconds()) > MAX_OPEN
    }
}

impl Audit {
    /// Replaces the open event of the same name. Lookups on this node see the change at once.
    pub fn complete(&self, event: Event) {
        let mut events = self.completed.events.lock();
        if events.len() < MAX_WAITING {
            events.insert(event.name(), Event { is_open: false, ..event });
            self.completed.added.notify_one();
        }
    }

    /// A copy of the completed events that are not committed yet, by their names.
    pub(crate) fn uncommitted(&self) -> BTreeMap<String, Event> {
        self.completed.events.lock().clone()
    }

    /// Returns when completed events are due for a commit.
    pub(crate) async fn completed_are_due(&self) {
        self.completed.added.notified().await;
        sleep(COLLECTING).await;
    }

    /// Commits the completed events. If that fails, they remain for the next attempt.
    pub(crate) async fn commit_completed(&self) {
        let events: Vec<_> = self.uncommitted().into_values().collect();
        for batch in events.chunks(MAX_BATCH) {
            let edit = self.catalog.read(|documents| replacing(documents, batch));
            if edit.keys().next().is_some()
                && !matches!(timeout(PATIENCE, self.catalog.commit(edit)).await, Ok(Ok(_)))
            {
                return;
            }
            let mut waiting = self.completed.events.lock();
            for event in batch {
                waiting.remove(&event.name());
            }
        }
    }
}

/// Replaces the copies of events that still exist. One that a trail has delivered must not return.
fn replacing(documents: &Documents<'_>, events: &[Event]) -> Edit {
    let trails = documents.list(&keys::trails::<Trail>()).unwrap_or_default();
    let mut edit = Edit::new();
    for event in events {
        let outboxes = trails.iter().map(|it| keys::audit_outbox(&it.value.destination.id()));
        let copies = outboxes.map(|outbox| outbox.key(&event.name_in_outbox()));
        for key in copies.chain([keys::audit_events::<Event>(true).key(&event.name())]) {
            if documents.pick(&key).is_some() {
                edit = edit.require(&key).put(&key, event);
            }
        }
    }
    edit
}
