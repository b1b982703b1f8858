//! Sends messages for the connections of one other node, many in one request when many are waiting.
//!
//! A message that finds the batcher idle is sent at once and alone. While the maximum number of
//! batches is in flight, messages gather for the next one: the higher the load, the less each
//! message costs.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use turnpike_cluster::NodeId;

use super::dedup::{DedupRequest, Slot, SlotTable};
use super::failure_detector::FailureDetector;
use super::messages::{CommandError, Post};

/// Maximum number of messages that wait for one node.
const MAX_QUEUED: usize = 4096;
/// Maximum size in bytes of the messages that wait for one node or are in flight to it.
const MAX_QUEUED_BYTES: usize = 16 << 20;
/// Maximum number of batches in flight to one node.
const MAX_IN_FLIGHT: u16 = 4;
/// Maximum number of messages in a batch.
const MAX_BATCH: usize = 512;
/// Size in bytes at which a batch takes no further messages.
const FULL_BATCH_BYTES: usize = 1 << 20;

/// Messages for connections of the receiving node. The reply comes when each is in its connection's
/// send queue or has failed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Batch(pub(super) Vec<Post>);

impl DedupRequest for Batch {
    const NAME: &'static str = "websocket/posts";
    type Reply = Vec<Result<(), CommandError>>;
}

/// Queues messages for one other node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Batcher {
    queue: mpsc::Sender<Queued>,
    bytes: Arc<AtomicUsize>,
}

/// A message that waits, with the channel for its result.
struct Queued {
    post: Post,
    result: oneshot::Sender<Result<(), CommandError>>,
    _reserved: ReservedBytes,
}

/// A message's share of [`MAX_QUEUED_BYTES`], given back when it is dropped.
struct ReservedBytes {
    total: Arc<AtomicUsize>,
    own: usize,
}

impl ReservedBytes {
    /// Reserves `own` bytes; `None` if too many are reserved already.
    fn reserve(total: &Arc<AtomicUsize>, own: usize) -> Option<Self> {
        let reserved = Self { total: Arc::clone(total), own };
        let before = total.fetch_add(own, Ordering::AcqRel);
        (before + own <= MAX_QUEUED_BYTES).then_some(reserved)
    }
}

impl Drop for ReservedBytes {
    fn drop(&mut self) {
        self.total.fetch_sub(self.own, Ordering::AcqRel);
    }
}

impl Batcher {
    /// Starts a batcher for a node in the current runtime. It runs until its last clone is dropped.
    pub(super) fn start(detector: FailureDetector, node: NodeId) -> Self {
        let (sender, queue) = mpsc::channel(MAX_QUEUED);
        tokio::spawn(run(detector, node, queue));
        Self { queue: sender, bytes: Arc::default() }
    }

    /// Sends a text message to a connection of the node.
    pub(super) async fn post(&self, post: Post) -> Result<(), CommandError> {
        let reserved = ReservedBytes::reserve(&self.bytes, post.text.len());
        let _reserved = reserved.ok_or(CommandError::Busy)?;
        let (result, received) = oneshot::channel();
        let queued = Queued { post, result, _reserved };
        self.queue.try_send(queued).map_err(|_| CommandError::Busy)?;
        received.await.unwrap_or(Err(CommandError::Unknown))
    }
}

async fn run(detector: FailureDetector, node: NodeId, mut queue: mpsc::Receiver<Queued>) {
    let slots = SlotTable::new(MAX_IN_FLIGHT);
    loop {
        let Some(slot) = slots.acquire().await else { return };
        let Some(batch) = next_batch(&mut queue).await else { return };
        let detector = detector.clone();
        tokio::spawn(async move { send(&detector, node, slot, batch).await });
    }
}

/// Waits for a message and takes it with everything that is queued behind it, up to a full batch.
/// `None` when the batcher was dropped.
async fn next_batch(queue: &mut mpsc::Receiver<Queued>) -> Option<Vec<Queued>> {
    let first = queue.recv().await?;
    let mut bytes = first.post.text.len();
    let mut batch = vec![first];
    while batch.len() < MAX_BATCH
        && bytes < FULL_BATCH_BYTES
        && let Ok(next) = queue.try_recv()
    {
        bytes += next.post.text.len();
        batch.push(next);
    }
    Some(batch)
}

async fn send(detector: &FailureDetector, node: NodeId, slot: Slot, batch: Vec<Queued>) {
    let (mut posts, mut waiting) =
        (Vec::with_capacity(batch.len()), Vec::with_capacity(batch.len()));
    for Queued { post, result, _reserved } in batch {
        posts.push(post);
        waiting.push((result, _reserved));
    }
    let results = slot
        .send(detector, node, Batch(posts))
        .await
        .unwrap_or_else(|error| vec![Err(error); waiting.len()]);
    for ((sender, _reserved), result) in waiting.into_iter().zip(results) {
        // The caller may have given up.
        let _ = sender.send(result);
    }
}
