//! Stores the connection records of other nodes, and takes the connections over when their node is
//! dead.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use bincode::Options;
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use turnpike_cluster::{Message, NodeId};

use super::super::failure_detector::{FailureDetector, SILENT_AFTER};
use super::Replicate;
use super::replicator::encoding;
use super::takeover::take_over;
use crate::execute::ConnectionRecord;
use turnpike_catalog::Catalog;
use turnpike_model::connection::ConnectionId;
use turnpike_observe::job_failed;
use turnpike_observe::tasks::next_turn;

/// Interval between checks for dead nodes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Time without a message after which a live node's records are deleted, because it must have
/// another replica.
const RECORDS_LIFETIME: Duration = Duration::from_secs(10);
/// Time within which nodes that can reach each other again have heard from each other.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// Timeout for telling a node that its replica is deleted.
const DELETED_TIMEOUT: Duration = Duration::from_secs(1);

/// Tells a node that its replica of this epoch is deleted, because the sender stops.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ReplicaDeleted(pub(super) u64);

impl Message for ReplicaDeleted {
    const NAME: &'static str = "websocket/release";
    type Reply = ();
}

/// The records of other nodes' connections on this node.
pub(super) struct ReplicaStore {
    catalog: Catalog,
    detector: FailureDetector,
    replicas: Mutex<Replicas>,
    orphans: mpsc::Sender<ConnectionRecord>,
}

/// The records, by the node that has the connections.
#[derive(Default)]
struct Replicas {
    nodes: HashMap<NodeId, NodeRecords>,
    /// Records of epochs that have certainly ended.
    ended: Vec<(NodeId, NodeRecords)>,
    /// The latest epoch of each node that was taken over or is about to be. Nothing is stored for
    /// it any more.
    taken_over: HashMap<NodeId, u64>,
    /// Whether this node stops and stores nothing any more.
    is_closed: bool,
}

/// The records of one epoch of a node.
#[derive(Debug)]
struct NodeRecords {
    process: u64,
    /// The sequence number of the node's last message.
    sequence: u64,
    epoch: u64,
    updated_at: Instant,
    by_id: HashMap<ConnectionId, Box<[u8]>>,
}

impl ReplicaStore {
    /// Begins to store records for other nodes and to check whether they are alive.
    pub(super) fn start(
        catalog: Catalog,
        detector: FailureDetector,
        orphans: mpsc::Sender<ConnectionRecord>,
    ) -> Arc<Self> {
        let cluster = detector.cluster().clone();
        let store = Arc::new(Self { catalog, detector, replicas: Mutex::default(), orphans });
        let storing = Arc::downgrade(&store);
        cluster.receive(move |node, message: Replicate| {
            let is_stored =
                storing.upgrade().is_some_and(|store| store.replicas.lock().store(node, message));
            async move { is_stored }
        });
        actix_web::rt::spawn(Arc::clone(&store).check_nodes());
        store
    }

    /// Deletes all records and tells their nodes, which need another replica. For a node that
    /// stops.
    pub(super) async fn close(&self) {
        let deleted = self.replicas.lock().close();
        let cluster = self.detector.cluster();
        let live = deleted.into_iter().filter(|(node, _)| !self.detector.is_silent(*node));
        let told =
            live.map(|(node, epoch)| cluster.send(node, ReplicaDeleted(epoch), DELETED_TIMEOUT));
        join_all(told).await;
    }

    async fn check_nodes(self: Arc<Self>) {
        loop {
            next_turn(CHECK_INTERVAL).await;
            let ended = self.replicas.lock().take_ended();
            for (node, records) in ended {
                if let Err(records) = self.take_over(node, records).await {
                    self.replicas.lock().ended.push((node, records));
                }
            }
            let silent = self.replicas.lock().take_silent(|node| self.detector.is_silent(node));
            for (node, records) in silent {
                let taken_over = if self.is_surely_dead(node).await {
                    self.take_over(node, records).await
                } else {
                    Err(records)
                };
                if let Err(records) = taken_over {
                    self.replicas.lock().put_back(node, records);
                }
            }
        }
    }

    /// Whether a node is dead in two checks with a pause between them. If this node was cut off
    /// until now, the pause lets it hear from the others.
    async fn is_surely_dead(&self, node: NodeId) -> bool {
        if !self.detector.check(node).await {
            return false;
        }
        sleep(SETTLE_TIME).await;
        self.detector.check(node).await
    }

    /// Takes over an epoch of a node and has `$disconnect` run for its connections. Returns the
    /// records if no takeover is possible at the moment.
    async fn take_over(&self, node: NodeId, records: NodeRecords) -> Result<(), NodeRecords> {
        let own = self.detector.cluster().id();
        match take_over(&self.catalog, node, records.epoch, own).await {
            Ok(by) if by == own => self.disconnect_all(node, records).await,
            Ok(by) => {
                tracing::info!(node, by, "another node has taken over this node's connections")
            }
            Err(error) => {
                job_failed!(
                    "disconnects", node, %error,
                    "can't take over a dead node's connections yet"
                );
                return Err(records);
            }
        }
        Ok(())
    }

