//! A run of neighbouring documents as bytes: each key without the prefix that it shares with the
//! one before, and all of it compressed if that makes it much smaller. The first key of each block
//! is complete, and the offsets of the blocks follow the entries, so a lookup decodes only one block.
//!
//! A search decompresses all runs, so they use the C library, which is several times as fast as the
//! memory-safe decoder for the network. It only ever reads what it has written.

use std::hash::BuildHasher;
use std::sync::Arc;

use bytes::Bytes;

use super::Document;
use crate::Index;

/// Usual size of the lengths and the revision of an entry, in bytes.
const NUMBERS_SIZE: usize = 8;
/// Number of entries in a block.
const BLOCK: usize = 16;
/// Approximate memory of a run beside its bytes and marks, with its share of the map of pages.
const OVERHEAD: usize = 160;

/// A document that was written, or the key of one that was removed.
pub(super) type Entry = (Arc<str>, Option<Document>);

/// The revision and the value of an encoded entry; `None` for a removal.
type Content<'a> = Option<(Index, &'a [u8])>;

/// Documents in the order of their keys. Immutable.
#[derive(Clone, Default)]
pub(super) struct Run {
    bytes: Bytes,
    /// Size before compression; `None` if the run is not compressed.
    unpacked: Option<u32>,
    /// A hash of each key, by which most absent keys are recognized without unpacking the run.
    marks: Arc<[u16]>,
    /// The latest commit that wrote one of the documents.
    newest: Index,
}

impl Run {
    /// Creates a run that is not compressed.
    pub(super) fn write<'a>(
        entries: impl Iterator<Item = (&'a str, Option<&'a Document>)> + Clone,
    ) -> Self {
        let sizes = entries.clone().map(|(key, document)| {
            NUMBERS_SIZE + key.len() + document.map_or(0, |document| document.value.len())
        });
        let mut output = Output::with_capacity(sizes.sum(), entries.size_hint().0);
        for (key, document) in entries {
            output.push(key.as_bytes(), mark(key), document.map(|it| (it.revision, &*it.value)));
        }
        output.finish()
    }

    /// A copy with one more entry, which replaces any other one with its key. If `keeps_removal` is
    /// false, a removal leaves no entry.
    pub(super) fn with(&self, key: &str, document: Option<&Document>, keeps_removal: bool) -> Self {
        let (bytes, content) = (self.unpack(), document.map(|it| (it.revision, &*it.value)));
        let added = NUMBERS_SIZE + key.len() + content.map_or(0, |(_, value)| value.len());
        let mut output = Output::with_capacity(bytes.len() + added, self.len() + 1);
        let mut input = Input::new(&bytes, 0);
        let mut is_missing = content.is_some() || keeps_removal;
        for known in &*self.marks {
            let former = input.entry();
            let order = input.key.as_slice().cmp(key.as_bytes());
            if order.is_ge() && std::mem::take(&mut is_missing) {
                output.push(key.as_bytes(), mark(key), content);
            }
            if order.is_ne() {
                output.push(&input.key, *known, former);
            }
        }
        if is_missing {
            output.push(key.as_bytes(), mark(key), content);
        }
        output.finish()
    }

    /// Compresses a run that is rarely read. If that saves little, as with hashes, lookups are spared
    /// the decompression.
    pub(super) fn pack(mut self) -> Self {
        let packed = lz4::block::compress(&self.bytes, None, false).ok();
        if let Some(packed) = packed.filter(|packed| packed.len() < self.bytes.len() / 8 * 7) {
            self.unpacked = u32::try_from(self.bytes.len()).ok();
            self.bytes = packed.into_boxed_slice().into();
        }
        self
    }

    /// Decodes all entries. Their values share the memory that they are decoded from.
    pub(super) fn entries(&self) -> Vec<Entry> {
        let bytes = self.unpack();
        let mut input = Input::new(&bytes, 0);
        let entry = |_| {
            let document = document(&bytes, input.entry());
            let key = std::str::from_utf8(&input.key).expect("keys were written as UTF-8");
            (Arc::from(key), document)
        };
        (0..self.len()).map(entry).collect()
    }

    /// Decodes the entry with a key, without the cost of building the others.
    pub(super) fn find(&self, key: &str) -> Option<Option<Document>> {
        let (wanted, mut unpacked) = (mark(key), None);
        for (block, marks) in self.marks.chunks(BLOCK).enumerate() {
            if !has_mark(marks, wanted) {
                continue;
            }
            let bytes = match self.unpacked {
                Some(_) => unpacked.get_or_insert_with(|| self.unpack()),
                None => &self.bytes,
            };
            let offsets = &bytes[bytes.len() - size_of::<u32>() * self.len().div_ceil(BLOCK)..];
            let offset = u32::from_le_bytes(offsets.as_chunks().0[block]);
            if let Some(content) = Input::new(bytes, offset as usize).seek(key, marks.len()) {
                return Some(document(bytes, content));
            }
        }
        None
    }

    pub(super) fn is_compressed(&self) -> bool {
        self.unpacked.is_some()
    }

    /// The same run without compression.
    pub(super) fn decompressed(&self) -> Self {
        Self { bytes: self.unpack(), unpacked: None, ..self.clone() }
    }

    fn unpack(&self) -> Bytes {
        match self.unpacked {
            Some(size) => {
                let bytes = lz4::block::decompress(&self.bytes, Some(size as i32));
                bytes.expect("what was compressed can be decompressed").into()
            }
            None => self.bytes.clone(),
        }
    }

    /// The encoded entries, which contain every value unchanged. `buffer` is used if they are
    /// compressed.
    pub(super) fn bytes<'a>(&'a self, buffer: &'a mut Vec<u8>) -> &'a [u8] {
        let Some(size) = self.unpacked else { return &self.bytes };
        buffer.resize(buffer.len().max(size as usize), 0);
        let size = lz4::block::decompress_to_buffer(&self.bytes, Some(size as i32), buffer);
        &buffer[..size.expect("what was compressed can be decompressed")]
    }

    /// Approximate memory, in bytes.
    pub(super) fn memory(&self) -> usize {
        if self.len() == 0 { 0 } else { OVERHEAD + self.bytes.len() + size_of_val(&*self.marks) }
    }

    /// The number of entries.
    pub(super) fn len(&self) -> usize {
        self.marks.len()
    }

    /// Approximate size of keys and values, in bytes.
    pub(super) fn size(&self) -> usize {
        self.unpacked.map_or(self.bytes.len(), |size| size as usize)
    }

    /// The latest commit that wrote one of the documents.
    pub(super) fn newest(&self) -> Index {
        self.newest
    }

    /// Whether it may contain a key. `false` is certain.
    pub(super) fn may_have(&self, key: &str) -> bool {
        has_mark(&self.marks, mark(key))
    }
}

