//! The blobs of a backup: read from this node's disk while the backup is written, and kept by the
//! cluster again before the documents that need them are restored.

use std::io::{self, Read, Write};
use std::sync::Arc;

use aws_lc_rs::digest::{Context, SHA256};
use serde_bytes::ByteBuf;

use super::Part;
use super::read::Reader;
use crate::blob_store::{BlobId, BlobStore, finish};
use crate::disk::{self, File};
use crate::frames::FRAME_SIZE;

/// The blobs of a backup in the making, as parts of the file. None is deleted as long as this
/// exists.
pub(super) struct BlobParts {
    store: Arc<BlobStore>,
    ids: Arc<Vec<BlobId>>,
    next: usize,
    open: Option<Open>,
}

/// A blob that is being read.
struct Open {
    id: BlobId,
    file: File,
    left: u64,
    hash: Context,
}

impl BlobParts {
    /// Holds the blobs.
    pub(super) fn new(store: &Arc<BlobStore>, ids: Vec<BlobId>) -> Self {
        Self { store: Arc::clone(store), ids: store.hold(ids), next: 0, open: None }
    }

    pub(super) fn ids(&self) -> &[BlobId] {
        &self.ids
    }

    /// The next part; `None` after the last blob.
    pub(super) fn next(&mut self) -> io::Result<Option<Part>> {
        if let Some(mut open) = self.open.take() {
            if open.left > 0 {
                let piece = open.piece()?;
                self.open = Some(open);
                return Ok(Some(Part::Piece(piece)));
            }
            if finish(open.hash) != open.id {
                // The backup ends here. For the next one it is fetched from another member.
                self.store.report_damage(open.id);
                return Err(disk::damaged(&format!("the blob {}", open.id)));
            }
        }
        let Some(id) = self.ids.get(self.next).copied() else { return Ok(None) };
        self.next += 1;
        let (file, size) = self.store.open(id)?.ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("blob {id} was not found"))
        })?;
        self.open = Some(Open { id, file, left: size, hash: Context::new(&SHA256) });
        Ok(Some(Part::Blob(id, size)))
    }
}

impl Open {
    fn piece(&mut self) -> io::Result<ByteBuf> {
        let mut piece = vec![0; self.left.min(FRAME_SIZE as u64) as usize];
        self.file.read_exact(&mut piece)?;
        self.hash.update(&piece);
        self.left -= piece.len() as u64;
        Ok(ByteBuf::from(piece))
    }
}

/// A blob that was copied from a backup, and is not stored yet.
pub(super) struct Copied {
    pub(super) file: File,
    pub(super) id: BlobId,
    pub(super) size: u64,
}

/// Copies the pieces of a blob from a backup. The reader checks that they are the blob's.
pub(super) fn copy<R: Read>(
    reader: &mut Reader<R>,
    store: &BlobStore,
    id: BlobId,
    size: u64,
) -> io::Result<Copied> {
    let mut file = store.begin()?;
    let mut left = size;
    while left > 0 {
        let Part::Piece(piece) = reader.part().map_err(io::Error::other)? else {
            return Err(disk::damaged("a blob in the backup"));
        };
        file.write_all(&piece)?;
        left = left.saturating_sub(piece.len() as u64);
    }
    Ok(Copied { file, id, size })
}
