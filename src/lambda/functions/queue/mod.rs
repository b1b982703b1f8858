//! Asynchronous invocations, which wait in the catalog until a function has processed them.
//!
//! An event is accepted once it is committed (`store`). The node that accepted it runs and retries
//! it (`delivery`), and sends its outcome to the configured destinations (`outcome`). If that node
//! dies, another node moves the event to its own queue (`takeover`).

mod delivery;
mod outcome;
mod shares;
mod store;
pub(super) mod takeover;

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, mpsc};
use uuid::Uuid;

pub use outcome::{Letter, LetterKind};

use super::error::InvokeError;
use super::resolve::Target;
use super::{Functions, Inner, Invocation, InvocationKind, payload, response};
use shares::Shares;
use store::Pending;
use turnpike_catalog::Edit;

/// Maximum size of the events that one node commits at a time, in KiB. The nodes check the queue's
/// limits independently, so each node can exceed them by this amount.
const MAX_COMMITTING_KIB: u32 = 8 * 1024;
/// The least that an event counts toward [`MAX_COMMITTING_KIB`].
const MIN_COMMITTING_KIB: u32 = 16;
/// Timeout for processing an event that can't be stored. Together with a failed commit, it stays
/// below the default timeout of integrations.
const UNSTORED_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum number of letters that wait for [`Functions::next_letter`].
const MAX_LETTERS: usize = 16;

/// This node's part of the queue.
pub(super) struct Queue {
    /// The IDs of the events that have a task on this node.
    running: Mutex<HashSet<String>>,
    /// One permit for each process, so that a burst waits in order instead of being throttled.
    /// Closed when the node stops.
    turns: Semaphore,
    /// Wakes a throttled event when another event has released its process.
    released: Notify,
    shares: Shares,
    committing: Semaphore,
    /// Whether this node has been without a majority for longer than an election takes.
    is_cut_off: AtomicBool,
    outbox: mpsc::Sender<Letter>,
    letters: tokio::sync::Mutex<mpsc::Receiver<Letter>>,
}

impl Queue {
    pub(super) fn new(processes: usize) -> Self {
        let (outbox, letters) = mpsc::channel(MAX_LETTERS);
        Self {
            running: Mutex::default(),
            turns: Semaphore::new(processes.clamp(1, Semaphore::MAX_PERMITS)),
            released: Notify::new(),
            shares: Shares::new(processes),
            committing: Semaphore::new(MAX_COMMITTING_KIB as usize),
            is_cut_off: AtomicBool::new(false),
            outbox,
            letters: letters.into(),
        }
    }

    /// Starts no further attempts. The events stay in the catalog.
    pub(super) fn stop(&self) {
        self.turns.close();
    }
}

impl Functions {
    /// Queues an event in the same commit as `edit`, so the edit's conditions decide whether the
    /// function is invoked.
    pub fn enqueue(
        &self,
        invocation: Invocation,
        edit: Edit,
    ) -> BoxFuture<'_, Result<(), InvokeError>> {
        let inner = Arc::clone(&self.inner);
        let queued = self.threads.spawn(async move {
            let target = inner.target(&invocation, None).await?;
            let event = payload::check(invocation.payload, InvocationKind::Event)?;
            let request = Uuid::new_v4().to_string();
            let pending = Pending::new(&inner, &target, request, invocation.trace, &event);
            delivery::add(&inner, &pending, &event, edit).await
        });
        Box::pin(async { queued.await.unwrap_or_else(|_| Err(response::ending())) })
    }

    /// Waits for the next record that must be sent to a service outside the cluster.
    pub fn next_letter(&self) -> BoxFuture<'_, Option<Letter>> {
        Box::pin(async { self.inner.queue.letters.lock().await.recv().await })
    }
}

/// Returns when an event can no longer be lost: it is stored, or else it has been processed.
pub(super) async fn accept(
    inner: &Arc<Inner>,
    target: &Target,
    request: String,
    trace: Option<String>,
    event: Bytes,
) -> Result<(), InvokeError> {
    let pending = Pending::new(inner, target, request, trace, &event);
    if !inner.queue.is_cut_off.load(Ordering::Relaxed) {
        match delivery::add(inner, &pending, &event, Edit::new()).await {
            Err(error) if error.status >= 500 => {}
            result => return result,
        }
    }
    let run = delivery::run_unstored(Arc::clone(inner), target.clone(), pending, event);
    match tokio::time::timeout(UNSTORED_TIMEOUT, tokio::spawn(run)).await {
        Ok(Ok(true)) => Ok(()),
        _ => Err(InvokeError::service(
            "The event was not accepted: the cluster is currently unable to store it, and the \
             function did not complete it immediately. Try again.",
        )),
    }
}
