//! Polls an SQS queue, and deletes the messages that the function has processed.
//!
//! One task receives, and only while the function can take another batch, so that messages do not
//! spend their visibility timeout here. SQS keeps the order of a FIFO queue: it withholds a group's
//! messages while earlier ones are in flight.

use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::counts::Step;
use super::poller::{Outcome, Poller};
use super::records::{self, Record};
use crate::Backoff;
use crate::mapping::Cause;
use crate::sqs::{LONG_POLL, Queue};

/// Number of concurrent batches at the start: AWS's default.
const INITIAL_CONCURRENCY: usize = 5;
/// Maximum pause after failed batches. It is short, because other messages may succeed.
const MAX_FAILURE_PAUSE: Duration = Duration::from_secs(5);

/// Polls until the lease is ending and the running batches are complete.
pub(super) async fn poll(poller: &Rc<Poller>) {
    let Some((queue, visibility)) = open(poller).await else { return };
    // A throttled batch is retried while the function can still finish within the timeout.
    let patience = visibility.saturating_sub(Duration::from_secs(poller.execution.timeout.into()));
    let (mut batches, mut limit) = (JoinSet::new(), INITIAL_CONCURRENCY.min(poller.concurrency));
    let (mut of_source, mut of_function) = (Backoff::default(), Backoff::up_to(MAX_FAILURE_PAUSE));
    while poller.ready().await {
        let mut finished = Vec::from_iter(std::iter::from_fn(|| batches.try_join_next()));
        if batches.len() >= limit {
            finished.extend(batches.join_next().await);
        }
        if finished.iter().any(|succeeded| !matches!(succeeded, Ok(true))) {
            limit = limit.div_ceil(2);
            poller.lease.sleep(of_function.pause()).await;
            continue;
        } else if !finished.is_empty() {
            limit = poller.concurrency.min(limit + finished.len());
            of_function.reset();
            continue;
        }
        let (mut batch, deadline) = (Vec::new(), Instant::now() + patience);
        let has_failed = !gather(poller, &queue, &mut batch).await;
        if !batch.is_empty() {
            batches.spawn_local(deliver(Rc::clone(poller), queue.clone(), batch, deadline));
        }
        if has_failed {
            poller.lease.sleep(of_source.pause()).await;
        } else {
            of_source.reset();
        }
    }
    while batches.join_next().await.is_some() {}
}

/// Waits until the queue responds. Returns it with its visibility timeout.
async fn open(poller: &Poller) -> Option<(Queue, Duration)> {
    let mut backoff = Backoff::default();
    while poller.ready().await {
        let opened = match Queue::new(poller.remote.clone(), &poller.source.arn) {
            Ok(queue) => queue.visibility_timeout().await.map(|timeout| (queue, timeout)),
            Err(failure) => Err(failure),
        };
        match opened {
            Ok(opened) => return Some(opened),
            Err(failure) => poller.problem(Cause::Source, failure.message),
        }
        poller.lease.sleep(backoff.pause()).await;
    }
    None
}

/// Receives until the batch is full or its window has ended. Returns `false` if a call has failed.
async fn gather(poller: &Poller, queue: &Queue, batch: &mut Vec<Record>) -> bool {
    let settings = &poller.mapping.settings;
    let (size, window) =
        (settings.batch_size as usize, Duration::from_secs(settings.window.into()));
    let (mut end, mut wait) = (None, LONG_POLL);
    loop {
        let messages = match queue.receive(size - batch.len(), wait).await {
            Ok(messages) => messages,
            Err(failure) => {
                poller.problem(Cause::Source, failure.message);
                return false;
            }
        };
        poller.recovered(Cause::Source);
        poller.counts.add(Step::Polled, messages.len());
        let received = messages.into_iter().map(|message| poller.format.message(message));
        // The filters may have changed if the job is ending, so no message is deleted then.
        let (kept, filtered): (Vec<_>, Vec<_>) =
            received.partition(|record| record.matches || poller.lease.is_ending());
        poller.counts.add(Step::Filtered, filtered.len());
        delete(poller, queue, receipts(&filtered)).await;
        for record in kept {
            // A message returns if the window is longer than its visibility timeout.
            batch.retain(|earlier| earlier.id != record.id);
            batch.push(record);
        }
        if batch.is_empty() || records::is_full(batch, size) {
            return true;
        }
        let end = *end.get_or_insert_with(|| Instant::now() + window);
        wait = end.saturating_duration_since(Instant::now()).min(LONG_POLL);
        if wait.is_zero() || !poller.ready().await {
            return true;
        }
    }
}

/// Delivers messages, in several events if they exceed the size of one. Returns `false` if the
/// function has failed or could not be invoked.
async fn deliver(poller: Rc<Poller>, queue: Queue, batch: Vec<Record>, deadline: Instant) -> bool {
    let (mut rest, mut backoff, mut succeeded) = (&batch[..], Backoff::default(), true);
    while !rest.is_empty() {
        let (event, later) = rest.split_at(records::fitting(rest, usize::MAX));
        let is_complete = match poller.invoke(event).await {
            Outcome::Processed(failed, _) => {
                let done = (0..event.len()).filter(|at| failed.binary_search(at).is_err());
                delete(&poller, &queue, done.map(|at| event[at].key.as_str()).collect()).await;
                failed.is_empty()
            }
            Outcome::Failed(_) => {
                succeeded = false;
                false
            }
            Outcome::NotInvoked { is_throttled } => {
                let pause = backoff.pause();
                let may_retry = is_throttled && Instant::now() + pause < deadline;
                if may_retry && poller.lease.sleep(pause).await {
                    continue;
                } else if poller.lease.is_ending() {
                    queue.release(receipts(rest)).await;
                }
                return false;
            }
        };
        // Later messages must not overtake those that will be retried.
        if !is_complete && poller.source.is_fifo() {
            break;
        }
        rest = later;
    }
    succeeded
}

async fn delete(poller: &Poller, queue: &Queue, receipts: Vec<&str>) {
    let count = receipts.len();
    match queue.delete_receipts(receipts).await {
        Ok(()) => poller.counts.add(Step::Deleted, count),
        Err(failure) => poller.problem(Cause::Source, failure.message),
    }
}

fn receipts(records: &[Record]) -> Vec<&str> {
    records.iter().map(|record| record.key.as_str()).collect()
}
