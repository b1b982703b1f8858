//! The data that a shard's tasks share, and the responses to other nodes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use turnpike_cluster::NodeId;

use super::feeds::{Feeds, POLL_WAIT};
use super::replica::{Replica, Transfer};
use crate::websocket::messages::StageKey;
use crate::websocket::resume::host::{Host, Part, Poll, Readiness, Request, Response};
use crate::websocket::resume::operation::{Batch, Pressure, Results, Submission};
use crate::websocket::resume::settings::ShardLimits;
use turnpike_model::connection::{Placement, ReplicaId};

/// Maximum number of concurrent `$disconnect` calls on a node.
const MAX_DISCONNECTS: usize = 256;
/// Time after which the sender of a waiting submission is told to repeat it.
const SUBMIT_WAIT: Duration = Duration::from_secs(1);
/// Pause before a failed request is repeated.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The state that all shards of a node share.
pub(in crate::websocket::resume) struct Node {
    pub(in crate::websocket::resume) host: Arc<dyn Host>,
    pub(super) limits: ShardLimits,
    pub(super) disconnects: Arc<Semaphore>,
    /// The size of each replica that is not empty.
    sizes: Mutex<BTreeMap<u32, usize>>,
}

impl Node {
    pub(in crate::websocket::resume) fn new(host: Arc<dyn Host>, limits: ShardLimits) -> Self {
        let disconnects = Arc::new(Semaphore::new(MAX_DISCONNECTS));
        Self { host, limits, disconnects, sizes: Mutex::default() }
    }

    pub(in crate::websocket::resume) fn is_disconnecting(&self) -> bool {
        self.disconnects.available_permits() < MAX_DISCONNECTS
    }
}

/// A shard on one node.
pub(in crate::websocket::resume) struct Shard {
    pub(super) node: Arc<Node>,
    pub(in crate::websocket::resume) number: u32,
    /// It has its own lock, so that listeners never wait for a batch.
    placement: Mutex<Placement>,
    pub(super) local: Mutex<Local>,
    /// Signals a new placement, or a new replica.
    pub(super) moved: Notify,
    /// Signals work for the owner.
    pub(super) work: Notify,
    /// Signals connections that wait for `$disconnect`.
    pub(super) ended: Notify,
}

/// A node's local state for a shard.
#[derive(Default)]
pub(super) struct Local {
    pub(super) replica: Option<Replica>,
    pub(super) transfer: Option<Transfer>,
    pub(super) ownership: Option<Ownership>,
}

/// The owner's additional state, which is not replicated.
#[derive(Default)]
pub(super) struct Ownership {
    pub(super) term: u64,
    /// Whether the last batch was committed. A new owner's state may be ahead of its backup's.
    pub(super) is_confirmed: bool,
    /// At most one submission of each process.
    pub(super) inbox: VecDeque<(Arc<Submission>, oneshot::Sender<Results>)>,
    pub(super) feeds: Feeds,
    /// The nodes that could hold the replicas, best first. It is empty before the first survey.
    pub(super) ranking: Vec<(NodeId, Readiness)>,
    /// Stages whose connections have to end.
    pub(super) disabled: Vec<StageKey>,
    /// Whether all connections have to end, because this node stops and no other can take them.
    pub(super) is_closing: bool,
}

impl Shard {
    pub(super) fn new(node: Arc<Node>, number: u32) -> Self {
        let [moved, work, ended] = Default::default();
        let placement = Mutex::new(Placement::vacant(number));
        Self { node, number, placement, local: Mutex::default(), moved, work, ended }
    }

    pub(super) fn host(&self) -> &dyn Host {
        &*self.node.host
    }

    pub(super) fn placement(&self) -> Placement {
        self.placement.lock().clone()
    }

    pub(in crate::websocket::resume) fn owner(&self) -> Option<NodeId> {
        self.placement.lock().replicas.first().map(|owner| owner.node)
    }

    /// Whether the placement names this node.
    pub(in crate::websocket::resume) fn is_placed_here(&self) -> bool {
        self.placement.lock().replicas.iter().any(|it| it.node == self.host().process().node)
    }

    pub(in crate::websocket::resume) fn has_connections(&self) -> bool {
        self.local.lock().replica.as_ref().is_some_and(|replica| !replica.state.is_empty())
    }

    pub(super) fn id_of(&self, replica: &Replica) -> ReplicaId {
        ReplicaId { node: self.host().process().node, id: replica.id }
    }

    /// Takes note of a committed placement.
    pub(in crate::websocket::resume) fn observe(&self, placement: Placement) {
        let mut known = self.placement.lock();
        if placement.version > known.version {
            *known = placement;
            self.moved.notify_waiters();
            self.work.notify_one();
        }
    }

    /// Catches up with the cluster's placement. Returns whether that succeeded.
    pub(super) async fn refresh(&self) -> bool {
        self.host().read(self.number).await.map(|placement| self.observe(placement)).is_some()
    }

    /// Proposes the successor of a placement. After `false`, it may still commit.
    pub(super) async fn place(&self, current: &Placement, replicas: Vec<ReplicaId>) -> bool {
        let next = current.next(replicas);
        let is_committed = self.host().write(next.clone()).await;
        if is_committed {
            self.observe(next);
        }
        is_committed
    }

