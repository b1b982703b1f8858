//! Blobs: large values that are replicated beside the log, in pieces, on connections that Raft does
//! not use.
//!
//! A blob is identified by the hash of its bytes. It is [kept](Cluster::keep_blob) when a majority
//! of voters has it on disk. Then a document, `cluster/blobs/{id}`, announces it to all members,
//! and those that lack it fetch it from another member. [Forgetting](Cluster::forget_blob) a blob
//! removes the document; every member deletes the bytes after a while.

mod transfer;

use std::fmt;
use std::io::{self, Read};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::blob_store::{BlobError, BlobId};
use crate::cluster::Cluster;
use crate::node::Inner;
use crate::pace;
use crate::read;
use crate::transaction::Transaction;
use crate::view::View;

pub(crate) use transfer::{have, piece, spread};

/// Prefix of the documents that register kept blobs.
const REGISTRY_PREFIX: &str = "cluster/blobs/";
/// Interval between checks for missing and unused blobs.
const TIDY_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for fetching a blob that is registered.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between attempts to fetch it.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// The bytes of a blob, opened for reading.
pub struct Blob {
    file: crate::disk::File,
    size: u64,
}

impl Cluster {
    /// Stores a blob. When this returns, a majority of voters has it on disk, and all other members
    /// will fetch it.
    pub async fn keep_blob(&self, bytes: impl Read + Send + 'static) -> Result<BlobId, BlobError> {
        let inner = Arc::clone(&self.inner);
        let kept = self.inner.run(async move {
            let (id, size) = inner.blobs.write(bytes).await?;
            spread(&inner, id).await?;
            Ok((id, size))
        });
        let (id, size) = kept.await.unwrap_or(Err(BlobError::Stopped))?;
        self.transact(Transaction::new().put(registered(id), size.to_string())).await?;
        Ok(id)
    }

    /// Opens a blob. If this node does not have it yet, it is fetched from another member first.
    pub fn blob(&self, id: BlobId) -> BoxFuture<'_, Result<Blob, BlobError>> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            let opened = self.inner.run(async move {
                if inner.blobs.open(id)?.is_none() {
                    get(&inner, id).await?;
                }
                let (file, size) = inner.blobs.open(id)?.ok_or(BlobError::Unknown(id))?;
                Ok(Blob { file, size })
            });
            opened.await.unwrap_or(Err(BlobError::Stopped))
        })
    }

    /// Removes a blob from all members.
    pub fn forget_blob(&self, id: BlobId) -> BoxFuture<'_, Result<(), BlobError>> {
        Box::pin(async move {
            self.transact(Transaction::new().delete(registered(id))).await?;
            Ok(())
        })
    }

    /// The ids of all registered blobs.
    pub fn blobs(&self) -> Vec<BlobId> {
        all(&self.inner)
    }
}

/// Fetches a blob from any member that has it. For a registered blob this is retried for a while: a
/// node that has just joined may not know the other members yet, and those that have the blob may
/// be unavailable for a moment.
async fn get(inner: &Arc<Inner>, id: BlobId) -> Result<(), BlobError> {
    let deadline = inner.deadline(FETCH_TIMEOUT);
    while let Err(error) = transfer::fetch_from_any(inner, id).await {
        let kept = read::catch_up(inner).await.is_none() || all(inner).contains(&id);
        if !kept || deadline.has_expired() {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

/// Fetches those of some blobs that this node lacks.
pub(crate) async fn complete(inner: &Arc<Inner>, ids: &[BlobId]) -> Result<(), BlobError> {
    for id in inner.blobs.missing(ids)? {
        get(inner, id).await?;
    }
    Ok(())
}

/// The key of the document that registers a blob.
pub(crate) fn registered(id: BlobId) -> String {
    format!("{REGISTRY_PREFIX}{id}")
}

fn all(inner: &Inner) -> Vec<BlobId> {
    all_in(&View { state: &inner.state.read() })
}

/// The ids of all blobs that are registered as of one commit, in order.
pub(crate) fn all_in(view: &View<'_>) -> Vec<BlobId> {
    view.scan(REGISTRY_PREFIX).filter_map(|(key, _)| registration(&key)).collect()
}

/// The blob that a document registers, by the document's key.
pub(crate) fn registration(key: &str) -> Option<BlobId> {
    key.strip_prefix(REGISTRY_PREFIX)?.parse().ok()
}

/// Regularly fetches blobs that this node lacks and deletes those that are no longer registered.
pub(crate) async fn tidy(inner: Weak<Inner>) {
    while let Some(inner) = pace::turn(&inner, TIDY_INTERVAL).await {
        let kept = all(&inner);
        match inner.blobs.tidy(&kept, Instant::now()) {
            Ok(missing) => {
                for id in missing {
                    if let Err(error) = transfer::fetch_from_any(&inner, id).await {
                        tracing::debug!(%id, %error, "a blob is not available yet");
                    }
                }
            }
            Err(error) => tracing::warn!(%error, "can't check for missing and unused blobs"),
        }
    }
}

impl Blob {
    /// Size of the blob, in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }
}

impl Read for Blob {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }
}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Blob({} bytes)", self.size)
    }
}
