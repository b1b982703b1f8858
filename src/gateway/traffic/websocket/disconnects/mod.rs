//! Runs `$disconnect` for every connection that ends, even if its node stops or dies.
//!
//! A node that stops closes its connections one after the other over a configurable time
//! ([`drain`]), and runs their `$disconnect`s itself.
//!
//! A node that dies can't do that. So each node replicates the
//! [`ConnectionRecord`](crate::execute::ConnectionRecord)s of its connections to the next
//! member of the cluster ([`replicator`]), many in one message and none of it through Raft. The
//! other node stores them encoded, a few hundred bytes each ([`replica_store`]). When the
//! [`failure_detector`](super::failure_detector) finds a node dead, the node with the replica takes
//! its connections over: it writes one document, whatever the number of connections, and Raft
//! accepts it only if nobody else has taken them over ([`takeover`]). Then it runs `$disconnect`
//! with 1006 for each record ([`orphans`]).
//!
//! Connections are taken over by *epoch*. A node begins an epoch when it starts, and the next one
//! when the connections of the current one were taken over.
//!
//! Guarantees and limits:
//! - `$disconnect` runs at most once for a connection. An epoch is taken over once, and a node runs
//!   `$disconnect` for a replicated connection only when the other node has deleted its record or
//!   can't take it over any more ([`replication_log`](super::replication_log)). That usually takes
//!   a tenth of a second. A node that is cut off from the others waits until it hears from them.
//! - A node that moves its replica has the old one deleted first, or takes over its own epoch.
//! - `$disconnect` does not run for connections that were opened in the last tenth of a second
//!   before their node died, for those of two nodes that die together if one had the replica of the
//!   other, and for those that a node has taken over and not processed when it dies itself.
//! - A node that was only cut off learns of the takeover when it is back. It closes the connections
//!   whose records the other node could have, without running `$disconnect` again, and keeps the
//!   rest under the next epoch.
//! - A part of the cluster without a majority takes nothing over.

mod drain;
mod orphans;
mod replica_store;
mod replicator;
mod takeover;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::sync::mpsc;
use tokio::time::timeout;
use turnpike_cluster::{Cluster, Message, NodeId};

use super::failure_detector::FailureDetector;
use super::handle::CloseConnection;
use super::registry::Registry;
use super::stage_connections::{Audience, StageConnections};
use replica_store::{ReplicaDeleted, ReplicaStore};
use replicator::Replica;
use turnpike_catalog::{Catalog, ChangeListener, keys};
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

pub use orphans::OrphanedConnections;

/// Maximum number of connections of dead nodes that wait for their `$disconnect`. The takeover
/// pauses at the limit.
const MAX_ORPHANS: usize = 1024;

/// Timeout for the last replication of a node that stops.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// Makes sure that `$disconnect` runs for every connection. Clones are cheap and share their state.
#[derive(Clone)]
pub struct DisconnectCoordinator {
    inner: Arc<Inner>,
}

struct Inner {
    catalog: Catalog,
    cluster: Cluster,
    registry: Registry,
    detector: FailureDetector,
    replicas: Arc<ReplicaStore>,
    /// The epoch of this node's connections.
    epoch: AtomicU64,
    /// A random number that identifies this run of the node. Sequence numbers start again with it.
    process: u64,
    /// The sequence number of the next [`Replicate`] message.
    sequence: AtomicU64,
    /// A replica that its node has deleted because it stops.
    deleted_replica: Mutex<Option<Replica>>,
}

/// Updates the receiver's replica of the sender's connection records.
#[derive(Clone, Serialize, Deserialize)]
struct Replicate {
    process: u64,
    sequence: u64,
    /// The epoch of the sender's connections.
    epoch: u64,
    /// Whether what is stored of this epoch is deleted first.
    replace: bool,
    records: Vec<(ConnectionId, ByteBuf)>,
    removed: Vec<ConnectionId>,
}

impl Message for Replicate {
    const NAME: &'static str = "websocket/keep";
    /// Whether the replica is up to date. If not, everything has to be sent again.
    type Reply = bool;
}

impl DisconnectCoordinator {
    /// Begins to replicate this node's connection records and to store those of other nodes. Also
    /// returns the connections that this node will take over. Must be called in an actix arbiter,
    /// where the tasks run.
    pub fn start(
        catalog: Catalog,
        detector: FailureDetector,
        registry: Registry,
    ) -> (Self, OrphanedConnections) {
        let (sender, orphans) = mpsc::channel(MAX_ORPHANS);
        let cluster = detector.cluster().clone();
        let inner = Arc::new(Inner {
            catalog: catalog.clone(),
            cluster: cluster.clone(),
            registry,
            detector: detector.clone(),
            replicas: ReplicaStore::start(catalog, detector, sender),
            epoch: AtomicU64::new(rand::random()),
            process: rand::random(),
            sequence: AtomicU64::default(),
            deleted_replica: Mutex::default(),
        });
        let own = Arc::downgrade(&inner);
        cluster.receive(move |node, ReplicaDeleted(epoch)| {
            if let Some(inner) = own.upgrade() {
                *inner.deleted_replica.lock() = Some(Replica { node, epoch });
                inner.registry.replication_log().wake();
            }
            async {}
        });
        actix_web::rt::spawn(replicator::run(Arc::downgrade(&inner)));
        (Self { inner }, OrphanedConnections(orphans))
    }

