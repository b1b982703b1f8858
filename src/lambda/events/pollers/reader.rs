//! Reads one shard from its checkpoint, within the stream's call limits.

use std::time::Duration;

use tokio::time::Instant;

use super::counts::Step;
use super::poller::Poller;
use super::records::Record;
use crate::mapping::{Cause, Checkpoint, Start};
use crate::streams::{PAGE, Page, Position, Stream};
use crate::{Backoff, Failure};

/// Minimum interval between reads of a shard that has more records. Kinesis allows five reads per
/// second for all consumers together.
pub(super) const BUSY: Duration = Duration::from_millis(250);
/// Interval between reads of a shard that is caught up: Lambda's rate for Kinesis.
const IDLE: Duration = Duration::from_secs(1);

/// Number of empty reads after which an emulator's DynamoDB iterator is replaced. After a canceled
/// transaction, moto's existing iterators return no further records.
const MAX_EMPTY_READS: u32 = 6;

/// The position of a poller in a shard.
pub(super) struct Reader<'a> {
    poller: &'a Poller,
    stream: &'a Stream,
    shard: &'a str,
    iterator: Option<String>,
    /// Where to continue if the iterator has expired.
    position: Position,
    /// Records before this time are skipped. DynamoDB has no iterator for a time.
    not_before: Option<f64>,
    /// Whether `iterator` continues from the mapping's creation, which makes `not_before` needless.
    is_pinned: bool,
    empty_reads: u32,
    backoff: Backoff,
    /// The earliest time of the next read.
    pub(super) next_read: Instant,
    /// Whether the shard has no further records.
    pub(super) has_ended: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(poller: &'a Poller, stream: &'a Stream, shard: &'a str) -> Self {
        let checkpoint = poller.progress.borrow().checkpoint(shard).cloned();
        let created = poller.mapping.created as f64 / 1000.0;
        let (position, not_before) = match (&checkpoint, poller.mapping.start) {
            (Some(Checkpoint::After(number)), _) => (Position::After(number.clone()), None),
            (_, Some(Start::At(time))) => (Position::At(time), None),
            (_, Some(Start::Latest)) if stream.is_kinesis() => (Position::At(created), None),
            // DynamoDB rounds the times of records down to seconds.
            (_, Some(Start::Latest)) => (Position::Oldest, Some(created.floor())),
            (_, Some(Start::TrimHorizon) | None) => (Position::Oldest, None),
        };
        let iterator = match checkpoint {
            Some(Checkpoint::Pinned(iterator)) => Some(iterator),
            _ => None,
        };
        Self {
            poller,
            stream,
            shard,
            is_pinned: iterator.is_some(),
            iterator,
            position,
            not_before,
            empty_reads: 0,
            backoff: Backoff::default(),
            next_read: Instant::now(),
            has_ended: false,
        }
    }

    /// The checkpoint that applies when all records that were returned are processed.
    pub(super) fn checkpoint(&self) -> Option<Checkpoint> {
        match &self.position {
            _ if self.has_ended => Some(Checkpoint::Finished),
            Position::After(number) if self.not_before.is_none() => {
                Some(Checkpoint::After(number.clone()))
            }
            _ => None,
        }
    }

    /// Continues after a record that an earlier read has returned.
    pub(super) fn rewind(&mut self, number: String) {
        (self.position, self.iterator, self.has_ended) = (Position::After(number), None, false);
    }

    /// Reads once, and returns the records that match the filters. `is_closed` must come from a
    /// listing before this call.
    pub(super) async fn read(&mut self, wanted: usize, is_closed: bool) -> Vec<Record> {
        let started = Instant::now();
        match self.page(wanted).await {
            Ok(Some(page)) => {
                self.backoff.reset();
                self.poller.recovered(Cause::Source);
                let is_idle = page.records.is_empty() && page.behind == Some(0);
                self.next_read = started + self.interval(&page, is_closed);
                // Emulators return an iterator even at the end of a closed shard.
                self.has_ended =
                    page.next.is_none() || is_closed && is_idle && self.stream.is_emulated();
                return self.accept(page);
            }
            Ok(None) => self.has_ended = true,
            Err(failure) => {
                self.next_read = Instant::now() + self.backoff.pause().max(BUSY);
                self.recover(failure);
            }
        }
        Vec::new()
    }

    /// The time from a read to the next one.
    fn interval(&self, page: &Page, is_closed: bool) -> Duration {
        match page.behind {
            // Emulators report no distance for records that arrived at the same time.
            Some(0) if page.records.is_empty() || !is_closed && page.records.len() < PAGE => IDLE,
            // DynamoDB reports no distance, and bills each read. Children wait for a closed shard.
            None if page.records.is_empty() && !is_closed => {
                IDLE.min(BUSY * (1 + self.empty_reads / 2))
            }
            _ => BUSY,
        }
    }

    /// Returns `None` if a closed shard has no records at the position.
    async fn page(&mut self, wanted: usize) -> Result<Option<Page>, Failure> {
        if self.iterator.is_none() {
            self.iterator = self.stream.iterator(self.shard, &self.position).await?;
        }
        match &self.iterator {
            Some(iterator) => self.stream.read(iterator, wanted).await.map(Some),
            None => Ok(None),
        }
    }

    fn accept(&mut self, page: Page) -> Vec<Record> {
        self.iterator = page.next;
        self.empty_reads = if page.records.is_empty() { self.empty_reads + 1 } else { 0 };
        if page.records.is_empty() && self.empty_reads.is_multiple_of(MAX_EMPTY_READS) {
            // Only a pinned iterator has the exact start of a mapping that has read nothing yet.
            if self.not_before.is_none() && !self.stream.is_kinesis() && self.stream.is_emulated() {
                self.iterator = None;
            }
        }
        let mut kept = Vec::new();
        let mut polled = 0;
        for raw in page.records {
            let record = self.poller.format.stream_record(self.shard, raw, &page.memory);
            let Some(record) = record else { continue };
            self.position = Position::After(record.id.clone());
            self.not_before = self.not_before.filter(|time| !self.is_pinned && record.time < *time);
            if self.not_before.is_none() {
                polled += 1;
                kept.extend(record.matches.then_some(record));
            }
        }
        page.memory.shrink(kept.iter().map(|record| record.size).sum());
        self.poller.counts.add(Step::Polled, polled);
        self.poller.counts.add(Step::Filtered, polled - kept.len());
        kept
    }

    fn recover(&mut self, failure: Failure) {
        let had_iterator = self.iterator.is_some();
        if failure.status.is_some() && !failure.is_throttling() {
            (self.iterator, self.is_pinned) = (None, false);
        }
        let is_resuming = !had_iterator && matches!(self.position, Position::After(_));
        let is_position_lost = match failure.code.as_str() {
            // A batch has taken longer than an iterator is valid.
            "ExpiredIteratorException" => return,
            "TrimmedDataAccessException" => true,
            // The stream was deleted and created again.
            "InvalidArgumentException" => is_resuming && self.stream.is_kinesis(),
            _ => false,
        };
        if is_position_lost {
            self.position = Position::Oldest;
            let reason = format!("{failure}; continuing with the oldest record");
            self.poller.report_loss(self.shard, &reason);
        }
        self.poller.problem(Cause::Source, failure.message);
    }
}
