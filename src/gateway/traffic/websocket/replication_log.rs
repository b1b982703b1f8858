//! The connections that were opened and closed since the last replication, and who runs
//! `$disconnect` for the closed ones.
//!
//! As long as another node has the record of a connection, both could run its `$disconnect`. So it
//! waits here until that is settled: until the other node has deleted the record or can't take the
//! connection over any more, or until it has done so.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::stage_connections::StageConnections;
use turnpike_model::connection::ConnectionId;
use turnpike_observe::metrics;

/// Maximum number of removals that wait for replication. Beyond it everything is replicated again.
const MAX_REMOVED: usize = 100_000;

/// Changes that are to be replicated. A connection that is opened and closed between two
/// replications does not appear in them.
pub(super) struct ReplicationLog {
    changes: Mutex<Changes>,
    changed: Notify,
    settled: watch::Sender<Settled>,
}

/// The changes since the last replication.
#[derive(Default)]
pub(super) struct Changes {
    /// The number of this batch of changes, counted from 1.
    pub(super) batch: u64,
    pub(super) added: HashMap<ConnectionId, Arc<StageConnections>>,
    pub(super) removed: Vec<ConnectionId>,
    /// Whether removals are missing, because there were more than [`MAX_REMOVED`].
    pub(super) is_incomplete: bool,
}

/// The batches for whose removals it is settled which node runs `$disconnect`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Settled {
    /// The last settled batch. This node runs `$disconnect` for all batches up to it, except for
    /// those that another node has taken over.
    up_to: u64,
    /// The first batch that was taken over.
    lost_from: u64,
    /// The last batch that was taken over.
    lost_to: u64,
}

/// The removal of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// The connection was never replicated: no other node knows of it.
    Unreplicated,
    /// Another node may have its record. The removal is replicated with this batch.
    InBatch(u64),
}

impl Default for ReplicationLog {
    fn default() -> Self {
        let changes = Mutex::new(Changes { batch: 1, ..Changes::default() });
        Self { changes, changed: Notify::default(), settled: watch::Sender::default() }
    }
}

impl Changes {
    fn update_metric(&self) {
        let count = self.added.len() + self.removed.len();
        metrics::gauge_of(metrics::WEBSOCKET_UNTOLD).set(count as f64);
    }

    /// Begins the next batch and returns this one.
    fn take(&mut self) -> Self {
        let next = Self { batch: self.batch + 1, ..Self::default() };
        std::mem::replace(self, next)
    }
}

impl ReplicationLog {
    /// Records a new connection.
    pub(super) fn add(&self, id: ConnectionId, connections: &Arc<StageConnections>) {
        let mut changes = self.changes.lock();
        changes.added.insert(id, Arc::clone(connections));
        changes.update_metric();
        drop(changes);
        self.changed.notify_one();
    }

    /// Records the end of a connection. If it was not replicated yet, it never is.
    pub(super) fn remove(&self, id: ConnectionId) -> Removal {
        let mut changes = self.changes.lock();
        if changes.added.remove(&id).is_some() {
            changes.update_metric();
            return Removal::Unreplicated;
        }
        if changes.removed.len() < MAX_REMOVED {
            changes.removed.push(id);
        } else {
            changes.is_incomplete = true;
        }
        changes.update_metric();
        let removal = Removal::InBatch(changes.batch);
        drop(changes);
        self.changed.notify_one();
        removal
    }

    /// Waits until it is settled who runs `$disconnect` for a removed connection. Returns whether
    /// it is this node.
    pub(super) async fn is_ours(&self, removal: Removal) -> bool {
        let Removal::InBatch(batch) = removal else { return true };
        let mut settled = self.settled.subscribe();
        let settled = settled.wait_for(|settled| settled.up_to >= batch).await.map(|it| *it);
        // It fails only if the log is dropped, which does not happen during a call.
        settled.is_ok_and(|settled| !(settled.lost_from..=settled.lost_to).contains(&batch))
    }

    /// Takes the current batch and begins the next one.
    pub(super) fn take(&self) -> Changes {
        self.changes.lock().take()
    }

    /// Records that all batches up to this one are replicated.
    pub(super) fn acknowledge(&self, batch: u64) {
        self.settle(|settled| settled.up_to = settled.up_to.max(batch));
        self.changes.lock().update_metric();
    }

    /// Settles all removals for this node, because no other node has records that it could use.
    pub(super) fn keep_all(&self) {
        let batch = self.discard_removals();
        self.settle(|settled| settled.up_to = settled.up_to.max(batch));
    }

