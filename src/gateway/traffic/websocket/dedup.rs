//! Requests between nodes that are processed exactly once, however often they are sent.
//!
//! A connection between nodes may break after a request has arrived and before its reply is back.
//! The sender then repeats the request, and the receiver answers with the reply that it remembers.
//! What it remembers is bounded in the same way as in the sessions of NFS (RFC 8881, 2.10.6): a
//! sender has a session with a fixed number of slots, each slot has one request in flight at a
//! time, and the receiver caches the last reply of each slot. A request with a higher sequence
//! number tells it that the cached reply has arrived.

use std::collections::{HashMap, VecDeque};
use std::future::Future;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use turnpike_cluster::{Message, NodeId};

use super::failure_detector::FailureDetector;
use super::messages::CommandError;
use super::retry::send_with_retry;

/// Maximum number of sessions that are remembered of each node: the current one, and those before
/// it of which requests may still be on their way.
const MAX_SESSIONS: usize = 3;

/// A request that is processed exactly once.
pub(super) trait DedupRequest:
    Serialize + DeserializeOwned + Clone + Send + Sync + 'static
{
    /// Its name between nodes.
    const NAME: &'static str;
    /// Its reply.
    type Reply: Serialize + DeserializeOwned + Clone + Send + Sync + 'static;
}

/// A request with the numbers that identify it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Sequenced<R> {
    /// Chosen at random when the sender created its slots.
    session: u64,
    slot: u16,
    sequence: u64,
    request: R,
}

impl<R: DedupRequest> Message for Sequenced<R> {
    const NAME: &'static str = R::NAME;
    /// `None` if a later request has used the slot: nobody waits for this one any more.
    type Reply = Option<R::Reply>;
}

/// A session's slots for requests to one other node.
pub(super) struct SlotTable {
    session: u64,
    free: Mutex<Vec<FreeSlot>>,
    permits: Arc<Semaphore>,
}

/// A slot, with the sequence number of its next request.
#[derive(Clone, Copy)]
struct FreeSlot {
    slot: u16,
    sequence: u64,
}

/// A slot that is held for one request.
pub(super) struct Slot {
    table: Arc<SlotTable>,
    slot: FreeSlot,
    _permit: OwnedSemaphorePermit,
}

impl SlotTable {
    /// Begins a session with this number of slots.
    pub(super) fn new(slots: u16) -> Arc<Self> {
        let free = (0..slots).map(|slot| FreeSlot { slot, sequence: 0 }).collect();
        let permits = Arc::new(Semaphore::new(slots.into()));
        Arc::new(Self { session: rand::random(), free: Mutex::new(free), permits })
    }

    /// Waits for a free slot.
    pub(super) async fn acquire(self: &Arc<Self>) -> Option<Slot> {
        self.hold(Arc::clone(&self.permits).acquire_owned().await.ok()?)
    }

    /// Takes a free slot, if there is one.
    pub(super) fn try_acquire(self: &Arc<Self>) -> Option<Slot> {
        self.hold(Arc::clone(&self.permits).try_acquire_owned().ok()?)
    }

    fn hold(self: &Arc<Self>, permit: OwnedSemaphorePermit) -> Option<Slot> {
        let slot = self.free.lock().pop()?;
        Some(Slot { table: Arc::clone(self), slot, _permit: permit })
    }
}

impl Slot {
    /// Has a node process a request. It is repeated until the node answers or is dead.
    pub(super) async fn send<R: DedupRequest>(
        self,
        detector: &FailureDetector,
        node: NodeId,
        request: R,
    ) -> Result<R::Reply, CommandError> {
        let FreeSlot { slot, sequence } = self.slot;
        let request = Sequenced { session: self.table.session, slot, sequence, request };
        send_with_retry(detector, node, request).await?.ok_or(CommandError::Unknown)
    }
}

impl Drop for Slot {
    /// Frees the slot. The sequence number grows even if nothing was sent or no reply came, so that
    /// no two requests ever share one.
    fn drop(&mut self) {
        let FreeSlot { slot, sequence } = self.slot;
        self.table.free.lock().push(FreeSlot { slot, sequence: sequence + 1 });
    }
}

/// The last replies to other nodes.
pub(super) struct ReplyCache<R: DedupRequest> {
    nodes: Mutex<HashMap<NodeId, VecDeque<Session<R::Reply>>>>,
}

/// The last replies of one session, by slot.
struct Session<T> {
    id: u64,
    slots: HashMap<u16, CachedReply<T>>,
}

/// The last reply of a slot, whose request may still be in progress.
struct CachedReply<T> {
    sequence: u64,
    reply: SharedReply<T>,
}

/// A reply that several repetitions of a request can wait for.
type SharedReply<T> = Shared<BoxFuture<'static, T>>;

impl<R: DedupRequest> Default for ReplyCache<R> {
    fn default() -> Self {
        Self { nodes: Mutex::default() }
    }
}

