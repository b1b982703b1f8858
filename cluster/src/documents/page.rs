//! A page: neighbouring documents, most of them packed.
//!
//! Writes go into a small run beside the packed one, and the two are merged when enough has been
//! written: repacking a page for each document would cost more than everything else.

use std::sync::Arc;

use super::run::Run;
use super::{Document, KeyedDocument};
use crate::Index;

/// Target size of a page, in bytes of keys and values. Larger pages compress better, and take
/// longer to unpack for one document.
pub(super) const SIZE: usize = 16 * 1024;
/// Size of the unpacked run at which it is merged, in bytes.
const MAX_UNPACKED: usize = SIZE / 8;

/// Neighbouring documents.
#[derive(Clone, Default)]
pub(super) struct Page {
    /// Identifies the packed documents in the cache. It is never used for another page.
    pub(super) number: u64,
    packed: Run,
    /// Documents written and removed since the page was packed.
    fresh: Run,
    len: usize,
}

impl Page {
    /// Packs documents into a page.
    pub(super) fn pack(number: u64, documents: &[KeyedDocument]) -> Self {
        let packed = Run::write(documents.iter().map(|(key, document)| (&**key, Some(document))));
        Self { number, packed: packed.pack(), fresh: Run::default(), len: documents.len() }
    }

    /// The number of documents.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Approximate size of keys and values, in bytes.
    pub(super) fn size(&self) -> usize {
        self.packed.size() + self.fresh.size()
    }

    /// Approximate memory, in bytes.
    pub(super) fn memory(&self) -> usize {
        self.packed.memory() + self.fresh.memory()
    }

    /// Whether the value of one of its documents may match. `false` is certain.
    pub(super) fn may_match(&self, buffer: &mut Vec<u8>, matches: &dyn Fn(&[u8]) -> bool) -> bool {
        matches(self.fresh.bytes(buffer)) || matches(self.packed.bytes(buffer))
    }

    /// Whether certainly none of its documents was written after `than`.
    pub(super) fn is_older(&self, than: Index) -> bool {
        self.packed.newest() <= than && self.fresh.newest() <= than
    }

    /// Whether enough was written for the page to be repacked.
    pub(super) fn is_due(&self) -> bool {
        // Removed keys are small, but they hide packed documents.
        self.fresh.size() >= MAX_UNPACKED || self.fresh.len() >= self.packed.len() / 2 + 16
    }

    /// The document with a key. `find` looks it up in the packed run.
    pub(super) fn get(
        &self,
        key: &str,
        find: impl FnOnce(&Run) -> Option<Document>,
    ) -> Option<Document> {
        if let Some(found) = self.fresh.find(key) {
            return found;
        }
        self.packed.may_have(key).then(|| find(&self.packed))?
    }

    /// Writes or removes a document. `existed` tells whether it is in the page.
    pub(super) fn set(&mut self, key: &Arc<str>, document: Option<Document>, existed: bool) {
        self.len = self.len + usize::from(document.is_some()) - usize::from(existed);
        // A removal needs an entry only if it has to hide a packed document.
        let keeps_removal = document.is_none() && self.packed.may_have(key);
        self.fresh = self.fresh.with(key, document.as_ref(), keeps_removal);
    }

    /// The packed documents, in the order of keys.
    pub(super) fn packed(&self) -> Arc<[KeyedDocument]> {
        self.packed
            .entries()
            .into_iter()
            .filter_map(|(key, document)| Some((key, document?)))
            .collect()
    }

    /// All documents, in the order of keys. `unpacked` returns the packed ones.
    pub(super) fn all(
        &self,
        unpacked: impl FnOnce(&Self) -> Arc<[KeyedDocument]>,
    ) -> Arc<[KeyedDocument]> {
        let packed = if self.packed.len() == 0 { Arc::default() } else { unpacked(self) };
        if self.fresh.len() == 0 {
            return packed;
        }
        let mut all = Vec::with_capacity(self.len);
        let mut packed = packed.iter().peekable();
        for (key, document) in self.fresh.entries() {
            while let Some(before) = packed.next_if(|(packed, _)| *packed < key) {
                all.push(before.clone());
            }
            packed.next_if(|(packed, _)| *packed == key);
            all.extend(document.map(|document| (key, document)));
        }
        all.extend(packed.cloned());
        all.into()
    }
}

/// Size of keys and values, in bytes.
pub(super) fn size(documents: &[KeyedDocument]) -> usize {
    documents.iter().map(|(key, document)| key.len() + document.value.len()).sum()
}

/// Splits documents into parts of about a page's size. A document that is larger is alone in one.
pub(super) fn divide(documents: &[KeyedDocument]) -> Vec<&[KeyedDocument]> {
    let mut left = size(documents);
    let mut wanted = share(left);
    let (mut parts, mut begin, mut bytes) = (Vec::new(), 0, 0);
    for (at, found) in documents.iter().enumerate() {
        let next = size(std::slice::from_ref(found));
        let is_large = next >= SIZE || (at == begin + 1 && bytes >= SIZE);
        if at > begin && (bytes >= wanted || is_large) {
            parts.push(&documents[begin..at]);
            left -= bytes;
            (begin, bytes, wanted) = (at, 0, share(left));
        }
        bytes += next;
    }
    if begin < documents.len() {
        parts.push(&documents[begin..]);
    }
    parts
}

/// The size of each part when this many bytes are split evenly.
fn share(bytes: usize) -> usize {
    bytes.div_ceil(((bytes + SIZE / 2) / SIZE).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_about_as_large_as_a_page() {
        let documents = |sizes: &[usize]| -> Vec<KeyedDocument> {
            let found = |(number, size): (usize, &usize)| {
                (
                    Arc::from(format!("{number:04}")),
                    Document { revision: 1, value: vec![0; *size].into() },
                )
            };
            sizes.iter().enumerate().map(found).collect()
        };
        for (sizes, expected) in [
            (vec![], vec![]),
            (vec![100; 10], vec![10]),
            (vec![1020; 16], vec![16]),
            (vec![1020; 23], vec![23]),
            (vec![1020; 24], vec![12, 12]),
            (vec![1020; 64], vec![16, 16, 16, 16]),
            (vec![10, 10 * SIZE, 10, 10], vec![1, 1, 2]),
            (vec![10 * SIZE; 2], vec![1, 1]),
        ] {
            let documents = documents(&sizes);
            let parts: Vec<usize> = divide(&documents).iter().map(|part| part.len()).collect();
            assert_eq!(parts, expected);
        }
    }
}
