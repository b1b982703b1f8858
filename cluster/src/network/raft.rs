//! Raft's network: its requests as messages to other nodes, and their failures as openraft's
//! errors.
//!
//! openraft has one request in flight to each member. A request with entries waits for its response
//! however slow the link or the member's disk is, so it is never duplicated. A heartbeat does not
//! wait at all, so that entries and commits never queue behind its round trip.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::EntryPayload;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;

use super::{Append, InstallSnapshot, Message, PART_SIZE, Peers, Ping, RequestVote, SendError, To};
use crate::raft::{LogId, Member, RaftTypes};
use crate::tasks;
use crate::{Index, NodeId};

/// Timeout for a member to store entries or a snapshot that it has received.
const STORE_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for a heartbeat or a vote.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of heartbeats in flight to one member.
const MAX_HEARTBEATS: usize = 8;
/// Maximum size of all large appends in flight to learners, in bytes.
const MAX_LEARNER_BYTES: usize = 32 * 1024 * 1024;

type Error<E = RaftError<NodeId>> = RPCError<NodeId, Member, E>;

/// Raft's connections, and the state that the clients of all members share.
#[derive(Clone)]
pub(crate) struct Network {
    /// Raft has its own connections, so that other requests cannot delay it.
    pub(crate) peers: Arc<Peers>,
    voters: Arc<Mutex<Voters>>,
    learner_budget: Arc<Semaphore>,
    abandoned: watch::Sender<Option<Index>>,
}

#[derive(Default)]
struct Voters {
    ids: BTreeSet<NodeId>,
    is_muted: bool,
    /// When each voter was last sent an append that is small enough to serve as a heartbeat.
    appended: HashMap<NodeId, Instant>,
}

/// Sends Raft's requests to one member.
pub(crate) struct MemberClient {
    network: Network,
    node: NodeId,
    address: Arc<str>,
    /// The last entry that the member has confirmed, unless a request has failed since.
    confirmed: Arc<Mutex<Option<LogId>>>,
    heartbeats: Arc<Semaphore>,
    has_failed: bool,
    /// Whether it was logged that the member rejects requests.
    is_rejecting: bool,
    /// A share of the learners' budget, which was acquired for the next append.
    reserved: Option<OwnedSemaphorePermit>,
}

impl Network {
    pub(crate) fn new(peers: Peers) -> Self {
        let learner_budget = Arc::new(Semaphore::new(MAX_LEARNER_BYTES));
        let abandoned = watch::Sender::new(None);
        Self { peers: Arc::new(peers), voters: Arc::default(), learner_budget, abandoned }
    }

    /// Abandons the appends that start at or before an index. openraft does not purge entries that
    /// are in flight, so a slow member would let the log grow without limit. That member gets a
    /// snapshot instead.
    pub(crate) fn abandon_appends(&self, up_to: Index) {
        self.abandoned.send_replace(Some(up_to));
    }

    /// Updates the voters. While they are muted, no appends are sent to them.
    pub(crate) fn set_voters(&self, ids: BTreeSet<NodeId>, is_muted: bool) {
        let mut voters = self.voters.lock();
        voters.appended.retain(|node, _| ids.contains(node));
        (voters.ids, voters.is_muted) = (ids, is_muted);
    }

    pub(crate) fn is_muted(&self) -> bool {
        self.voters.lock().is_muted
    }

    /// Whether a voter was sent an append within the last `interval`.
    pub(crate) fn has_appended(&self, node: NodeId, interval: Duration) -> bool {
        self.voters.lock().appended.get(&node).is_some_and(|sent| sent.elapsed() < interval)
    }
}

impl RaftNetworkFactory<RaftTypes> for Network {
    type Network = MemberClient;

    async fn new_client(&mut self, target: NodeId, node: &Member) -> MemberClient {
        MemberClient {
            network: self.clone(),
            node: target,
            address: node.address.as_str().into(),
            confirmed: Arc::default(),
            heartbeats: Arc::new(Semaphore::new(MAX_HEARTBEATS)),
            has_failed: false,
            is_rejecting: false,
            reserved: None,
        }
    }
}

