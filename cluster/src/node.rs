//! What one running node consists of, and what it knows of itself and of the other members.
//!
//! [`Inner`] is what every task of a node shares. It calls none of them: the modules that act on a
//! node import this one, and not the other way round.

use std::collections::{BTreeSet, HashMap};
use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt;
use openraft::ServerState;
use parking_lot::{Mutex, RwLock};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::blob_store::BlobStore;
use crate::config::Timing;
use crate::disk::Disk;
use crate::feed::Feed;
use crate::identity::Identity;
use crate::level::Level;
use crate::member_records::Records;
use crate::network::{Deadline, Handlers, Location, Network, Peers, Proposed, Report};
use crate::raft::{Command, Member, Membership, Raft, Vote};
use crate::secrets::Secrets;
use crate::state::State;
use crate::state_lock::StateLock;
use crate::store::{LogStore, Position};
use crate::{Index, NodeId};

/// Maximum number of members that all probe each other.
pub(crate) const MAX_MESH: usize = 9;
/// Prefix of the documents that mark ephemeral learners. Each holds a timeout in milliseconds.
pub(crate) const EPHEMERAL: &str = "cluster/ephemeral/";

pub(crate) struct Inner {
    pub(crate) identity: RwLock<Identity>,
    pub(crate) address: SocketAddr,
    pub(crate) secrets: Secrets,
    /// The timeout of this node, if it is an ephemeral learner.
    pub(crate) ephemeral: Option<Duration>,
    pub(crate) timing: Timing,
    /// The time from which periodic work is paced.
    pub(crate) started: Instant,
    pub(crate) data: PathBuf,
    /// Bytes that must stay free on the disk.
    pub(crate) reserve: u64,
    /// Beginnings of the keys of documents whose changes may use a part of the reserve.
    pub(crate) exempt: OnceLock<Vec<String>>,
    /// Until when the disk is known to have ample space.
    pub(crate) ample_until: Mutex<Instant>,
    pub(crate) tracks_processing: bool,
    pub(crate) was_new: bool,
    /// Whether this start has created the cluster.
    pub(crate) has_bootstrapped: bool,
    pub(crate) progress: Mutex<Progress>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) blobs: Arc<BlobStore>,
    pub(crate) raft: OnceLock<Raft>,
    pub(crate) state: Arc<StateLock<State>>,
    pub(crate) position: Arc<RwLock<Position>>,
    pub(crate) feed: Arc<Feed>,
    pub(crate) processed: watch::Sender<Index>,
    /// Until this node has caught up for the first time: the highest index that it has reported as
    /// settled without having applied it.
    pub(crate) promised: Mutex<Option<Index>>,
    pub(crate) peers: Peers,
    pub(crate) network: Network,
    pub(crate) handlers: Arc<Handlers>,
    pub(crate) readers: mpsc::Sender<Reader>,
    pub(crate) proposals: mpsc::Sender<Proposal>,
    /// Bytes that further proposals may take in their queue.
    pub(crate) proposal_budget: Arc<Semaphore>,
    /// Number of proposals that wait for their outcome on this node, and of reads that have failed
    /// an attempt. Most changes start with a read.
    pub(crate) waiting: AtomicUsize,
    /// Since when changes have been waiting for a commit, and the applied index at that time.
    pub(crate) waiting_since: Mutex<Option<(Index, Instant)>>,
    /// The result of the latest probe of each member.
    pub(crate) probed: Mutex<HashMap<NodeId, Probed>>,
    /// On a monitor in a large cluster: the members that are silent.
    pub(crate) silent: Mutex<Option<Vec<NodeId>>>,
    /// When the last request of a current leader arrived, or when this node started.
    pub(crate) leader_heard: Mutex<Instant>,
    /// Whether the election timeout has expired since then.
    pub(crate) has_lost_leader: AtomicBool,
    /// Its random number tells apart two processes that run on copies of one data directory.
    pub(crate) location: Mutex<Location>,
    pub(crate) records: Records,
    /// This node's release level.
    pub(crate) level: Level,
    pub(crate) log: LogStore,
    /// Term and index of the last log entry, if this node was the leader when it stopped.
    pub(crate) led_until: Option<(u64, Index)>,
    pub(crate) stopped: AtomicBool,
    /// Whether leadership is being transferred. Nothing is proposed on this node meanwhile.
    pub(crate) handing_over: AtomicBool,
    /// Held while an entry is being written to the log.
    pub(crate) writing: tokio::sync::Mutex<()>,
    /// Held while the entries of a membership change are being written.
    pub(crate) changing_members: tokio::sync::Mutex<()>,
    /// Size of the latest entry that this node has written as the leader, in bytes.
    pub(crate) writing_bytes: AtomicUsize,
    /// Whether the cluster has removed this node.
    pub(crate) removed: watch::Sender<bool>,
    /// Whether this node has itself removed.
    pub(crate) departing: AtomicBool,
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

