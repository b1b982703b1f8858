//! Delivers a shard's records in order: retries, bisects, and finally discards the batches that fail.
//!
//! Source: "Retain discarded batch records" and "Configuring partial batch response" for Kinesis and
//! DynamoDB, AWS Lambda Developer Guide.

use std::cell::RefCell;
use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use uuid::Uuid;

use super::counts::Step;
use super::poller::{Attempt, Outcome, Poller};
use super::records::{self, Record};
use super::reload::reload;
use crate::mapping::Cause;
use crate::streams::{MIN_RETENTION, Stream};
use crate::{Backoff, destination};
use turnpike_observe::clock::{rfc3339, rfc3339_millis};

/// Interval at which a blocked shard checks whether other reads need its memory.
const MEMORY_CHECK: Duration = Duration::from_secs(1);

/// The delivery of one shard's records.
pub(super) struct Delivery<'a> {
    pub(super) poller: &'a Poller,
    pub(super) stream: &'a Stream,
    pub(super) shard: &'a str,
    /// The mapping's permits for concurrent reads.
    pub(super) reads: &'a Semaphore,
    /// The records after those that are being delivered. A blocked shard may drop them.
    pub(super) ahead: RefCell<Vec<Record>>,
}

/// Consecutive records that are delivered together.
#[derive(Clone)]
struct Batch {
    range: Range<usize>,
    /// The failures that count toward the maximum number of retries.
    failures: u32,
    invocations: u32,
    last: Option<Attempt>,
}

