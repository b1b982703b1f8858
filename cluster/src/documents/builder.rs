//! Building a set of documents that arrive in the order of their keys, as from a disk: each page is
//! packed once.

use std::sync::Arc;

use super::{Documents, KeyedDocument, page};
use crate::shelf::Shelf;

/// Documents under construction.
#[derive(Default)]
pub(crate) struct Builder {
    documents: Documents,
    /// The documents of the next page, and their size in bytes.
    part: Vec<KeyedDocument>,
    bytes: usize,
    /// The last key of the finished pages.
    last: Option<Arc<str>>,
}

impl Builder {
    pub(crate) fn new(shelf: Option<Arc<Shelf>>) -> Self {
        Self { documents: Documents::new(shelf), ..Self::default() }
    }

    /// Adds a document. One that is out of order is accepted, at a higher cost.
    pub(crate) fn push(&mut self, mut found: KeyedDocument) {
        if self.part.last().is_some_and(|(last, _)| *last >= found.0) || self.bytes >= page::SIZE {
            self.close();
        }
        if self.last.as_ref().is_some_and(|last| *last >= found.0) {
            self.documents.insert(&found.0, found.1);
            return;
        }
        self.documents.shelved.set(&found.0, Some(&mut found.1));
        self.bytes += page::size(std::slice::from_ref(&found));
        self.part.push(found);
    }

    /// Returns all documents.
    pub(crate) fn finish(mut self) -> Documents {
        self.close();
        self.documents
    }

    fn close(&mut self) {
        let part = std::mem::take(&mut self.part);
        self.bytes = 0;
        if let Some((first, _)) = part.first() {
            self.documents.len += part.len();
            self.documents.add(Arc::clone(first), &part);
            self.last = part.last().map(|(last, _)| Arc::clone(last));
        }
    }
}
