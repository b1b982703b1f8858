//! Reads the log for replication, while entries may be removed from it.
//!
//! openraft drops the replication of an ended leadership or membership without waiting for it, and
//! may truncate or purge the log while that still reads. A range of the engine is no snapshot: such
//! a reader can find only some pieces of an entry, or pieces of two entries that had the same index
//! one after the other. An error would end the node, so the reader returns nothing instead, which
//! openraft sends as a heartbeat.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use openraft::{Entry, OptionalSend, RaftLogReader};

use super::{LogStore, read_failed};
use crate::Index;
use crate::raft::{RaftTypes, StorageError};

/// Maximum size of the entries in one message, in bytes, unless a single entry is larger.
const MAX_MESSAGE_BYTES: usize = 1024 * 1024;

/// A reader for the replication to one member.
#[derive(Clone)]
pub(crate) struct LogReader {
    log: LogStore,
    /// Number of truncations before this reader was created.
    truncations: u64,
}

impl LogReader {
    pub(super) fn new(log: LogStore) -> Self {
        Self { truncations: log.truncations(), log }
    }

    /// Entries from `start` on, at least one, and as many as fit into a message. None if entries
    /// that this reader may have needed are gone.
    fn some_entries(&self, start: Index, end: Index) -> io::Result<Vec<Entry<RaftTypes>>> {
        let read = self.read(start, end);
        // Checked after reading, as entries may have been removed at any time before.
        if self.is_outdated(start)? { Ok(Vec::new()) } else { read }
    }

    fn read(&self, start: Index, end: Index) -> io::Result<Vec<Entry<RaftTypes>>> {
        if let Some(entry) = self.log.last_group.only(start, end) {
            return Ok(vec![entry]);
        }
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for read in self.log.read(start, end) {
            let read = read?;
            bytes += read.bytes;
            if bytes > MAX_MESSAGE_BYTES && !entries.is_empty() {
                break;
            }
            entries.push(read.entry);
        }
        Ok(entries)
    }

    /// Whether entries from `start` on may have been removed since this reader was created.
    ///
    /// Only a follower truncates its log, so after a truncation the leadership that this reader
    /// serves is over. Its next entries may follow one that was replaced, and a member that has not
    /// heard of the new leader would accept them. It would accept entries after a purged one too,
    /// and have a gap in its log.
    fn is_outdated(&self, start: Index) -> io::Result<bool> {
        Ok(self.log.truncations() != self.truncations || self.log.first()? > start)
    }
}

impl RaftLogReader<RaftTypes> for LogReader {
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry<RaftTypes>>, StorageError> {
        self.some_entries(start, end).map_err(|error| read_failed(&error))
    }

    /// Used only when a node starts, before anything is removed.
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<RaftTypes>>, StorageError> {
        self.log.try_get_log_entries(range).await
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, mpsc};
    use std::time::Duration;

