//! sled as the engine, and how it is synced.
//!
//! sled's `flush` only hands the data to the operating system (it calls `sync_file_range` on
//! Linux). So it is followed by an fsync of every file that has changed, and of the directories.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;

use super::sync_directory;
use super::{Batch, Engine, Pair};

/// Size of sled's cache, in bytes. What is read again was written recently, and the whole log fits:
/// a page that was evicted is read again for each of its entries.
const CACHE_BYTES: u64 = 64 * 1024 * 1024;
/// Number of changes whose replaced pages one garbage collection is certain to free.
const CHANGES_PER_COLLECTION: usize = 8;
/// Timeout for sled to release a store after its last handle was dropped.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between attempts to open a store that is not released yet.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Sled {
    db: sled::Db,
    log: sled::Tree,
    files: Mutex<Files>,
    /// A value that waits to become a part of the next batch. sled begins a batch by writing what
    /// came before it, which takes a thread and a wait for the disk. Locked until sled has it.
    noted: Mutex<Option<Pair>>,
}

impl Sled {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        discard_unfinished_files(path)?;
        let config =
            sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None);
        let begun = Instant::now();
        let db = loop {
            match config.open().map_err(opening) {
                // The directory is locked by this process, so the store is held by an earlier
                // handle whose threads are still ending.
                Err(error)
                    if error.kind() == io::ErrorKind::ResourceBusy
                        && begun.elapsed() < RELEASE_TIMEOUT =>
                {
                    std::thread::sleep(RETRY_INTERVAL);
                }
                opened => break opened?,
            }
        };
        // Earlier releases also stored the replicated state here. All of it is in the snapshot and
        // the log.
        db.drop_tree("state")?;
        let files = Files { path: path.to_owned(), synced: HashMap::new() };
        Ok(Self {
            log: db.open_tree("log")?,
            db,
            files: Mutex::new(files),
            noted: Mutex::default(),
        })
    }

    /// Hands the noted value to sled, if its key is wanted.
    fn write_noted(&self, is_wanted: impl FnOnce(&[u8]) -> bool) -> io::Result<()> {
        let mut noted = self.noted.lock();
        if let Some((key, value)) = noted.take_if(|(key, _)| is_wanted(key)) {
            self.log.insert(key, value)?;
        }
        Ok(())
    }
}

impl Drop for Sled {
    fn drop(&mut self) {
        // Nobody was told that it is durable.
        let _ = self.write_noted(|_| true);
    }
}

/// Removes the files that a crash has left while sled opened the store. sled would report them as
/// corruption, although it can write them again:
/// - Its settings, if the database does not exist yet. They take two writes.
/// - An index of the database that still has its temporary name. sled reads the newest index under
///   any name, but it keeps the previous one until the rename.
fn discard_unfinished_files(path: &Path) -> io::Result<()> {
    let has_database = path.join("db").try_exists()?;
    for entry in fs::read_dir(path)? {
        let file = entry?.path();
        let is_temporary = file.extension().is_some_and(|it| it == "generating");
        if is_temporary || (file.ends_with("conf") && !has_database) {
            fs::remove_file(file)?;
        }
    }
    Ok(())
}

