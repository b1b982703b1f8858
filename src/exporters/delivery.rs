//! Takes batches out of a queue and sends them, again if the destination fails for the moment.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use turnpike_aws::client::Retries;
use turnpike_observe::queue::{Item, Queue};

/// Timeout for one attempt.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which items gather, unless there are enough for a batch.
const GATHER: Duration = Duration::from_millis(200);
/// Size at which a batch is full, in bytes. With one more event it is still within AWS's limits.
const BATCH: usize = 512 << 10;
/// Maximum number of requests to one destination at a time.
const MAX_PARALLEL: usize = 8;
/// Minimum time between two warnings about a destination.
const WARN_EVERY: Duration = Duration::from_secs(60);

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

/// A destination for items of one kind.
pub(crate) trait Exporter<T> {
    /// Divides a batch into what can be sent in one request each.
    fn split(&self, batch: Vec<T>) -> Vec<Vec<T>> {
        vec![batch]
    }

    /// Sends items, and returns the number of those that the destination has rejected.
    async fn send(&self, items: &[T]) -> Result<usize, Failure>;
}

/// Delivers until the node stops and the queue is empty. While a destination is slow or gone, its
/// queue fills up and then drops what comes; no other destination waits for it.
pub(crate) async fn run<T: Item>(
    queue: Queue<T>,
    exporter: impl Exporter<T>,
    mut stopping: watch::Receiver<bool>,
) {
    let mut quiet_until = Instant::now();
    loop {
        tokio::select! {
            biased;
            () = queue.filled() => {}
            _ = stopping.wait_for(|is_stopping| *is_stopping) => return,
        }
        if queue.size() < BATCH {
            sleep(GATHER).await;
        }
        let parts = exporter.split(queue.take(BATCH));
        let sending = parts.iter().map(async |part| (part.len(), attempts(&exporter, part).await));
        let mut results = stream::iter(sending).buffer_unordered(MAX_PARALLEL);
        while let Some((count, result)) = results.next().await {
            queue.count(count, *result.as_ref().unwrap_or(&count));
            if let Err(why) = result
                && Instant::now() >= quiet_until
            {
                quiet_until = Instant::now() + WARN_EVERY;
                tracing::warn!(destination = ?queue, why, "dropping {}", T::SIGNAL);
            }
        }
    }
}

async fn attempts<T>(exporter: &impl Exporter<T>, items: &[T]) -> Result<usize, String> {
    let mut retries = Retries::BACKGROUND;
    loop {
        match timeout(TIMEOUT, exporter.send(items)).await.unwrap_or_else(|late| Err(late.into())) {
            Ok(rejected) => return Ok(rejected),
            Err(Failure::Permanent(why)) => return Err(why),
            Err(Failure::Transient(why, delay)) => {
                if !retries.wait(delay).await {
                    return Err(why);
                }
            }
        }
    }
}
