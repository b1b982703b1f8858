//! Whether the cluster can commit changes, as one node sees it.

use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use crate::node::{Inner, Progress};
use crate::{Index, NodeId};

/// Time without a commit, while changes are waiting, after which the cluster is stalled.
const STALLED_AFTER: Duration = Duration::from_secs(5);
/// Time without a majority after which that is logged. An election takes less.
const LOGGED_AFTER: Duration = Duration::from_secs(3);

/// The state of the cluster and its network, as one node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// Whether this node knows a leader that reaches a majority of the voters.
    pub has_majority: bool,
    /// For how long changes have been waiting without any commit, on this node or on the leader.
    /// `None` for less than five seconds.
    pub stalled: Option<Duration>,
    /// Whether a large log entry or a snapshot is being replicated.
    pub is_transferring: bool,
    /// The round-trip time to each live member that this node has probed.
    pub round_trips: Vec<(NodeId, Duration)>,
    /// The time that this node's disk takes for a sync, if it has made one.
    pub sync: Option<Duration>,
    /// Whether this node has started without a majority, reaches one now, and has not caught up yet.
    pub is_behind: bool,
    /// If this node is its cluster's only voter: a node of another cluster with the same secret
    /// that expects a member at this address. This node may have lost that member's data.
    pub expected_by: Option<IpAddr>,
    /// The members that this node refuses, because they are running a release before
    /// [`ReleaseNumber::OLDEST_PEER`](crate::ReleaseNumber::OLDEST_PEER).
    pub too_old: Vec<NodeId>,
}

pub(crate) fn health(inner: &Inner) -> Health {
    let of_leader = inner.leader().and_then(|(leader, _)| inner.report_of(leader)?.stalled);
    let live = inner.member_ids().into_iter().filter(|node| inner.is_live(*node));
    let (timeouts, progress) = (&inner.peers.timeouts, *inner.progress.lock());
    let mut too_old = inner.peers.releases.too_old();
    too_old.retain(|node| inner.address_of(*node).is_some());
    Health {
        is_behind: progress == Progress::Behind
            || progress == Progress::Alone && inner.has_leader(),
        expected_by: expected_by(inner),
        too_old,
        has_majority: inner.has_leader(),
        stalled: stalled_here(inner).max(of_leader),
        is_transferring: timeouts.is_transferring(),
        round_trips: live.filter_map(|node| Some((node, timeouts.round_trip(node)?))).collect(),
        sync: inner.log.sync_time(),
    }
}

fn expected_by(inner: &Inner) -> Option<IpAddr> {
    let caller = inner.handlers.outsiders.with_secret.recent()?;
    (inner.voters() == [inner.id()].into()).then_some(caller)
}

/// For how long changes have been waiting on this node without a commit, if that is too long.
pub(crate) fn stalled_here(inner: &Inner) -> Option<Duration> {
    let (applied, since) = (*inner.waiting_since.lock())?;
    Some(since.elapsed()).filter(|waited| *waited >= STALLED_AFTER && applied == inner.applied())
}

/// Tracks for how long changes have been waiting, and logs each change of the cluster's health once.
#[derive(Default)]
pub(crate) struct Watcher {
    /// Since when there is no majority, and whether that was logged.
    no_majority: Option<(Instant, bool)>,
    /// The index at which a stall was logged.
    stalled_at: Option<Index>,
    /// Whether it was logged that another cluster expects this node.
    is_expected: bool,
}

impl Watcher {
    pub(crate) fn check(&mut self, inner: &Inner) {
        let (has_majority, applied) = (inner.has_leader(), inner.applied());
        let last = inner.raft().metrics().borrow().last_log_index.unwrap_or_default();
        // No commit waits for a node that is catching up without a vote.
        let voters = inner.voters();
        let is_joining = voters.is_empty()
            || !voters.contains(&inner.id()) && inner.peers.timeouts.is_transferring();
        let is_waiting =
            !is_joining && (last > applied || inner.waiting.load(Ordering::Relaxed) > 0);
        {
            let mut since = inner.waiting_since.lock();
            // A change that has failed for lack of a majority still counts: its caller will retry.
            since.take_if(|(index, _)| *index != applied || !is_waiting && has_majority);
            if is_waiting {
                since.get_or_insert((applied, Instant::now()));
            }
        }
        self.log_majority(inner, has_majority);
        self.log_other_cluster(inner);
        match (stalled_here(inner), self.stalled_at) {
            (Some(waited), None) => {
                self.stalled_at = Some(applied);
                let seconds = waited.as_secs();
                tracing::warn!("no commit for {seconds} seconds although changes are waiting");
            }
            (None, Some(index)) => {
                self.stalled_at = None;
                tracing::info!(committed = applied > index, "changes are no longer stalled");
            }
            _ => {}
        }
    }

    fn log_other_cluster(&mut self, inner: &Inner) {
        let caller = expected_by(inner);
        let was_expected = std::mem::replace(&mut self.is_expected, caller.is_some());
        if let Some(caller) = caller.filter(|_| !was_expected) {
            tracing::error!(
                %caller,
                "another cluster with the same secret expects a member at this address; if this \
                 node has lost its data, restart it with an empty data directory and --join; \
                 otherwise, remove the member from that cluster, or stop its nodes"
            );
        }
    }

    fn log_majority(&mut self, inner: &Inner, has_majority: bool) {
        let voters = inner.voters();
        // A joining node knows no voters yet.
        if has_majority || voters.is_empty() {
            if let Some((_, true)) = self.no_majority.take() {
                tracing::info!("this node has a majority again and accepts changes");
            }
            return;
        }
        let (since, is_logged) = self.no_majority.get_or_insert((Instant::now(), false));
        if !*is_logged && since.elapsed() >= LOGGED_AFTER + inner.allowance() {
            *is_logged = true;
            tracing::error!(
                responding = inner.responding_voters(inner.timing.liveness),
                voters = voters.len(),
                "this node has no majority and rejects changes; start the missing voters or \
                 restore the network between them"
            );
        }
    }
}