    /// Hands the connections to the task that runs `$disconnect`.
    async fn disconnect_all(&self, node: NodeId, records: NodeRecords) {
        let connections = records.by_id.len();
        tracing::warn!(
            node,
            connections,
            "a node is dead; running $disconnect for its connections"
        );
        for record in records.by_id.into_values() {
            match encoding().deserialize(&record) {
                Ok(record) => drop(self.orphans.send(record).await),
                Err(error) => tracing::error!(node, %error, "can't decode a connection's record"),
            }
        }
    }
}

impl Replicas {
    /// Stores what a node replicates. Returns whether the replica is complete; if not, the node has
    /// to send everything again.
    fn store(&mut self, node: NodeId, message: Replicate) -> bool {
        if self.is_closed || self.taken_over.get(&node) == Some(&message.epoch) {
            return false;
        }
        if let Entry::Occupied(stored) = self.nodes.entry(node) {
            let (process, sequence) = (stored.get().process, stored.get().sequence);
            // A message that was delayed and overtaken is out of date.
            if process == message.process && sequence >= message.sequence {
                return false;
            }
            if stored.get().epoch != message.epoch {
                // Nobody has run `$disconnect` for the connections of the epoch before.
                self.ended.push((node, stored.remove()));
            } else if message.replace {
                stored.remove();
            }
        }
        let Replicate { process, sequence, epoch, replace, records: added, removed } = message;
        let records = match self.nodes.entry(node) {
            Entry::Vacant(_) if !replace => return false,
            entry => entry.or_insert_with(|| NodeRecords::new(process, epoch)),
        };
        (records.updated_at, records.sequence) = (Instant::now(), sequence);
        records.update(added, &removed);
        true
    }

    /// Deletes everything and stores nothing any more. Returns the epochs that had records.
    fn close(&mut self) -> Vec<(NodeId, u64)> {
        self.is_closed = true;
        self.ended.clear();
        self.nodes.drain().map(|(node, records)| (node, records.epoch)).collect()
    }

    /// Takes the records of ended epochs that have connections.
    fn take_ended(&mut self) -> Vec<(NodeId, NodeRecords)> {
        let ended = std::mem::take(&mut self.ended);
        ended.into_iter().filter(|(_, records)| !records.by_id.is_empty()).collect()
    }

    /// Takes the records of silent nodes that have connections, and stores nothing for their epochs
    /// meanwhile. Deletes the records of live nodes that have another replica.
    fn take_silent(&mut self, is_silent: impl Fn(NodeId) -> bool) -> Vec<(NodeId, NodeRecords)> {
        let nodes: Vec<_> = self.nodes.keys().copied().filter(|node| is_silent(*node)).collect();
        let silent = nodes.iter().filter_map(|node| self.nodes.remove_entry(node));
        let silent: Vec<_> = silent.filter(|(_, records)| !records.by_id.is_empty()).collect();
        self.taken_over.extend(silent.iter().map(|(node, records)| (*node, records.epoch)));
        self.nodes.retain(|_, records| records.updated_at.elapsed() < RECORDS_LIFETIME);
        silent
    }

    /// Puts records back whose connections were not taken over. If the node has begun another epoch
    /// meanwhile, theirs has ended.
    fn put_back(&mut self, node: NodeId, records: NodeRecords) {
        if self.is_closed {
            return;
        }
        self.taken_over.remove(&node);
        match self.nodes.entry(node) {
            Entry::Vacant(vacant) => drop(vacant.insert(records)),
            Entry::Occupied(stored) if stored.get().epoch != records.epoch => {
                self.ended.push((node, records))
            }
            Entry::Occupied(_) => {}
        }
    }
}

impl NodeRecords {
    fn new(process: u64, epoch: u64) -> Self {
        Self { process, sequence: 0, epoch, updated_at: Instant::now(), by_id: HashMap::new() }
    }

    fn update(&mut self, added: Vec<(ConnectionId, ByteBuf)>, removed: &[ConnectionId]) {
        let added = added.into_iter();
        self.by_id.extend(added.map(|(id, record)| (id, record.into_vec().into_boxed_slice())));
        for id in removed {
            self.by_id.remove(id);
        }
        if self.by_id.capacity() > 4 * self.by_id.len() {
            self.by_id.shrink_to_fit();
        }
    }
}

