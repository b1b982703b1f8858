//! Raft's log and vote.

mod last_group;
mod reader;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{
    AnyError, Entry, EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftLogReader,
    StorageIOError,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::durable_index::DurableIndex;
use super::entry_sizes::EntrySizes;
use super::flusher::Flusher;
use super::keys;
use super::pieces::{self, Read};
use super::snapshots::Snapshots;
use super::sweeper::Sweeper;
use crate::disk::{self, Batch, Disk, Engine, damaged};
use crate::level::{self, Level};
use crate::raft::{LogId, RaftTypes, StorageError, Vote};
use crate::{Index, NodeId};
use last_group::LastGroup;
use reader::LogReader;

/// The log. A handle that is cheap to clone.
#[derive(Clone)]
pub(crate) struct LogStore {
    disk: Arc<dyn Disk>,
    engine: Arc<dyn Engine>,
    flusher: Flusher,
    durable_index: Arc<DurableIndex>,
    entry_sizes: Arc<EntrySizes>,
    last_group: Arc<LastGroup>,
    snapshots: Arc<Snapshots>,
    sweeper: Sweeper,
    truncations: Arc<AtomicU64>,
}

/// File with a second copy of the vote, beside the engine: losing the vote could elect two leaders
/// in one term.
const VOTE_FILE: &str = "vote";

impl LogStore {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        engine: Arc<dyn Engine>,
        flusher: Flusher,
        durable_index: Arc<DurableIndex>,
        snapshots: Arc<Snapshots>,
    ) -> io::Result<Self> {
        let first = first(value(&*engine, keys::PURGED)?.as_ref());
        let sweeper =
            Sweeper::start(Arc::clone(&disk), Arc::clone(&engine), flusher.clone(), first);
        Ok(Self {
            disk,
            engine,
            flusher,
            durable_index,
            entry_sizes: Arc::default(),
            last_group: Arc::default(),
            snapshots,
            sweeper,
            truncations: Arc::default(),
        })
    }

    /// Reads the whole log and checks that no entry is missing, neither in between nor at its end,
    /// up to `reached`, and that a node of this release level can apply it.
    pub(super) fn check(&self, reached: Index, level: Level) -> io::Result<()> {
        self.vote()?;
        let mut last = self.purged()?.map(|id| id.index);
        for read in pieces::read(&*self.engine, self.first()?, keys::ENTRIES.1) {
            let Read { index: kept, entry, bytes } = read?;
            let index = entry.log_id.index;
            if kept != index || index != last.map_or(0, |last| last + 1) {
                return Err(damaged(&format!("there is a gap before entry {index}, so the log")));
            }
            if let EntryPayload::Normal(command) = &entry.payload {
                level::check("the log", command.level(), level)?;
            }
            self.entry_sizes.push(index, bytes);
            last = Some(index);
        }
        let last = last.unwrap_or_default();
        if last < reached {
            return Err(damaged(&format!(
                "the last entry is {last} instead of {reached}, so the log"
            )));
        }
        self.durable_index.appended(last);
        Ok(())
    }

    /// The index of the last entry.
    pub(crate) fn last(&self) -> io::Result<Index> {
        Ok(self.last_id()?.map_or(0, |id| id.index))
    }

    /// The id of the last entry.
    pub(crate) fn last_id(&self) -> io::Result<Option<LogId>> {
        Ok(self.state()?.last_log_id)
    }

    /// Whether anything was ever written to it.
    pub(crate) fn was_used(&self) -> io::Result<bool> {
        Ok(self.vote()?.is_some() || self.state()?.last_log_id.is_some())
    }

    /// Term and last index of a node that was the leader when it stopped: openraft resumes it as
    /// the leader.
    pub(crate) fn led_until(&self, node: NodeId) -> io::Result<Option<(u64, Index)>> {
        let led = self
            .vote()?
            .filter(|vote| vote.is_committed() && vote.leader_id().voted_for() == Some(node));
        let Some(vote) = led else { return Ok(None) };
        Ok(Some((vote.leader_id().term, self.last()?)))
    }