/// How far a node has caught up since its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The application waits for it, and serves nothing yet.
    Starting,
    /// It has reached no majority, and has only its own data.
    Alone,
    /// It reaches a majority, and has failed to catch up.
    Behind,
    CaughtUp,
}

/// A reader that waits for the read index; `None` if the leader did not confirm one in time.
pub(crate) type Reader = oneshot::Sender<Option<Index>>;

/// A command that waits to be written to the log.
pub(crate) struct Proposal {
    pub(crate) command: Command,
    pub(crate) answer: oneshot::Sender<Proposed>,
    /// The command's share of the queue's budget.
    pub(crate) _budget: Option<OwnedSemaphorePermit>,
}

/// Counts a call as [waiting](Inner::waiting) until it is dropped.
pub(crate) struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The result of a probe.
pub(crate) enum Probed {
    /// The member's report, and the time of its arrival.
    Reported(Instant, Report),
    /// The member has stopped responding, and that was logged.
    Absent,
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
        // With one type of task for all results, tokio's task code is compiled once.
        let (sender, result) = oneshot::channel();
        self.handle.spawn(task.map(|value| drop(sender.send(value))).boxed());
        result.await.ok()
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
        if leader != metrics.id && self.has_lost_leader.load(Ordering::Acquire) {
            return None;
        }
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

    /// The vote that Raft has last stored and published. Unlike [`Inner::vote`], this never waits.
    pub(crate) fn published_vote(&self) -> Vote {
        self.raft().server_metrics().borrow().vote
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

    /// The effective membership.
    fn membership(&self) -> Arc<Membership> {
        let stored = |raft: &Raft| Arc::clone(&raft.metrics().borrow().membership_config);
        self.raft.get().map(stored).unwrap_or_default()
    }

    pub(crate) fn members(&self) -> Vec<(NodeId, Member)> {
        self.membership().nodes().map(|(node, member)| (*node, member.clone())).collect()
    }

    /// The ids of all members, in order.
    pub(crate) fn member_ids(&self) -> Vec<NodeId> {
        self.membership().nodes().map(|(node, _)| *node).collect()
    }

    /// The voters of each configuration. There are two during a joint membership change.
    pub(crate) fn configurations(&self) -> Vec<BTreeSet<NodeId>> {
        self.membership().membership().get_joint_config().clone()
    }

    /// The voters of the latest configuration.
    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        self.configurations().pop().unwrap_or_default()
    }

    /// The timeout of a node that is marked as ephemeral. A voter never has one.
    pub(crate) fn ephemeral_timeout(&self, node: NodeId) -> Option<Duration> {
        let mark = self.state.read().documents().get(&format!("{EPHEMERAL}{node}"))?;
        let millis = str::from_utf8(&mark.value).ok()?.parse().ok()?;
        let votes = self.membership().voter_ids().any(|voter| voter == node);
        (!votes).then(|| Duration::from_millis(millis))
    }

    /// The members that probe all others: everyone in a small cluster, and otherwise the voters.
    pub(crate) fn monitors(&self) -> BTreeSet<NodeId> {
        let membership = self.membership();
        match membership.nodes().nth(MAX_MESH) {
            None => membership.nodes().map(|(node, _)| *node).collect(),
            Some(_) => membership.voter_ids().collect(),
        }
    }

    /// The other members that this node probes.
    pub(crate) fn probed_ids(&self) -> Vec<NodeId> {
        let (id, monitors) = (self.id(), self.monitors());
        let probes_all = monitors.contains(&id);
        let is_disputed = |node| self.peers.liveness.is_disputed(node, self.recently());
        let mut members = self.member_ids();
        members.retain(|it| *it != id && (probes_all || monitors.contains(it) || is_disputed(*it)));
        members
    }