impl Delivery<'_> {
    /// Returns `true` when all records are processed or discarded, and `false` if the lease ends
    /// before that.
    pub(super) async fn run(&self, mut records: Vec<Record>) -> bool {
        while !records.is_empty() {
            let size = records::fitting(&records, self.poller.mapping.settings.batch_size as usize);
            let first = Batch { range: 0..size, failures: 0, invocations: 0, last: None };
            // A stack with the earliest records on top.
            let (mut pending, mut backoff) = (vec![first], Backoff::default());
            while let Some(batch) = pending.pop() {
                if !self.step(&mut records, batch, &mut pending, &mut backoff).await {
                    return false;
                }
            }
            records.drain(..size);
        }
        true
    }

    /// Makes one attempt, and pushes the work that remains. Returns `false` if the lease is ending.
    async fn step(
        &self,
        all: &mut [Record],
        mut batch: Batch,
        pending: &mut Vec<Batch>,
        backoff: &mut Backoff,
    ) -> bool {
        let (poller, settings) = (self.poller, &self.poller.mapping.settings);
        let records = &mut all[batch.range.clone()];
        let (Some(age), count) = (records.last().map(|it| self.age(it)), records.len()) else {
            return true;
        };
        let expired = self.expired(records, &batch).await;
        if expired > 0 {
            let middle = batch.range.start + expired;
            pending.push(Batch { range: middle..batch.range.end, ..batch.clone() });
            batch.range.end = middle;
            return self.discard(all, &batch, "RecordAgeExceeded").await;
        }
        poller.counts.set_age(self.shard, Some(age));
        let (processed, attempt) = match self.invoke(records).await {
            Outcome::Processed(failed, attempt) => match failed.first() {
                Some(first) => (*first, attempt),
                None => {
                    backoff.reset();
                    return true;
                }
            },
            Outcome::Failed(attempt) => (0, attempt),
            Outcome::NotInvoked { .. } => {
                pending.push(batch);
                return self.pause(all, backoff).await;
            }
        };
        batch.range.start += processed;
        batch.invocations = batch.invocations.saturating_add(1);
        batch.last = Some(attempt);
        // Splitting a batch does not count as a retry.
        if settings.bisects && count > 1 {
            let Range { start, end } = batch.range;
            let middle = if processed > 0 { end } else { start.midpoint(end) };
            pending.push(Batch { range: middle..end, ..batch.clone() });
            pending.push(Batch { range: start..middle, ..batch });
            return true;
        }
        batch.failures = batch.failures.saturating_add(1);
        if settings.max_retries.is_some_and(|max| batch.failures > max) {
            return self.discard(all, &batch, "RetryAttemptsExhausted").await;
        }
        if processed > 0 {
            backoff.reset();
        }
        pending.push(batch);
        self.pause(all, backoff).await
    }

    /// Invokes the function, after reading the records again if they were released.
    async fn invoke(&self, records: &mut [Record]) -> Outcome {
        if records.iter().any(Record::is_released) {
            let _permit = self.reads.acquire().await;
            if !self.poller.ready().await {
                return Outcome::NotInvoked { is_throttled: false };
            }
            let reloading = reload((self.stream, self.shard), &self.poller.format, records);
            if let Err(failure) = Box::pin(reloading).await {
                self.poller.problem(Cause::Source, failure.message);
                return Outcome::NotInvoked { is_throttled: false };
            }
        }
        self.poller.invoke(records).await
    }

    /// Waits before a retry, and releases the shard's records if memory is short, so that a blocked
    /// shard does not block other reads. Returns `false` if the lease is ending.
    async fn pause(&self, records: &mut [Record], backoff: &mut Backoff) -> bool {
        let end = Instant::now() + backoff.pause();
        loop {
            if self.poller.remote.is_short_of_memory() {
                records.iter_mut().for_each(Record::release);
                self.ahead.take();
            }
            let rest = end.saturating_duration_since(Instant::now());
            let is_held = self.poller.lease.sleep(rest.min(MEMORY_CHECK)).await;
            if !is_held || rest <= MEMORY_CHECK {
                return is_held;
            }
        }
    }

    fn age(&self, record: &Record) -> Duration {
        let now = self.poller.services.clock.since_epoch().as_secs_f64();
        Duration::try_from_secs_f64(now - record.time).unwrap_or_default()
    }

    /// The number of leading records that are too old. Without a maximum age, a record that fails is
    /// retried until the stream itself would have dropped it.
    async fn expired(&self, records: &[Record], batch: &Batch) -> usize {
        let is_blocked = batch.failures > 0 || records[0].is_released();
        let may_have_expired = is_blocked && self.age(&records[0]) > MIN_RETENTION;
        let limit = match self.poller.mapping.settings.max_age {
            Some(seconds) => Some(Duration::from_secs(seconds.into())),
            None if may_have_expired => self.stream.retention().await,
            None => None,
        };
        records.iter().take_while(|it| limit.is_some_and(|limit| self.age(it) > limit)).count()
    }

    /// Gives up on a batch. The shard waits until the destination has accepted their description,
    /// because nothing else would show which records were skipped.
    async fn discard(&self, all: &mut [Record], batch: &Batch, condition: &str) -> bool {
        let (poller, mut backoff) = (self.poller, Backoff::default());
        let (records, count) = (&all[batch.range.clone()], batch.range.len());
        let (Some(first), Some(last)) = (records.first(), records.last()) else { return true };
        let reason = format!("{condition}: sequence numbers {} to {}", first.id, last.id);
        if let Some(arn) = &poller.mapping.settings.on_failure {
            let body = self.describe((first, last), count, batch, condition).to_string();
            loop {
                if !poller.ready().await {
                    return false;
                }
                match destination::send(&poller.remote, arn, &body).await {
                    Ok(()) => break,
                    Err(failure) => poller.problem(Cause::Destination, failure.message),
                }
                self.pause(all, &mut backoff).await;
            }
            poller.recovered(Cause::Destination);
            poller.counts.add(Step::Reported, count);
        }
        poller.counts.add(Step::Discarded, count);
        poller.report_loss(self.shard, &reason);
        true
    }

    /// The invocation record that the on-failure destination receives.
    fn describe(
        &self,
        (first, last): (&Record, &Record),
        size: usize,
        batch: &Batch,
        condition: &str,
    ) -> Value {
        let (mapping, now) = (&self.poller.mapping, self.poller.services.clock.millis());
        let arrival = |record: &Record| match self.stream.is_kinesis() {
            true => rfc3339_millis((record.time * 1000.0).round() as i64),
            false => rfc3339(record.time as i64),
        };
        let response = batch.last.as_ref().map(|it| {
            json!({"statusCode": it.status, "executedVersion": it.version, "functionError": it.error})
        });
        let member =
            if self.stream.is_kinesis() { "KinesisBatchInfo" } else { "DDBStreamBatchInfo" };
        json!({
            "requestContext": {
                "requestId": Uuid::new_v4().to_string(),
                "functionArn": mapping.function.arn,
                "condition": condition,
                "approximateInvokeCount": batch.invocations,
            },
            "responseContext": response,
            "version": "1.0",
            "timestamp": rfc3339_millis(now),
            member: {
                "shardId": self.shard,
                "startSequenceNumber": first.id,
                "endSequenceNumber": last.id,
                "approximateArrivalOfFirstRecord": arrival(first),
                "approximateArrivalOfLastRecord": arrival(last),
                "batchSize": size,
                "streamArn": mapping.source,
            },
        })
    }
}