    /// The number of entries after the last snapshot, and their size in bytes.
    pub(crate) fn behind_snapshot(&self) -> (u64, u64) {
        self.behind(self.snapshots.saved().map_or(0, |id| id.index))
    }

    /// The number of stored entries after an index, and their size in bytes.
    pub(crate) fn behind(&self, index: Index) -> (u64, u64) {
        self.entry_sizes.behind(index)
    }

    /// The last entry that is followed by more than `bytes` and included in the snapshot.
    pub(crate) fn last_followed_by(&self, bytes: u64) -> Option<Index> {
        let last = self.entry_sizes.beyond(bytes)?.min(self.snapshots.saved()?.index);
        self.entry_sizes.first().is_some_and(|first| first <= last).then_some(last)
    }

    fn vote(&self) -> io::Result<Option<Vote>> {
        let inside: Option<Vote> = self.value(keys::VOTE)?;
        let beside: Option<Vote> = disk::read(&*self.disk, VOTE_FILE)?;
        // The copy in the engine is on disk before the other one is written, and votes only grow.
        if beside > inside {
            return Err(damaged("a vote is missing, so the log"));
        }
        Ok(inside)
    }

    fn value<T: DeserializeOwned>(&self, key: &[u8]) -> io::Result<Option<T>> {
        value(&*self.engine, key)
    }

    fn set<T: Serialize>(&self, key: &[u8], value: &T) -> io::Result<()> {
        let mut batch = Batch::default();
        batch.insert(key, disk::pack(value)?);
        self.engine.apply(batch)
    }

    fn entries(&self, range: impl RangeBounds<u64>) -> io::Result<Vec<Entry<RaftTypes>>> {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        let start = start.max(self.first()?);
        if start >= end {
            return Ok(Vec::new());
        }
        if let Some(entry) = self.last_group.only(start, end) {
            return Ok(vec![entry]);
        }
        self.read(start, end).map(|read| Ok(read?.entry)).collect()
    }

    /// Reads the entries from `start` to `end`, which is not included.
    pub(super) fn read(
        &self,
        start: Index,
        end: Index,
    ) -> impl Iterator<Item = io::Result<Read>> + '_ {
        pieces::read(&*self.engine, start, &keys::entry(end))
    }

    /// Number of truncations since the store was opened, including one that is going on.
    pub(super) fn truncations(&self) -> u64 {
        self.truncations.load(Ordering::Acquire)
    }

    /// Waits until everything that was written to the store so far is on disk.
    pub(crate) async fn barrier(&self) -> io::Result<()> {
        self.flusher.barrier().await
    }

    /// The median time of the latest syncs.
    pub(crate) fn sync_time(&self) -> Option<Duration> {
        self.flusher.sync_time()
    }

    pub(super) fn purged(&self) -> io::Result<Option<LogId>> {
        self.value(keys::PURGED)
    }

    /// The first entry that is not purged. Earlier ones may still be on disk.
    pub(super) fn first(&self) -> io::Result<Index> {
        Ok(first(self.purged()?.as_ref()))
    }

    fn state(&self) -> io::Result<LogState<RaftTypes>> {
        let purged = self.purged()?;
        let first = keys::entry(first(purged.as_ref()));
        let last = match self.engine.range(&first, keys::ENTRIES.1).next_back().transpose()? {
            Some((key, _)) => {
                let last = pieces::read(&*self.engine, keys::entry_of(&key)?, keys::ENTRIES.1)
                    .next()
                    .transpose()?;
                last.map(|read| read.entry.log_id)
            }
            None => purged,
        };
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    /// Removes the entries from `from` on, atomically.
    fn remove(&self, from: u64) -> io::Result<()> {
        let mut batch = Batch::default();
        for pair in self.engine.range(&keys::entry(from), keys::ENTRIES.1) {
            batch.remove(pair?.0);
        }
        self.engine.apply(batch)
    }
}

/// The first entry after the purged ones.
fn first(purged: Option<&LogId>) -> Index {
    purged.map_or(0, |id| id.index.saturating_add(1))
}

