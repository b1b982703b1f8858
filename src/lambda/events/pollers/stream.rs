//! Polls the shards of a stream, each in order, and parents before their children.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use super::poller::Poller;
use super::reader::Reader;
use super::records::{self, Record};
use super::retries::Delivery;
use crate::Backoff;
use crate::mapping::{Cause, Checkpoint};
use crate::streams::{MAX_SHARDS, MIN_RETENTION, Shard, Stream};

/// Interval between listings of the shards.
const LISTING: Duration = Duration::from_secs(5);
/// Interval between checks of a stream's creation time at AWS, which limits that call per account.
const CREATION_CHECK: Duration = Duration::from_secs(60);
/// Time for which children wait for an unfinished parent that the listings omit.
const OMISSION: Duration = Duration::from_secs(14);
/// Maximum number of concurrent reads of one mapping.
const MAX_READS: usize = 32;

/// The shards of one mapping.
struct Shards<'a> {
    poller: &'a Poller,
    stream: Stream,
    listed: RefCell<BTreeMap<String, Shard>>,
    /// The known shards that the last listing lacks, each with the time of its first omission.
    omitted: RefCell<HashMap<String, Instant>>,
    relisted: Notify,
    reads: Semaphore,
}

/// Polls until the lease is ending and the running batches are complete.
pub(super) async fn poll(poller: &Poller) {
    let shards = Shards {
        poller,
        stream: Stream::new(poller.remote.clone(), poller.source.clone()),
        listed: RefCell::default(),
        omitted: RefCell::default(),
        relisted: Notify::new(),
        reads: Semaphore::new(MAX_READS),
    };
    loop {
        let created = tokio::select! {
            () = shards.consume_all() => return,
            created = shards.keep_listing() => created,
        };
        let mapping = &poller.mapping.uuid;
        tracing::warn!(mapping, "the stream was created again; discarding the old checkpoints");
        for shard in shards.listed.take().keys() {
            poller.counts.set_age(shard, None);
        }
        shards.omitted.take();
        poller.progress.borrow_mut().retain(|_| false);
        poller.advance(Checkpoint::STREAM, created);
    }
}

