//! Ephemeral learners, which the leader removes after they have stopped responding.
//!
//! Such a learner has a document with its timeout. The document is committed before the learner is
//! admitted, so a node that is killed while it joins is removed as well.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::identity::Identity;
use crate::membership::{self, JoinError};
use crate::network::{AskStanding, MarkEphemeral, MembershipChange, Peers, Refused, Standing, To};
use crate::node::{EPHEMERAL, Inner};
use crate::transaction::{Condition, Transaction};
use crate::{Index, NodeId, pace};

/// Interval between checks.
const INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a member's response.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a removal. The next check tries again.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for which the document of a node that is not a member is kept: the node may be joining.
const ORPHAN_AGE: Duration = Duration::from_secs(300);

impl Cluster {
    /// Whether this node is an [ephemeral](crate::Tuning::ephemeral) learner.
    pub fn is_ephemeral(&self) -> bool {
        self.inner.ephemeral.is_some() && !self.inner.voters().contains(&self.id())
    }

    /// The members that are ephemeral learners, in order.
    pub fn ephemeral_ids(&self) -> Vec<NodeId> {
        let learners = self.member_ids().into_iter();
        learners.filter(|node| self.inner.ephemeral_timeout(*node).is_some()).collect()
    }
}

/// Asks the members to mark a node that is about to join.
pub(crate) async fn request_mark(
    inner: &Inner,
    members: &[String],
    timeout: Duration,
) -> Result<(), JoinError> {
    let request = MarkEphemeral(timeout);
    membership::ask_members(&inner.peers, members, &request, inner.timing.join).await.map(drop)
}

/// Marks a node as ephemeral, or removes its mark.
pub(crate) async fn mark(
    inner: Arc<Inner>,
    node: NodeId,
    timeout: Option<Duration>,
) -> Result<(), Refused> {
    let key = format!("{EPHEMERAL}{node}");
    let transaction = match timeout {
        Some(timeout) => Transaction::new().put(key, timeout.as_millis().to_string().into_bytes()),
        None => Transaction::new().delete(key),
    };
    Cluster { inner }.commit(transaction).await.map(drop).map_err(|_| Refused::NotLeader)
}

/// Whether one of these members confirms that the cluster has removed a node.
pub(crate) async fn was_removed(peers: &Peers, members: &[String], identity: &Identity) -> bool {
    let question = AskStanding((identity.node, identity.instance));
    let asked = members.iter().map(|address| peers.send(To::any(address), &question, TIMEOUT));
    join_all(asked).await.iter().any(|response| matches!(response, Ok(Some(Standing::Removed))))
}

/// Keeps this node's mark in line with its setting, and removes silent learners while it leads.
pub(crate) async fn watch(inner: Weak<Inner>) {
    let mut absent = HashMap::new();
    while let Some(inner) = pace::turn(&inner, INTERVAL).await {
        let id = inner.id();
        let is_learner = inner.address_of(id).is_some() && !inner.voters().contains(&id);
        let millis = |timeout: Option<Duration>| timeout.map(|it| it.as_millis());
        if is_learner && millis(inner.ephemeral_timeout(id)) != millis(inner.ephemeral) {
            let _ = mark(Arc::clone(&inner), id, inner.ephemeral).await;
        }
        if inner.leads() && inner.has_leader() {
            remove_absent(&inner, &mut absent).await;
        } else {
            // A leader counts only the time in which it could have reached the learner.
            absent.clear();
        }
    }
}

/// `absent` has the time since which each marked node has been silent or not a member. Its keys
/// include the revision of the mark, so the time restarts when a node is marked again.
async fn remove_absent(inner: &Arc<Inner>, absent: &mut HashMap<(NodeId, Index), Instant>) {
    let cluster = Cluster { inner: Arc::clone(inner) };
    let marks: Vec<(NodeId, Index)> = cluster.read(|view| {
        let parse = |key: &str| key.strip_prefix(EPHEMERAL)?.parse().ok();
        view.scan(EPHEMERAL).filter_map(|(key, it)| Some((parse(&key)?, it.revision))).collect()
    });
    let is_member = |node| inner.address_of(node).is_some();
    let is_absent = |(node, _): &(NodeId, Index)| !is_member(*node) || !inner.is_live(*node);
    let since = |mark| (mark, absent.get(&mark).copied().unwrap_or_else(Instant::now));
    let mut found: Vec<_> = marks.into_iter().filter(is_absent).map(since).collect();
    found.sort();
    *absent = found.iter().copied().collect();
    let mut overdue = Vec::new();
    for ((node, revision), since) in found {
        if !is_member(node) && since.elapsed() >= ORPHAN_AGE {
            let key = format!("{EPHEMERAL}{node}");
            let unchanged = Transaction::new().when(Condition::Revision(key.clone(), revision));
            let _ = cluster.commit(unchanged.delete(key)).await;
        } else if is_member(node)
            && inner.ephemeral_timeout(node).is_some_and(|timeout| since.elapsed() >= timeout)
        {
            overdue.push(node);
        }
    }
    // The learners may only have seemed silent because this process was paused.
    let pings =
        overdue.iter().map(|node| async { membership::answering(inner, &[*node].into()).await });
    for (node, responses) in overdue.iter().zip(join_all(pings).await) {
        if responses == 0 && !inner.is_live(*node) && inner.ephemeral_timeout(*node).is_some() {
            let removal = MembershipChange::Remove(*node);
            let removing = membership::change_here(inner, &removal);
            if let Some(Ok(())) = inner.deadline(REMOVAL_TIMEOUT).limit(removing).await {
                tracing::info!(node, "removed an ephemeral learner that had stopped responding");
            }
        }
    }
}