    /// Gives all removals that are not settled to another node, which has taken over the replicated
    /// connections. Returns the connections that were never replicated and stay with this node.
    pub(super) fn yield_all(&self) -> HashSet<ConnectionId> {
        let batch = self.discard_removals();
        self.settle(|settled| {
            *settled = Settled { up_to: batch, lost_from: settled.up_to + 1, lost_to: batch };
        });
        self.changes.lock().added.keys().copied().collect()
    }

    /// Drops the current batch's removals, which need no replication any more, and begins the next
    /// batch with its additions. Returns the number of the dropped batch.
    fn discard_removals(&self) -> u64 {
        let mut changes = self.changes.lock();
        let Changes { batch, added, .. } = changes.take();
        changes.added = added;
        changes.update_metric();
        batch
    }

    fn settle(&self, change: impl FnOnce(&mut Settled)) {
        self.settled.send_modify(change);
    }

    /// Waits until all removals before this call are settled and all additions are replicated.
    pub(super) async fn flushed(&self) {
        let mut settled = self.settled.subscribe();
        loop {
            let batch = {
                let changes = self.changes.lock();
                if changes.added.is_empty() && changes.removed.is_empty() {
                    changes.batch - 1
                } else {
                    changes.batch
                }
            };
            if settled.wait_for(|settled| settled.up_to >= batch).await.is_err() {
                return;
            }
            if self.changes.lock().removed.is_empty() {
                return;
            }
        }
    }

    /// Wakes the replicator though there are no changes.
    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }

    /// Waits for the next change, or returns at once if there was one since the last call.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use turnpike_model::id::{ApiId, StageName};

    fn connections() -> Arc<StageConnections> {
        Arc::new(StageConnections::new(ApiId::new("a"), StageName::new("s")))
    }

    #[test]
    fn changes_hold_no_connection_that_was_opened_and_closed_between_two_replications() {
        let log = ReplicationLog::default();
        let connections = connections();
        let [replicated, short, open] = [1, 1, 1].map(ConnectionId::random);
        log.add(replicated, &connections);
        assert_eq!(log.take().added.len(), 1);
        log.add(short, &connections);
        log.add(open, &connections);
        assert_eq!(log.remove(short), Removal::Unreplicated);
        assert_eq!(log.remove(replicated), Removal::InBatch(2));
        let changes = log.take();
        assert_eq!(
            (changes.added.keys().copied().collect::<Vec<_>>(), changes.removed),
            (vec![open], vec![replicated])
        );
        for _ in 0..=MAX_REMOVED {
            let _ = log.remove(replicated);
        }
        let changes = log.take();
        assert!(changes.is_incomplete && changes.removed.len() == MAX_REMOVED);
        assert!(!log.take().is_incomplete);
    }

    /// Whether this node runs `$disconnect`; `None` while that is not settled.
    fn is_ours(log: &ReplicationLog, removal: Removal) -> Option<bool> {
        log.is_ours(removal).now_or_never()
    }

    #[test]
    fn disconnect_is_this_nodes_after_replication_and_another_nodes_after_a_takeover() {
        let log = ReplicationLog::default();
        let connections = connections();
        let ids: Vec<_> = (0..8).map(|_| ConnectionId::random(1)).collect();
        ids.iter().for_each(|id| log.add(*id, &connections));
        assert_eq!(is_ours(&log, log.remove(ids[0])), Some(true), "it was never replicated");
        log.acknowledge(log.take().batch);
        let first = log.remove(ids[1]);
        assert_eq!(is_ours(&log, first), None);
        let changes = log.take();
        let second = log.remove(ids[2]);
        assert_eq!((is_ours(&log, first), is_ours(&log, second)), (None, None), "not acknowledged");
        log.acknowledge(changes.batch);
        assert_eq!((is_ours(&log, first), is_ours(&log, second)), (Some(true), None));
        // Another node takes over. A connection that was not replicated stays with this node.
        let fresh = ConnectionId::random(1);
        log.add(fresh, &connections);
        assert_eq!(log.yield_all(), HashSet::from([fresh]));
        assert_eq!((is_ours(&log, first), is_ours(&log, second)), (Some(true), Some(false)));
        // The next epoch belongs to this node again.
        log.acknowledge(log.take().batch);
        let third = log.remove(fresh);
        assert_eq!(is_ours(&log, third), None);
        log.keep_all();
        assert_eq!((is_ours(&log, third), is_ours(&log, second)), (Some(true), Some(false)));
        assert!(log.take().removed.is_empty(), "there is nobody to replicate them to");
    }
}
