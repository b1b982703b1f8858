//! What one running node consists of, and what it knows of itself and of the other members.
//!
//! [`Inner`] is what every task of a node shares. It calls none of them: the modules that act on a
//! node import this one, and not the other way round.

use std::collections::{BTreeSet, HashMap};
use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::ServerState;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::blobs::BlobStore;
use crate::config::Timing;
use crate::disk::Disk;
use crate::feed::Feed;
use crate::identity::Identity;
use crate::level::Level;
use crate::network::{Handlers, Peers, Proposed};
use crate::raft::{Command, Member, Raft, Vote};
use crate::secret::Secret;
use crate::state::State;
use crate::store::{LogStore, Position};
use crate::{Index, NodeId};

pub(crate) struct Inner {
    pub(crate) identity: RwLock<Identity>,
    pub(crate) address: SocketAddr,
    pub(crate) secret: Secret,
    pub(crate) timing: Timing,
    pub(crate) data: PathBuf,
    /// Bytes that must stay free on the disk.
    pub(crate) reserve: u64,
    /// Beginnings of the keys of documents whose changes may use a part of the reserve.
    pub(crate) exempt: OnceLock<Vec<String>>,
    /// Until when the disk is known to have ample space.
    pub(crate) ample_until: Mutex<Instant>,
    pub(crate) tracks_processing: bool,
    pub(crate) was_new: bool,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) blobs: Arc<BlobStore>,
    pub(crate) raft: OnceLock<Raft>,
    pub(crate) state: Arc<RwLock<State>>,
    pub(crate) position: Arc<RwLock<Position>>,
    pub(crate) feed: Arc<Feed>,
    pub(crate) processed: watch::Sender<Index>,
    pub(crate) peers: Peers,
    pub(crate) handlers: Arc<Handlers>,
    pub(crate) readers: mpsc::Sender<Reader>,
    pub(crate) proposals: mpsc::Sender<Proposal>,
    pub(crate) last_seen: Mutex<HashMap<NodeId, Instant>>,
    pub(crate) started: Instant,
    /// A random number that tells apart two processes that run on copies of one data directory.
    pub(crate) run_id: u128,
    /// This node's release level.
    pub(crate) level: Level,
    /// The lowest release level among the members, as far as they have answered.
    pub(crate) lowest_level: AtomicU32,
    pub(crate) log: LogStore,
    /// Term and index of the last log entry, if this node was the leader when it stopped.
    pub(crate) led_until: Option<(u64, Index)>,
    pub(crate) stopped: AtomicBool,
    /// Whether leadership is being transferred. Nothing is proposed on this node meanwhile.
    pub(crate) handing_over: AtomicBool,
    /// Held while an entry is being written to the log.
    pub(crate) writing: tokio::sync::Mutex<()>,
    /// Whether the cluster has removed this node.
    pub(crate) removed: watch::Sender<bool>,
    /// Whether this node has itself removed.
    pub(crate) departing: AtomicBool,
    /// Whether the leader has told this node of late that it hears from a majority.
    pub(crate) is_led: AtomicBool,
    pub(crate) handle: Handle,
    /// Taken when the last handle is dropped.
    pub(crate) runtime: Mutex<Option<Runtime>>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.feed.stop();
        if let Some(runtime) = self.runtime.lock().take() {
            // The last handle may be dropped on the runtime itself, where blocking is not allowed.
            runtime.shutdown_background();
        }
    }
}

/// A reader that waits for the read index; `None` if the leader did not confirm one in time.
pub(crate) type Reader = oneshot::Sender<Option<Index>>;

/// A command that waits to be written to the log.
pub(crate) struct Proposal {
    pub(crate) command: Command,
    pub(crate) answer: oneshot::Sender<Proposed>,
}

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

impl Inner {
    pub(crate) fn id(&self) -> NodeId {
        self.identity.read().node
    }

    pub(crate) fn cluster_id(&self) -> u128 {
        self.identity.read().cluster
    }

    pub(crate) fn raft(&self) -> &Raft {
        self.raft.get().expect("Raft is set before the node is handed out or listens")
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Runs a task on the node's own runtime; `None` if that has been shut down.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.handle.spawn(task).await.ok()
    }

