//! A node's view of itself and of the members, as plain data.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use openraft::ServerState;
use serde::{Deserialize, Serialize};

use crate::node::Inner;
use crate::{Index, NodeId};

/// A member's role in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Orders all changes.
    Leader,
    /// Votes and replicates the leader's log.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Replicates the leader's log and has no vote.
    Learner,
}

/// Metrics of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// This node's id.
    pub id: NodeId,
    /// The current Raft term.
    pub term: u64,
    /// This node's role in Raft.
    pub role: Role,
    /// The current leader, if known.
    pub leader: Option<NodeId>,
    /// Index of the last entry in this node's log.
    pub last: Index,
    /// Index of the last entry that this node knows to be committed.
    pub committed: Index,
    /// Index of the last entry that this node has applied.
    pub applied: Index,
    /// Index of the last entry in the latest snapshot.
    pub snapshot: Option<Index>,
    /// On the leader: how many log entries each other member is behind.
    pub lag: Vec<(NodeId, u64)>,
    /// Number of documents in the store.
    pub documents: u64,
    /// Bytes that the store takes on disk.
    pub disk_bytes: u64,
    /// Bytes that are free on the disk.
    pub free_bytes: u64,
    /// The members that have a vote.
    pub voters: Presence,
    /// The members that have none.
    pub learners: Presence,
    /// Whether this node knows a leader that hears from a majority of the voters. Without one,
    /// nothing can be changed through this node.
    pub has_leader: bool,
}

/// How many members there are of a kind, and how many of them are there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Presence {
    /// The members, this node included.
    pub members: usize,
    /// Those that this node has heard from lately, itself included.
    pub live: usize,
}

pub(crate) fn metrics(inner: &Inner) -> Metrics {
    let raft = inner.raft().metrics().borrow().clone();
    let last = raft.last_log_index.unwrap_or_default();
    let (applied, documents) = {
        let state = inner.state.read();
        (state.applied(), state.documents().len() as u64)
    };
    let voters = inner.voters();
    let members: BTreeSet<_> = inner.member_ids().into_iter().collect();
    let leader = inner.leader().map(|(node, _)| node);
    let has_lost_leader = inner.has_lost_leader.load(Ordering::Acquire);
    let presence =
        |nodes: &BTreeSet<_>| Presence { members: nodes.len(), live: inner.live_among(nodes) };
    let others = raft.replication.into_iter().flatten().filter(|(node, _)| *node != raft.id);
    let lag: Vec<_> = others
        .map(|(node, matched)| (node, last.saturating_sub(matched.map_or(0, |id| id.index))))
        .collect();
    Metrics {
        id: raft.id,
        term: raft.current_term,
        role: match raft.state {
            ServerState::Leader => Role::Leader,
            ServerState::Candidate => Role::Candidate,
            ServerState::Follower if has_lost_leader => Role::Candidate,
            ServerState::Learner => Role::Learner,
            ServerState::Follower | ServerState::Shutdown => Role::Follower,
        },
        leader,
        last,
        // openraft applies committed entries without delay and does not report the two
        // separately.
        committed: applied.max(raft.last_applied.map_or(0, |id| id.index)),
        applied,
        snapshot: raft.snapshot.map(|id| id.index),
        lag,
        documents,
        disk_bytes: inner.disk.bytes(),
        free_bytes: inner.disk.free(),
        voters: presence(&voters),
        learners: presence(&(&members - &voters)),
        has_leader: inner.has_leader(),
    }
}