/// Compares all marks without a branch, which the compiler does with vector instructions.
fn has_mark(marks: &[u16], wanted: u16) -> bool {
    marks.iter().fold(false, |found, mark| found | (*mark == wanted))
}

/// The length of the longest common prefix.
fn shared_length(one: &[u8], other: &[u8]) -> usize {
    let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
    let start = 8 * words.take_while(|(one, other)| one == other).count();
    start + one[start..].iter().zip(&other[start..]).take_while(|(one, other)| one == other).count()
}

fn mark(key: &str) -> u16 {
    foldhash::fast::FixedState::default().hash_one(key) as u16
}

fn document(owner: &Bytes, content: Content<'_>) -> Option<Document> {
    content.map(|(revision, value)| Document { revision, value: owner.slice_ref(value) })
}

/// Encodes entries that arrive in the order of their keys.
struct Output {
    bytes: Vec<u8>,
    marks: Vec<u16>,
    offsets: Vec<u8>,
    /// The key that was written last.
    key: Vec<u8>,
    newest: Index,
}

impl Output {
    fn with_capacity(bytes: usize, entries: usize) -> Self {
        let (bytes, marks) = (Vec::with_capacity(bytes), Vec::with_capacity(entries));
        Self { bytes, marks, offsets: Vec::new(), key: Vec::new(), newest: 0 }
    }

    fn push(&mut self, key: &[u8], mark: u16, content: Content<'_>) {
        if self.marks.len().is_multiple_of(BLOCK) {
            self.offsets.extend((self.bytes.len() as u32).to_le_bytes());
            self.key.clear();
        }
        self.marks.push(mark);
        let shared = shared_length(key, &self.key);
        self.key.truncate(shared);
        self.key.extend_from_slice(&key[shared..]);
        self.number(shared as u64);
        self.number((key.len() - shared) as u64);
        self.bytes.extend_from_slice(&key[shared..]);
        let Some((revision, value)) = content else { return self.number(0) };
        self.number(value.len() as u64 + 1);
        self.number(revision);
        self.bytes.extend_from_slice(value);
        self.newest = self.newest.max(revision);
    }

    /// Writes a number as a varint: seven bits per byte, the lowest first.
    #[inline]
    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }

    fn finish(mut self) -> Run {
        self.bytes.append(&mut self.offsets);
        let bytes = self.bytes.into_boxed_slice().into();
        Run { bytes, unpacked: None, marks: self.marks.into(), newest: self.newest }
    }
}

/// Reads what an [`Output`] wrote.
struct Input<'a> {
    bytes: &'a [u8],
    at: usize,
    /// The key that was read last.
    key: Vec<u8>,
}