    /// Stops Raft and everything that waits for it.
    pub(crate) async fn end(&self) {
        let ended = self.stopped.swap(true, Ordering::AcqRel);
        if let Some(raft) = self.raft.get().filter(|_| !ended) {
            let _ = raft.shutdown().await;
        }
        self.feed.stop();
    }

    /// The address of a member.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        let metrics = self.raft.get()?.metrics();
        Some(metrics.borrow().membership_config.membership().get_node(&node)?.address.clone())
    }

    /// The current leader and its address, as far as this node knows.
    pub(crate) fn leader(&self) -> Option<(NodeId, String)> {
        let metrics = self.raft.get()?.metrics();
        let metrics = metrics.borrow();
        let leader = metrics.current_leader?;
        let member = metrics.membership_config.membership().get_node(&leader)?;
        Some((leader, member.address.clone()))
    }

    /// This node's current vote, and whether it is the leader by it. Read from Raft's own state, as
    /// the published metrics may lag behind.
    pub(crate) async fn vote(&self) -> Option<(Vote, bool)> {
        let id = self.id();
        let look = move |state: &openraft::RaftState<NodeId, Member, _>| {
            let vote = *state.vote_ref();
            (vote, vote.is_committed() && vote.leader_id().voted_for() == Some(id))
        };
        self.raft().with_raft_state(look).await.ok()
    }

    /// Waits for a write that this node makes as the leader, for as long as its vote does not
    /// change: openraft never answers for an entry that a later leader's snapshot has replaced.
    pub(crate) async fn while_vote_is<T>(
        &self,
        vote: Vote,
        writing: impl Future<Output = T>,
    ) -> Option<T> {
        let mut metrics = self.raft().server_metrics();
        let other = metrics.wait_for(|metrics| metrics.vote > vote);
        tokio::select! {
            biased;
            written = writing => Some(written),
            _ = other => None,
        }
    }

    /// Waits for a request to the leader, unless this node learns meanwhile that the leader has
    /// changed.
    pub(crate) async fn while_led_by<T>(
        &self,
        leader: NodeId,
        asking: impl Future<Output = T>,
    ) -> Option<T> {
        // Unlike the full metrics, these do not wake every waiting request with each entry.
        let mut metrics = self.raft().server_metrics();
        let other = metrics.wait_for(|metrics| metrics.current_leader != Some(leader));
        tokio::select! {
            biased;
            answer = asking => Some(answer),
            _ = other => None,
        }
    }

    pub(crate) fn term(&self) -> u64 {
        self.raft().metrics().borrow().current_term
    }

    pub(crate) fn leads(&self) -> bool {
        self.raft.get().is_some_and(|raft| raft.metrics().borrow().state == ServerState::Leader)
    }

    pub(crate) fn members(&self) -> Vec<(NodeId, Member)> {
        let Some(raft) = self.raft.get() else { return Vec::new() };
        let stored = Arc::clone(&raft.metrics().borrow().membership_config);
        stored.membership().nodes().map(|(node, member)| (*node, member.clone())).collect()
    }

    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        let Some(raft) = self.raft.get() else { return BTreeSet::new() };
        // During a joint membership change, the later configuration counts.
        let membership = raft.metrics().borrow().membership_config.membership().clone();
        membership.get_joint_config().last().cloned().unwrap_or_default()
    }

    /// The nodes that certainly vote, whether or not a membership change under way is completed:
    /// those in every configuration of the last committed membership. Falls back to the effective
    /// membership if Raft doesn't answer within `timeout`, as when it waits for its disk.
    pub(crate) async fn certain_voters(&self, timeout: Duration) -> BTreeSet<NodeId> {
        let Some(raft) = self.raft.get() else { return BTreeSet::new() };
        let look = |state: &openraft::RaftState<NodeId, Member, _>| {
            state.membership_state.committed().membership().clone()
        };
        let committed = tokio::time::timeout(timeout, raft.with_raft_state(look)).await;
        let membership = match committed {
            Ok(Ok(committed)) => committed,
            _ => raft.metrics().borrow().membership_config.membership().clone(),
        };
        let configurations = membership.get_joint_config().iter().cloned();
        configurations.reduce(|before, after| &before & &after).unwrap_or_default()
    }

    /// The last log index that a member has replicated, as the leader knows it.
    pub(crate) fn has_log(&self, node: NodeId) -> Option<Index> {
        let metrics = self.raft().metrics().borrow().clone();
        Some(metrics.replication?.get(&node)?.map_or(0, |id| id.index))
    }

    /// How many log entries a member is behind, as the leader knows it.
    pub(crate) fn lag_of(&self, node: NodeId) -> Option<u64> {
        let last = self.raft().metrics().borrow().last_log_index.unwrap_or_default();
        Some(last.saturating_sub(self.has_log(node)?))
    }

    pub(crate) fn seen(&self, node: NodeId) {
        self.last_seen.lock().insert(node, Instant::now());
    }

    pub(crate) fn is_live(&self, node: NodeId) -> bool {
        self.silence(node) < self.timing.liveness
    }

    /// How many of these nodes are live, this one included if it is among them.
    pub(crate) fn live_among(&self, nodes: &BTreeSet<NodeId>) -> usize {
        nodes.iter().filter(|node| **node == self.id() || self.is_live(**node)).count()
    }

    /// Whether a majority of these voters is live.
    pub(crate) fn hears_majority_of(&self, voters: &BTreeSet<NodeId>) -> bool {
        self.live_among(voters) > voters.len() / 2
    }

    /// Time since a node last answered.
    pub(crate) fn silence(&self, node: NodeId) -> Duration {
        self.last_seen.lock().get(&node).copied().unwrap_or(self.started).elapsed()
    }

    pub(crate) fn applied(&self) -> Index {
        self.state.read().applied()
    }

    pub(crate) async fn wait_applied(&self, index: Index, deadline: Instant) -> bool {
        match self.feed.applied() {
            Some(applied) => wait_for(applied, index, deadline).await,
            None => false,
        }
    }

    /// Waits until this node has processed everything up to `index`, and has it on disk, so that it
    /// still has it after a crash.
    pub(crate) async fn has_processed(&self, index: Index, deadline: Instant) -> bool {
        self.wait_processed(index, deadline).await && self.log.barrier().await.is_ok()
    }

    pub(crate) fn is_allotted(&self, node: NodeId, instance: u128) -> bool {
        self.state.read().is_allotted(node, instance)
    }

    /// Waits until this node has processed everything up to `index`.
    async fn wait_processed(&self, index: Index, deadline: Instant) -> bool {
        if !self.wait_applied(index, deadline).await {
            return false;
        }
        // Commits without changes are not reported to the application.
        let last = self.feed.last_change(index);
        !self.tracks_processing || wait_for(self.processed.subscribe(), last, deadline).await
    }

    pub(crate) fn metrics(&self) -> Metrics {
        let raft = self.raft().metrics().borrow().clone();
        let last = raft.last_log_index.unwrap_or_default();
        let (applied, documents) = {
            let state = self.state.read();
            (state.applied(), state.documents().len() as u64)
        };
        let voters = self.voters();
        let members: BTreeSet<_> = self.members().into_iter().map(|(node, _)| node).collect();
        let presence =
            |nodes: &BTreeSet<_>| Presence { members: nodes.len(), live: self.live_among(nodes) };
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
                ServerState::Learner => Role::Learner,
                ServerState::Follower | ServerState::Shutdown => Role::Follower,
            },
            leader: raft.current_leader,
            last,
            // openraft applies committed entries without delay and does not report the two
            // separately.
            committed: applied.max(raft.last_applied.map_or(0, |id| id.index)),
            applied,
            snapshot: raft.snapshot.map(|id| id.index),
            lag,
            documents,
            disk_bytes: self.disk.bytes(),
            free_bytes: self.disk.free(),
            voters: presence(&voters),
            learners: presence(&(&members - &voters)),
            has_leader: if raft.state == ServerState::Leader {
                self.hears_majority_of(&voters)
            } else {
                self.is_led.load(Ordering::Acquire)
            },
        }
    }
}

async fn wait_for(mut news: watch::Receiver<Index>, index: Index, deadline: Instant) -> bool {
    let reached = news.wait_for(|known| *known >= index);
    matches!(tokio::time::timeout_at(deadline, reached).await, Ok(Ok(_)))
}
