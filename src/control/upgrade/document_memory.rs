//! Estimates the memory that a node needs for documents, without holding them.

use turnpike_catalog::keys;

/// Size of the neighboring documents that a node compresses together, in bytes.
const PAGE: usize = 12 << 10;
/// Memory for the revision, the lengths and the hash of a document, in bytes.
const PER_DOCUMENT: usize = 8;
/// Memory for a document whose value stays on disk, in bytes.
const PER_DOCUMENT_ON_DISK: usize = 256;

/// The estimate for the documents that were added in the order of their keys.
#[derive(Default)]
pub(crate) struct DocumentMemory {
    bytes: usize,
    page: Vec<u8>,
}

impl DocumentMemory {
    pub(crate) fn add(&mut self, key: &str, value: &[u8]) {
        if keys::is_kept_on_disk(key) {
            self.bytes += PER_DOCUMENT_ON_DISK;
            return;
        }
        self.bytes += PER_DOCUMENT;
        self.page.extend_from_slice(key.as_bytes());
        self.page.extend_from_slice(value);
        if self.page.len() >= PAGE {
            self.bytes = self.total();
            self.page.clear();
        }
    }

    /// The estimate, in bytes.
    pub(crate) fn total(&self) -> usize {
        let packed = lz4::block::compress(&self.page, None, false);
        self.bytes + packed.map_or(self.page.len(), |packed| packed.len())
    }
}