    /// A member's latest report, if that is recent.
    pub(crate) fn report_of(&self, node: NodeId) -> Option<Report> {
        let recent = self.recently();
        match self.probed.lock().get(&node)? {
            Probed::Reported(arrived, report) => {
                (arrived.elapsed() < recent).then(|| report.clone())
            }
            Probed::Absent => None,
        }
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
        let metrics = self.raft().metrics();
        let matched = *metrics.borrow().replication.as_ref()?.get(&node)?;
        Some(matched.map_or(0, |id| id.index))
    }

    /// The time to add to a timeout for a commit, a linearizable read or an election.
    pub(crate) fn allowance(&self) -> Duration {
        self.peers.timeouts.allowance()
    }

    /// A deadline for a wait that depends on replication, and takes `within` on a local network.
    pub(crate) fn deadline(&self, within: Duration) -> Deadline<'_> {
        self.peers.timeouts.deadline(within)
    }

    /// The time for which a sign of life counts.
    pub(crate) fn recently(&self) -> Duration {
        self.timing.liveness + self.allowance()
    }

    pub(crate) fn is_live(&self, node: NodeId) -> bool {
        self.silence(node) < self.recently()
    }

    /// How many of these nodes are live, this one included if it is among them.
    pub(crate) fn live_among(&self, nodes: &BTreeSet<NodeId>) -> usize {
        nodes.iter().filter(|node| **node == self.id() || self.is_live(**node)).count()
    }

    /// Number of voters that have responded to this node `recently`, itself included.
    pub(crate) fn responding_voters(&self, recently: Duration) -> usize {
        let (id, recently) = (self.id(), recently + self.allowance());
        let responds = |node| node == id || self.peers.liveness.unresponsive_for(node) < recently;
        self.voters().into_iter().filter(|node| responds(*node)).count()
    }

    /// Whether a majority of the voters has responded to this node `recently`.
    pub(crate) fn reaches_majority(&self, recently: Duration) -> bool {
        self.responding_voters(recently) > self.voters().len() / 2
    }

    /// Whether this node knows a leader that reaches a majority of the voters.
    pub(crate) fn has_leader(&self) -> bool {
        let Some((leader, _)) = self.leader() else { return false };
        if let Some(report) = self.report_of(leader) {
            return report.reaches_majority;
        }
        // The leader is this node, or has not responded to a probe yet.
        let responds = leader == self.id() || self.is_live(leader);
        responds && self.reaches_majority(self.timing.liveness)
    }

    /// Time since a node's last sign of life.
    pub(crate) fn silence(&self, node: NodeId) -> Duration {
        self.peers.liveness.silence(node)
    }

    pub(crate) fn start_waiting(&self) -> Waiting<'_> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        Waiting(&self.waiting)
    }

    pub(crate) fn applied(&self) -> Index {
        self.state.read().applied()
    }

    pub(crate) fn recorded_level(&self) -> Level {
        self.position.read().level
    }

    pub(crate) async fn wait_applied(&self, index: Index, deadline: Deadline<'_>) -> bool {
        match self.feed.applied() {
            Some(applied) => wait_for(applied, index, deadline).await,
            None => false,
        }
    }

    /// Waits until this node has processed everything up to `index`, and has it on disk, so that it
    /// still has it after a crash.
    pub(crate) async fn has_processed(&self, index: Index, deadline: Deadline<'_>) -> bool {
        self.wait_processed(index, deadline).await && self.log.barrier().await.is_ok()
    }

    pub(crate) fn is_allotted(&self, node: NodeId, instance: u128) -> bool {
        self.state.read().is_allotted(node, instance)
    }

    /// Waits until this node has processed everything up to `index`.
    async fn wait_processed(&self, index: Index, deadline: Deadline<'_>) -> bool {
        if !self.wait_applied(index, deadline).await {
            return false;
        }
        // Commits without changes are not reported to the application.
        let last = self.feed.last_change(index);
        !self.tracks_processing || wait_for(self.processed.subscribe(), last, deadline).await
    }
}

async fn wait_for(mut news: watch::Receiver<Index>, index: Index, deadline: Deadline<'_>) -> bool {
    let reached = news.wait_for(|known| *known >= index);
    matches!(deadline.limit(reached).await, Some(Ok(_)))
}

/// Whether some nodes are a majority of the voters in each configuration.
pub(crate) fn is_majority(configurations: &[BTreeSet<NodeId>], nodes: &BTreeSet<NodeId>) -> bool {
    configurations.iter().all(|voters| voters.intersection(nodes).count() > voters.len() / 2)
}
