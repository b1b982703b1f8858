//! A data directory, used by one process at a time.
//!
//! ```text
//! identity        node id, cluster id, instance
//! vote            a second copy of the vote, beside the engine's
//! reach           up to which entry the log was on disk
//! snapshot        the last snapshot
//! addresses       where other members were last seen
//! shelf.….new     rarely used documents, while a process runs
//! blob-…          the blobs, by their hashes
//! cluster.secret  only if the secret was generated at bootstrap, or received for a join token
//! lock            held while a process runs
//! left            only after the node has left its cluster
//! repaired        only after a damaged store was moved aside
//! damaged-1/ …    what was moved aside
//! store/          sled
//! store-fresh/    a new copy of it, while it is being rewritten
//! store-whole/    the new copy when it is complete, until it has replaced the old store
//! store-old/      the old store, until it is removed
//! ```
//!
//! All of these are accessible to their owner only. The directory itself is not restricted: the
//! application may keep files there that other users need.

use std::fs::{self, DirBuilder, OpenOptions, Permissions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::sled::{self, Sled};
use super::{Contents, Disk, Engine, File, InPlaceFile, Work, sync_directory};

/// Suffix of files that are not persisted yet.
const TEMPORARY: &str = ".new";
/// The program's logs and metrics: no part of the store, and too many files to count each time.
const FOREIGN: [&str; 2] = ["logs", "cloudwatch"];
/// The files of the layout above that have fixed names.
const FILES: [&str; 9] = [
    "identity",
    "vote",
    "reach",
    "snapshot",
    "addresses",
    "cluster.secret",
    "lock",
    "left",
    "repaired",
];
/// The prefixes of the other entries of the layout.
const PREFIXES: [&str; 2] = ["blob-", "damaged-"];

pub(super) const STORE: &str = "store";
pub(super) const FRESH: &str = "store-fresh";
pub(super) const WHOLE: &str = "store-whole";
pub(super) const OLD: &str = "store-old";
/// All directories that may hold a store, or a copy of it.
pub(crate) const STORES: [&str; 4] = [WHOLE, FRESH, OLD, STORE];

/// A node's data directory, locked.
pub(crate) struct Directory {
    path: PathBuf,
    /// Held for its lock only.
    _lock: fs::File,
    /// Number of temporary files so far, from which each gets a unique name.
    begun: AtomicU64,
}

impl Directory {
    /// Locks the directory for this process, and creates it if it does not exist.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o755).create(path)?;
        // Any user who can open the file can lock it, and keep the node from starting.
        let mut options = OpenOptions::new();
        options.create(true).truncate(false).write(true).mode(0o600);
        let lock = options.open(path.join("lock"))?;
        lock.try_lock().map_err(|error| match error {
            fs::TryLockError::WouldBlock => io::Error::new(
                io::ErrorKind::ResourceBusy,
                "another process is using this data directory",
            ),
            fs::TryLockError::Error(error) => error,
        })?;
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // A temporary file that a crash has left behind.
            if name.ends_with(TEMPORARY) {
                fs::remove_file(entry.path())?;
            } else if is_private(&name)
                && let Err(error) = restrict_to_owner(&entry.path())
            {
                // Not fatal: a volume may have another owner, or no file modes at all.
                tracing::warn!(%error, path = %entry.path().display(), "failed to restrict access to the owner; other users may be able to read the node's data");
            }
        }
        Ok(Self { path: path.to_owned(), _lock: lock, begun: AtomicU64::new(0) })
    }

    /// Moves some files into a new subdirectory, durably and in this order, and returns its name.
    pub(crate) fn set_aside(&self, names: &[&str]) -> io::Result<String> {
        let mut numbers = 1_u64..;
        let aside = loop {
            let name = format!("damaged-{}", numbers.next().unwrap_or_default());
            match DirBuilder::new().mode(0o700).create(self.path.join(&name)) {
                Ok(()) => break name,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        };
        sync_directory(&self.path)?;
        for name in names {
            match fs::rename(self.path.join(name), self.path.join(&aside).join(name)) {
                Ok(()) => {
                    sync_directory(&self.path.join(&aside))?;
                    sync_directory(&self.path)?;
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(aside)
    }

    /// Removes files and subdirectories durably, in this order. Some may not exist.
    pub(crate) fn discard(&self, names: &[&str]) -> io::Result<()> {
        for name in names {
            let path = self.path.join(name);
            if path.is_dir() {
                remove_directory(&path)?;
            } else if path.exists() {
                fs::remove_file(&path)?;
            }
            sync_directory(&self.path)?;
        }
        Ok(())
    }

    /// Completes or discards a rewrite of the store that a crash has interrupted. From the moment
    /// at which the new copy is complete, nothing is written to the old store.
    fn settle_store(&self) -> io::Result<()> {
        let [whole, fresh, old, store] = STORES.map(|name| self.path.join(name));
        if whole.exists() {
            if store.exists() {
                remove_directory(&old)?;
                fs::rename(&store, &old)?;
                sync_directory(&self.path)?;
            }
            fs::rename(&whole, &store)?;
            sync_directory(&self.path)?;
        }
        remove_directory(&fresh)?;
        remove_directory(&old)
    }
}

impl Disk for Directory {
    fn open(&self, name: &str) -> io::Result<Option<File>> {
        match fs::File::open(self.path.join(name)) {
            Ok(file) => Ok(Some(File::new(name, String::new(), Box::new(OnDisk(file, None))))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn create(&self, name: &str) -> io::Result<File> {
        let temporary = format!("{name}.{}{TEMPORARY}", self.begun.fetch_add(1, Ordering::Relaxed));
        // Readable by its owner only: snapshots contain the application's secrets.
        let mut options = OpenOptions::new();
        options.create(true).truncate(true).read(true).write(true).mode(0o600);
        let path = self.path.join(&temporary);
        let file = options.open(&path)?;
        Ok(File::new(name, temporary, Box::new(OnDisk(file, Some(path)))))
    }

    fn persist(&self, mut file: File) -> io::Result<()> {
        file.contents.sync()?;
        fs::rename(self.path.join(&file.temporary), self.path.join(&file.name))?;
        file.contents.persisted();
        sync_directory(&self.path)
    }

    fn names(&self, prefix: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let name = entry?.file_name();
            let name = name.to_string_lossy();
            if name.starts_with(prefix) && !name.ends_with(TEMPORARY) {
                names.push(name.into_owned());
            }
        }
        Ok(names)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn in_place(&self, name: &str, size: usize) -> io::Result<Box<dyn InPlaceFile>> {
        let mut options = OpenOptions::new();
        let file = options
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .mode(0o600)
            .open(self.path.join(name))?;
        if file.metadata()?.len() != size as u64 {
            // Allocated now, as the disk may be full later.
            file.set_len(0)?;
            file.put(0, &vec![0; size])?;
        }
        Ok(Box::new(file))
    }

    fn engine(&self) -> io::Result<Arc<dyn Engine>> {
        self.settle_store()?;
        let engine = open_store(&self.path.join(STORE))?;
        // The new directory must also survive a power cut.
        sync_directory(&self.path)?;
        Ok(Arc::new(engine))
    }

    fn engine_bytes(&self) -> u64 {
        bytes_in(&self.path.join(STORE))
    }

    fn fresh_engine(&self) -> io::Result<Arc<dyn Engine>> {
        let fresh = self.path.join(FRESH);
        remove_directory(&fresh)?;
        Ok(Arc::new(open_store(&fresh)?))
    }

    fn replace_engine(&self) -> io::Result<()> {
        sled::close(&self.path.join(STORE))?;
        sled::close(&self.path.join(FRESH))?;
        fs::rename(self.path.join(FRESH), self.path.join(WHOLE))?;
        sync_directory(&self.path)?;
        self.settle_store()
    }

    fn work(&self, work: Work) -> BoxFuture<'static, io::Result<()>> {
        let working = tokio::task::spawn_blocking(work);
        async move { working.await.unwrap_or_else(|error| Err(io::Error::other(error))) }.boxed()
    }

    fn fail(&self, error: &io::Error) {
        tracing::error!(
            %error, directory = %self.path.display(),
            "a disk write failed; exiting to avoid running with incomplete data"
        );
        std::process::abort();
    }

    fn bytes(&self) -> u64 {
        bytes_in(&self.path)
    }

    fn size(&self, name: &str) -> u64 {
        fs::metadata(self.path.join(name)).map_or(0, |about| about.len())
    }

    fn free(&self) -> u64 {
        rustix::fs::statvfs(&self.path)
            .map_or(u64::MAX, |about| about.f_bavail.saturating_mul(about.f_frsize))
    }
}

/// A file, and its temporary path until it is persisted. The temporary file is removed when this is
/// dropped.
struct OnDisk(fs::File, Option<PathBuf>);

impl Contents for OnDisk {
    fn sync(&mut self) -> io::Result<()> {
        self.0.sync_all()
    }

    fn persisted(&mut self) {
        self.1 = None;
    }

    #[cfg(target_os = "linux")]
    fn discard(&mut self, offset: u64, len: u64) {
        use rustix::fs::{FallocateFlags as Flags, fallocate};
        let _ = fallocate(&self.0, Flags::PUNCH_HOLE | Flags::KEEP_SIZE, offset, len);
    }
}

impl Drop for OnDisk {
    fn drop(&mut self) {
        if let Some(temporary) = &self.1 {
            let _ = fs::remove_file(temporary);
        }
    }
}

impl Read for OnDisk {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for OnDisk {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Seek for OnDisk {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

/// Opens a store. sled creates its files with default modes, so their directory protects them.
fn open_store(path: &Path) -> io::Result<Sled> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    Sled::open(path)
}

/// Returns `true` if an entry of the data directory must be accessible to its owner only.
fn is_private(name: &str) -> bool {
    FILES.iter().chain(&STORES).chain(&FOREIGN).any(|known| *known == name)
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Removes the permissions for group and others that an earlier release or a copy has left.
fn restrict_to_owner(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & 0o077 == 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !0o077))
}

/// Removes a directory, if it exists.
fn remove_directory(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Size of all files below a directory, in bytes.
fn bytes_in(path: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(path) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(_) if FOREIGN.iter().any(|name| entry.file_name() == *name) => 0,
        Ok(about) if about.is_dir() => bytes_in(&entry.path()),
        Ok(about) => about.len(),
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}
