//! A node's persistent state: Raft's log and vote in the engine, and the state machine's snapshot
//! in a file beside it.

mod durable_index;
mod entry_sizes;
mod flusher;
mod keys;
mod log;
mod machine;
mod pieces;
mod snapshots;
mod sweeper;

use std::io;
use std::sync::Arc;

use parking_lot::RwLock;

use crate::disk::{Disk, Engine, damaged};
use crate::feed::Feed;
use crate::level::Level;
use crate::shelf::Shelf;
use crate::state::State;
use crate::state_lock::StateLock;

use durable_index::DurableIndex;
use flusher::Flusher;
pub(crate) use log::LogStore;
pub(crate) use machine::{Machine, Position};
pub(crate) use snapshots::CURRENT as SNAPSHOT;
use snapshots::Snapshots;

/// The stores of one node, opened.
pub(crate) struct Stores {
    pub(crate) log: LogStore,
    pub(crate) machine: Machine,
    pub(crate) state: Arc<StateLock<State>>,
    pub(crate) feed: Arc<Feed>,
    /// The last applied entry, and the committed membership.
    pub(crate) position: Arc<RwLock<Position>>,
}

/// Opens or creates the stores on a disk, and checks them for damage. Tasks are started on the
/// current runtime.
///
/// What needs a higher release level than the node's own is refused.
pub(crate) fn open(
    disk: &Arc<dyn Disk>,
    engine: Arc<dyn Engine>,
    level: Level,
    shelf: Option<Arc<Shelf>>,
) -> io::Result<Stores> {
    let snapshots = Arc::new(Snapshots::open(Arc::clone(disk), level, shelf)?);
    let (durable_index, reached) = DurableIndex::open(&**disk)?;
    let durable_index = Arc::new(durable_index);
    let flusher = Flusher::start(Arc::clone(disk), Arc::clone(&engine), Arc::clone(&durable_index));
    let log = LogStore::new(
        Arc::clone(disk),
        Arc::clone(&engine),
        flusher,
        durable_index,
        Arc::clone(&snapshots),
    )?;
    log.check(reached, level)?;
    let (machine, state, feed) = Machine::open(snapshots)?;
    if log.purged()? > machine.applied() {
        return Err(damaged("no snapshot covers the purged entries, so the log"));
    }
    let position = machine.position();
    Ok(Stores { log, machine, state, feed, position })
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::path::Path;
    use std::sync::Arc;
    use std::time::Duration;

    use openraft::storage::{RaftLogStorage, RaftStateMachine};
    use openraft::testing::{StoreBuilder, Suite};
    use openraft::{
        CommittedLeaderId, Entry, EntryPayload, LogId, RaftLogReader, RaftSnapshotBuilder,
    };
    use parking_lot::Mutex;
    use serde_bytes::ByteBuf;
    use tempfile::TempDir;

    use super::*;
    use crate::Index;
    use crate::disk::memory::Platter;
    use crate::disk::{self, Batch, Directory};
    use crate::identity::Identity;
    use crate::level::LEVEL;
    use crate::raft::{Command, RaftTypes, StorageError, Vote};
    use crate::start_error::StartError;
    use crate::state::REMEMBERED;
    use crate::transaction::Transaction;

    fn open(disk: &Arc<dyn Disk>) -> io::Result<Stores> {
        super::open(disk, disk.engine()?, LEVEL, None)
    }

    /// Keeps the directories until the test ends: a store whose directory is removed while it is in
    /// use ends the process.
    #[derive(Default)]
    struct OnDisk {
        directories: Arc<Mutex<Vec<TempDir>>>,
    }

    impl StoreBuilder<RaftTypes, LogStore, Machine> for OnDisk {
        async fn build(&self) -> Result<((), LogStore, Machine), StorageError> {
            let path = tempfile::tempdir().expect("a directory");
            let disk: Arc<dyn Disk> = Arc::new(Directory::open(path.path()).expect("free"));
            let stores = open(&disk).expect("a fresh store");
            self.directories.lock().push(path);
            Ok(((), stores.log, stores.machine))
        }
    }

    struct InMemory;

    impl StoreBuilder<RaftTypes, LogStore, Machine> for InMemory {
        async fn build(&self) -> Result<((), LogStore, Machine), StorageError> {
            let disk: Arc<dyn Disk> =
                Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using());
            let stores = open(&disk).expect("a fresh store");
            Ok(((), stores.log, stores.machine))
        }
    }

    const REACHED: u64 = 5;

    /// A disk with these log entries, whose log once reached the fifth.
    fn with_log(entries: impl Iterator<Item = u64>) -> Arc<dyn Disk> {
        let disk: Arc<dyn Disk> = Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using());
        let mut batch = Batch::default();
        for index in entries {
            let log_id = LogId::new(CommittedLeaderId::new(1, 1), index);
            let entry = Entry::<RaftTypes> { log_id, payload: EntryPayload::Blank };
            pieces::write(&mut batch, index, &entry).expect("packed");
        }
        disk.engine().expect("an engine").apply(batch).expect("applied");
        let (durable_index, _) = DurableIndex::open(&*disk).expect("opened");
        durable_index.appended(REACHED);
        durable_index.synced(durable_index.begin()).expect("written");
        disk
    }

    #[tokio::test]
    async fn a_log_that_has_lost_something_is_not_opened() {
        let why = |disk: &Arc<dyn Disk>| open(disk).err().map(|error| error.to_string());
        assert_eq!(why(&with_log(0..=REACHED)), None);
        assert_eq!(why(&with_log(0..=REACHED + 1)), None);
        let damaged = |what: &str| Some(format!("{what}, so the log is damaged"));
        assert_eq!(why(&with_log(0..REACHED)), damaged("the last entry is 4 instead of 5"));
        assert_eq!(why(&with_log(0..0)), damaged("the last entry is 0 instead of 5"));
        assert_eq!(why(&with_log(1..=REACHED)), damaged("there is a gap before entry 1"));
        assert_eq!(
            why(&with_log((0..=REACHED).filter(|index| *index != 3))),
            damaged("there is a gap before entry 4")
        );
    }

    #[tokio::test]
    async fn a_log_that_has_lost_a_vote_is_not_opened() {
        let disk = with_log(0..=REACHED);
        disk::write(&*disk, "vote", &Vote::new(2, 1)).expect("written");
        let error = open(&disk).err().expect("refused");
        assert_eq!(error.to_string(), "a vote is missing, so the log is damaged");
    }

    /// openraft's own test suite for stores.
    #[test]
    fn the_stores_keep_the_contract_of_openraft() {
        let builder = OnDisk::default();
        let directories = Arc::clone(&builder.directories);
        Suite::test_all(builder).expect("the suite passes");
        drop(directories);
    }

    fn group(index: Index) -> Entry<RaftTypes> {
        let put = |n: u64| Transaction::new().put(format!("document/{n}"), "text");
        // Some proposals come twice, and are remembered once.
        let id = |n: u64| u128::from(index * 15 + n % 15);
        let commands =
            (0..16).map(|n| Command::Transact { id: id(n), since: index - 1, transaction: put(n) });
        let leader = CommittedLeaderId::new(1, 1);
        Entry {
            log_id: LogId::new(leader, index),
            payload: EntryPayload::Normal(Command::Group(commands.collect())),
        }
    }

    /// What is said of something that the next release wrote.
    fn needs(what: &str) -> String {
        format!(
            "{what} needs a release of level {} or later, but this release has level {LEVEL}; \
             start the node with the release that the other nodes run",
            LEVEL + 1
        )
    }

    #[tokio::test]
    async fn files_of_a_later_format_are_refused_with_the_level_that_they_need() {
        let later = (LEVEL + 1).to_le_bytes();
        for (file, magic, what) in [
            ("identity", b"TPDF", "the file identity"),
            ("vote", b"TPDF", "the file vote"),
            ("reach", b"TPDF", "the file reach"),
            ("snapshot", b"TPSN", "the snapshot"),
        ] {
            let disk: Arc<dyn Disk> =
                Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using());
            let head = [&magic[..], &later].concat();
            let mut begun = disk.create(file).expect("begun");
            begun.write_all(&head).expect("written");
            disk.persist(begun).expect("kept");
            // The disk in memory keeps files that are overwritten in place apart from the others.
            disk.in_place(file, 1024).expect("made").put(0, &head).expect("written");
            let opened = Identity::read(&*disk).and_then(|_| open(&disk));
            let error = opened.err().expect("refused");
            assert_eq!(error.to_string(), needs(what));
            assert_eq!(error.kind(), io::ErrorKind::Unsupported, "it is not damaged");
        }
        let disk = with_log(0..=REACHED);
        let mut batch = Batch::default();
        batch.insert(keys::VOTE, vec![LEVEL as u8 + 1]);
        disk.engine().expect("an engine").apply(batch).expect("written");
        let error = open(&disk).err().expect("refused");
        assert_eq!(error.to_string(), needs("a value in the store"));
    }

    #[tokio::test]
    async fn what_a_later_release_wrote_is_refused_with_the_level_that_it_needs() {
        let platter = Platter::new(1, Duration::ZERO..Duration::ZERO);
        let disk: Arc<dyn Disk> = Arc::new(platter.using());
        let extension = Command::Extension { level: LEVEL + 1, body: ByteBuf::from("unknown") };
        let entry = Entry::<RaftTypes> {
            log_id: LogId::new(CommittedLeaderId::new(1, 1), 0),
            payload: EntryPayload::Normal(Command::Group([extension].into())),
        };

        let mut stores = open(&disk).expect("a fresh store");
        let error = stores.machine.apply([entry.clone()]).await.expect_err("refused");
        assert!(error.to_string().contains(&needs("the log")), "{error}");

        let mut batch = Batch::default();
        pieces::write(&mut batch, 0, &entry).expect("packed");
        disk.engine().expect("an engine").apply(batch).expect("written");
        let error = open(&disk).err().expect("refused");
        assert_eq!(error.to_string(), needs("the log"));
        assert!(matches!(StartError::of_store(Path::new("data"), error), StartError::Store { .. }));

        let later = super::open(&disk, disk.engine().expect("an engine"), LEVEL + 1, None);
        let mut later = later.expect("readable for the next release");
        later.machine.apply([entry]).await.expect("applied");
        later.machine.get_snapshot_builder().await.build_snapshot().await.expect("built");
        let error = open(&disk).err().expect("refused");
        assert_eq!(error.to_string(), needs("the snapshot"));
    }

    #[tokio::test]
    async fn a_node_that_starts_again_remembers_what_the_others_do() {
        let platter = Platter::new(1, Duration::ZERO..Duration::ZERO);
        let disk: Arc<dyn Disk> = Arc::new(platter.using());
        let mut stores = open(&disk).expect("a fresh store");
        // More than are remembered, and not a multiple of a group's size.
        let groups = REMEMBERED as Index / 15 + 20;
        stores.machine.apply((1..=groups).map(group)).await.expect("applied");
        stores.machine.get_snapshot_builder().await.build_snapshot().await.expect("built");
        let before = stores.state.read().freeze();
        let disk: Arc<dyn Disk> = Arc::new(platter.using());
        let again = open(&disk).expect("the store");
        assert_eq!(before.recent.len(), REMEMBERED);
        assert_eq!(again.state.read().freeze(), before);
    }

    #[tokio::test]
    async fn what_is_purged_is_gone_at_once_and_the_disk_follows() {
        let platter = Platter::new(1, Duration::ZERO..Duration::ZERO);
        let disk: Arc<dyn Disk> = Arc::new(platter.using());
        let mut stores = open(&disk).expect("a fresh store");
        let engine = disk.engine().expect("the engine");
        let entries = || engine.range(keys::ENTRIES.0, keys::ENTRIES.1).count();
        // Written without openraft, as only that can create the callback of an append.
        for entry in (1..=100).map(group) {
            let mut batch = Batch::default();
            pieces::write(&mut batch, entry.log_id.index, &entry).expect("packed");
            engine.apply(batch).expect("written");
        }
        for (purged, left) in [(90, 10), (100, 0)] {
            stores.log.purge(group(purged).log_id).await.expect("purged");
            let state = stores.log.get_log_state().await.expect("a state");
            assert_eq!(state.last_purged_log_id, Some(group(purged).log_id));
            assert_eq!(state.last_log_id, Some(group(100).log_id));
            assert_eq!(stores.log.try_get_log_entries(1..=100).await.expect("read").len(), left);
            while entries() > left {
                tokio::task::yield_now().await;
            }
        }
    }

    #[test]
    fn the_stores_keep_the_contract_over_another_engine() {
        Suite::test_all(InMemory).expect("the suite passes");
    }
}
