//! A disk in memory, for tests. It loses what was not synced when its power is cut, and has the
//! latency of a real one.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::{Batch, Contents, Disk, Engine, File, InPlaceFile, Pair, Work};

/// The range of the disk's latency.
pub(crate) type Delay = std::ops::Range<Duration>;

/// What survives the process that uses it.
#[derive(Clone)]
pub(crate) struct Platter {
    kept: Arc<Mutex<Kept>>,
}

struct Kept {
    files: BTreeMap<String, Vec<u8>>,
    /// The synced content, and the current one.
    in_place: BTreeMap<String, (Vec<u8>, Vec<u8>)>,
    engine: Stored,
    /// A new engine that is to replace the other one.
    fresh: Stored,
    /// Number of the current use. Earlier users can't access the disk any more.
    using: u64,
    /// Number of further writes after which the power is cut.
    fuse: Option<u64>,
    free: u64,
    random: StdRng,
    delay: Delay,
}

/// The persistent content of an engine.
#[derive(Default)]
struct Stored {
    pairs: Pairs,
    /// Batches that are not synced yet, oldest first.
    pending: Vec<Batch>,
    /// Total number of bytes written. Like sled, the engine never returns space.
    written: u64,
}

#[derive(Clone, Default)]
struct Pairs(BTreeMap<Vec<u8>, Vec<u8>>);

/// A disk in use, from its opening to the next power cut.
#[derive(Clone)]
pub(crate) struct Memory {
    platter: Platter,
    using: u64,
    /// What the process sees, synced or not.
    seen: Arc<Mutex<Pairs>>,
    /// The same for the new engine.
    fresh: Arc<Mutex<Pairs>>,
}

/// An engine of a disk in use.
struct Opened {
    disk: Memory,
    is_fresh: bool,
}

impl Pairs {
    fn apply(&mut self, batch: &Batch) {
        for (key, value) in &batch.0 {
            match value {
                Some(value) => self.0.insert(key.clone(), value.clone()),
                None => self.0.remove(key),
            };
        }
    }
}

impl Platter {
    pub(crate) fn new(seed: u64, delay: Delay) -> Self {
        let kept = Kept {
            files: BTreeMap::new(),
            in_place: BTreeMap::new(),
            engine: Stored::default(),
            fresh: Stored::default(),
            using: 0,
            fuse: None,
            free: u64::MAX,
            random: StdRng::seed_from_u64(seed),
            delay,
        };
        Self { kept: Arc::new(Mutex::new(kept)) }
    }

    /// Cuts the power. Of the batches that were not synced, some are kept, oldest first, or none.
    /// The current user can't access the disk any more.
    pub(crate) fn cut(&self) {
        self.kept.lock().cut();
    }

    /// Cuts the power after a number of further operations.
    pub(crate) fn cut_after(&self, count: u64) {
        self.kept.lock().fuse = Some(count);
    }

    /// Sets the free space, in bytes.
    pub(crate) fn set_free(&self, bytes: u64) {
        self.kept.lock().free = bytes;
    }

    /// Sets the latency from now on.
    pub(crate) fn set_delay(&self, delay: Delay) {
        self.kept.lock().delay = delay;
    }

    /// Starts to use the disk, with what it has kept.
    pub(crate) fn using(&self) -> Memory {
        let mut kept = self.kept.lock();
        kept.using += 1;
        kept.fuse = None;
        let seen = Arc::new(Mutex::new(kept.engine.pairs.clone()));
        Memory { platter: self.clone(), using: kept.using, seen, fresh: Arc::default() }
    }
}

impl Kept {
    fn cut(&mut self) {
        let Self { engine, in_place, random, .. } = self;
        let survive = random.random_range(0..=engine.pending.len());
        for batch in std::mem::take(&mut engine.pending).iter().take(survive) {
            engine.pairs.apply(batch);
        }
        for (synced, seen) in in_place.values_mut() {
            // The kernel may or may not have written it.
            if random.random() { synced.clone_from(seen) } else { seen.clone_from(synced) }
        }
        self.using += 1;
    }

    fn stored(&mut self, is_fresh: bool) -> &mut Stored {
        if is_fresh { &mut self.fresh } else { &mut self.engine }
    }
}

impl Memory {
    /// The disk's persistent content, if this user may still access it.
    fn kept<T>(&self, with: impl FnOnce(&mut Kept) -> T) -> io::Result<T> {
        let mut kept = self.platter.kept.lock();
        if kept.using != self.using {
            return Err(cut());
        }
        if let Some(left) = &mut kept.fuse {
            if *left == 0 {
                kept.cut();
                return Err(cut());
            }
            *left -= 1;
        }
        Ok(with(&mut kept))
    }
}

fn cut() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the power was cut")
}

impl Disk for Memory {
    fn open(&self, name: &str) -> io::Result<Option<File>> {
        let bytes = self.kept(|kept| kept.files.get(name).cloned())?;
        Ok(bytes.map(|bytes| File::new(name, String::new(), Box::new(InMemory::new(bytes)))))
    }

    fn create(&self, name: &str) -> io::Result<File> {
        Ok(File::new(name, format!("{name}.new"), Box::new(InMemory::new(Vec::new()))))
    }