impl MemberClient {
    fn to(&self) -> To<'_> {
        To::node(self.node, &self.address)
    }

    #[expect(clippy::result_large_err, reason = "the type is openraft's")]
    async fn send<M, R, E>(&mut self, message: M, within: Duration) -> Result<R, Error<E>>
    where
        M: Message<Reply = Result<R, E>>,
        E: std::error::Error,
    {
        let peers = &self.network.peers;
        peers.check_release(self.to(), RESPONSE_TIMEOUT).await.map_err(failed)?;
        let response = peers.send(self.to(), &message, within).await;
        // Probes report a member that does not respond, but not one that responds with errors.
        let rejection = match &response {
            Ok(Err(error)) => Some(error.to_string()),
            Err(SendError::Failed(error)) => Some(error.clone()),
            Ok(Ok(_)) | Err(_) => None,
        };
        let was_rejecting = std::mem::replace(&mut self.is_rejecting, rejection.is_some());
        if let Some(error) = rejection.filter(|_| !was_rejecting) {
            tracing::warn!(
                node = self.node,
                request = M::NAME,
                error,
                "a member is rejecting requests"
            );
        }
        response.map_err(failed)?.map_err(|error| RemoteError::new(self.node, error).into())
    }

    /// Sends a heartbeat in the background, if the member is known to have the entry that it names.
    /// Any other response than success has the next heartbeat sent normally, so Raft sees it then.
    fn send_unawaited(&self, request: &AppendEntriesRequest<RaftTypes>) -> bool {
        let is_confirmed = request.prev_log_id.is_some_and(|id| Some(id) == *self.confirmed.lock());
        if !request.entries.is_empty() || !is_confirmed {
            return false;
        }
        let Ok(permit) = Arc::clone(&self.heartbeats).try_acquire_owned() else { return false };
        let (peers, confirmed) = (Arc::clone(&self.network.peers), Arc::clone(&self.confirmed));
        let (node, address, request) = (self.node, Arc::clone(&self.address), request.clone());
        tasks::spawn(async move {
            let sent =
                peers.send(To::node(node, &address), &Append(request), RESPONSE_TIMEOUT).await;
            if !matches!(sent, Ok(Ok(AppendEntriesResponse::Success))) {
                *confirmed.lock() = None;
            }
            drop(permit);
        });
        true
    }

    #[expect(clippy::result_large_err, reason = "the type is openraft's")]
    async fn append(
        &mut self,
        request: AppendEntriesRequest<RaftTypes>,
    ) -> Result<AppendEntriesResponse<NodeId>, Error> {
        let (size, mut reserved) = (size_of(&request), self.reserved.take());
        let is_voter = self.admit(size)?;
        if self.send_unawaited(&request) {
            return Ok(AppendEntriesResponse::Success);
        }
        let previous = request.prev_log_id;
        if size > PART_SIZE && (self.has_failed || !is_voter && reserved.is_none()) {
            let budget = Arc::clone(&self.network.learner_budget);
            let permits = if is_voter { 0 } else { size.min(MAX_LEARNER_BYTES) as u32 };
            reserved = Arc::clone(&budget).try_acquire_many_owned(permits).ok();
            if self.has_failed || reserved.is_none() {
                // Nothing large is held or encoded until the member responds and the budget has
                // room. Raft reads the entries again for its next attempt.
                drop((request, reserved));
                let pinged = self.network.peers.send(self.to(), &Ping(), RESPONSE_TIMEOUT).await;
                self.has_failed = pinged.is_err();
                pinged.map_err(failed)?;
                self.reserved = budget.acquire_many_owned(permits).await.ok();
                return Err(NetworkError::new(&io::Error::other("the append was deferred")).into());
            }
        }
        let last = request.entries.last().map(|entry| entry.log_id);
        let within = if last.is_some() { STORE_TIMEOUT } else { RESPONSE_TIMEOUT };
        let response = self.send(Append(request), within).await;
        drop(reserved);
        self.has_failed = response.is_err();
        let is_stored = matches!(response, Ok(AppendEntriesResponse::Success));
        *self.confirmed.lock() = last.or(previous).filter(|_| is_stored);
        response
    }

    /// Returns whether the member is a voter, or an error if voters are muted.
    fn admit(&self, size: usize) -> Result<bool, Unreachable> {
        let mut voters = self.network.voters.lock();
        let is_voter = voters.ids.contains(&self.node);
        if is_voter && voters.is_muted {
            return Err(Unreachable::new(&io::Error::other("the leader can't reach a majority")));
        }
        if is_voter && size <= PART_SIZE {
            voters.appended.insert(self.node, Instant::now());
        }
        Ok(is_voter)
    }
}

fn failed<E: std::error::Error>(error: SendError) -> Error<E> {
    match error {
        SendError::Unreachable { .. } => Unreachable::new(&error).into(),
        _ => NetworkError::new(&error).into(),
    }
}

fn size_of(request: &AppendEntriesRequest<RaftTypes>) -> usize {
    let sizes = request.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(command) => command.size(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    });
    sizes.sum()
}

impl RaftNetwork<RaftTypes> for MemberClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<RaftTypes>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<NodeId>, Error> {
        let first = request.entries.first().map(|entry| entry.log_id.index);
        let mut abandoned = self.network.abandoned.subscribe();
        tokio::select! {
            biased;
            _ = abandoned.wait_for(|up_to| first.is_some() && first <= *up_to) => {
                Err(Unreachable::new(&io::Error::other("the member is too far behind")).into())
            }
            response = self.append(request) => response,
        }
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<RaftTypes>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<NodeId>, Error<RaftError<NodeId, InstallSnapshotError>>>
    {
        self.admit(usize::MAX)?;
        self.send(InstallSnapshot(request), STORE_TIMEOUT).await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<NodeId>,
        _: RPCOption,
    ) -> Result<VoteResponse<NodeId>, Error> {
        self.send(RequestVote(request), RESPONSE_TIMEOUT).await
    }
}
