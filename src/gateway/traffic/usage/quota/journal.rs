//! The file that keeps a node's unreported counts.
//!
//! It is not synced while the node runs. The kernel keeps the writes of a killed process, but may lose
//! them when the machine stops. The first line therefore has the kernel's boot ID, or says that the file
//! was synced and closed. Frames follow: a length, its complement, a CRC-32, and the book's entries.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};

use turnpike_observe::job_failed;

const FORMAT: &str = "turnpike-usage 1";
/// The length of a boot ID, and of the first line.
const STAMP: usize = 36;
const HEAD: usize = FORMAT.len() + STAMP + 2;
const CLOSED: &str = "closed";
const INCOMPLETE: &str = "incomplete";
/// Number of bytes that a file may grow by before a snapshot replaces it, if that is no larger.
const MAX_GROWTH: u64 = 2 << 20;
/// Further space that is reserved for the counts while the disk is full, in bytes.
const RESERVE: u64 = 2 << 20;

/// Where a book's entries go. The simulation has its own implementation.
pub(crate) trait Journal {
    /// Stores entries. A snapshot makes all earlier ones obsolete. After a failure, the journal counts
    /// as incomplete until it has stored a snapshot.
    fn write(&mut self, entries: &[u8], is_snapshot: bool);

    fn needs_snapshot(&self) -> bool;

    /// Makes the entries survive a restart of the machine. Nothing is written afterward.
    fn close(&mut self);
}

/// The entries of the previous process.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Recovered {
    pub(crate) entries: Vec<u8>,
    /// Whether no later entries can be missing.
    pub(crate) is_complete: bool,
}

pub(crate) struct JournalFile {
    path: PathBuf,
    boot: String,
    /// `None` until the first snapshot if there was no usable file, and after a failed write.
    file: Option<File>,
    length: u64,
    max_length: u64,
    frame: Vec<u8>,
}

impl JournalFile {
    /// Reads the file, if there is one. The first write must be a snapshot.
    pub(crate) fn open(path: PathBuf) -> (Self, Recovered) {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id");
        Self::open_in(path, boot.as_deref().map_or(INCOMPLETE, str::trim))
    }

    fn open_in(path: PathBuf, boot: &str) -> (Self, Recovered) {
        let (mut recovered, length) = parse(&fs::read(&path).unwrap_or_default(), boot);
        let reopen = || {
            let file = OpenOptions::new().write(true).open(&path)?;
            // After a power cut, the file must not claim that it was closed.
            stamp(&file, boot).and_then(|()| file.sync_data()).map(|()| file)
        };
        let file = if recovered.is_complete { reopen().ok() } else { None };
        recovered.is_complete = file.is_some();
        if !recovered.is_complete && path.exists() {
            tracing::warn!(
                ?path,
                "the usage journal is incomplete, for example after a power cut; the last counts may \
                 be missing, and up to 1 percent of each quota is withheld"
            );
        }
        let (boot, frame) = (boot.to_owned(), Vec::new());
        (Self { path, boot, file, length, max_length: length + MAX_GROWTH, frame }, recovered)
    }

    fn replace(&mut self) -> io::Result<()> {
        // After a failure, the snapshot is appended. Doing that often would use up the reserve.
        self.max_length = self.length + MAX_GROWTH;
        let temporary = self.path.with_extension("new");
        let file = OpenOptions::new()
            .create(true)
            .truncate(true)
            .write(true)
            .mode(0o600)
            .open(&temporary)?;
        let length = (HEAD + self.frame.len()) as u64;
        stamp(&file, &self.boot)
            .and_then(|()| file.write_all_at(&self.frame, HEAD as u64))
            .and_then(|()| fs::rename(&temporary, &self.path))
            .inspect_err(|_| drop(fs::remove_file(&temporary)))?;
        let growth = MAX_GROWTH.max(4 * length);
        // Not all file systems can reserve space.
        let _ =
            fallocate(self.file.insert(file), FallocateFlags::KEEP_SIZE, length, growth + RESERVE);
        (self.length, self.max_length) = (length, length + growth);
        Ok(())
    }

    fn append(&mut self) {
        let Some(file) = &self.file else { return };
        if let Err(error) = file.write_all_at(&self.frame, self.length) {
            self.warn(&error);
            let _ = stamp(file, INCOMPLETE).or_else(|_| fs::remove_file(&self.path));
            self.file = None;
        }
        self.length += self.frame.len() as u64;
    }