fn value<T: DeserializeOwned>(engine: &dyn Engine, key: &[u8]) -> io::Result<Option<T>> {
    engine.get(key)?.map(|bytes| disk::unpack(&bytes)).transpose()
}

fn failed(subject: ErrorSubject<u64>, verb: ErrorVerb, error: &io::Error) -> StorageError {
    StorageError::IO { source: StorageIOError::new(subject, verb, AnyError::new(error)) }
}

pub(super) fn read_failed(error: &io::Error) -> StorageError {
    failed(ErrorSubject::Logs, ErrorVerb::Read, error)
}

impl RaftLogReader<RaftTypes> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<RaftTypes>>, StorageError> {
        self.entries(range).map_err(|error| read_failed(&error))
    }
}

impl RaftLogStorage<RaftTypes> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> Result<LogState<RaftTypes>, StorageError> {
        self.state().map_err(|error| read_failed(&error))
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        LogReader::new(self.clone())
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let failed = |error: io::Error| failed(ErrorSubject::Vote, ErrorVerb::Write, &error);
        self.set(keys::VOTE, vote).map_err(failed)?;
        // Entries appended before reach the disk first, as Raft requires, and the vote with them.
        self.flusher.barrier().await.map_err(failed)?;
        let (disk, vote) = (Arc::clone(&self.disk), *vote);
        self.disk
            .work(Box::new(move || disk::write(&*disk, VOTE_FILE, &vote)))
            .await
            .map_err(failed)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        self.vote().map_err(|error| failed(ErrorSubject::Vote, ErrorVerb::Read, &error))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<RaftTypes>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry<RaftTypes>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let failed = |error: io::Error| failed(ErrorSubject::Logs, ErrorVerb::Write, &error);
        let mut batch = Batch::default();
        let mut last = None;
        for entry in entries {
            let bytes = pieces::write(&mut batch, entry.log_id.index, &entry).map_err(failed)?;
            self.entry_sizes.push(entry.log_id.index, bytes);
            last = Some(entry);
        }
        self.engine.apply(batch).map_err(failed)?;
        if let Some(last) = last {
            self.durable_index.appended(last.log_id.index);
            self.last_group.appended(last);
        }
        self.flusher.after(move || callback.log_io_completed(Ok(()))).await.map_err(failed)
    }

    /// Not synced: an older commit index is safe, and a later one is never written.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let saved = disk::pack(&committed).and_then(|it| self.engine.note(keys::COMMITTED, it));
        saved.map_err(|error| failed(ErrorSubject::Logs, ErrorVerb::Write, &error))
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        let read = self.value::<Option<LogId>>(keys::COMMITTED);
        read.map(Option::flatten).map_err(|error| read_failed(&error))
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let failed = |error: io::Error| failed(ErrorSubject::Logs, ErrorVerb::Delete, &error);
        let (durable_index, last) =
            (Arc::clone(&self.durable_index), log_id.index.saturating_sub(1));
        self.disk.work(Box::new(move || durable_index.shorten(last))).await.map_err(failed)?;
        // Before the removal, so that whoever misses an entry knows why.
        self.truncations.fetch_add(1, Ordering::Release);
        self.last_group.forget();
        self.remove(log_id.index).map_err(failed)?;
        self.entry_sizes.truncate(log_id.index);
        self.flusher.barrier().await.map_err(failed)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        // Entries may be purged only when the snapshot that replaces them is on disk.
        let on_disk = self.snapshots.wait_for(&log_id).await;
        on_disk.map_err(|error| failed(ErrorSubject::Logs, ErrorVerb::Delete, &error))?;
        // Not synced: entries that reappear after a power cut are purged again.
        let noted = self.set(keys::PURGED, &log_id);
        noted.map_err(|error| failed(ErrorSubject::Logs, ErrorVerb::Delete, &error))?;
        self.entry_sizes.purge(first(Some(&log_id)));
        self.sweeper.sweep(first(Some(&log_id)));
        Ok(())
    }
}
