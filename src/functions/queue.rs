//! Asynchronous invocations: queued on the node that accepted them, and retried when the function
//! fails.
//!
//! The queue is in memory. Events that are still in it when the node stops are lost, which is
//! logged.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::error::InvokeError;
use super::{Inner, Invocation};

/// Capacity of the queue, in KiB of events; each event counts as at least 1 KiB.
const CAPACITY_KIB: usize = 64 * 1024;
/// Maximum number of retries after function errors: AWS's default.
const RETRIES: u32 = 2;
/// Maximum time for which a throttled event is retried: AWS's default.
const MAX_AGE: Duration = Duration::from_secs(6 * 3600);
/// Delay before the first retry of a throttled event; it doubles with each further retry.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
/// Maximum delay between retries of a throttled event.
const MAX_BACKOFF: Duration = Duration::from_secs(300);

/// The capacity that is left for events.
pub(super) struct Queue(Arc<Semaphore>);

impl Queue {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(CAPACITY_KIB)))
    }

    /// KiB of events that are queued or running.
    pub(super) fn queued_kib(&self) -> usize {
        CAPACITY_KIB - self.0.available_permits()
    }

    /// Queues an event.
    pub(super) fn accept(
        &self,
        inner: &Arc<Inner>,
        invocation: Invocation,
        request: String,
        event: Bytes,
    ) -> Result<(), InvokeError> {
        let kib = u32::try_from(event.len().div_ceil(1024).max(1)).unwrap_or(u32::MAX);
        let permit = Arc::clone(&self.0).try_acquire_many_owned(kib);
        let permit = permit.map_err(|_| InvokeError::throttled("CallerRateLimitExceeded"))?;
        tokio::spawn(deliver(Arc::clone(inner), invocation, request, event, permit));
        Ok(())
    }
}

async fn deliver(
    inner: Arc<Inner>,
    invocation: Invocation,
    request: String,
    event: Bytes,
    _permit: OwnedSemaphorePermit,
) {
    let accepted = Instant::now();
    let (mut failures, mut backoff) = (0, INITIAL_BACKOFF);
    while accepted.elapsed() < MAX_AGE {
        // Resolved for each attempt: the alias may point to another version by now.
        let target = match inner.resolve(&invocation) {
            Ok(target) => target,
            Err(error) => {
                return tracing::warn!(
                    function = invocation.function, request, %error,
                    "dropped an event"
                );
            }
        };
        let job = inner.job(&target, request.clone(), event.clone(), invocation.trace.clone());
        match inner.run(&target, job).await {
            Ok(invoked) if invoked.function_error.is_none() => return,
            Ok(_) if failures >= RETRIES => {
                return tracing::warn!(
                    function = %target.name, request,
                    "dropped an event: the function failed to process it"
                );
            }
            Ok(_) => {
                failures += 1;
                tokio::time::sleep(inner.settings.retry_after * failures).await;
            }
            Err(error) if error.status == 429 || error.status >= 500 => {
                tokio::time::sleep(backoff).await;
                backoff = (backoff * 2).min(MAX_BACKOFF);
            }
            Err(error) => {
                return tracing::warn!(function = %target.name, request, %error, "dropped an event");
            }
        }
    }
    tracing::warn!(
        function = invocation.function,
        request,
        "dropped an event: it exceeded the maximum age"
    );
}