// The records of a silent node must not be deleted before it is found to be dead.
const _: () = assert!(RECORDS_LIFETIME.as_millis() > 2 * SILENT_AFTER.as_millis());

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    /// A message of a node, with the next sequence number.
    fn message(
        epoch: u64,
        replace: bool,
        added: &[ConnectionId],
        removed: &[ConnectionId],
    ) -> Replicate {
        static SEQUENCE: AtomicU64 = AtomicU64::new(1);
        let sequence = SEQUENCE.fetch_add(1, Ordering::Relaxed);
        let records = added.iter().map(|id| (*id, ByteBuf::from(b"record".to_vec()))).collect();
        Replicate { process: 1, sequence, epoch, replace, records, removed: removed.to_vec() }
    }

    /// Nodes with their epoch and their number of connections.
    fn counts(taken: Vec<(NodeId, NodeRecords)>) -> Vec<(NodeId, u64, usize)> {
        let count =
            |(node, records): (NodeId, NodeRecords)| (node, records.epoch, records.by_id.len());
        taken.into_iter().map(count).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn records_are_stored_until_their_node_is_silent_or_begins_another_epoch() {
        let ids: Vec<_> = (0..4).map(|_| ConnectionId::random(1)).collect();
        let mut replicas = Replicas::default();
        assert!(!replicas.store(1, message(7, false, &ids[..1], &[])), "there is no replica yet");
        assert!(replicas.store(1, message(7, true, &[], &[])));
        assert!(replicas.store(1, message(7, false, &ids, &[])));
        assert!(replicas.store(1, message(7, false, &[], &ids[..1])));
        assert!(replicas.take_silent(|_| false).is_empty());
        // With another epoch the connections before are orphans, even if the node is alive.
        assert!(replicas.store(1, message(8, true, &[], &[])));
        assert!(replicas.store(1, message(8, false, &ids[..2], &[])));
        assert_eq!(counts(replicas.take_ended()), [(1, 7, 3)]);
        assert_eq!(counts(replicas.take_silent(|node| node == 1)), [(1, 8, 2)]);
        assert!(replicas.take_silent(|_| true).is_empty() && replicas.take_ended().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn records_of_a_node_that_was_only_silent_are_put_back() {
        let ids: Vec<_> = (0..4).map(|_| ConnectionId::random(1)).collect();
        let mut replicas = Replicas::default();
        let mut silent = |epoch, returns_with: Option<u64>| {
            assert!(replicas.store(1, message(epoch, true, &ids[..2], &[])));
            let (node, records) = replicas.take_silent(|_| true).remove(0);
            let is_stored =
                returns_with.map(|epoch| replicas.store(1, message(epoch, true, &ids[2..3], &[])));
            replicas.put_back(node, records);
            (is_stored, counts(replicas.take_ended()), counts(replicas.take_silent(|_| true)))
        };
        assert_eq!(silent(7, None), (None, vec![], vec![(1, 7, 2)]));
        // Nothing is stored for an epoch that may be taken over at the moment.
        assert_eq!(silent(8, Some(8)), (Some(false), vec![], vec![(1, 8, 2)]));
        assert_eq!(silent(9, Some(10)), (Some(true), vec![(1, 9, 2)], vec![(1, 10, 1)]));
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_messages_and_those_of_taken_over_epochs_are_refused() {
        let ids: Vec<_> = (0..2).map(|_| ConnectionId::random(1)).collect();
        let mut replicas = Replicas::default();
        let (first, second) = (message(7, false, &ids, &[]), message(6, true, &ids, &[]));
        assert!(replicas.store(1, message(7, true, &ids[..1], &[])));
        assert!(!replicas.store(1, first) && !replicas.store(1, second), "they were overtaken");
        assert_eq!(counts(replicas.take_silent(|_| true)), [(1, 7, 1)]);
        assert!(!replicas.store(1, message(7, false, &[], &ids)));
        assert!(!replicas.store(1, message(7, true, &[], &[])));
        assert!(replicas.store(1, message(8, true, &ids, &[])));
        assert_eq!(replicas.close(), [(1, 8)]);
        assert!(!replicas.store(1, message(9, true, &ids, &[])), "the store is closed");
        assert!(replicas.take_silent(|_| true).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn records_that_are_not_refreshed_are_deleted() {
        let ids = [ConnectionId::random(1)];
        let mut replicas = Replicas::default();
        assert!(replicas.store(1, message(7, true, &ids, &[])));
        tokio::time::advance(RECORDS_LIFETIME / 2).await;
        assert!(replicas.store(1, message(7, false, &[], &[])));
        tokio::time::advance(RECORDS_LIFETIME / 2).await;
        assert!(replicas.take_silent(|_| false).is_empty());
        tokio::time::advance(RECORDS_LIFETIME).await;
        replicas.take_silent(|_| false);
        assert!(replicas.take_silent(|_| true).is_empty(), "the node has another replica");
        // A replica without connections needs no takeover.
        assert!(replicas.store(2, message(1, true, &[], &[])));
        assert!(replicas.take_silent(|_| true).is_empty());
    }
}
