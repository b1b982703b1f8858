//! The shelf: a temporary file for values that are rarely read, so that they take no memory. Equal
//! values share one slot.
//!
//! The file is a node's private cache. It is never synced, and each start fills a new one from the
//! snapshot and the log.

use std::collections::HashMap;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::sync::{Arc, Weak};

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::disk::{Disk, File, damaged};

/// Size of the smallest value that is shelved, in bytes. A slot takes about as much memory.
const MIN_SIZE: usize = 256;
/// Number of slot sizes between two powers of two. A free slot is reused for a value of its size.
const SIZES_PER_DOUBLING: u64 = 8;

type Digest = [u8; 32];

/// The file, and the rule for the documents that belong in it.
pub(crate) struct Shelf {
    contents: Mutex<Contents>,
    disk: Arc<dyn Disk>,
    takes: fn(&str) -> bool,
    /// Bytes that the file leaves free on the disk.
    reserve: u64,
}

#[derive(Default)]
struct Contents {
    /// Created for the first value.
    file: Option<File>,
    end: u64,
    slots: HashMap<Digest, Weak<Slot>>,
    /// The offsets of free slots, by their size.
    free: HashMap<u64, Vec<u64>>,
    /// Whether it was logged that values stay in memory.
    has_failed: bool,
}

/// A value on the shelf. Its space is free again when this is dropped.
pub(crate) struct Slot {
    shelf: Arc<Shelf>,
    digest: Digest,
    offset: u64,
    len: usize,
    checksum: u32,
}

impl Shelf {
    pub(crate) fn new(disk: Arc<dyn Disk>, takes: fn(&str) -> bool, reserve: u64) -> Arc<Self> {
        Arc::new(Self { contents: Mutex::default(), disk, takes, reserve })
    }

    /// Stores a document's value, if it belongs here and the disk accepts it.
    pub(crate) fn put(self: &Arc<Self>, key: &str, value: &[u8]) -> Option<Arc<Slot>> {
        if value.len() < MIN_SIZE || !(self.takes)(key) {
            return None;
        }
        let digest: Digest = digest(&SHA256, value).as_ref().try_into().ok()?;
        let mut contents = self.contents.lock();
        if let Some(slot) = contents.slots.get(&digest).and_then(Weak::upgrade) {
            return Some(slot);
        }
        let written = self.write(&mut contents, value);
        let had_failed = std::mem::replace(&mut contents.has_failed, written.is_err());
        if let (Err(error), false) = (&written, had_failed) {
            tracing::warn!(%error, "can't move documents to the disk; they stay in memory");
        }
        let (offset, len, checksum) = (written.ok()?, value.len(), crc32fast::hash(value));
        let slot = Arc::new(Slot { shelf: Arc::clone(self), digest, offset, len, checksum });
        contents.slots.insert(digest, Arc::downgrade(&slot));
        Some(slot)
    }

    /// Writes a value to a free slot or a new one, and returns the offset.
    fn write(&self, contents: &mut Contents, value: &[u8]) -> io::Result<u64> {
        let size = slot_size(value.len());
        if self.disk.free() < self.reserve.saturating_add(size) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let file = match &mut contents.file {
            Some(file) => file,
            none => none.insert(self.disk.create("shelf")?),
        };
        let offset = contents.free.get_mut(&size).and_then(Vec::pop).unwrap_or(contents.end);
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(value)?;
        contents.end = contents.end.max(offset + size);
        Ok(offset)
    }
}

fn slot_size(len: usize) -> u64 {
    let len = len as u64;
    len.next_multiple_of((1 << len.ilog2()) / SIZES_PER_DOUBLING)
}

impl Slot {
    /// The position in the file, which identifies the slot.
    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    /// Reads the value. A failure ends the node, like every other failure of its disk.
    pub(crate) fn read(&self) -> Bytes {
        self.try_read().inspect_err(|error| self.shelf.disk.fail(error)).unwrap_or_default().into()
    }

    fn try_read(&self) -> io::Result<Vec<u8>> {
        let mut value = vec![0; self.len];
        if let Some(file) = &mut self.shelf.contents.lock().file {
            file.seek(SeekFrom::Start(self.offset))?;
            file.read_exact(&mut value)?;
        }
        if crc32fast::hash(&value) != self.checksum {
            return Err(damaged("the file with rarely used documents"));
        }
        Ok(value)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut contents = self.shelf.contents.lock();
        // An equal value may have got a new slot already.
        if contents.slots.get(&self.digest).is_some_and(|slot| slot.strong_count() == 0) {
            contents.slots.remove(&self.digest);
        }
        let size = slot_size(self.len);
        if let Some(file) = &mut contents.file {
            file.discard(self.offset, size);
        }
        contents.free.entry(size).or_default().push(self.offset);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::disk::memory::Platter;

    #[test]
    fn equal_values_share_a_slot_and_free_slots_are_reused() {
        let platter = Platter::new(1, Duration::ZERO..Duration::ZERO);
        let shelf = Shelf::new(Arc::new(platter.using()), |key| key.starts_with("cold/"), 1000);
        let put = |byte, len| shelf.put("cold/a", &vec![byte; len]).expect("shelved");
        let end = || shelf.contents.lock().end;
        let (first, equal, other) = (put(1, 1000), put(1, 1000), put(2, 1000));
        assert_eq!(end(), 2048);
        drop(first);
        let third = put(3, 1000);
        assert_eq!((end(), equal.read()), (3072, vec![1; 1000].into()));
        drop(equal);
        let fourth = put(4, 1020);
        assert_eq!(end(), 3072);
        for (slot, expected) in
            [(other, vec![2; 1000]), (third, vec![3; 1000]), (fourth, vec![4; 1020])]
        {
            assert_eq!(slot.read(), expected);
        }
        assert!(shelf.contents.lock().slots.is_empty());

        assert!(
            shelf.put("warm/a", &[0; 1000]).is_none() && shelf.put("cold/a", &[0; 10]).is_none()
        );
        platter.set_free(1500);
        assert!(shelf.put("cold/a", &[0; 1000]).is_none(), "the reserve stays free");
    }
}
