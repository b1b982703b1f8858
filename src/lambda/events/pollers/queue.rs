//! Polls an SQS queue, and deletes the messages that the function has processed.
//!
//! Each task receives a batch and delivers it. A task starts only while the function can take another
//! batch, so that messages do not spend their visibility timeout here. An idle queue has one receiving
//! task, and a backlog has one for each free batch. SQS keeps the order of a FIFO queue: it withholds a
//! group's messages while earlier ones are in flight.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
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

/// Maximum number of tasks for each concurrent batch. The others are deleting their messages.
const TASKS_PER_BATCH: usize = 3;

/// The state that the tasks of a mapping share.
struct Tasks {
    poller: Rc<Poller>,
    queue: Queue,
    /// A throttled batch is retried while the function can still finish within the visibility timeout.
    patience: Duration,
    /// Number of tasks that are receiving, and the number that the queue's backlog justifies.
    receiving: Cell<usize>,
    wanted: Cell<usize>,
    /// Number of tasks that are receiving or delivering.
    busy: Cell<usize>,
    changed: Notify,
}

/// The result of a task.
#[derive(PartialEq)]
enum Ended {
    Empty,
    Delivered,
    Failed(Cause),
}

/// Polls until the lease is ending and the running batches are complete.
pub(super) async fn poll(poller: &Rc<Poller>) {
    let Some((queue, visibility)) = open(poller).await else { return };
    let shared = Rc::new(Tasks {
        poller: Rc::clone(poller),
        queue,
        patience: visibility.saturating_sub(Duration::from_secs(poller.execution.timeout.into())),
        receiving: Cell::new(0),
        wanted: Cell::new(1),
        busy: Cell::new(0),
        changed: Notify::new(),
    });
    let (mut tasks, mut limit) = (JoinSet::new(), INITIAL_CONCURRENCY.min(poller.concurrency));
    let (mut of_source, mut of_function) = (Backoff::default(), Backoff::up_to(MAX_FAILURE_PAUSE));
    let mut ended = Vec::new();
    while poller.ready().await {
        ended.extend(std::iter::from_fn(|| tasks.try_join_next()));
        // A task that has panicked leaves wrong counts, so the job starts again.
        let Ok(results) = ended.drain(..).collect::<Result<Vec<_>, _>>() else { break };
        if results.contains(&Ended::Failed(Cause::Function)) {
            limit = limit.div_ceil(2);
            poller.lease.sleep(of_function.pause()).await;
            continue;
        } else if results.contains(&Ended::Failed(Cause::Source)) {
            poller.lease.sleep(of_source.pause()).await;
            continue;
        }
        for result in results {
            of_source.reset();
            if result == Ended::Delivered {
                limit = poller.concurrency.min(limit + 1);
                of_function.reset();
            }
        }
        while shared.receiving.get() < shared.wanted.get()
            && shared.busy.get() < limit
            && tasks.len() < TASKS_PER_BATCH * limit
        {
            shared.receiving.update(|it| it + 1);
            shared.busy.update(|it| it + 1);
            tasks.spawn_local(Rc::clone(&shared).run());
        }
        tokio::select! {
            result = tasks.join_next() => ended.extend(result),
            () = shared.changed.notified() => {}
        }
    }
    while tasks.join_next().await.is_some() {}
}

impl Tasks {
    /// Receives, delivers and deletes one batch.
    async fn run(self: Rc<Self>) -> Ended {
        let (poller, queue) = (&*self.poller, &self.queue);
        let (mut batch, deadline) = (Vec::new(), Instant::now() + self.patience);
        let received = gather(poller, queue, &mut batch).await;
        // SQS may return fewer messages than it has, unless a window has given it time.
        let settings = &poller.mapping.settings;
        let expected = if settings.window == 0 {
            settings.batch_size.div_ceil(2)
        } else {
            settings.batch_size
        };
        let has_backlog =
            received.unwrap_or(0) >= expected as usize || records::is_full(&batch, usize::MAX);
        self.wanted
            .update(|it| if has_backlog { it + 1 } else { it / 2 }.clamp(1, poller.concurrency));
        self.release(&self.receiving);
        let mut processed = Vec::new();
        let succeeded = deliver(poller, queue, &batch, deadline, &mut processed).await;
        self.release(&self.busy);
        delete(poller, queue, processed).await;
        match received {
            _ if !succeeded => Ended::Failed(Cause::Function),
            None => Ended::Failed(Cause::Source),
            Some(_) if batch.is_empty() => Ended::Empty,
            Some(_) => Ended::Delivered,
        }
    }

    fn release(&self, count: &Cell<usize>) {
        count.update(|it| it - 1);
        self.changed.notify_one();
    }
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

/// Receives until the batch is full or its window has ended. Returns the number of messages,
/// including filtered ones, or `None` if a call has failed.
async fn gather(poller: &Poller, queue: &Queue, batch: &mut Vec<Record>) -> Option<usize> {
    let settings = &poller.mapping.settings;
    let (size, window) =
        (settings.batch_size as usize, Duration::from_secs(settings.window.into()));
    let (mut end, mut wait, mut count) = (None, LONG_POLL, 0);
    loop {
        let messages = match queue.receive(size - batch.len(), wait).await {
            Ok(messages) => messages,
            Err(failure) => {
                poller.problem(Cause::Source, failure.message);
                return None;
            }
        };
        poller.recovered(Cause::Source);
        poller.counts.add(Step::Polled, messages.len());
        count += messages.len();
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
            return Some(count);
        }
        let end = *end.get_or_insert_with(|| Instant::now() + window);
        wait = end.saturating_duration_since(Instant::now()).min(LONG_POLL);
        if wait.is_zero() || !poller.ready().await {
            return Some(count);
        }
    }
}

/// Delivers messages, in several events if they exceed the size of one. Returns `false` if the
/// function has failed or could not be invoked. The last event's `processed` receipts are left for the
/// caller to delete.
async fn deliver<'b>(
    poller: &Poller,
    queue: &Queue,
    batch: &'b [Record],
    deadline: Instant,
    processed: &mut Vec<&'b str>,
) -> bool {
    let (mut rest, mut backoff, mut succeeded) = (batch, Backoff::default(), true);
    while !rest.is_empty() {
        delete(poller, queue, std::mem::take(processed)).await;
        let (event, later) = rest.split_at(records::fitting(rest, usize::MAX));
        let is_complete = match poller.invoke(event).await {
            Outcome::Processed(failed, _) => {
                let done = (0..event.len()).filter(|at| failed.binary_search(at).is_err());
                processed.extend(done.map(|at| event[at].key.as_str()));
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
