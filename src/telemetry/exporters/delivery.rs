//! Takes batches out of a queue and sends them, with retries after temporary failures.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

use crate::backlog::{Backlog, Lane};
use turnpike_aws::client::Retries;
use turnpike_observe::log_event::push_plain;
use turnpike_observe::log_limiter::LogLimiter;
use turnpike_observe::queue::{Item, Queue};
use turnpike_observe::tasks;

/// Default timeout for one attempt.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
/// Default time for which items gather, unless there are enough for a batch.
const GATHER: Duration = Duration::from_millis(200);
/// Size at which a batch is full, in bytes. With one more event it is still within AWS's limits.
const BATCH: usize = 512 << 10;
/// Maximum size of the items that wait or are being sent, over all lanes, in bytes.
const MAX_BACKLOG: usize = 32 << 20;
/// Maximum number of requests to one destination at a time.
const MAX_PARALLEL: usize = 8;
/// Maximum length of a destination's message in the node's log, in bytes.
const MAX_MESSAGE: usize = 512;

/// Why items have not arrived. The text has no URL and no header, which may be secrets.
pub(crate) enum Failure {
    /// Another attempt may succeed. The destination may have asked for a delay.
    Transient(String, Option<Duration>),
    /// The destination does not take them.
    Permanent(String),
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Transient(error.to_string(), None)
    }
}

/// The result of a request that succeeded as a whole. The default accepts all items.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Receipt {
    /// The number of items that must not be sent again.
    pub(crate) rejected: usize,
    /// The positions of the items that failed temporarily, in ascending order.
    pub(crate) throttled: Vec<usize>,
    /// The destination's explanation or warning. It may be empty.
    pub(crate) message: String,
}

/// The timing and size of an exporter's requests.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Pacing {
    /// Time for which items gather.
    pub(crate) gather: Duration,
    /// Timeout for one attempt.
    pub(crate) timeout: Duration,
    /// Maximum sum of [`Exporter::weight`] in a batch.
    pub(crate) max_weight: usize,
}

impl Default for Pacing {
    fn default() -> Self {
        Self { gather: GATHER, timeout: TIMEOUT, max_weight: usize::MAX }
    }
}

/// A destination for items of one kind.
pub(crate) trait Exporter<T> {
    /// The timing and size of requests.
    fn pacing(&self) -> Pacing {
        Pacing::default()
    }

    /// The number of spans or records in an item.
    fn weight(_item: &T) -> usize {
        1
    }

    /// Selects the items for this destination, and sorts them into lanes.
    fn lanes(&self, items: Vec<T>) -> Vec<(Lane, Vec<T>)> {
        vec![(None, items)]
    }

    /// Divides a batch of one lane into what can be sent in one request each.
    fn split(&self, batch: Vec<T>) -> Vec<Vec<T>> {
        vec![batch]
    }

    /// Sends items in one request.
    async fn send(&self, items: &[T]) -> Result<Receipt, Failure>;
}

/// The state that the tasks of one destination share.
struct Delivery<T, E> {
    queue: Queue<T>,
    exporter: E,
    backlog: RefCell<Backlog<T>>,
    requests: Semaphore,
    /// Limits the warnings about dropped items.
    drop_warnings: LogLimiter,
    /// Limits the warnings about a destination's message.
    message_warnings: LogLimiter,
    /// The node's shutdown waits until all receivers are dropped.
    stopping: watch::Receiver<bool>,
}