    /// Replicates the last changes, and tells the nodes whose replicas this node has that they are
    /// gone. Call it before the node stops, when its connections are closed.
    pub async fn stop(&self) {
        let flushed = self.inner.registry.replication_log().flushed();
        if timeout(FLUSH_TIMEOUT, flushed).await.is_err() {
            tracing::warn!(
                "failed to replicate the most recently closed connections to another node"
            );
        }
        self.inner.replicas.close().await;
    }

    /// If another node has taken over the current epoch, closes the connections that it could know
    /// of, without running `$disconnect` again.
    fn yield_to_takeover(&self) {
        let inner = &self.inner;
        let key = keys::connection_takeovers(inner.cluster.id());
        let Ok(takeovers) = inner.catalog.read(|documents| documents.get(&key)) else { return };
        let epoch = inner.epoch.load(Ordering::Acquire);
        let holder = takeovers.and_then(|found| found.value.holder(epoch));
        let Some(by) = holder.filter(|by| *by != inner.cluster.id()) else { return };
        let next = epoch.wrapping_add(1);
        let changed =
            inner.epoch.compare_exchange(epoch, next, Ordering::AcqRel, Ordering::Acquire);
        if changed.is_err() {
            return;
        }
        tracing::warn!(
            by,
            "this node was cut off from the cluster, and another node took over its connections"
        );
        let kept = inner.registry.replication_log().yield_all();
        for connections in inner.registry.stages() {
            close(&connections, true, |id| !kept.contains(id));
        }
    }

    fn is_deleted(&self, api: &ApiId, stage: &StageName) -> bool {
        !self.inner.catalog.read(|it| {
            it.exists(&keys::api_stage(api, stage)) || it.exists(&keys::stage(api, stage))
        })
    }

    /// Closes the connections of a stage that was deleted.
    fn close_if_deleted(&self, connections: &Arc<StageConnections>) {
        if self.is_deleted(&connections.api, &connections.stage) {
            close(connections, false, |_| true);
        }
    }
}

impl ChangeListener for DisconnectCoordinator {
    fn changed(&self, key: &str) {
        if let Some((api, stage)) = keys::parse_api_stage(key).or_else(|| keys::parse_stage(key)) {
            if let Some(connections) = self.inner.registry.stage(api.as_str(), stage.as_str()) {
                self.close_if_deleted(&connections);
            }
        } else if key == keys::connection_takeovers(self.inner.cluster.id()).as_str() {
            self.yield_to_takeover();
        }
    }

    fn reload(&self) {
        let stages = self.inner.registry.stages();
        stages.iter().for_each(|connections| self.close_if_deleted(connections));
        self.yield_to_takeover();
    }
}

/// Removes the selected connections of a stage at once, and closes them in the background.
fn close(
    connections: &Arc<StageConnections>,
    skip_disconnect: bool,
    is_selected: impl Fn(&ConnectionId) -> bool,
) {
    let ids = connections.ids(&Audience::All, None, usize::MAX);
    let selected = ids.iter().filter(|id| is_selected(id));
    let handles: Vec<_> = selected.filter_map(|id| connections.remove(id)).collect();
    actix_web::rt::spawn(async move {
        for handle in handles {
            handle
                .close(CloseConnection { skip_disconnect, ..CloseConnection::going_away() })
                .await;
        }
    });
}

/// Chooses the member that stores a node's replica: the next available one after it.
fn replica_node(
    node: NodeId,
    members: &[NodeId],
    is_available: impl Fn(NodeId) -> bool,
) -> Option<NodeId> {
    let later = members.iter().filter(|member| **member > node);
    let earlier = members.iter().filter(|member| **member < node);
    later.chain(earlier).copied().find(|member| is_available(*member))
}

#[cfg(test)]
mod tests {
    use super::super::messages::tests::checksum;
    use super::*;

    #[test]
    fn replication_has_the_encoding_of_the_first_release() {
        let id = ConnectionId::parse("AQEBAQEBAQEBAQE=").expect("an id");
        let message = Replicate {
            process: 1,
            sequence: 2,
            epoch: 3,
            replace: true,
            records: vec![(id, ByteBuf::from("card"))],
            removed: vec![id],
        };
        assert_eq!(checksum(&message), 0x5a3d_f88e_d461_2d3a);
    }

    #[test]
    fn the_replica_is_on_the_next_available_member() {
        for (node, members, dead, expected) in [
            (1, &[1, 2, 3][..], &[][..], Some(2)),
            (3, &[1, 2, 3], &[], Some(1)),
            (1, &[1, 2, 3], &[2], Some(3)),
            (2, &[1, 2, 3], &[3], Some(1)),
            (2, &[1, 2, 3], &[1, 3], None),
            (1, &[1], &[], None),
        ] {
            assert_eq!(
                replica_node(node, members, |member| !dead.contains(&member)),
                expected,
                "{node} of {members:?}"
            );
        }
    }
}