    fn warn(&self, error: &io::Error) {
        job_failed!(
            "usage-journal", %error, path = ?self.path,
            "failed to write the usage journal; requests are served, but a crash may lose their counts"
        );
    }
}

impl Journal for JournalFile {
    fn write(&mut self, entries: &[u8], is_snapshot: bool) {
        let length = entries.len() as u32;
        self.frame.clear();
        self.frame.extend(
            [length, !length, crc32fast::hash(entries)].map(u32::to_le_bytes).as_flattened(),
        );
        self.frame.extend_from_slice(entries);
        if !is_snapshot || self.replace().inspect_err(|error| self.warn(error)).is_err() {
            self.append();
        }
    }

    fn needs_snapshot(&self) -> bool {
        self.file.is_none() || self.length > self.max_length
    }

    fn close(&mut self) {
        let Some(file) = self.file.take() else { return };
        let closed = (file.sync_all().and_then(|()| stamp(&file, CLOSED)))
            .and_then(|()| file.sync_data())
            .and_then(|()| File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all());
        closed.unwrap_or_else(|error| self.warn(&error));
    }
}

fn stamp(file: &File, text: &str) -> io::Result<()> {
    file.write_all_at(format!("{FORMAT} {text:STAMP$.STAMP$}\n").as_bytes(), 0)
}

/// Reads the frames up to the first bad one, and returns their end.
fn parse(bytes: &[u8], boot: &str) -> (Recovered, u64) {
    let (head, mut rest) = bytes.split_at(HEAD.min(bytes.len()));
    let Some(stamp) = head.strip_prefix(FORMAT.as_bytes()) else { return Default::default() };
    let is = |text: &str| stamp.trim_ascii() == text.as_bytes();
    let (mut entries, mut is_damaged) = (Vec::new(), false);
    while let Some((words, after)) = rest.split_first_chunk::<12>() {
        let [length, complement, sum] =
            [0, 1, 2].map(|at| u32::from_le_bytes(words.as_chunks().0[at]));
        let frame = after.get(..length as usize);
        is_damaged = length != !complement || frame.is_some_and(|it| crc32fast::hash(it) != sum);
        let Some(frame) = frame.filter(|_| !is_damaged) else { break };
        entries.extend_from_slice(frame);
        rest = &after[frame.len()..];
    }
    // A kill can cut off the last frame, but then none of its requests has continued.
    let is_whole = is(CLOSED) && rest.is_empty() || is(boot) && !is(INCOMPLETE) && !is_damaged;
    let is_complete = is_whole && !entries.is_empty();
    (Recovered { entries, is_complete }, (bytes.len() - rest.len()) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_is_complete_only_if_nothing_can_be_missing() {
        type Damage = fn(&mut Vec<u8>);
        let cases: [(&str, bool, &str, Damage, &str, bool); 9] = [
            ("killed", false, "first", |_| {}, "abcd", true),
            ("killed during a write", false, "first", |it| _ = it.pop(), "ab", true),
            ("a power cut", false, "second", |_| {}, "abcd", false),
            ("stopped before a reboot", true, "second", |_| {}, "abcd", true),
            ("cut after a stop", true, "first", |it| _ = it.pop(), "ab", false),
            ("a damaged length", false, "first", |it| it[HEAD + 15] ^= 1, "ab", false),
            ("a damaged entry", false, "first", |it| it[HEAD + 26] ^= 1, "ab", false),
            ("empty", false, "first", Vec::clear, "", false),
            ("another format", true, "first", |it| it[FORMAT.len() - 1] = b'2', "", false),
        ];
        for (case, is_closed, boot, damage, entries, is_complete) in cases {
            let directory = tempfile::tempdir().expect("a directory");
            let path = directory.path().join("journal");
            let (mut journal, _) = JournalFile::open_in(path.clone(), "first");
            for (entries, is_snapshot) in [(b"xy", true), (b"ab", true), (b"cd", false)] {
                journal.write(entries, is_snapshot);
            }
            if is_closed {
                journal.close();
            }
            let mut bytes = fs::read(&path).expect("a file");
            damage(&mut bytes);
            fs::write(&path, bytes).expect("a file");
            let expected = Recovered { entries: entries.into(), is_complete };
            assert_eq!(JournalFile::open_in(path.clone(), boot).1, expected, "{case}");
            assert!(!JournalFile::open_in(path, "third").1.is_complete, "{case}");
        }
    }
}
