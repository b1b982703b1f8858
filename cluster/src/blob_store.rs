//! The blobs on this node's disk, each in a file named by its hash.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::str::FromStr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::disk::{self, Disk, File};
use crate::transaction::TransactError;

/// Maximum size of a blob, in bytes.
pub const MAX_BLOB: u64 = 256 * 1024 * 1024;
/// Prefix of the names of blob files; the hash follows.
const FILE_PREFIX: &str = "blob-";
/// Time for which an unregistered blob is kept: it may be about to be registered.
const GRACE_PERIOD: Duration = Duration::from_secs(600);
/// Size of the buffer for reading, in bytes.
const BUFFER_SIZE: usize = 64 * 1024;

/// The id of a blob: the SHA-256 hash of its bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BlobId([u8; 32]);

/// A blob can't be stored or read.
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    /// The blob is larger than [`MAX_BLOB`].
    #[error("the blob exceeds the limit of {MAX_BLOB} bytes")]
    TooLarge,
    /// Reading or writing its bytes failed.
    #[error("can't read or write a blob")]
    Io(#[from] io::Error),
    /// Too few voters have stored it in time.
    #[error("only {taken} of {voters} voters stored the blob; a majority is required")]
    NoMajority {
        /// How many voters have it.
        taken: usize,
        /// How many voters there are.
        voters: usize,
    },
    /// The document that registers it could not be written.
    #[error("can't register a blob")]
    Register(#[from] TransactError),
    /// No member that answers has the blob.
    #[error("no member has the blob {0}")]
    Unknown(BlobId),
    /// This node has stopped.
    #[error("this node has stopped")]
    Stopped,
}

/// The blobs on a node's disk.
pub(crate) struct BlobStore {
    disk: Arc<dyn Disk>,
    notes: Mutex<Notes>,
    fetching: Mutex<HashMap<BlobId, Weak<tokio::sync::Mutex<()>>>>,
}

/// What this node knows of its blobs beside their files.
#[derive(Default)]
struct Notes {
    /// When each unregistered blob was first found to be so.
    unkept: HashMap<BlobId, Instant>,
    /// Blobs that are being read, for as long as the lists exist. They are not deleted meanwhile.
    held: Vec<Weak<Vec<BlobId>>>,
    /// Blobs whose files do not have their hash.
    damaged: BTreeSet<BlobId>,
}

impl BlobStore {
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, notes: Mutex::default(), fetching: Mutex::default() }
    }

    /// The lock to hold while fetching a blob, so that it crosses the network once.
    pub(crate) fn fetch_lock(&self, id: BlobId) -> Arc<tokio::sync::Mutex<()>> {
        let mut fetching = self.fetching.lock();
        fetching.retain(|_, lock| lock.strong_count() > 0);
        let lock = fetching.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        fetching.insert(id, Arc::downgrade(&lock));
        lock
    }

    /// Writes a blob to disk, and returns its id and size.
    pub(crate) async fn write(
        &self,
        mut bytes: impl Read + Send + 'static,
    ) -> Result<(BlobId, u64), BlobError> {
        let mut file = self.disk.create("blob")?;
        let written = disk::work(&*self.disk, move || {
            let mut hash = Context::new(&SHA256);
            let (mut buffer, mut size) = (vec![0; BUFFER_SIZE], 0);
            loop {
                match bytes.read(&mut buffer)? {
                    0 => break,
                    count => {
                        size += count as u64;
                        if size > MAX_BLOB {
                            return Ok(None);
                        }
                        hash.update(&buffer[..count]);
                        file.write_all(&buffer[..count])?;
                    }
                }
            }
            Ok(Some((file, finish(hash), size)))
        });
        let (file, id, size) = written.await?.ok_or(BlobError::TooLarge)?;
        self.keep(file, id).await?;
        Ok((id, size))
    }

    /// Creates a file for a blob from another node.
    pub(crate) fn begin(&self) -> io::Result<File> {
        self.disk.create("blob")
    }

    /// Stores a blob from another node, after checking its hash.
    pub(crate) async fn finish(&self, mut file: File, id: BlobId) -> io::Result<()> {
        let checked = disk::work(&*self.disk, move || {
            file.seek(SeekFrom::Start(0))?;
            let mut hash = Context::new(&SHA256);
            let mut buffer = vec![0; BUFFER_SIZE];
            loop {
                match file.read(&mut buffer)? {
                    0 => break,
                    count => hash.update(&buffer[..count]),
                }
            }
            if finish(hash) == id {
                Ok(file)
            } else {
                Err(disk::damaged("a blob from another node"))
            }
        });
        self.keep(checked.await?, id).await
    }

    /// Stores a blob whose hash was checked.
    pub(crate) async fn keep(&self, mut file: File, id: BlobId) -> io::Result<()> {
        self.notes.lock().unkept.remove(&id);
        file.call(&name(id));
        let disk = Arc::clone(&self.disk);
        disk::work(&*self.disk, move || disk.persist(file)).await?;
        self.notes.lock().damaged.remove(&id);
        Ok(())
    }

    /// Whether this node has a blob that is about to be registered. If so, it is kept for the whole
    /// grace period from now on.
    pub(crate) fn has(&self, id: BlobId) -> bool {
        let mut notes = self.notes.lock();
        notes.unkept.remove(&id);
        !notes.damaged.contains(&id) && self.open(id).is_ok_and(|blob| blob.is_some())
    }

    /// Keeps blobs from being deleted as long as the returned list exists.
    pub(crate) fn hold(&self, ids: Vec<BlobId>) -> Arc<Vec<BlobId>> {
        let held = Arc::new(ids);
        self.notes.lock().held.push(Arc::downgrade(&held));
        held
    }

    /// Reports that a blob's file does not have its hash, so that it is fetched again.
    pub(crate) fn report_damage(&self, id: BlobId) {
        self.notes.lock().damaged.insert(id);
    }

    /// Those of some blobs that this node lacks.
    pub(crate) fn missing(&self, ids: &[BlobId]) -> io::Result<Vec<BlobId>> {
        let notes = self.notes.lock();
        let here = self.here()?;
        let is_missing = |id: &&BlobId| !here.contains(id) || notes.damaged.contains(id);
        Ok(ids.iter().filter(is_missing).copied().collect())
    }

    fn here(&self) -> io::Result<BTreeSet<BlobId>> {
        let names = self.disk.names(FILE_PREFIX)?;
        Ok(names.iter().filter_map(|name| name[FILE_PREFIX.len()..].parse().ok()).collect())
    }

    /// Opens a blob; `None` if this node does not have it.
    pub(crate) fn open(&self, id: BlobId) -> io::Result<Option<(File, u64)>> {
        let Some(mut file) = self.disk.open(&name(id))? else { return Ok(None) };
        let size = file.seek(SeekFrom::End(0))?;
        file.seek(SeekFrom::Start(0))?;
        Ok(Some((file, size)))
    }

    /// Deletes blobs that have been unregistered for long enough, and returns those that are
    /// registered and missing.
    pub(crate) fn tidy(&self, kept: &[BlobId], now: Instant) -> io::Result<Vec<BlobId>> {
        let mut notes = self.notes.lock();
        notes.held.retain(|held| held.strong_count() > 0);
        let held = notes.held.iter().filter_map(Weak::upgrade).collect::<Vec<_>>();
        let used: BTreeSet<&BlobId> =
            kept.iter().chain(held.iter().flat_map(|ids| &**ids)).collect();
        let here = self.here()?;
        let unused: BTreeSet<BlobId> = here.into_iter().filter(|id| !used.contains(id)).collect();
        notes.unkept.retain(|id, _| unused.contains(id));
        for id in unused {
            if now.duration_since(*notes.unkept.entry(id).or_insert(now)) >= GRACE_PERIOD {
                self.disk.remove(&name(id))?;
                notes.unkept.remove(&id);
            }
        }
        drop(notes);
        self.missing(kept)
    }
}

