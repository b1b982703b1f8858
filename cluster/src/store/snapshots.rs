//! Snapshots: the replicated state as of one entry, in one file beside the engine, written and read
//! in pieces.
//!
//! ```text
//! magic, format                      8 bytes
//! meta                               a frame
//! documents                          frames of about 256 KiB
//! documents with equal values        from format 3: a frame for each value
//! proposals, nodes                   frames of about 256 KiB
//! end: how many documents            a frame
//! ```
//! The leader sends this file unchanged to other members.

use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::NodeId;
use crate::disk::{self, Disk, File, damaged};
use crate::documents;
use crate::frames::{self, FRAME_SIZE, FrameError, Frames, Shared, Stored};
use crate::level::{self, Level, SHARED_VALUES};
use crate::raft::{LogId, Outcome, SnapshotMeta};
use crate::shelf::Shelf;
use crate::state::{Frozen, Place, State};

/// Name of the snapshot's file.
pub(crate) const CURRENT: &str = "snapshot";
const MAGIC: &[u8; 4] = b"TPSN";
/// Format of a snapshot in which no release level is recorded; with one, the format is that level.
const FORMAT: Level = 1;
/// Number of bytes after which the file is synced.
const SYNC_BYTES: usize = 2 * 1024 * 1024;

/// The content of a frame after the meta.
#[derive(Serialize, Deserialize)]
enum Part {
    Documents(Vec<Stored>),
    Recent(Vec<(Place, u128, Outcome)>),
    Nodes(Vec<(NodeId, u128)>),
    End { documents: u64 },
    Shared(Shared),
}

/// Writes a complete snapshot.
pub(crate) fn write(file: &mut File, meta: &SnapshotMeta, frozen: Frozen) -> io::Result<()> {
    let mut out = BufWriter::new(Paced { file, unsynced: 0 });
    out.write_all(MAGIC)?;
    out.write_all(&FORMAT.max(frozen.level).to_le_bytes())?;
    frames::write(&mut out, meta)?;
    let count = frozen.documents.len() as u64;
    let mut documents = frozen.documents;
    let equals = if frozen.level >= SHARED_VALUES { documents.take_equals() } else { Vec::new() };
    while documents.len() > 0 {
        frames::write(&mut out, &Part::Documents(frames::group(&mut documents)))?;
    }
    for group in equals {
        frames::write(&mut out, &Part::Shared(Shared::read(group)))?;
    }
    for group in frozen.recent.chunks(FRAME_SIZE / 64) {
        frames::write(&mut out, &Part::Recent(group.to_vec()))?;
    }
    frames::write(&mut out, &Part::Nodes(frozen.nodes))?;
    frames::write(&mut out, &Part::End { documents: count })?;
    out.flush()
}

/// A file that is synced regularly while it is written: a single sync at the end would delay
/// commits, which wait for the same disk.
struct Paced<'a> {
    file: &'a mut File,
    unsynced: usize,
}