impl Shards<'_> {
    /// Returns the stream's creation time if the checkpoints belong to an earlier stream.
    async fn successor(&self) -> Option<Checkpoint> {
        let created = Checkpoint::Created(self.stream.created().await?);
        let known = self.poller.progress.borrow().checkpoint(Checkpoint::STREAM).cloned();
        if known.is_some_and(|known| known != created) {
            return Some(created);
        }
        self.poller.advance(Checkpoint::STREAM, created);
        None
    }

    /// Returns only if the stream was created again, with the new creation time.
    async fn keep_listing(&self) -> Checkpoint {
        let (mut backoff, mut next_check) = (Backoff::default(), Instant::now());
        while self.poller.ready().await {
            if next_check <= Instant::now() || self.stream.is_emulated() {
                if let Some(created) = self.successor().await {
                    return created;
                }
                next_check = Instant::now() + CREATION_CHECK;
            }
            let pause = match self.stream.shards().await {
                Ok(shards) => {
                    self.accept(shards);
                    backoff.reset();
                    LISTING
                }
                Err(failure) => {
                    self.poller.problem(Cause::Source, failure.message);
                    backoff.pause()
                }
            };
            self.poller.lease.sleep(pause).await;
        }
        std::future::pending().await
    }

    /// Replaces the listing. It may be incomplete, so a shard that it omits keeps its checkpoint for a
    /// day. Otherwise, the shard's records would be delivered again.
    fn accept(&self, shards: Vec<Shard>) {
        let before =
            self.listed.replace(shards.into_iter().map(|it| (it.id.clone(), it)).collect());
        let (listed, mut omitted) = (self.listed.borrow(), self.omitted.borrow_mut());
        let mut progress = self.poller.progress.borrow_mut();
        for shard in before.keys().chain(progress.shards()).filter(|it| !listed.contains_key(*it)) {
            omitted.entry(shard.clone()).or_insert_with(Instant::now);
        }
        // A job that restarts daily would otherwise collect checkpoints without limit.
        let kept = if omitted.len() > MAX_SHARDS { OMISSION } else { MIN_RETENTION };
        omitted.retain(|shard, since| !listed.contains_key(shard) && since.elapsed() < kept);
        progress.retain(|shard| listed.contains_key(shard) || omitted.contains_key(shard));
        self.relisted.notify_one();
    }

    async fn consume_all(&self) {
        let (mut tasks, mut running) = (FuturesUnordered::new(), HashSet::new());
        loop {
            tokio::select! {
                biased;
                () = self.poller.lease.ending() => break,
                Some(shard) = tasks.next() => drop(running.remove(&shard)),
                () = self.relisted.notified() => {}
            }
            let (listed, progress) = (self.listed.borrow(), self.poller.progress.borrow());
            let omitted = self.omitted.borrow();
            let is_finished = |id: &str| progress.checkpoint(id) == Some(&Checkpoint::Finished);
            let awaited =
                omitted.iter().filter(|(id, since)| since.elapsed() < OMISSION && !is_finished(id));
            let pending = awaited.map(|(id, _)| id).chain(&running).cloned().collect();
            for shard in startable(&listed, &pending, is_finished) {
                running.insert(shard.clone());
                tasks.push(async move {
                    self.consume(&shard).await;
                    self.poller.counts.set_age(&shard, None);
                    shard
                });
            }
        }
        while tasks.next().await.is_some() {}
    }

    /// Delivers a shard's records until the shard or the lease ends.
    async fn consume(&self, shard: &str) {
        let (poller, settings) = (self.poller, &self.poller.mapping.settings);
        let lanes = settings.parallelization.max(1) as usize;
        let wanted = settings.batch_size as usize * lanes;
        let (mut reader, mut buffer) = (Reader::new(poller, &self.stream, shard), Vec::new());
        let (stream, reads) = (&self.stream, &self.reads);
        let delivery = Delivery { poller, stream, shard, reads, ahead: RefCell::default() };
        while self.gather(shard, &mut reader, &mut buffer, wanted).await {
            let round: Vec<_> = buffer.drain(..records::fitting(&buffer, wanted)).collect();
            let (last, ahead) = (round.last().map(|record| record.id.clone()), buffer.len());
            delivery.ahead.replace(buffer);
            let lanes = split(round, lanes).into_iter().map(|lane| delivery.run(lane));
            if join_all(lanes).await.contains(&false) {
                return;
            }
            buffer = delivery.ahead.take();
            match &last {
                Some(last) if buffer.len() < ahead => reader.rewind(last.clone()),
                Some(_) => {}
                None => poller.counts.set_age(shard, None),
            }
            let last = last.map(Checkpoint::After);
            // With an empty buffer, the checkpoint also passes the records that were filtered out.
            match if buffer.is_empty() { reader.checkpoint().or(last) } else { last } {
                Some(Checkpoint::Finished) => return poller.advance(shard, Checkpoint::Finished),
                Some(checkpoint) => poller.advance(shard, checkpoint),
                None => {}
            }
        }
    }

    /// Reads until the buffer is full or its window has ended, or until a read leaves it empty.
    /// Returns `false` if the lease is ending or the shard is no longer listed.
    async fn gather(
        &self,
        shard: &str,
        reader: &mut Reader<'_>,
        buffer: &mut Vec<Record>,
        wanted: usize,
    ) -> bool {
        let window = Duration::from_secs(self.poller.mapping.settings.window.into());
        let mut end = None;
        while !reader.has_ended && !records::is_full(buffer, wanted) {
            let now = Instant::now();
            if !buffer.is_empty() {
                let end = *end.get_or_insert(now + window);
                if end <= reader.next_read.max(now) {
                    return self.poller.lease.sleep(end.saturating_duration_since(now)).await;
                }
            }
            self.poller.lease.sleep(reader.next_read.saturating_duration_since(now)).await;
            let _permit = self.reads.acquire().await;
            if !self.poller.ready().await {
                return false;
            }
            let is_closed = self.listed.borrow().get(shard).map(|listed| listed.is_closed);
            match is_closed {
                Some(is_closed) => buffer.extend(reader.read(wanted, is_closed).await),
                // The shard has expired, or one listing was incomplete: it may start again.
                None => return false,
            }
            if buffer.is_empty() {
                break;
            }
        }
        !self.poller.lease.is_ending()
    }
}

/// The shards that may start: they are not finished, and all their parents are finished or expired.
fn startable(
    listed: &BTreeMap<String, Shard>,
    running: &HashSet<String>,
    is_finished: impl Fn(&str) -> bool,
) -> Vec<String> {
    let is_over =
        |id: &String| !running.contains(id) && (is_finished(id) || !listed.contains_key(id));
    let waiting = listed.values().filter(|it| !running.contains(&it.id) && !is_finished(&it.id));
    waiting.filter(|it| it.parents.iter().all(is_over)).map(|it| it.id.clone()).collect()
}

/// Divides records among concurrent batches. The records of one key stay together and in order.
fn split(records: Vec<Record>, lanes: usize) -> Vec<Vec<Record>> {
    let mut all = HashMap::<u64, Vec<Record>>::new();
    for record in records {
        let mut hasher = DefaultHasher::new();
        record.key.hash(&mut hasher);
        all.entry(hasher.finish() % lanes as u64).or_default().push(record);
    }
    all.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_starts_after_all_its_parents() {
        // `a` was split into `b` and `c`, which were merged into `d`. `x` has expired.
        let shard = |(id, parents): (&str, &str)| {
            let parents = parents.chars().map(String::from).collect();
            (id.to_owned(), Shard { id: id.to_owned(), parents, is_closed: false })
        };
        let listed = BTreeMap::from([("a", "x"), ("b", "a"), ("c", "a"), ("d", "bc")].map(shard));
        for (running, finished, expected) in [
            ("", "", "a"),
            ("x", "", ""),
            ("a", "", ""),
            ("", "a", "bc"),
            ("c", "ab", ""),
            ("", "abc", "d"),
        ] {
            let running = running.chars().map(String::from).collect();
            let found = startable(&listed, &running, |id| finished.contains(id));
            assert_eq!(found.concat(), expected, "{running:?} {finished}");
        }
    }
}
