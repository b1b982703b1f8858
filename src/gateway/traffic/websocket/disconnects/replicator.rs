//! Replicates the records of this node's connections to another node: all of them at first, then
//! the changes.
//!
//! The node that has the records could take the connections over. It is therefore replaced only
//! when it has confirmed that it has deleted them, or when this node has taken over its own epoch,
//! so that nobody else can.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bincode::Options;
use futures_util::future::join_all;
use serde_bytes::ByteBuf;
use tokio::time::{Instant, sleep, timeout_at};
use turnpike_cluster::NodeId;

use super::super::failure_detector::SILENT_AFTER;
use super::super::stage_connections::{Audience, StageConnections};
use super::takeover::take_over;
use super::{Inner, Replicate, replica_node};
use crate::websocket::replication_log::Changes;
use turnpike_model::connection::ConnectionId;
use turnpike_observe::job_failed;
use turnpike_observe::tasks::next_turn;

/// Time for which changes are collected before they are replicated.
const BATCH_DELAY: Duration = Duration::from_millis(100);
/// Maximum interval between messages to the replica's node, which deletes records that nobody
/// refreshes.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// Interval between attempts while the replica's node does not answer.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of records in a message.
const MAX_RECORDS: usize = 500;
/// Timeout for the answer to a message.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which a live member may fail to store records before another one is chosen.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(2 * SILENT_AFTER.as_secs());
/// Time for which a member is not chosen again after it has failed or stopped.
const EXCLUSION: Duration = Duration::from_secs(10);

/// Replicates the records for as long as the node runs.
pub(super) async fn run(node: Weak<Inner>) {
    let mut replicator = Replicator::default();
    loop {
        let Some(inner) = node.upgrade() else { return };
        let wait = if replicator.failing.is_some() { RETRY_INTERVAL } else { REFRESH_INTERVAL };
        let until = next_turn(wait).deadline();
        if timeout_at(until, inner.registry.replication_log().changed()).await.is_ok() {
            sleep(BATCH_DELAY).await;
        }
        replicator.replicate(&inner).await;
    }
}

/// The progress of replication.
#[derive(Default)]
struct Replicator {
    /// Where records may be.
    replica: Option<Replica>,
    /// Whether the replica has everything up to the last batch of changes.
    is_up_to_date: bool,
    /// The member that does not store the records, and since when.
    failing: Option<(NodeId, Instant)>,
    /// The member that is not to be chosen, and since when.
    excluded: Option<(NodeId, Instant)>,
}

/// A member that may have records, and the epoch that they belong to.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Replica {
    pub(super) node: NodeId,
    pub(super) epoch: u64,
}

impl Replicator {
    /// Brings the replica up to date, after moving it to another node if necessary.
    async fn replicate(&mut self, inner: &Inner) {
        self.forget_lost_replica(inner);
        let target = self.choose_node(inner);
        if let Some(replica) = self.replica.filter(|replica| Some(replica.node) != target) {
            if !inner.invalidate(replica).await {
                self.record_failure(replica.node);
                return;
            }
            self.replica = None;
        }
        let log = inner.registry.replication_log();
        if self.replica.is_none() {
            log.keep_all();
            self.is_up_to_date = false;
        }
        let Some(node) = target else {
            log.acknowledge(log.take().batch);
            self.failing = None;
            return;
        };
        self.is_up_to_date = if self.is_up_to_date {
            self.send_changes(inner, node).await
        } else {
            self.send_all(inner, node).await
        };
        if self.is_up_to_date {
            self.failing = None;
        } else {
            self.record_failure(node);
        }
    }

    /// Forgets the replica if its epoch was taken over or its node has deleted it.
    fn forget_lost_replica(&mut self, inner: &Inner) {
        let deleted = inner.deleted_replica.lock().take();
        let Some(replica) = self.replica else { return };
        if replica.epoch != inner.epoch() {
            // Whoever took the epoch over has used or dropped its records.
            self.replica = None;
        } else if deleted == Some(replica) {
            self.replica = None;
            self.excluded = Some((replica.node, Instant::now()));
        }
    }

    /// Chooses the node for the replica: a member that is neither silent nor failing.
    fn choose_node(&mut self, inner: &Inner) -> Option<NodeId> {
        if let Some((node, _)) =
            self.failing.filter(|(_, since)| since.elapsed() >= FAILURE_TIMEOUT)
            && !inner.detector.is_silent(node)
        {
            self.excluded = Some((node, Instant::now()));
        }
        let excluded = self.excluded.filter(|(_, since)| since.elapsed() < EXCLUSION);
        let excluded = excluded.map(|(node, _)| node);
        let is_available = |node| Some(node) != excluded && !inner.detector.is_silent(node);
        replica_node(inner.cluster.id(), &inner.cluster.member_ids(), is_available)
    }