impl<'a> Input<'a> {
    /// Starts at the offset of a block.
    fn new(bytes: &'a [u8], at: usize) -> Self {
        Self { bytes, at, key: Vec::new() }
    }

    /// Advances to the next entry.
    #[inline]
    fn entry(&mut self) -> Content<'a> {
        let (shared, rest, content) = self.parts();
        self.key.truncate(shared);
        self.key.extend_from_slice(rest);
        content
    }

    /// Finds a key among the next `count` entries of a block, without assembling their keys.
    fn seek(&mut self, key: &str, count: usize) -> Option<Content<'a>> {
        // The length of the prefix that the key shares with the entry before.
        let (key, mut matched) = (key.as_bytes(), 0);
        for _ in 0..count {
            let (shared, rest, content) = self.parts();
            // Otherwise the entry differs from the key where the one before did.
            if shared <= matched {
                matched = shared + shared_length(&key[shared..], rest);
                if matched == key.len() && matched == shared + rest.len() {
                    return Some(content);
                }
            }
        }
        None
    }

    /// Reads an entry: the length of its key's shared prefix, the rest of its key, and its content.
    #[inline]
    fn parts(&mut self) -> (usize, &'a [u8], Content<'a>) {
        let (shared, length) = (self.number(), self.number());
        let rest = self.take(length);
        let length = self.number().checked_sub(1);
        (shared as usize, rest, length.map(|length| (self.number(), self.take(length))))
    }

    #[inline]
    fn number(&mut self) -> u64 {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.bytes[self.at];
            self.at += 1;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        number
    }

    #[inline]
    fn take(&mut self, length: u64) -> &'a [u8] {
        let start = self.at;
        self.at += length as usize;
        &self.bytes[start..self.at]
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn entry(key: &str, document: Option<(Index, Vec<u8>)>) -> Entry {
        (
            Arc::from(key),
            document.map(|(revision, value)| Document { revision, value: value.into() }),
        )
    }

    fn write(entries: &[Entry]) -> Run {
        Run::write(entries.iter().map(|(key, document)| (&**key, document.as_ref())))
    }

    #[test]
    fn neighbours_that_are_alike_are_small() {
        let entries: Vec<Entry> = (0..100)
            .map(|number| {
                entry(
                    &format!("documents/{number:06}"),
                    Some((7, br#"{"name":"a name","enabled":true}"#.to_vec())),
                )
            })
            .collect();
        let (plain, packed) = (write(&entries), write(&entries).pack());
        assert!(
            packed.bytes.len() * 5 < plain.bytes.len(),
            "{} of {}",
            packed.bytes.len(),
            plain.bytes.len()
        );
        assert_eq!((packed.size(), packed.newest()), (plain.size(), 7));
        assert_eq!(packed.entries(), entries);
    }

    #[test]
    fn most_keys_that_are_not_there_are_known_not_to_be() {
        let entries: Vec<Entry> =
            (0..100).map(|number| entry(&format!("{number}"), Some((1, vec![])))).collect();
        let run = write(&entries).pack();
        assert!(entries.iter().all(|(key, _)| run.may_have(key)));
        let wrong = (100..10_100).filter(|number| run.may_have(&format!("{number}"))).count();
        assert!(wrong < 100, "{wrong}");
    }

    proptest! {
        #[test]
        fn what_was_written_is_read(
            all in proptest::collection::btree_map(
                "[a-c/\u{fc}]{0,12}", proptest::option::of((any::<Index>(), proptest::collection::vec(any::<u8>(), 0..300))), 0..40,
            ),
        ) {
            let entries: Vec<Entry> = all.into_iter().map(|(key, document)| entry(&key, document)).collect();
            prop_assert_eq!(&write(&entries).entries(), &entries);
            prop_assert_eq!(&write(&entries).pack().entries(), &entries);
            let run = write(&entries).pack().decompressed();
            for (key, document) in entries {
                prop_assert_eq!(run.find(&key), Some(document));
                prop_assert_eq!(run.find(&format!("{key}z")), None);
            }
        }

        #[test]
        fn single_writes_make_the_same_run(
            writes in proptest::collection::vec(
                ("[a-c]{0,4}", proptest::option::of((any::<Index>(), proptest::collection::vec(any::<u8>(), 0..9))), any::<bool>()), 0..90,
            ),
        ) {
            let (mut run, mut model) = (Run::default(), std::collections::BTreeMap::new());
            for (key, document, keeps_removal) in writes {
                let (key, document) = entry(&key, document);
                run = run.with(&key, document.as_ref(), keeps_removal);
                match document {
                    None if !keeps_removal => model.remove(&key),
                    document => model.insert(key, document),
                };
            }
            let expected = write(&Vec::from_iter(model));
            prop_assert_eq!((run.bytes, run.marks, run.newest), (expected.bytes, expected.marks, expected.newest));
        }
    }
}
