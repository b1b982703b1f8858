//! Making a backup: a snapshot of the documents is taken at one moment and serialized in pieces
//! while commits go on. Blobs are read from this node's disk.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::blobs::BlobParts;
use super::{DOCUMENTS_ONLY, Header, MAGIC, Part, WITH_BLOBS, WITH_SHARED};
use crate::blob_store::BlobError;
use crate::blobs;
use crate::cluster::Cluster;
use crate::documents::{Equals, Listing};
use crate::frames::{self, Shared};
use crate::level::{Level, RECORDED, SHARED_VALUES};
use crate::member_records::MEMBER_RECORDS;
use crate::read::ReadError;
use crate::transaction::RESTORE_MARKER;

/// A backup in the making. It yields the bytes of the file, in pieces of about 256 KiB or one large
/// document.
///
/// It holds the documents as they were. Those that have not changed since are shared with the
/// node's own copy. The blobs that they register are kept on this node's disk.
pub struct Backup {
    header: Header,
    /// The release level that the cluster had recorded as of the documents.
    level: Level,
    blobs: Option<BlobParts>,
    equals: Vec<Equals>,
    documents: Listing,
    next: Next,
}

/// The next part of the file.
enum Next {
    Header,
    Parts,
    Nothing,
}

/// A backup can't be made.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The latest commit can't be determined.
    #[error("failed to create a backup")]
    Read(#[from] ReadError),
    /// A backup is being restored, so the documents are incomplete.
    #[error(
        "a restore is in progress or was interrupted; finish the restore before you create a \
         backup"
    )]
    Restoring,
    /// A blob that a document registers is on no member that answers.
    #[error("failed to create a complete backup")]
    Blob(#[from] BlobError),
}

impl Cluster {
    /// Makes a backup of everything that was committed before this call, on any node. `made` is the
    /// current time, in seconds since 1970.
    ///
    /// The backup uses only formats whose release level the cluster has recorded, so that it stays
    /// usable for a downgrade.
    pub fn backup(&self, made: u64) -> BoxFuture<'_, Result<Backup, BackupError>> {
        self.backup_with(made, Vec::new())
    }

    /// Makes a backup like [`Cluster::backup`], in which some documents have other values. A value
    /// for a document that does not exist is left out.
    pub fn backup_with(
        &self,
        made: u64,
        values: Vec<(String, Vec<u8>)>,
    ) -> BoxFuture<'_, Result<Backup, BackupError>> {
        Box::pin(async move {
            self.fresh().await?;
            let cluster = self.cluster();
            let (header, level, mut documents, ids) = self.read(|view| {
                if view.get(RESTORE_MARKER).is_some() {
                    return Err(BackupError::Restoring);
                }
                // Documents are shared, not copied, so that the lock is held briefly.
                let mut documents = view.state.documents().fork();
                for (key, _) in view.scan(MEMBER_RECORDS) {
                    documents.remove(&key);
                }
                let header = Header {
                    cluster,
                    index: view.index(),
                    documents: documents.len() as u64,
                    made,
                    release: env!("CARGO_PKG_VERSION").to_owned(),
                };
                Ok((header, view.state.level(), documents, blobs::all_in(view)))
            })?;
            for (key, value) in values {
                if let Some(mut document) = documents.get(&key) {
                    document.value = value.into();
                    documents.insert(&key.into(), document);
                }
            }
            let backup = Backup { level, ..Backup::new(header, documents.freeze()) };
            let mut backup = backup.with_blobs(BlobParts::new(&self.inner.blobs, ids.clone()));
            if level >= SHARED_VALUES {
                backup = backup.with_shared_values();
            }
            let inner = Arc::clone(&self.inner);
            let complete = self.inner.run(async move { blobs::complete(&inner, &ids).await });
            complete.await.unwrap_or(Err(BlobError::Stopped))?;
            Ok(backup)
        })
    }
}

impl Backup {
    pub(super) fn new(header: Header, documents: Listing) -> Self {
        Self { header, level: 0, blobs: None, equals: Vec::new(), documents, next: Next::Header }
    }

    /// Adds the blobs that the documents register.
    pub(super) fn with_blobs(self, blobs: BlobParts) -> Self {
        Self { blobs: Some(blobs).filter(|blobs| !blobs.ids().is_empty()), ..self }
    }

    /// Stores equal values once.
    pub(super) fn with_shared_values(mut self) -> Self {
        self.equals = self.documents.take_equals();
        self
    }

    /// The backup's header.
    pub fn header(&self) -> &Header {
        &self.header
    }
}

impl Backup {
    /// The earliest format that can hold the parts, and that only releases read which understand the
    /// documents.
    fn format(&self) -> u32 {
        if self.level >= RECORDED {
            self.level
        } else if !self.equals.is_empty() {
            WITH_SHARED
        } else if self.blobs.is_some() {
            WITH_BLOBS
        } else {
            DOCUMENTS_ONLY
        }
    }

    /// The next part after the header.
    fn part(&mut self) -> io::Result<Part> {
        if let Some(blobs) = &mut self.blobs
            && let Some(part) = blobs.next()?
        {
            return Ok(part);
        }
        if let Some(group) = self.equals.pop() {
            return Ok(Part::Shared(Shared::read(group)));
        }
        if self.documents.len() > 0 {
            return Ok(Part::Documents(frames::group(&mut self.documents)));
        }
        self.next = Next::Nothing;
        Ok(Part::End)
    }
}

impl Iterator for Backup {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut bytes = Vec::new();
        let written = match self.next {
            Next::Header => {
                self.next = Next::Parts;
                bytes.extend_from_slice(MAGIC);
                bytes.extend_from_slice(&self.format().to_le_bytes());
                frames::write(&mut bytes, &self.header)
            }
            Next::Parts => self.part().and_then(|part| frames::write(&mut bytes, &part)),
            Next::Nothing => return None,
        };
        if written.is_err() {
            self.next = Next::Nothing;
        }
        Some(written.map(|()| bytes))
    }
}
