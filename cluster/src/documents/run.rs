//! A run of neighbouring documents as bytes: each key without the prefix that it shares with the
//! one before, and all of it compressed if that makes it smaller.
//!
//! A search decompresses all runs, so they use the C library, which is several times as fast as the
//! memory-safe decoder for the network. It only ever reads what it has written.

use std::sync::Arc;

use bytes::Bytes;

use super::Document;
use crate::Index;

/// Usual size of the lengths and the revision of an entry, in bytes.
const NUMBERS_SIZE: usize = 8;
/// Approximate memory of a run beside its bytes and marks, with its share of the map of pages.
const OVERHEAD: usize = 160;

/// A document that was written, or the key of one that was removed.
pub(super) type Entry = (Arc<str>, Option<Document>);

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
    /// Creates a run that is rarely read: compressed.
    pub(super) fn pack(entries: &[Entry]) -> Self {
        let mut run = Self::write(entries);
        let packed = lz4::block::compress(&run.bytes, None, false).ok();
        if let Some(packed) = packed.filter(|packed| packed.len() < run.bytes.len()) {
            run.unpacked = u32::try_from(run.bytes.len()).ok();
            run.bytes = packed.into_boxed_slice().into();
        }
        run
    }

    /// Creates a run that is soon replaced: not compressed.
    pub(super) fn write(entries: &[Entry]) -> Self {
        let size = |(key, document): &Entry| {
            NUMBERS_SIZE + key.len() + document.as_ref().map_or(0, |document| document.value.len())
        };
        let mut bytes = Vec::with_capacity(entries.iter().map(size).sum());
        let (mut before, mut revision) = ("", 0);
        for (key, document) in entries {
            let shared =
                key.bytes().zip(before.bytes()).take_while(|(one, other)| one == other).count();
            number(&mut bytes, shared as u64);
            text(&mut bytes, &key.as_bytes()[shared..]);
            match document {
                // Neighbours are often written by the same commit.
                Some(Document { revision: own, value }) => {
                    let change = own.wrapping_sub(revision) as i64;
                    number(&mut bytes, ((change << 1) ^ (change >> 63)) as u64 + 1);
                    text(&mut bytes, value);
                    revision = *own;
                }
                None => number(&mut bytes, 0),
            }
            before = key;
        }
        let newest =
            entries.iter().filter_map(|(_, document)| Some(document.as_ref()?.revision)).max();
        Self {
            bytes: bytes.into_boxed_slice().into(),
            unpacked: None,
            marks: entries.iter().map(|(key, _)| mark(key)).collect(),
            newest: newest.unwrap_or_default(),
        }
    }

    /// Decodes all entries. Their values share the memory that they are decoded from.
    pub(super) fn entries(&self) -> Vec<Entry> {
        let bytes = self.unpack();
        let mut input = Input::new(&bytes);
        let entry = |_| {
            let document = input.entry().map(|value| input.document(&bytes, value));
            let key = std::str::from_utf8(&input.key).expect("keys were written as UTF-8");
            (Arc::from(key), document)
        };
        (0..self.len()).map(entry).collect()
    }

    /// Decodes the entry with a key, without the cost of building the others.
    pub(super) fn find(&self, key: &str) -> Option<Option<Document>> {
        let (bytes, wanted) = (self.unpack(), mark(key));
        let mut input = Input::new(&bytes);
        for mark in &*self.marks {
            let value = input.entry();
            if *mark == wanted && input.key == key.as_bytes() {
                return Some(value.map(|value| input.document(&bytes, value)));
            }
        }
        None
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
        self.marks.contains(&mark(key))
    }
}

fn mark(key: &str) -> u16 {
    crc32fast::hash(key.as_bytes()) as u16
}

/// Writes a number as a varint: seven bits per byte, the lowest first.
fn number(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn text(bytes: &mut Vec<u8>, text: &[u8]) {
    number(bytes, text.len() as u64);
    bytes.extend_from_slice(text);
}

/// Reads what [`Run::write`] wrote.
struct Input<'a> {
    bytes: &'a [u8],
    at: usize,
    /// The key and the revision that were read last.
    key: Vec<u8>,
    revision: Index,
}

impl<'a> Input<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, key: Vec::new(), revision: 0 }
    }

    /// Advances to the next entry, and returns its value unless it is a removal.
    #[inline]
    fn entry(&mut self) -> Option<&'a [u8]> {
        let (shared, rest) = (self.number() as usize, self.text());
        self.key.truncate(shared);
        self.key.extend_from_slice(rest);
        let change = self.number().checked_sub(1)?;
        self.revision = self.revision.wrapping_add((change >> 1) ^ (change & 1).wrapping_neg());
        Some(self.text())
    }

    fn document(&self, owner: &Bytes, value: &[u8]) -> Document {
        Document { revision: self.revision, value: owner.slice_ref(value) }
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
    fn text(&mut self) -> &'a [u8] {
        let length = self.number() as usize;
        self.at += length;
        &self.bytes[self.at - length..self.at]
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
        let (plain, packed) = (Run::write(&entries), Run::pack(&entries));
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
        let run = Run::pack(&entries);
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
            prop_assert_eq!(&Run::write(&entries).entries(), &entries);
            prop_assert_eq!(&Run::pack(&entries).entries(), &entries);
            let run = Run::pack(&entries).decompressed();
            for (key, document) in entries {
                prop_assert_eq!(run.find(&key), Some(document));
                prop_assert_eq!(run.find(&format!("{key}z")), None);
            }
        }
    }
}