    use openraft::storage::RaftLogStorage;
    use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, RaftLogReader};
    use parking_lot::Mutex;
    use tokio::sync::oneshot;

    use crate::Index;
    use crate::disk::memory::Platter;
    use crate::disk::{Batch, Disk, Engine, Pair};
    use crate::level::LEVEL;
    use crate::raft::{Command, RaftTypes};
    use crate::store::{self, Stores, keys, pieces};
    use crate::transaction::Transaction;

    /// Where a read stops, and until when.
    struct Stop {
        /// The first key of the read. Others, such as the sweeper's, go on.
        from: Vec<u8>,
        reached: oneshot::Sender<()>,
        resume: mpsc::Receiver<()>,
    }

    /// An engine whose ranges show changes that are made while they are read, as those of sled do.
    struct Live {
        engine: Arc<dyn Engine>,
        /// The range that stops after its first pair.
        stop: Mutex<Option<Stop>>,
    }

    impl Live {
        /// Has the next read of entries from `start` on stop after its first pair, until something
        /// is sent.
        fn stop(&self, start: Index) -> (oneshot::Receiver<()>, mpsc::Sender<()>) {
            let ((reached, stopped), (sender, resume)) = (oneshot::channel(), mpsc::channel());
            let from = keys::entry(start);
            *self.stop.lock() = Some(Stop { from, reached, resume });
            (stopped, sender)
        }
    }

    impl Engine for Live {
        fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
            self.engine.get(key)
        }

        fn range<'a>(
            &'a self,
            from: &[u8],
            to: &[u8],
        ) -> Box<dyn DoubleEndedIterator<Item = io::Result<Pair>> + Send + 'a> {
            let stop = self.stop.lock().take_if(|stop| stop.from == from);
            let Some(stop) = stop else { return self.engine.range(from, to) };
            let first = self.engine.range(from, to).next();
            stop.reached.send(()).expect("somebody waits");
            stop.resume.recv().expect("resumed");
            let after = first.as_ref().map_or(to, |first| &first.as_ref().expect("a pair").0);
            let rest = self.engine.range(&[after, b"\0"].concat(), to);
            Box::new(first.into_iter().chain(rest.collect::<Vec<_>>()))
        }

        fn apply(&self, batch: Batch) -> io::Result<()> {
            self.engine.apply(batch)
        }

        fn sync(&self) -> io::Result<()> {
            self.engine.sync()
        }
    }

    /// An entry of some pieces.
    fn entry(term: u64, index: Index) -> Entry<RaftTypes> {
        let text = term.to_string().repeat(20_000);
        let transaction = Transaction::new().put("document", text);
        let command = Command::Transact { id: index.into(), since: 0, transaction };
        Entry {
            log_id: LogId::new(CommittedLeaderId::new(term, 1), index),
            payload: EntryPayload::Normal(command),
        }
    }

    /// Written without openraft, as only that can create the callback of an append.
    fn append(engine: &dyn Engine, term: u64, indexes: impl Iterator<Item = Index>) {
        for index in indexes {
            let mut batch = Batch::default();
            pieces::write(&mut batch, index, &entry(term, index)).expect("packed");
            engine.apply(batch).expect("written");
        }
    }

    /// A store with ten entries of the first term.
    fn ten_entries() -> (Arc<Live>, Stores) {
        let disk: Arc<dyn Disk> = Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using());
        let engine = disk.engine().expect("an engine");
        let live = Arc::new(Live { engine, stop: Mutex::default() });
        append(&*live, 1, 0..10);
        let engine = Arc::clone(&live);
        let stores = store::open(&disk, engine, LEVEL, None).expect("opened");
        (live, stores)
    }

    /// Reads entries for replication, and changes the log after the first piece.
    async fn read_while(
        live: &Live,
        mut reader: impl RaftLogReader<RaftTypes>,
        start: Index,
        change: impl Future<Output = ()>,
    ) -> Vec<Entry<RaftTypes>> {
        let (stopped, resume) = live.stop(start);
        let runtime = tokio::runtime::Handle::current();
        let reading = tokio::task::spawn_blocking(move || {
            let read = runtime.block_on(reader.limited_get_log_entries(start, 10));
            read.expect("no error, which would end the node")
        });
        stopped.await.expect("stopped");
        change.await;
        resume.send(()).expect("still reading");
        reading.await.expect("no panic")
    }

    #[tokio::test]
    async fn a_reader_gets_nothing_of_a_log_that_is_truncated_meanwhile() {
        let (live, mut stores) = ten_entries();
        let reader = stores.log.get_log_reader().await;
        let truncated = async { stores.log.truncate(entry(1, 5).log_id).await.expect("truncated") };
        assert_eq!(read_while(&live, reader, 5, truncated).await, []);
    }

    #[tokio::test]
    async fn a_reader_mixes_no_entries_of_two_leaders() {
        let (live, mut stores) = ten_entries();
        let (reader, mut late) =
            (stores.log.get_log_reader().await, stores.log.get_log_reader().await);
        let replaced = async {
            stores.log.truncate(entry(1, 5).log_id).await.expect("truncated");
            append(&*live, 2, 5..10);
        };
        assert_eq!(read_while(&live, reader, 5, replaced).await, []);
        // What it would send follows an entry that is gone.
        assert_eq!(late.limited_get_log_entries(7, 10).await.expect("read"), []);
        let mut next = stores.log.get_log_reader().await;
        let read = next.limited_get_log_entries(7, 10).await.expect("read");
        assert_eq!(read, [7, 8, 9].map(|index| entry(2, index)));
    }

    #[tokio::test]
    async fn a_reader_gets_nothing_of_entries_that_are_purged_meanwhile() {
        let (live, mut stores) = ten_entries();
        let mut reader = stores.log.get_log_reader().await;
        let purged = async {
            stores.log.purge(entry(1, 6).log_id).await.expect("purged");
            while live.engine.range(keys::ENTRIES.0, &keys::entry(7)).next().is_some() {
                tokio::task::yield_now().await;
            }
        };
        assert_eq!(read_while(&live, reader.clone(), 5, purged).await, []);
        // A follower would append what it gets without a look at the gap.
        assert_eq!(reader.limited_get_log_entries(5, 10).await.expect("read"), []);
        let read = reader.limited_get_log_entries(7, 10).await.expect("read");
        assert_eq!(read, [7, 8, 9].map(|index| entry(1, index)));
    }
}
