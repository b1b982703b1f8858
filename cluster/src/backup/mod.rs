//! Backups: all documents as of one commit and the blobs that they register, in one file. They are
//! made while the cluster is in use, can be verified anywhere, and are restored into a cluster
//! without documents.
//!
//! ```text
//! magic, format        8 bytes
//! header               a frame
//! blobs                for each a frame with its id and size, and frames of 256 KiB with its
//!                      bytes, in the order of ids
//! shared values        for each a frame with the value and the keys of its documents
//! other documents      frames of about 256 KiB, in the order of keys
//! end                  a frame
//! ```
//! Blobs come first because they are kept again before a document that needs them is restored. A
//! backup without blobs has format 1. Shared values come early for the same reason, and need format 3.
//!
//! From release level 4 on, the format is the level that the cluster has recorded, whichever parts
//! the backup has. Earlier releases would misread its documents, and the format makes them reject it.
//!
//! Members, their ids and remembered proposals belong to one cluster and are left out. Restored
//! documents have new revisions.

mod blobs;
mod read;
mod restore;
mod scratch;
mod write;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::Index;
use crate::blob_store::BlobId;
use crate::documents::KeyedDocument;
pub use crate::frames::FrameError;
use crate::frames::{Shared, Stored};
use crate::level::LEVEL;
pub use read::{inspect, verify};
pub use restore::{IsOwn, RestoreError, Restored, Restoring};
pub use scratch::Scratch;
pub use write::{Backup, BackupError};

const MAGIC: &[u8; 4] = b"TPBK";
/// Format of a backup without blobs.
const DOCUMENTS_ONLY: u32 = 1;
/// Format of a backup with blobs.
const WITH_BLOBS: u32 = 2;
/// Format of a backup with shared values. It may have blobs too.
const WITH_SHARED: u32 = 3;
/// The latest format that this release reads.
pub const MAX_FORMAT: u32 = LEVEL;

/// Describes a backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Header {
    /// The id of the cluster that was backed up.
    pub cluster: u128,
    /// The index of the commit as of which the documents were taken.
    pub index: Index,
    /// The number of documents.
    pub documents: u64,
    /// When the backup was made, in seconds since 1970.
    pub made: u64,
    /// The release that made it.
    pub release: String,
}

/// The content of a frame after the header.
#[derive(Serialize, Deserialize)]
enum Part {
    Documents(Vec<Stored>),
    End,
    /// The beginning of a blob, with its size in bytes.
    Blob(BlobId, u64),
    /// The next bytes of the blob that was begun.
    Piece(ByteBuf),
    Shared(Shared),
}

impl Part {
    /// The documents of a part that has some.
    fn into_documents(self) -> Option<Vec<KeyedDocument>> {
        match self {
            Self::Documents(stored) => {
                Some(stored.into_iter().map(Stored::into_document).collect())
            }
            Self::Shared(shared) => Some(shared.into_documents()),
            Self::End | Self::Blob(..) | Self::Piece(_) => None,
        }
    }
}

/// The result of reading a backup to its end and finding it intact.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// The format of the file.
    pub format: u32,
    /// The backup's header.
    pub header: Header,
    /// Size of all keys and values, in bytes.
    pub content: u64,
    /// The number of blobs.
    pub blobs: u64,
    /// Size of all blobs, in bytes.
    pub blob_bytes: u64,
    /// The number of blobs that documents register and that are not in the file. Format 1 has none.
    pub absent_blobs: u64,
    /// Size of the file, in bytes.
    pub bytes: u64,
}

/// What is wrong with a backup.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file is not a backup.
    #[error("the file is not a Turnpike cluster backup")]
    NotABackup,
    /// The backup has a format that this release does not know.
    #[error(
        "the backup has format {0}, but this release reads only formats up \
         to {MAX_FORMAT}; use the release that created the backup"
    )]
    Format(u32),
    /// The number of documents does not match the header.
    #[error("the file is damaged: expected {expected} documents, found {found}")]
    Documents {
        /// How many documents were found.
        found: u64,
        /// How many documents the header says there are.
        expected: u64,
    },
    /// The bytes of a blob do not have its hash.
    #[error("the file is damaged: the content of blob {0} does not match its hash")]
    Blob(BlobId),
    /// A blob is missing that a document registers.
    #[error("the file is damaged: blob {0} is missing or out of order")]
    NoBlob(BlobId),
    /// A frame is damaged.
    #[error(transparent)]
    Frame(#[from] FrameError),
}
