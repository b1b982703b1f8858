//! Blobs, for what is too large for a document: each is identified by the SHA-256 of its bytes.

use std::io::Read;

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use turnpike_cluster::{Blob, BlobError, BlobId};

use super::Catalog;

impl Catalog {
    /// Stores a blob; when this returns, a majority of voters has it on disk.
    pub async fn keep_blob(&self, bytes: Bytes) -> Result<BlobId, BlobError> {
        if self.is_fork() {
            let hashing = tokio::task::spawn_blocking(move || hex::encode(digest(&SHA256, &bytes)));
            return hashing.await.ok().and_then(|hash| hash.parse().ok()).ok_or(BlobError::Stopped);
        }
        self.cluster.keep_blob(std::io::Cursor::new(bytes)).await
    }

    /// Opens a blob, fetching it from another node first if this one does not have it.
    pub async fn blob(&self, id: BlobId) -> Result<Blob, BlobError> {
        self.cluster.blob(id).await
    }

    /// Reads a whole blob; fails if it has more than `limit` bytes.
    pub async fn read_blob(&self, id: BlobId, limit: u64) -> Result<Bytes, BlobError> {
        let blob = self.cluster.blob(id).await?;
        if blob.size() > limit {
            return Err(BlobError::TooLarge);
        }
        let reading = tokio::task::spawn_blocking(move || {
            let mut bytes = Vec::new();
            blob.take(limit).read_to_end(&mut bytes).map(|_| bytes)
        });
        let bytes = reading.await.map_err(|_| BlobError::Stopped)??;
        Ok(bytes.into())
    }

    /// Deletes a blob.
    pub async fn forget_blob(&self, id: BlobId) -> Result<(), BlobError> {
        if self.is_fork() { Ok(()) } else { self.cluster.forget_blob(id).await }
    }

    /// The stored blobs.
    pub fn blobs(&self) -> Vec<BlobId> {
        self.cluster.blobs()
    }
}