/// Waits until sled has released a store whose handles are dropped, and makes its last writes
/// durable.
pub(super) fn close(path: &Path) -> io::Result<()> {
    let database = File::options().read(true).write(true).open(path.join("db"))?;
    let begun = Instant::now();
    // sled holds this lock as long as any of its threads may write.
    while let Err(error) = database.try_lock() {
        if begun.elapsed() > RELEASE_TIMEOUT {
            return Err(error.into());
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
    Files { path: path.to_owned(), synced: HashMap::new() }.sync()
}

/// sled reports a store that is in use elsewhere only as text.
fn opening(error: sled::Error) -> io::Error {
    let error = io::Error::from(error);
    if error.to_string().starts_with("could not acquire lock") {
        return io::Error::new(io::ErrorKind::ResourceBusy, error);
    }
    error
}

impl Engine for Sled {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.write_noted(|noted| noted == key)?;
        Ok(self.log.get(key)?.map(|value| value.to_vec()))
    }

    fn range<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
    ) -> Box<dyn DoubleEndedIterator<Item = io::Result<Pair>> + Send + 'a> {
        if let Err(error) = self.write_noted(|noted| (from..to).contains(&noted)) {
            return Box::new(std::iter::once(Err(error)));
        }
        let pairs = self.log.range(from.to_vec()..to.to_vec());
        Box::new(pairs.map(|pair| {
            let (key, value) = pair?;
            Ok((key.to_vec(), value.to_vec()))
        }))
    }

    fn apply(&self, mut batch: Batch) -> io::Result<()> {
        // A single change is atomic by itself. A batch costs sled two more writes, which the next
        // sync has to wait for.
        if batch.0.len() == 1
            && let Some((key, value)) = batch.0.pop()
        {
            self.write_noted(|_| true)?;
            match value {
                Some(value) => self.log.insert(key, value)?,
                None => self.log.remove(key)?,
            };
            return Ok(());
        }
        let count = batch.0.len();
        let mut changes = sled::Batch::default();
        let mut noted = self.noted.lock();
        let first = noted.take().map(|(key, value)| (key, Some(value)));
        for (key, value) in first.into_iter().chain(batch.0) {
            match value {
                Some(value) => changes.insert(key, value),
                None => changes.remove(key),
            }
        }
        self.log.apply_batch(changes)?;
        drop(noted);
        collect(count);
        Ok(())
    }

    fn note(&self, key: &[u8], value: Vec<u8>) -> io::Result<()> {
        let mut noted = self.noted.lock();
        if let Some((other, value)) = noted.replace((key.to_vec(), value))
            && other != key
        {
            self.log.insert(other, value)?;
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.write_noted(|_| true)?;
        self.db.flush()?;
        self.files.lock().sync()
    }
}

/// Frees the pages that a number of changes has replaced.
///
/// sled leaves replaced pages to a garbage collector, which by itself frees some hundred of them
/// with about every hundredth call. A batch is one call and replaces thousands, so they would pile
/// up as long as batches are written.
fn collect(changes: usize) {
    for _ in 0..=changes / CHANGES_PER_COLLECTION {
        crossbeam_epoch::pin().flush();
    }
}

/// sled's files, with their state at the last sync.
struct Files {
    path: PathBuf,
    synced: HashMap<PathBuf, (u64, SystemTime)>,
}

impl Files {
    fn sync(&mut self) -> io::Result<()> {
        let path = self.path.clone();
        self.sync_all_in(&path)?;
        let blobs = path.join("blobs");
        if blobs.is_dir() {
            self.sync_all_in(&blobs)?;
        }
        Ok(())
    }

    fn sync_all_in(&mut self, directory: &Path) -> io::Result<()> {
        let mut entries_changed = false;
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            let about = match fs::metadata(&path) {
                Ok(about) if about.is_file() => about,
                Ok(_) => continue,
                // sled removes old files by itself.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let state = (about.len(), about.modified()?);
            let known = self.synced.get(&path);
            // The database file is written in place, possibly within the resolution of its time
            // stamp, so it is always synced.
            if path.ends_with("db") || known != Some(&state) {
                match File::open(&path) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    opened => opened?.sync_data()?,
                }
            }
            if known.is_none() {
                entries_changed = true;
            }
            self.synced.insert(path, state);
        }
        if entries_changed {
            sync_directory(directory)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_to_a_finished_file_is_still_reported() {
        for name in ["conf", "snap.0000000000000001"] {
            let directory = tempfile::tempdir().expect("a directory");
            let path = directory.path();
            drop(Sled::open(path).expect("opened"));
            close(path).expect("closed");
            fs::write(path.join("snap.0000000000000002.generating"), "").expect("written");
            fs::write(path.join(name), "not what sled wrote").expect("written");
            let error = Sled::open(path).err().expect(name);
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{name}: {error}");
        }
    }

    #[test]
    fn sled_gets_a_noted_value_at_a_sync_and_at_the_end() {
        let directory = tempfile::tempdir().expect("a directory");
        let engine = Sled::open(directory.path()).expect("opened");
        let tree = engine.log.clone();
        let has = |key: &[u8]| tree.contains_key(key).expect("no error");
        engine.note(b"a", Vec::new()).expect("noted");
        assert!(!has(b"a"));
        engine.sync().expect("synced");
        assert!(has(b"a"));
        engine.note(b"b", Vec::new()).expect("noted");
        drop(engine);
        assert!(has(b"b"));
    }
}