    fn record_failure(&mut self, node: NodeId) {
        let since = self.failing.filter(|(failing, _)| *failing == node).map(|(_, since)| since);
        self.failing = Some((node, since.unwrap_or_else(Instant::now)));
    }

    /// Replicates the changes since the last batch. Returns whether the replica is up to date.
    async fn send_changes(&mut self, inner: &Inner, node: NodeId) -> bool {
        let epoch = inner.epoch();
        let log = inner.registry.replication_log();
        let Changes { batch, added, mut removed, is_incomplete } = log.take();
        if is_incomplete {
            return self.send_all(inner, node).await;
        }
        let added: Vec<_> = added.into_iter().collect();
        let mut chunks = added.chunks(MAX_RECORDS);
        loop {
            let chunk = chunks.next();
            let records = chunk.unwrap_or_default().iter();
            let records = join_all(records.map(|(id, connections)| record(connections, *id))).await;
            let records = records.into_iter().flatten().collect();
            if !inner.send(node, epoch, false, records, std::mem::take(&mut removed)).await {
                return false;
            }
            if chunk.is_none_or(|chunk| chunk.len() < MAX_RECORDS) {
                log.acknowledge(batch);
                return true;
            }
        }
    }

    /// Replicates all connections to an empty replica. Returns whether it is up to date.
    async fn send_all(&mut self, inner: &Inner, node: NodeId) -> bool {
        let epoch = inner.epoch();
        let log = inner.registry.replication_log();
        if !inner.send(node, epoch, true, Vec::new(), Vec::new()).await {
            return false;
        }
        self.replica = Some(Replica { node, epoch });
        let batch = log.take().batch;
        for connections in inner.registry.stages() {
            let mut after = None;
            loop {
                let ids = connections.ids(&Audience::All, after, MAX_RECORDS);
                let Some(last) = ids.last() else { break };
                after = Some(*last);
                let records = join_all(ids.iter().map(|id| record(&connections, *id))).await;
                let records = records.into_iter().flatten().collect();
                if !inner.send(node, epoch, false, records, Vec::new()).await {
                    return false;
                }
            }
        }
        log.acknowledge(batch);
        true
    }
}

impl Inner {
    fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Makes sure that a replica can't be used for a takeover. Returns whether that is certain.
    async fn invalidate(&self, replica: Replica) -> bool {
        let Replica { node, epoch } = replica;
        // Either its node deletes it, or this node takes over the epoch itself.
        let is_deleted = !self.detector.is_silent(node)
            && self.send(node, epoch, true, Vec::new(), Vec::new()).await;
        if !is_deleted {
            let own = self.cluster.id();
            match take_over(&self.catalog, own, epoch, own).await {
                // Another node has the epoch. `yield_to_takeover` handles that.
                Ok(by) if by != own => return false,
                Ok(_) => self.begin_next_epoch(epoch),
                Err(error) => {
                    job_failed!(
                        "disconnects", %error,
                        "this node can't take over its own connections yet"
                    );
                    return false;
                }
            }
        }
        self.registry.replication_log().keep_all();
        true
    }

    fn begin_next_epoch(&self, epoch: u64) {
        let next = epoch.wrapping_add(1);
        // If it fails the next epoch has begun already.
        let _ = self.epoch.compare_exchange(epoch, next, Ordering::AcqRel, Ordering::Acquire);
    }

    /// Sends records and removals to a node. Returns whether it has stored them.
    async fn send(
        &self,
        node: NodeId,
        epoch: u64,
        replace: bool,
        records: Vec<(ConnectionId, ByteBuf)>,
        removed: Vec<ConnectionId>,
    ) -> bool {
        let sequence = self.sequence.fetch_add(1, Ordering::AcqRel);
        let message =
            Replicate { process: self.process, sequence, epoch, replace, records, removed };
        matches!(self.cluster.send(node, message, REPLY_TIMEOUT).await, Ok(true))
    }
}

/// The encoded record of a connection; `None` if it has ended.
async fn record(
    connections: &Arc<StageConnections>,
    id: ConnectionId,
) -> Option<(ConnectionId, ByteBuf)> {
    let record = connections.handle(&id)?.record().await?;
    Some((id, ByteBuf::from(encoding().serialize(&record).ok()?)))
}

/// The encoding of records. Integers have a variable length, because a node has very many records.
pub(super) fn encoding() -> impl Options {
    bincode::DefaultOptions::new()
}