fn name(id: BlobId) -> String {
    format!("{FILE_PREFIX}{id}")
}

/// The id of the blob whose bytes were hashed.
pub(crate) fn finish(hash: Context) -> BlobId {
    let mut id = [0; 32];
    id.copy_from_slice(hash.finish().as_ref());
    BlobId(id)
}

impl fmt::Display for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BlobId({self})")
    }
}

/// The text is not the id of a blob.
#[derive(Debug, thiserror::Error)]
#[error("invalid blob name: expected 64 hexadecimal digits")]
pub struct BlobIdError;

impl FromStr for BlobId {
    type Err = BlobIdError;

    fn from_str(text: &str) -> Result<Self, BlobIdError> {
        if text.len() != 64
            || !text.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte))
        {
            return Err(BlobIdError);
        }
        let mut id = [0; 32];
        for (byte, pair) in id.iter_mut().zip(text.as_bytes().chunks(2)) {
            let pair = std::str::from_utf8(pair).map_err(|_| BlobIdError)?;
            *byte = u8::from_str_radix(pair, 16).map_err(|_| BlobIdError)?;
        }
        Ok(Self(id))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::disk::memory::Platter;

    fn store() -> BlobStore {
        BlobStore::new(Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using()))
    }

    #[tokio::test]
    async fn a_blob_is_called_by_its_hash_and_is_what_it_was() {
        let store = store();
        let (id, size) = store.write(&b"abc"[..]).await.expect("written");
        // FIPS 180-2, appendix B.1.
        assert_eq!(
            id.to_string(),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
        );
        assert_eq!((size, id.to_string().parse::<BlobId>().ok()), (3, Some(id)));
        let (mut file, size) = store.open(id).expect("no error").expect("here");
        let mut text = String::new();
        file.read_to_string(&mut text).expect("read");
        assert_eq!((text.as_str(), size), ("abc", 3));
        for wrong in ["", "ba78", &"g".repeat(64), &"A".repeat(64)] {
            assert!(wrong.parse::<BlobId>().is_err());
        }
    }

    #[tokio::test]
    async fn a_blob_that_is_not_what_it_is_said_to_be_is_not_kept() {
        let store = store();
        let (id, _) = store.write(&b"abc"[..]).await.expect("written");
        let other =
            BlobStore::new(Arc::new(Platter::new(1, Duration::ZERO..Duration::ZERO).using()));
        let mut file = other.begin().expect("begun");
        file.write_all(b"abd").expect("written");
        assert!(other.finish(file, id).await.is_err());
        assert!(other.open(id).expect("no error").is_none());
        assert!(matches!(
            store.write(io::repeat(1).take(MAX_BLOB + 1)).await,
            Err(BlobError::TooLarge)
        ));
    }

    #[tokio::test]
    async fn what_nobody_keeps_goes_after_a_while_and_what_is_missing_is_told() {
        let store = store();
        let (kept, _) = store.write(&b"kept"[..]).await.expect("written");
        let (loose, _) = store.write(&b"loose"[..]).await.expect("written");
        let missing = BlobId([7; 32]);
        let now = Instant::now();
        assert_eq!(store.tidy(&[kept, missing], now).expect("tidied"), [missing]);
        store.tidy(&[kept], now + GRACE_PERIOD / 2).expect("tidied");
        assert!(store.open(loose).expect("no error").is_some());
        // Registered in between, so the time starts again.
        store.tidy(&[kept, loose], now + GRACE_PERIOD).expect("tidied");
        store.tidy(&[kept], now + GRACE_PERIOD).expect("tidied");
        assert!(store.open(loose).expect("no error").is_some());
        store.tidy(&[kept], now + 2 * GRACE_PERIOD).expect("tidied");
        assert!(store.open(loose).expect("no error").is_none());
        assert!(store.open(kept).expect("no error").is_some());
    }

    #[tokio::test]
    async fn a_blob_that_is_read_or_about_to_be_registered_is_not_deleted() {
        let store = store();
        let (id, _) = store.write(&b"loose"[..]).await.expect("written");
        let begun = Instant::now();
        let tidy = |after: u32| store.tidy(&[], begun + after * GRACE_PERIOD).expect("tidied");
        let held = store.hold(vec![id]);
        tidy(0);
        tidy(1);
        drop(held);
        tidy(2);
        // Another node offers it to this one: somebody is about to register it.
        assert!(store.has(id));
        tidy(3);
        assert!(store.has(id));
        tidy(4);
        // Stored again.
        store.write(&b"loose"[..]).await.expect("written");
        tidy(5);
        assert!(store.open(id).expect("no error").is_some());
        tidy(6);
        assert!(store.open(id).expect("no error").is_none());
    }

    #[tokio::test]
    async fn a_damaged_blob_counts_as_missing_until_it_is_stored_again() {
        let store = store();
        let (id, _) = store.write(&b"abc"[..]).await.expect("written");
        store.report_damage(id);
        assert!(!store.has(id));
        assert_eq!(store.tidy(&[id], Instant::now()).expect("tidied"), [id]);
        store.write(&b"abc"[..]).await.expect("written");
        assert!(store.has(id));
        assert!(store.tidy(&[id], Instant::now()).expect("tidied").is_empty());
    }
}
