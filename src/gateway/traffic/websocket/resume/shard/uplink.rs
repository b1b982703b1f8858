//! Sends a node's operations to a shard's owner, in order and exactly once.
//!
//! One submission is in flight at a time. It is repeated even if its callers have given up, so a
//! later operation never overtakes an earlier one.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::replica::Replica;
use super::shared::{RETRY_PAUSE, Shard};
use crate::websocket::messages::CommandError;
use crate::websocket::resume::host::{Request, Response};
use crate::websocket::resume::operation::{FULL_MESSAGE, Operation, Output, Results, Submission};
use crate::websocket::resume::state::RESULTS_LIFETIME;
use turnpike_model::connection::ConnectionId;

/// Maximum size of the operations that wait for one shard, in bytes.
const MAX_QUEUED: usize = 16 << 20;
/// Time after which a caller is told that the outcome is unknown.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// Time without progress after which new calls are rejected, so that their outcome is certain.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which clients' acknowledgments wait for an operation to travel with.
const ACK_DELAY: Duration = Duration::from_millis(250);

type Sender = oneshot::Sender<Result<Output, CommandError>>;
type Receiver = oneshot::Receiver<Result<Output, CommandError>>;

#[derive(Default)]
pub(in crate::websocket::resume) struct Uplink {
    queue: Mutex<Queue>,
    wake: Notify,
}

#[derive(Default)]
struct Queue {
    operations: VecDeque<(Operation, Sender)>,
    size: usize,
    received: BTreeMap<ConnectionId, u64>,
    /// The start of the submission in flight.
    sending: Option<Instant>,
}

/// Waits for the result of a queued operation.
pub(in crate::websocket::resume) async fn wait(result: Receiver) -> Result<Output, CommandError> {
    timeout(CALL_TIMEOUT, result).await.ok().and_then(Result::ok).ok_or(CommandError::Unknown)?
}

impl Uplink {
    pub(in crate::websocket::resume) fn check_room(&self, size: usize) -> Result<(), CommandError> {
        let queue = self.queue.lock();
        let is_stalled = queue.sending.is_some_and(|since| since.elapsed() >= STALL_TIMEOUT);
        (queue.size + size <= MAX_QUEUED && !is_stalled).then_some(()).ok_or(CommandError::Busy)
    }

    /// Any client can start a handshake, so handshakes get only a quarter of the queue.
    pub(in crate::websocket::resume) fn check_room_for_handshake(
        &self,
    ) -> Result<(), CommandError> {
        self.check_room(MAX_QUEUED / 4 * 3)
    }

    /// Runs an operation, unless the queue is full.
    pub(in crate::websocket::resume) async fn call(
        &self,
        operation: Operation,
    ) -> Result<Output, CommandError> {
        self.check_room(operation.size())?;
        wait(self.push(operation)).await
    }

    /// Queues an operation regardless of the limit. A link has at most two such operations.
    pub(in crate::websocket::resume) fn push(&self, operation: Operation) -> Receiver {
        let (sender, receiver) = oneshot::channel();
        let size = operation.size();
        let mut queue = self.queue.lock();
        queue.size += size;
        queue.operations.push_back((operation, sender));
        self.wake.notify_one();
        receiver
    }

    /// Reports a client's acknowledgment.
    pub(in crate::websocket::resume) fn acknowledge(&self, id: ConnectionId, sequence: u64) {
        let mut queue = self.queue.lock();
        if queue.received.is_empty() {
            self.wake.notify_one();
        }
        queue.received.insert(id, sequence);
    }

    pub(in crate::websocket::resume) fn is_idle(&self) -> bool {
        let queue = self.queue.lock();
        queue.operations.is_empty() && queue.sending.is_none()
    }

    pub(super) async fn run(&self, shard: &Shard) {
        for sequence in 1..=u64::MAX {
            self.queue.lock().sending = None;
            while self.queue.lock().operations.is_empty() {
                if self.queue.lock().received.is_empty() {
                    self.wake.notified().await;
                } else if timeout(ACK_DELAY, self.wake.notified()).await.is_err() {
                    break;
                }
            }
            let received = std::mem::take(&mut self.queue.lock().received).into_iter().collect();
            let (operations, senders) = self.take();
            let from = shard.host().process();
            let results =
                submit(shard, Arc::new(Submission { from, sequence, received, operations })).await;
            for (sender, result) in senders.into_iter().zip(results) {
                // The caller may have given up.
                let _ = sender.send(result);
            }
        }
    }

    fn take(&self) -> (Vec<Operation>, Vec<Sender>) {
        let mut queue = self.queue.lock();
        queue.sending = Some(Instant::now());
        let mut weight = 0;
        let taken = std::iter::from_fn(|| {
            let next = (weight < FULL_MESSAGE).then(|| queue.operations.pop_front())??;
            weight += next.0.weight();
            queue.size -= next.0.size();
            Some(next)
        });
        // Their callers may have moved on through another node. Other shards have a broadcast already.
        let is_obsolete = |(operation, sender): &(Operation, Sender)| {
            use Operation::{Attach, Command, Post};
            sender.is_closed() && matches!(operation, Attach { .. } | Command { .. } | Post { .. })
        };
        taken.filter(|next| !is_obsolete(next)).unzip()
    }
}

/// Repeats a submission for as long as the shard would recognize the repetition.
async fn submit(shard: &Shard, submission: Arc<Submission>) -> Results {
    let started = Instant::now();
    let operations = &submission.operations;
    while started.elapsed() < RESULTS_LIFETIME / 2 {
        if shard.owner().is_none() && shard.refresh().await && shard.owner().is_none() {
            if !operations.iter().any(|operation| matches!(operation, Operation::Open { .. })) {
                return vec![Err(CommandError::Gone); operations.len()];
            }
            create(shard).await;
        }
        match shard.send_to_owner(Request::Submit(Arc::clone(&submission))).await {
            Response::Submitted(results) => return results,
            _ => sleep(RETRY_PAUSE).await,
        }
    }
    vec![Err(CommandError::Unknown); operations.len()]
}

/// Starts a vacant shard. Only its home opens connections, so no other node does this.
async fn create(shard: &Shard) {
    let vacant = shard.placement();
    if vacant.replicas.is_empty() {
        let replica = Replica::new(shard.host().random(), vacant.term + 1);
        let id = shard.id_of(&replica);
        shard.local.lock().replica = Some(replica);
        shard.place(&vacant, vec![id]).await;
    }
}
