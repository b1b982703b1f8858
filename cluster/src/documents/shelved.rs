//! The documents whose values are on the shelf. Their pages hold an empty value instead.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;

use super::Document;
use crate::shelf::{Shelf, Slot};

/// Approximate memory of a shelved value, in bytes.
const MEMORY: usize = 256;

/// The slots by key. A clone keeps its values readable.
#[derive(Clone, Default)]
pub(super) struct Shelved {
    shelf: Option<Arc<Shelf>>,
    slots: Arc<HashMap<Arc<str>, Arc<Slot>>>,
}

impl Shelved {
    pub(super) fn new(shelf: Option<Arc<Shelf>>) -> Self {
        Self { shelf, slots: Arc::default() }
    }

    /// Follows a write or a removal. If the value belongs on the shelf, it is moved there.
    pub(super) fn set(&mut self, key: &Arc<str>, document: Option<&mut Document>) {
        let slot = self.shelf.as_ref().zip(document).and_then(|(shelf, document)| {
            shelf.put(key, &document.value).inspect(|_| document.value = Bytes::new())
        });
        if let Some(slot) = slot {
            Arc::make_mut(&mut self.slots).insert(Arc::clone(key), slot);
        } else if self.slots.contains_key(key) {
            Arc::make_mut(&mut self.slots).remove(key);
        }
    }

    /// A document of a page, with its value.
    pub(super) fn restore(&self, key: &str, document: Document) -> Document {
        match document.value.is_empty().then(|| self.slots.get(key)).flatten() {
            Some(slot) => Document { value: slot.read(), ..document },
            None => document,
        }
    }

    pub(super) fn memory(&self) -> usize {
        self.slots.len() * MEMORY
    }
}