impl Write for Paced<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.unsynced += written;
        if self.unsynced >= SYNC_BYTES {
            self.file.sync()?;
            self.unsynced = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Reads only the meta, and returns to the start of the file.
fn read_meta(file: &mut File, own: Level) -> io::Result<SnapshotMeta> {
    file.seek(SeekFrom::Start(0))?;
    let (_, meta) = begin(&mut Frames::new(&mut *file), own)?;
    file.seek(SeekFrom::Start(0))?;
    Ok(meta)
}

/// Reads and checks a complete snapshot, and returns to the start of the file.
pub(crate) fn read(
    file: &mut File,
    own: Level,
    shelf: Option<Arc<Shelf>>,
) -> io::Result<(SnapshotMeta, State)> {
    file.seek(SeekFrom::Start(0))?;
    let mut input = Frames::new(BufReader::new(&mut *file));
    let (format, meta) = begin(&mut input, own)?;
    let (mut state, mut documents) = (State::default(), documents::Builder::new(shelf));
    let documents = loop {
        match input.next().map_err(unreadable)? {
            Part::Documents(stored) => {
                stored.into_iter().for_each(|it| documents.push(it.into_document()));
            }
            Part::Shared(shared) => {
                shared.into_documents().into_iter().for_each(|it| documents.push(it));
            }
            Part::Recent(recent) => {
                for (place, id, outcome) in recent {
                    state.restore_proposal(place, id, outcome);
                }
            }
            Part::Nodes(nodes) => {
                for (node, instance) in nodes {
                    state.restore_node(node, instance);
                }
            }
            Part::End { documents: count } => {
                let documents = documents.finish();
                if documents.len() as u64 != count {
                    return Err(damaged("the snapshot"));
                }
                break documents;
            }
        }
    };
    state.restore_documents(documents);
    if format > FORMAT {
        state.restore_level(format);
    }
    input.end().map_err(unreadable)?;
    state.advance(meta.last_log_id.map_or(0, |id| id.index));
    file.seek(SeekFrom::Start(0))?;
    Ok((meta, state))
}

/// Reads format and meta, for a node of this release level.
fn begin<R: Read>(input: &mut Frames<R>, own: Level) -> io::Result<(Level, SnapshotMeta)> {
    let [m0, m1, m2, m3, format @ ..] = input.head().map_err(unreadable)?;
    let format = Level::from_le_bytes(format);
    if [m0, m1, m2, m3] != *MAGIC || format < FORMAT {
        return Err(damaged("the snapshot"));
    }
    level::check("the snapshot", format, own)?;
    Ok((format, input.next().map_err(unreadable)?))
}

fn unreadable(error: FrameError) -> io::Error {
    match error {
        FrameError::Read(error) => error,
        error => io::Error::new(
            io::ErrorKind::InvalidData,
            format!("the snapshot can't be used: {error}"),
        ),
    }
}

/// A node's snapshots. One may be created here while another is received from the leader.
pub(crate) struct Snapshots {
    disk: Arc<dyn Disk>,
    level: Level,
    /// For the documents of the snapshots that are read.
    pub(super) shelf: Option<Arc<Shelf>>,
    status: watch::Sender<Status>,
    /// Held while a snapshot is being stored, so that of two the later one remains.
    saving: Mutex<()>,
}

#[derive(Clone, Copy, Default)]
struct Status {
    /// The last entry in the snapshot on disk.
    saved: Option<LogId>,
    /// Whether a snapshot is being received from the leader.
    coming: bool,
}

impl Snapshots {
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        level: Level,
        shelf: Option<Arc<Shelf>>,
    ) -> io::Result<Self> {
        let snapshots =
            Self { disk, level, shelf, status: watch::Sender::default(), saving: Mutex::default() };
        let saved = match snapshots.current()? {
            Some(mut file) => snapshots.read_meta(&mut file)?.last_log_id,
            None => None,
        };
        snapshots.status.send_replace(Status { saved, coming: false });
        Ok(snapshots)
    }

    /// The node's own release level.
    pub(super) fn level(&self) -> Level {
        self.level
    }

    /// Reads only the meta, and returns to the start of the file.
    pub(super) fn read_meta(&self, file: &mut File) -> io::Result<SnapshotMeta> {
        read_meta(file, self.level)
    }

    /// The last entry in the snapshot on disk.
    pub(super) fn saved(&self) -> Option<LogId> {
        self.status.borrow().saved
    }

    /// Opens the current snapshot.
    pub(super) fn current(&self) -> io::Result<Option<File>> {
        self.disk.open(CURRENT)
    }

    /// Creates a file for a new snapshot.
    pub(super) fn begin(&self) -> io::Result<File> {
        self.disk.create(CURRENT)
    }

    /// Runs blocking work on a file.
    pub(super) async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        disk::work(&*self.disk, work).await
    }

    /// Stores a snapshot, unless a later one exists.
    pub(super) async fn save(
        self: &Arc<Self>,
        mut file: File,
        last: Option<LogId>,
    ) -> io::Result<()> {
        let snapshots = Arc::clone(self);
        self.work(move || {
            if !file.is_new() {
                // A file that is stored already, on this disk or another, has to be copied.
                let mut copy = snapshots.begin()?;
                io::copy(&mut file, &mut copy)?;
                file = copy;
            }
            let _saving = snapshots.saving.lock();
            if last >= snapshots.status.borrow().saved {
                snapshots.disk.persist(file)?;
                snapshots.status.send_modify(|status| status.saved = last);
            }
            Ok(())
        })
        .await
    }

    /// Records whether a snapshot is being received from the leader.
    pub(super) fn set_coming(&self, coming: bool) {
        self.status.send_modify(|status| status.coming = coming);
    }

    /// Waits until a snapshot with this entry is on disk, if one is being received that may include
    /// it.
    pub(super) async fn wait_for(&self, entry: &LogId) -> io::Result<()> {
        let mut news = self.status.subscribe();
        let here =
            news.wait_for(|status| !status.coming || status.saved.as_ref() >= Some(entry)).await;
        here.map(drop).map_err(|_| io::Error::other("the store is closed"))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::disk::memory::Platter;
    use crate::documents::tests::with_equal_values;
    use crate::level::LEVEL;
    use crate::raft::Command;
    use crate::transaction::Transaction;

    fn state() -> State {
        let mut state = State::default();
        // Enough for several frames.
        for n in 0..5_u64 {
            let transaction =
                Transaction::new().put(format!("document/{n}"), vec![n as u8; 200_000]);
            state.apply(n + 1, &Command::Transact { id: n.into(), since: n, transaction });
        }
        state.apply(6, &Command::AllotNode { wanted: None, instance: 5 });
        state
    }

    fn snapshot() -> (Vec<u8>, Platter) {
        let platter = Platter::new(1, Duration::ZERO..Duration::ZERO);
        let disk = platter.using();
        let mut file = disk.create("any").expect("begun");
        write(&mut file, &SnapshotMeta::default(), state().freeze()).expect("written");
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(0)).expect("a seek");
        file.read_to_end(&mut bytes).expect("read");
        (bytes, platter)
    }

    fn read_bytes(bytes: &[u8], platter: &Platter) -> io::Result<(SnapshotMeta, State)> {
        let mut file = platter.using().create("any").expect("begun");
        file.write_all(bytes).expect("written");
        read(&mut file, LEVEL, None)
    }

    #[test]
    fn what_was_written_is_read() {
        let (bytes, platter) = snapshot();
        let (_, read) = read_bytes(&bytes, &platter).expect("whole");
        let (mut read, mut original) = (read.freeze(), state().freeze());
        (read.applied, original.applied) = (0, 0);
        assert_eq!(read, original);
    }

    #[test]
    fn equal_values_are_stored_once_from_their_level_on() {
        let disk = Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using());
        for (level, copies) in [(0, 9), (SHARED_VALUES - 1, 9), (SHARED_VALUES, 4)] {
            let mut state = State::default();
            state.restore_documents(with_equal_values());
            state.restore_level(level);
            let mut file = disk.create("any").expect("begun");
            write(&mut file, &SnapshotMeta::default(), state.freeze()).expect("written");
            assert_eq!(file.stream_position().expect("a size") / 10_000, copies, "{level}");
            for shelf in [None, Some(Shelf::new(disk.clone(), |_| true, 0))] {
                let (_, read) = read(&mut file, LEVEL, shelf).expect("whole");
                assert_eq!(read.freeze(), state.freeze());
            }
            let is_readable_before = read(&mut file, SHARED_VALUES - 1, None).is_ok();
            assert_eq!(is_readable_before, level < SHARED_VALUES);
        }
    }

    #[test]
    fn a_flipped_bit_a_missing_end_and_a_longer_one_are_found() {
        let (bytes, platter) = snapshot();
        for at in (0..bytes.len()).step_by(bytes.len() / 97) {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x10;
            assert!(read_bytes(&damaged, &platter).is_err(), "a flipped bit at {at}");
            assert!(read_bytes(&bytes[..at], &platter).is_err(), "cut off at {at}");
        }
        assert!(read_bytes(&[&bytes[..], b"x"].concat(), &platter).is_err());
    }
}