impl<R: DedupRequest> ReplyCache<R> {
    /// Processes a request, unless that has been done or is in progress: then the reply is the same
    /// as before. `None` if a later request has used the slot.
    pub(super) async fn reply<F>(
        &self,
        from: NodeId,
        request: Sequenced<R>,
        process: impl FnOnce(R) -> F,
    ) -> Option<R::Reply>
    where
        F: Future<Output = R::Reply> + Send + 'static,
    {
        let reply = self.find_or_start(from, request, process)?;
        Some(reply.await)
    }

    fn find_or_start<F>(
        &self,
        from: NodeId,
        request: Sequenced<R>,
        process: impl FnOnce(R) -> F,
    ) -> Option<SharedReply<R::Reply>>
    where
        F: Future<Output = R::Reply> + Send + 'static,
    {
        let Sequenced { session, slot, sequence, request } = request;
        let mut nodes = self.nodes.lock();
        let slots = session_slots(nodes.entry(from).or_default(), session);
        match slots.get(&slot) {
            Some(cached) if cached.sequence == sequence => {
                return Some(Shared::clone(&cached.reply));
            }
            Some(cached) if cached.sequence > sequence => return None,
            Some(_) | None => {}
        }
        let reply = process(request).boxed().shared();
        slots.insert(slot, CachedReply { sequence, reply: Shared::clone(&reply) });
        Some(reply)
    }
}

/// The slots of a session. A new session replaces the oldest one when there are [`MAX_SESSIONS`].
fn session_slots<T>(
    sessions: &mut VecDeque<Session<T>>,
    id: u64,
) -> &mut HashMap<u16, CachedReply<T>> {
    let index = sessions.iter().position(|session| session.id == id).unwrap_or_else(|| {
        if sessions.len() >= MAX_SESSIONS {
            sessions.pop_front();
        }
        sessions.push_back(Session { id, slots: HashMap::new() });
        sessions.len() - 1
    });
    &mut sessions[index].slots
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use tokio::sync::Notify;

    use super::super::messages::tests::checksum;
    use super::*;

    #[derive(Clone, Serialize, Deserialize)]
    struct Add(u32);

    impl DedupRequest for Add {
        const NAME: &'static str = "test/add";
        type Reply = u32;
    }

    fn add(session: u64, slot: u16, sequence: u64) -> Sequenced<Add> {
        Sequenced { session, slot, sequence, request: Add(1) }
    }

    #[test]
    fn requests_have_the_encoding_of_the_first_release() {
        let request = Sequenced { session: 1, slot: 2, sequence: 3, request: Add(4) };
        assert_eq!(checksum(&request), 0xa5de_d7f2_8fa9_afc1);
    }

    #[tokio::test]
    async fn a_repeated_request_gets_the_same_reply_and_is_not_processed_again() {
        let replies = ReplyCache::<Add>::default();
        let sum = Arc::new(AtomicU32::new(0));
        for (from, session, slot, sequence, expected) in [
            (1, 7, 0, 0, Some(1)),
            (1, 7, 0, 0, Some(1)),
            (1, 7, 1, 0, Some(2)),
            (1, 7, 0, 1, Some(3)),
            (1, 7, 1, 0, Some(2)),
            // It was delayed: a later request has used its slot, so its sender has the reply or
            // does not want it.
            (1, 7, 0, 0, None),
            // Another node, and the same one in a new session.
            (2, 7, 0, 0, Some(4)),
            (1, 8, 0, 0, Some(5)),
            (1, 7, 0, 1, Some(3)),
            // With two more sessions the oldest is forgotten.
            (1, 9, 0, 0, Some(6)),
            (1, 10, 0, 0, Some(7)),
            (1, 8, 0, 0, Some(5)),
            (1, 7, 0, 1, Some(8)),
        ] {
            let sum = Arc::clone(&sum);
            let process = |Add(more)| async move { sum.fetch_add(more, Ordering::Relaxed) + more };
            let reply = replies.reply(from, add(session, slot, sequence), process).await;
            assert_eq!(reply, expected, "{from} {session} {slot} {sequence}");
        }
    }

    #[tokio::test]
    async fn repetitions_wait_for_a_request_that_is_in_progress() {
        let replies = ReplyCache::<Add>::default();
        let go = Arc::new(Notify::new());
        let wait = Arc::clone(&go);
        let slow = |Add(more): Add| async move {
            wait.notified().await;
            more
        };
        let first = replies.reply(1, add(7, 0, 0), slow);
        let again = replies.reply(1, add(7, 0, 0), |_| async { 99 });
        let (first, again, ()) = futures_util::join!(first, again, async { go.notify_one() });
        assert_eq!((first, again), (Some(1), Some(1)));
    }

    #[test]
    fn a_slot_is_held_once_and_counts_its_requests() {
        let slots = SlotTable::new(2);
        let sequences =
            |held: &[Slot]| -> Vec<_> { held.iter().map(|held| held.slot.sequence).collect() };
        let mut held: Vec<_> = std::iter::from_fn(|| slots.try_acquire()).collect();
        assert_eq!(sequences(&held), [0, 0]);
        held.pop();
        held.extend(slots.try_acquire());
        assert_eq!(sequences(&held), [0, 1]);
        assert!(slots.try_acquire().is_none());
    }
}
