//! Finds out which nodes are dead and which are only cut off from this one.
//!
//! A node that this one has not heard from for [`SILENT_AFTER`] is *silent*. It is *dead*, and its
//! connections are gone with it, when none of the cluster's monitors has heard from it either and this node reaches
//! a majority of the cluster: a node that is cut off itself must not take others for dead.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use turnpike_cluster::{Cluster, MemberState, Message, NodeId};

use turnpike_catalog::Catalog;

/// Time without a sign of life after which a node is silent.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(3);
/// Timeout for reaching a majority of the cluster, and for the answers of the other nodes.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for which a verdict is reused, because many requests ask about the same node at once.
const VERDICT_LIFETIME: Duration = Duration::from_millis(500);

/// Asks whether the receiver has heard from a node lately.
#[derive(Clone, Serialize, Deserialize)]
struct HasHeardFrom(NodeId);

impl Message for HasHeardFrom {
    const NAME: &'static str = "websocket/heard";
    type Reply = bool;
}

/// Tells which nodes are dead. Clones are cheap and share their state.
#[derive(Clone)]
pub struct FailureDetector {
    inner: Arc<Inner>,
}

struct Inner {
    catalog: Catalog,
    cluster: Cluster,
    /// When a node was last checked, and whether it was dead. The lock is held during a check, so
    /// that there is one at a time.
    verdicts: Mutex<HashMap<NodeId, (Instant, bool)>>,
}

impl FailureDetector {
    /// Creates the detector and begins to answer other nodes.
    pub fn start(catalog: Catalog, cluster: Cluster) -> Self {
        let inner = Inner { catalog, cluster: cluster.clone(), verdicts: Mutex::default() };
        let detector = Self { inner: Arc::new(inner) };
        let answering = detector.clone();
        cluster.receive(move |_, HasHeardFrom(node)| {
            let has_heard = !answering.is_silent(node);
            async move { has_heard }
        });
        detector
    }

    /// The cluster whose nodes are watched.
    pub(super) fn cluster(&self) -> &Cluster {
        &self.inner.cluster
    }

    /// Whether this node has not heard from a node for [`SILENT_AFTER`]. Nodes that have stopped
    /// cleanly, or are not members, are always silent.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        let cluster = &self.inner.cluster;
        node != cluster.id() && cluster.is_down_for(node, SILENT_AFTER)
    }

    /// Whether a node is dead, as found within the last [`VERDICT_LIFETIME`].
    pub(super) async fn is_dead(&self, node: NodeId) -> bool {
        if !self.is_silent(node) {
            return false;
        }
        let mut verdicts = self.inner.verdicts.lock().await;
        let is_recent = |(when, _): &&(Instant, bool)| when.elapsed() < VERDICT_LIFETIME;
        if let Some((_, is_dead)) = verdicts.get(&node).filter(is_recent) {
            return *is_dead;
        }
        let is_dead = self.check(node).await;
        verdicts.retain(|_, (when, _)| when.elapsed() < VERDICT_LIFETIME);
        verdicts.insert(node, (Instant::now(), is_dead));
        is_dead
    }

    /// Whether a node is dead, as the others say now.
    pub(super) async fn check(&self, node: NodeId) -> bool {
        if !self.is_silent(node) {
            return false;
        }
        let Inner { catalog, cluster, .. } = &*self.inner;
        // A fresh read succeeds only with a majority of the cluster.
        if !matches!(
            timeout(ANSWER_TIMEOUT + cluster.allowance(), catalog.fresh()).await,
            Ok(Ok(()))
        ) {
            return false;
        }
        if cluster.state_of(node).is_some_and(MemberState::is_stopped) {
            return true;
        }
        let others = cluster.monitor_ids().into_iter();
        let others = others.filter(|other| *other != node && *other != cluster.id());
        let others: Vec<_> = others.filter(|other| !self.is_silent(*other)).collect();
        let replies = cluster.ask_each(&others, &HasHeardFrom(node), ANSWER_TIMEOUT).await;
        // A node that does not answer may have heard from it.
        let has_heard = !replies.gaps.is_empty() || replies.into_values().any(|heard| heard);
        !has_heard && self.is_silent(node)
    }
}