    /// Runs a function if this node is the owner, as far as it knows.
    pub(super) fn owned<T>(
        &self,
        run: impl FnOnce(&mut Replica, &mut Ownership) -> T,
    ) -> Option<T> {
        let Local { replica, ownership, .. } = &mut *self.local.lock();
        let (replica, ownership) = replica.as_mut().zip(ownership.as_mut())?;
        (replica.term == ownership.term).then(|| run(replica, ownership))
    }

    /// Starts or stops ending all connections. Returns whether this node can, and has some left.
    pub(in crate::websocket::resume) fn set_closing(&self, is_wanted: bool) -> bool {
        // After a stall of this node, all peers seem to be gone.
        let is_cut_off = self.placement().replicas.iter().any(|it| self.host().is_silent(it.node));
        let closing = self.owned(|replica, ownership| {
            ownership.is_closing = is_wanted && !is_cut_off && ownership.is_confirmed;
            ownership.is_closing && !replica.state.is_empty()
        });
        closing == Some(true)
    }

    /// Charges the replica's memory. Only shards of at least average size have to shrink.
    pub(super) fn account(&self) -> Pressure {
        let size = self.local.lock().replica.as_ref().map_or(0, |replica| replica.state.size());
        let mut sizes = self.node.sizes.lock();
        sizes.insert(self.number, size);
        sizes.retain(|_, size| *size > 0);
        let total: usize = sizes.values().sum();
        let has_room = self.host().charge(total);
        // A node usually has two replicas. Standing in for a peer must not cost connections.
        let limit = self.node.limits.memory / 2 * sizes.len().clamp(2, 3);
        if total > limit && size * sizes.len() >= total {
            Pressure::Exceeded
        } else if total > limit / 2 || !has_room {
            Pressure::High
        } else {
            Pressure::Low
        }
    }

    pub(in crate::websocket::resume) async fn send(
        &self,
        node: NodeId,
        request: Request,
    ) -> Response {
        if node == self.host().process().node {
            self.respond(request).await
        } else {
            self.host().send(node, self.number, request).await
        }
    }

    /// Sends a request to the owner, and gives up as soon as another node is the owner.
    pub(super) async fn send_to_owner(&self, request: Request) -> Response {
        let Some(owner) = self.owner() else { return Response::Absent };
        let replaced = async {
            loop {
                let moved = self.moved.notified();
                if self.owner() != Some(owner) {
                    return Response::Lost;
                }
                moved.await;
            }
        };
        tokio::select! {
            biased;
            response = self.send(owner, request) => response,
            response = replaced => response,
        }
    }

    pub(in crate::websocket::resume) async fn respond(&self, request: Request) -> Response {
        let response = match request {
            Request::Status => {
                Some(Response::Status(self.host().process(), self.host().readiness()))
            }
            Request::Submit(submission) => self.submit(submission).await,
            Request::Poll(poll) => self.poll(poll).await,
            Request::Append { replica, term, batch } => self.append(replica, term, &batch),
            Request::Install(part) => self.install(&part),
        };
        response.unwrap_or(Response::Rejected)
    }

    async fn submit(&self, submission: Arc<Submission>) -> Option<Response> {
        let (sender, results) = oneshot::channel();
        self.owned(|_, Ownership { inbox, .. }| {
            match inbox.iter_mut().find(|(waiting, _)| waiting.from == submission.from) {
                Some(waiting) => *waiting = (submission, sender),
                None => inbox.push_back((submission, sender)),
            }
        })?;
        self.work.notify_one();
        timeout(SUBMIT_WAIT, results).await.ok()?.ok().map(Response::Submitted)
    }

    async fn poll(&self, poll: Poll) -> Option<Response> {
        let deadline = Instant::now() + POLL_WAIT;
        let (mut updates, wake) =
            self.owned(|replica, Ownership { is_confirmed, feeds, .. }| {
                is_confirmed.then(|| feeds.begin(&poll, self.host().random(), &replica.state))
            })??;
        loop {
            let woken = wake.notified();
            self.owned(|replica, it| it.feeds.fill(poll.from, &replica.state, &mut updates))??;
            let is_ready = updates.is_restart || !updates.links.is_empty();
            if is_ready || timeout_at(deadline, woken).await.is_err() {
                return Some(Response::Polled(updates));
            }
        }
    }

    fn append(&self, id: u64, term: u64, batch: &Batch) -> Option<Response> {
        let is_applied =
            self.local.lock().replica.as_mut().filter(|it| it.id == id)?.append(term, batch);
        is_applied.then(|| Response::Appended(self.account()))
    }

    fn install(&self, part: &Part) -> Option<Response> {
        let mut local = self.local.lock();
        // The supervisor has to wake up, because it frees unused copies.
        if local.replica.is_none() && local.transfer.is_none() {
            self.moved.notify_waiters();
        }
        Transfer::add(&mut local.transfer, part, self.host()).then_some(())?;
        let Some(whole) = local.transfer.take_if(|it| it.bytes.len() == part.total) else {
            return Some(Response::Installed(None));
        };
        let state = whole.decode()?;
        let replica = local.replica.get_or_insert_with(|| Replica::new(self.host().random(), 0));
        replica.install(part.term, state).then_some(Response::Installed(Some(replica.id)))
    }
}
