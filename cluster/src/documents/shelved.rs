//! The documents whose values are on the shelf. Their pages hold an empty value instead.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;

use super::Document;
use crate::Index;
use crate::shelf::{Shelf, Slot};

/// Approximate memory of a shelved value, in bytes.
const MEMORY: usize = 256;
/// Maximum number of documents in one [`Equals`]. It bounds the size of their frame in a file.
pub(crate) const MAX_EQUALS: usize = 4096;

/// Several documents with one value.
pub(crate) struct Equals {
    pub(crate) value: Arc<Slot>,
    /// Their keys in order, with their revisions.
    pub(crate) documents: Vec<(Arc<str>, Index)>,
}

/// A document's value and revision.
type Entry = (Arc<Slot>, Index);

/// The slots by key. A clone keeps its values readable.
#[derive(Clone, Default)]
pub(super) struct Shelved {
    shelf: Option<Arc<Shelf>>,
    slots: Arc<HashMap<Arc<str>, Entry>>,
}

impl Shelved {
    pub(super) fn new(shelf: Option<Arc<Shelf>>) -> Self {
        Self { shelf, ..Self::default() }
    }

    /// Follows a write or a removal. If the value belongs on the shelf, it is moved there.
    pub(super) fn set(&mut self, key: &Arc<str>, document: Option<&mut Document>) {
        let slot = self.shelf.as_ref().zip(document).and_then(|(shelf, document)| {
            let slot = shelf.put(key, &document.value)?;
            document.value = Bytes::new();
            Some((slot, document.revision))
        });
        if let Some((slot, revision)) = slot {
            Arc::make_mut(&mut self.slots).insert(Arc::clone(key), (slot, revision));
        } else if self.slots.contains_key(key) {
            Arc::make_mut(&mut self.slots).remove(key);
        }
    }

    /// A document of a page, with its value.
    pub(super) fn restore(&self, key: &str, document: Document) -> Document {
        match document.value.is_empty().then(|| self.slots.get(key)).flatten() {
            Some((slot, _)) => Document { value: slot.read(), ..document },
            None => document,
        }
    }

    /// The groups of documents that share a slot.
    pub(super) fn equals(&self) -> Vec<Equals> {
        let mut all: Vec<_> = self.slots.iter().collect();
        all.sort_unstable_by_key(|(key, (slot, _))| (slot.offset(), *key));
        let groups = all.chunk_by(|(_, (one, _)), (_, (other, _))| Arc::ptr_eq(one, other));
        let mut found = Vec::new();
        for group in groups.flat_map(|group| group.chunks(MAX_EQUALS)) {
            if let [(_, (slot, _)), _, ..] = group {
                let documents = group.iter().map(|(key, (_, at))| (Arc::clone(key), *at)).collect();
                found.push(Equals { value: Arc::clone(slot), documents });
            }
        }
        found
    }

    pub(super) fn memory(&self) -> usize {
        self.slots.len() * MEMORY
    }
}