/// Delivers until the node stops and the queue is empty. While a lane is slow or throttled, its
/// backlog grows and then drops new items. Other lanes and destinations do not wait for it.
pub(crate) async fn run<T: Item + 'static, E: Exporter<T> + 'static>(
    queue: Queue<T>,
    exporter: E,
    mut stopping: watch::Receiver<bool>,
) {
    let delivery = Rc::new(Delivery {
        queue: queue.clone(),
        exporter,
        backlog: RefCell::new(Backlog::new(MAX_BACKLOG)),
        requests: Semaphore::new(MAX_PARALLEL),
        drop_warnings: LogLimiter::default(),
        message_warnings: LogLimiter::default(),
        stopping: stopping.clone(),
    });
    loop {
        tokio::select! {
            biased;
            () = queue.filled() => {}
            _ = stopping.wait_for(|is_stopping| *is_stopping) => return,
        }
        delivery.gather().await;
        for (lane, items) in delivery.exporter.lanes(queue.take(BATCH)) {
            if delivery.backlog.borrow_mut().add(&lane, items) {
                tasks::spawn_local(Rc::clone(&delivery).drain(lane));
            }
        }
        queue.count_overflow(delivery.backlog.borrow_mut().shed());
        tokio::task::yield_now().await;
    }
}

impl<T: Item, E: Exporter<T>> Delivery<T, E> {
    /// Waits until a batch is full, the time to gather is over, or the node stops.
    async fn gather(&self) {
        let mut left = self.exporter.pacing().gather;
        while !left.is_zero() && self.queue.size() < BATCH && !*self.stopping.borrow() {
            sleep(left.min(GATHER)).await;
            left = left.saturating_sub(GATHER);
        }
    }

    /// Sends the batches of a lane in order, until the lane is empty.
    async fn drain(self: Rc<Self>, lane: Lane) {
        let max_weight = self.exporter.pacing().max_weight;
        loop {
            let batch = self.backlog.borrow_mut().next(&lane, BATCH, max_weight, E::weight);
            let Some(batch) = batch else { return };
            join_all(self.exporter.split(batch).into_iter().map(|part| self.deliver(part))).await;
        }
    }

    /// Sends items until each one is delivered or counted as dropped.
    async fn deliver(&self, mut items: Vec<T>) {
        let mut retries = Retries::EXPORT;
        loop {
            let (why, delay) = match self.attempt(&items).await {
                Ok(receipt) => {
                    let settled = self.settle(&mut items, &receipt);
                    if items.is_empty() {
                        return;
                    }
                    if settled > 0 {
                        // The destination is slow, not down. Fewer items remain, so this ends.
                        retries = Retries::EXPORT;
                    }
                    (receipt.message, None)
                }
                Err(Failure::Permanent(why)) => return self.discard(items.len(), &why),
                Err(Failure::Transient(why, delay)) => (why, delay),
            };
            if !retries.wait(delay).await {
                self.discard(items.len(), &why);
                if delay.is_some() {
                    // The requested delay also applies to the next batch.
                    let mut pause = Retries::EXPORT;
                    pause.wait(delay).await;
                }
                return;
            }
        }
    }

    async fn attempt(&self, items: &[T]) -> Result<Receipt, Failure> {
        let _permit = self.requests.acquire().await?;
        timeout(self.exporter.pacing().timeout, self.exporter.send(items)).await?
    }

    /// Counts and removes the items that need no further attempt, and returns their number.
    fn settle(&self, items: &mut Vec<T>, receipt: &Receipt) -> usize {
        let (sent, mut positions) = (items.len(), 0..);
        items.retain(|_| {
            positions.next().is_some_and(|at| receipt.throttled.binary_search(&at).is_ok())
        });
        let settled = sent - items.len();
        self.queue.count(settled, receipt.rejected);
        let has_warning = items.is_empty() && !receipt.message.is_empty();
        if (receipt.rejected > 0 || has_warning) && self.message_warnings.admit().is_some() {
            let (rejected, why) = (receipt.rejected, printable(&receipt.message));
            let (destination, signal) = (&self.queue, T::SIGNAL);
            tracing::warn!(?destination, rejected, why, "an export of {signal} partly succeeded");
        }
        settled
    }

    fn discard(&self, count: usize, why: &str) {
        self.queue.count(count, count);
        if self.drop_warnings.admit().is_some() {
            let why = printable(why);
            tracing::warn!(destination = ?self.queue, why, "dropping {}", T::SIGNAL);
        }
    }
}

fn printable(message: &str) -> String {
    let mut text = String::new();
    push_plain(&mut text, &message[..message.floor_char_boundary(MAX_MESSAGE)]);
    text
}