    fn persist(&self, mut file: File) -> io::Result<()> {
        let mut bytes = Vec::new();
        file.contents.seek(SeekFrom::Start(0))?;
        file.contents.read_to_end(&mut bytes)?;
        self.kept(|kept| kept.files.insert(file.name.clone(), bytes)).map(drop)
    }

    fn names(&self, prefix: &str) -> io::Result<Vec<String>> {
        self.kept(|kept| {
            kept.files.keys().filter(|name| name.starts_with(prefix)).cloned().collect()
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.kept(|kept| kept.files.remove(name)).map(drop)
    }

    fn in_place(&self, name: &str, size: usize) -> io::Result<Box<dyn InPlaceFile>> {
        self.kept(|kept| {
            kept.in_place.entry(name.to_owned()).or_insert_with(|| (vec![0; size], vec![0; size]));
        })?;
        Ok(Box::new(InPlace { disk: self.clone(), name: name.to_owned() }))
    }

    fn engine(&self) -> io::Result<Arc<dyn Engine>> {
        Ok(Arc::new(Opened { disk: self.clone(), is_fresh: false }))
    }

    fn engine_bytes(&self) -> u64 {
        self.kept(|kept| kept.engine.written).unwrap_or(0)
    }

    fn fresh_engine(&self) -> io::Result<Arc<dyn Engine>> {
        self.kept(|kept| kept.fresh = Stored::default())?;
        *self.fresh.lock() = Pairs::default();
        Ok(Arc::new(Opened { disk: self.clone(), is_fresh: true }))
    }

    fn replace_engine(&self) -> io::Result<()> {
        // What is not synced of it is lost at the next power cut, as on a real disk.
        self.kept(|kept| kept.engine = std::mem::take(&mut kept.fresh))?;
        *self.seen.lock() = std::mem::take(&mut *self.fresh.lock());
        Ok(())
    }

    fn work(&self, work: Work) -> BoxFuture<'static, io::Result<()>> {
        let delay = self.kept(|kept| {
            let range = kept.delay.clone();
            if range.is_empty() { range.start } else { kept.random.random_range(range) }
        });
        async move {
            tokio::time::sleep(delay?).await;
            work()
        }
        .boxed()
    }

    /// Does nothing: the test that cut the power knows that it did.
    fn fail(&self, _error: &io::Error) {}

    fn bytes(&self) -> u64 {
        self.kept(|kept| kept.files.values().map(|bytes| bytes.len() as u64).sum()).unwrap_or(0)
    }

    fn size(&self, name: &str) -> u64 {
        self.kept(|kept| kept.files.get(name).map_or(0, |bytes| bytes.len() as u64)).unwrap_or(0)
    }

    fn free(&self) -> u64 {
        // A disk whose power is cut is not full; its free space is unknown.
        self.kept(|kept| kept.free).unwrap_or(u64::MAX)
    }
}

impl Opened {
    fn seen(&self) -> &Mutex<Pairs> {
        if self.is_fresh { &self.disk.fresh } else { &self.disk.seen }
    }
}

impl Engine for Opened {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.seen().lock().0.get(key).cloned())
    }

    fn range<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
    ) -> Box<dyn DoubleEndedIterator<Item = io::Result<Pair>> + Send + 'a> {
        let seen = self.seen().lock();
        let pairs: Vec<_> = match from < to {
            true => seen.0.range(from.to_vec()..to.to_vec()).collect(),
            false => Vec::new(),
        };
        let pairs: Vec<_> =
            pairs.into_iter().map(|(key, value)| Ok((key.clone(), value.clone()))).collect();
        Box::new(pairs.into_iter())
    }

    fn apply(&self, batch: Batch) -> io::Result<()> {
        self.disk.kept(|kept| {
            self.seen().lock().apply(&batch);
            let stored = kept.stored(self.is_fresh);
            stored.written += batch.size() as u64;
            stored.pending.push(batch);
        })
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.kept(|kept| {
            let stored = kept.stored(self.is_fresh);
            for batch in std::mem::take(&mut stored.pending) {
                stored.pairs.apply(&batch);
            }
        })
    }
}

struct InPlace {
    disk: Memory,
    name: String,
}

impl InPlace {
    fn with<T>(&self, with: impl FnOnce(&mut (Vec<u8>, Vec<u8>)) -> T) -> io::Result<T> {
        let in_place = self.disk.kept(|kept| kept.in_place.get_mut(&self.name).map(with))?;
        in_place.ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl InPlaceFile for InPlace {
    fn all(&self) -> io::Result<Vec<u8>> {
        self.with(|(_, seen)| seen.clone())
    }

    fn put(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let at = at as usize;
        self.with(|(_, seen)| seen[at..at + bytes.len()].copy_from_slice(bytes))
    }

    fn sync(&self) -> io::Result<()> {
        self.with(|(synced, seen)| synced.clone_from(seen))
    }
}

struct InMemory(Cursor<Vec<u8>>);

impl InMemory {
    fn new(bytes: Vec<u8>) -> Self {
        Self(Cursor::new(bytes))
    }
}

impl Contents for InMemory {
    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn persisted(&mut self) {}
}

impl Read for InMemory {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Write for InMemory {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for InMemory {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}
