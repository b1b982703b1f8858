//! Restoring a backup into a cluster without documents, all or nothing.
//!
//! A small backup is restored by one transaction. A larger one, or one with blobs, takes several,
//! protected by a marker document: while that exists, no node accepts another transaction or makes
//! a backup. A majority has the blobs on disk before the first document is restored. An interrupted
//! restore leaves the marker behind. The next restore replaces it, removes what was restored so
//! far, and starts again. Every step has the condition that its own marker is unchanged, so that a
//! restore that was wrongly taken for dead can do no further damage.

use std::collections::BTreeSet;
use std::io::{self, Read, Seek, SeekFrom};
use std::iter::Peekable;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::blobs::{Copied, copy};
use super::read::{Reader, verify};
use super::{Error, FrameError, Part};
use crate::Index;
use crate::blob_store::BlobStore;
use crate::blobs;
use crate::cluster::Cluster;
use crate::disk;
use crate::documents::KeyedDocument;
use crate::level::RECORDED;
use crate::read::ReadError;
use crate::space;
use crate::transaction::{Change, Condition, NoSpace, RESTORE_MARKER, TransactError, Transaction};
use crate::view::View;

/// Prefix of the keys that this crate uses for itself. They are never restored.
const OWN_PREFIX: &str = "cluster/";
/// Approximate size of each of several transactions, in bytes.
const STEP_BYTES: usize = 1024 * 1024;
/// Maximum number of documents in each of several transactions.
const STEP_PARTS: usize = 2048;
/// Maximum size of a backup that is restored by one transaction, in bytes.
const SINGLE_BYTES: usize = 4 * 1024 * 1024;
/// Maximum number of changes with which a backup is restored by one transaction.
const SINGLE_PARTS: usize = 4096;
/// Maximum size of all documents of a backup that is restored, in bytes. Every node stores them
/// all. A shared value counts once.
const MAX_DOCUMENTS: u64 = 16 * 1024 * 1024 * 1024;
/// Maximum number of attempts at the first transaction while the cluster writes its own documents.
const MAX_ATTEMPTS: usize = 20;

/// A restore that is under way, or was interrupted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Restoring {
    /// The cluster that was backed up.
    pub cluster: u128,
    /// The index as of which the backup was made.
    pub index: Index,
    /// The number of documents to restore.
    pub documents: u64,
}

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Restored {
    /// The index of its last commit.
    pub index: Index,
    /// How many documents were restored.
    pub documents: u64,
    /// How many documents were left out because they belong to the cluster that was backed up, or
    /// because this one has them already.
    pub left_out: u64,
}

/// A restore failed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup is damaged. Nothing was changed.
    #[error("the backup can't be restored")]
    Backup(#[from] Error),
    /// The backup's documents are too large. Nothing was changed.
    #[error(
        "the backup contains {0} bytes of documents; the limit for a restore is {MAX_DOCUMENTS} \
         bytes"
    )]
    TooLarge(u64),
    /// The cluster may have members that would misread the backup's documents. Nothing was changed.
    #[error(
        "the backup needs release level {0}, which this cluster has not recorded yet; upgrade and \
         start all members, and then run the restore again"
    )]
    Level(u32),
    /// There is no space on this node's disk for the backup's blobs. Nothing was changed.
    #[error("not enough disk space for the backup's blobs")]
    NoSpace(#[from] NoSpace),
    /// The cluster already holds documents. Nothing was changed.
    #[error(
        "the cluster already holds {documents} documents, including {example}; a restore requires \
         an empty cluster, so start a new cluster with empty data directories"
    )]
    NotEmpty {
        /// How many documents there are.
        documents: u64,
        /// The key of one of them.
        example: String,
    },
    /// Documents were written at the same time by someone else. Nothing was changed.
    #[error(
        "nothing was restored because documents were written while the restore was starting; run \
         it again"
    )]
    Overtaken,
    /// Another restore was started after this one.
    #[error("a newer restore has replaced this one; wait for the newer restore to finish")]
    Replaced,
    /// It can't be determined whether the cluster holds documents. Nothing was changed.
    #[error(
        "nothing was restored because the cluster's contents could not be read; run the restore \
         again when the cluster has a leader"
    )]
    Read(#[from] ReadError),
    /// A transaction failed. [`Cluster::restoring`] tells whether part of the backup was restored.
    #[error(
        "the restore was interrupted; run it again (a partially restored cluster rejects all \
         other changes)"
    )]
    CutShort(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// Tells by its key whether a document belongs to the cluster itself and not to its users. Such
/// documents don't count when the cluster is checked for being empty; they are kept, and those in a
/// backup are not restored.
pub type IsOwn = fn(&str) -> bool;

impl Cluster {
    /// The restore that is under way or was interrupted, as far as this node knows.
    pub fn restoring(&self) -> Option<Restoring> {
        let marker = self.read(|view| view.get(RESTORE_MARKER))?;
        disk::unpack(&marker.value).ok()
    }

    /// Checks whether a backup could be restored now: the cluster must be available and hold no
    /// documents.
    pub fn can_restore(&self, is_own: IsOwn) -> BoxFuture<'_, Result<(), RestoreError>> {
        Box::pin(async move {
            self.fresh().await?;
            self.read(|view| Existing::survey(view, is_own)).map(drop)
        })
    }

    /// Verifies a backup and restores it. Once started, the restore continues even if the returned
    /// future is dropped.
    pub async fn restore<R>(&self, backup: R, is_own: IsOwn) -> Result<Restored, RestoreError>
    where
        R: Read + Seek + Send + 'static,
    {
        self.restore_beside(backup, is_own, is_own).await
    }

    /// As [`Cluster::restore`], for a cluster that may hold the documents which `is_kept` tells:
    /// they stay as they are, and others of the backup come beside them. All that are its own must
    /// be among them.
    pub async fn restore_beside<R>(
        &self,
        backup: R,
        is_own: IsOwn,
        is_kept: IsOwn,
    ) -> Result<Restored, RestoreError>
    where
        R: Read + Seek + Send + 'static,
    {
        let cluster = self.clone();
        let restored =
            self.inner.run(async move { restore(&cluster, backup, is_own, is_kept).await });
        restored.await.unwrap_or_else(|| Err(cut_short(TransactError::Stopped)))
    }
}

fn cut_short(error: impl std::error::Error + Send + Sync + 'static) -> RestoreError {
    RestoreError::CutShort(Box::new(error))
}

async fn restore<R: Read + Seek + Send + 'static>(
    cluster: &Cluster,
    mut backup: R,
    is_own: IsOwn,
    is_kept: IsOwn,
) -> Result<Restored, RestoreError> {
    let verified = work(cluster, move || {
        let rewind = |backup: &mut R| backup.seek(SeekFrom::Start(0)).map_err(FrameError::Read);
        rewind(&mut backup)?;
        let summary = verify(&mut backup)?;
        rewind(&mut backup)?;
        Ok((summary, Source::open(backup, is_own)?))
    });
    let (summary, source) = verified.await?;
    if summary.format >= RECORDED {
        cluster.fresh().await?;
        if cluster.recorded_level() < summary.format {
            return Err(RestoreError::Level(summary.format));
        }
    }
    let size = summary.content.min(summary.bytes - summary.blob_bytes);
    if size > MAX_DOCUMENTS {
        return Err(RestoreError::TooLarge(size));
    }
    space::check_file(&cluster.inner, summary.blob_bytes)?;
    cluster.fresh().await?;
    let existing = cluster.read(|view| Existing::survey(view, is_kept))?;
    let parts = summary.header.documents + existing.left.len() as u64;
    let is_small = summary.content <= SINGLE_BYTES as u64 && parts <= SINGLE_PARTS as u64;
    let (begun, source) = if is_small && summary.blobs == 0 {
        at_once(cluster, existing, source).await?
    } else {
        let header = &summary.header;
        let marker =
            Restoring { cluster: header.cluster, index: header.index, documents: header.documents };
        step_by_step(cluster, existing, &marker, source).await?
    };
    let documents = summary.header.documents - source.left_out;
    Ok(Restored { index: begun, documents, left_out: source.left_out })
}

/// Commits the first transaction, on the condition that the cluster's documents are as surveyed.
/// Nodes write their own documents at any time, such as audit events and the members' records. A
/// conflict with those leads to a new survey and another attempt.
async fn begin(
    cluster: &Cluster,
    existing: &mut Existing,
    changes: impl Fn(&Existing) -> Vec<Change>,
) -> Result<Index, RestoreError> {
    for _ in 0..MAX_ATTEMPTS {
        let conditions = vec![existing.unchanged()];
        match cluster.commit(Transaction { conditions, changes: changes(existing) }).await {
            Ok(committed) => return Ok(committed.index),
            Err(TransactError::Conflict { .. }) => {}
            Err(error) => return Err(cut_short(error)),
        }
        cluster.fresh().await?;
        match cluster.read(|view| Existing::survey(view, existing.is_kept)) {
            Ok(current) if current.left == existing.left => *existing = current,
            Ok(_) | Err(_) => break,
        }
    }
    Err(RestoreError::Overtaken)
}

/// Restores the backup by one transaction.
async fn at_once<R: Read + Send + 'static>(
    cluster: &Cluster,
    mut existing: Existing,
    source: Source<R>,
) -> Result<(Index, Source<R>), RestoreError> {
    let (documents, mut source) = next(cluster, source, SINGLE_BYTES, SINGLE_PARTS).await?;
    let changes = |existing: &Existing| {
        let clearing = existing.left.iter().map(|key| Change::Delete { key: key.clone() });
        clearing.chain(documents.iter().filter(|it| !existing.keeps(it)).cloned()).collect()
    };
    let index = begin(cluster, &mut existing, changes).await?;
    source.left_out += documents.iter().filter(|it| existing.keeps(it)).count() as u64;
    Ok((index, source))
}

/// Restores the backup by as many transactions as it takes.
async fn step_by_step<R: Read + Send + 'static>(
    cluster: &Cluster,
    mut existing: Existing,
    marker: &Restoring,
    mut source: Source<R>,
) -> Result<(Index, Source<R>), RestoreError> {
    let value = disk::pack(marker).map_err(cut_short)?;
    let marking = Transaction::new().put(RESTORE_MARKER, value).changes;
    let begun = begin(cluster, &mut existing, |_| marking.clone()).await?;
    source.kept = existing.kept;
    tracing::info!(documents = marker.documents, index = marker.index, "restoring a backup");
    let left: Vec<_> = existing.left.iter().filter(|key| *key != RESTORE_MARKER).collect();
    for keys in left.chunks(STEP_PARTS) {
        let clearing = keys.iter().map(|key| Change::Delete { key: key.to_string() });
        step(cluster, begun, clearing.collect()).await?;
    }
    source = keep_blobs(cluster, begun, source).await?;
    loop {
        let (changes, rest) =
            next(cluster, source, STEP_BYTES, STEP_PARTS).await.map_err(cut_short)?;
        source = rest;
        if changes.is_empty() {
            break;
        }
        step(cluster, begun, changes).await?;
    }
    let end = step(cluster, begun, vec![Change::Delete { key: RESTORE_MARKER.to_owned() }]).await?;
    tracing::info!(documents = marker.documents, index = marker.index, "restored a backup");
    Ok((end, source))
}

/// Keeps the blobs of the backup, one after the other.
async fn keep_blobs<R: Read + Send + 'static>(
    cluster: &Cluster,
    begun: Index,
    mut source: Source<R>,
) -> Result<Source<R>, RestoreError> {
    let inner = &cluster.inner;
    loop {
        let store = Arc::clone(&inner.blobs);
        let copying = disk::work(&*inner.disk, move || Ok((source.blob(&store)?, source)));
        let (copied, rest) = copying.await.map_err(cut_short)?;
        source = rest;
        let Some(Copied { file, id, size }) = copied else { return Ok(source) };
        inner.blobs.keep(file, id).await.map_err(cut_short)?;
        blobs::spread(inner, id).await.map_err(cut_short)?;
        let registration =
            Change::Put { key: blobs::registered(id), value: size.to_string().into() };
        step(cluster, begun, vec![registration]).await?;
    }
}

/// Commits one of several transactions, if this restore is still the current one.
async fn step(
    cluster: &Cluster,
    begun: Index,
    changes: Vec<Change>,
) -> Result<Index, RestoreError> {
    let conditions = vec![Condition::Revision(RESTORE_MARKER.to_owned(), begun)];
    match cluster.commit(Transaction { conditions, changes }).await {
        Ok(committed) => Ok(committed.index),
        Err(TransactError::Conflict { .. }) => Err(RestoreError::Replaced),
        Err(error) => Err(cut_short(error)),
    }
}

/// Reads the changes of the next transaction.
async fn next<R: Read + Send + 'static>(
    cluster: &Cluster,
    mut source: Source<R>,
    bytes: usize,
    parts: usize,
) -> Result<(Vec<Change>, Source<R>), Error> {
    work(cluster, move || Ok((source.step(bytes, parts)?, source))).await
}

/// Runs blocking reads where they don't delay other tasks.
async fn work<T: Send + 'static>(
    cluster: &Cluster,
    read: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = disk::work(&*cluster.inner.disk, move || Ok(read())).await;
    done.unwrap_or_else(|error| Err(FrameError::Read(error).into()))
}

/// What the cluster holds before a restore.
struct Existing {
    at: Index,
    count: u64,
    /// The keys that an interrupted restore has left, its marker included.
    left: Vec<String>,
    /// The keys of the documents that stay.
    kept: BTreeSet<Arc<str>>,
    is_kept: IsOwn,
}

impl Existing {
    fn survey(view: &View<'_>, is_kept: IsOwn) -> Result<Self, RestoreError> {
        let is_foreign = |key: &Arc<str>| {
            **key == *RESTORE_MARKER || !(is_kept(key) || key.starts_with(OWN_PREFIX))
        };
        let foreign = || view.state.documents().keys().filter(is_foreign);
        let interrupted = view.get(RESTORE_MARKER).is_some();
        if !interrupted && let Some(example) = foreign().next() {
            return Err(RestoreError::NotEmpty {
                documents: foreign().count() as u64,
                example: example.to_string(),
            });
        }
        // No document refers to the blobs that an interrupted restore has kept.
        let keys = view.state.documents().keys();
        let kept = keys.filter(|key| !is_foreign(key) && !key.starts_with(OWN_PREFIX)).collect();
        let blobs = blobs::all_in(view).into_iter().filter(|_| interrupted).map(blobs::registered);
        Ok(Self {
            at: view.index(),
            count: view.count(""),
            left: foreign().map(|key| key.to_string()).chain(blobs).collect(),
            kept,
            is_kept,
        })
    }

    /// Whether a change would replace a document that stays.
    fn keeps(&self, change: &Change) -> bool {
        matches!(change, Change::Put { key, .. } if self.kept.contains(key.as_str()))
    }

    /// The condition that nothing has changed since.
    fn unchanged(&self) -> Condition {
        Condition::Unchanged { prefix: String::new(), at: self.at, count: self.count }
    }
}

/// A verified backup, read one transaction's changes at a time.
struct Source<R> {
    reader: Reader<R>,
    group: Peekable<std::vec::IntoIter<KeyedDocument>>,
    is_own: IsOwn,
    /// The keys of documents that the cluster has already, and keeps.
    kept: BTreeSet<Arc<str>>,
    left_out: u64,
}

impl<R: Read> Source<R> {
    fn open(backup: R, is_own: IsOwn) -> Result<Self, Error> {
        Ok(Self {
            reader: Reader::open(backup)?,
            group: Vec::new().into_iter().peekable(),
            is_own,
            kept: BTreeSet::new(),
            left_out: 0,
        })
    }

    /// Copies the next blob to a new file; `None` when the documents begin.
    fn blob(&mut self, store: &BlobStore) -> io::Result<Option<Copied>> {
        match self.reader.part().map_err(io::Error::other)? {
            Part::Blob(id, size) => copy(&mut self.reader, store, id, size).map(Some),
            part @ (Part::Documents(_) | Part::Shared(_) | Part::Piece(_) | Part::End) => {
                self.group = part.into_documents().unwrap_or_default().into_iter().peekable();
                Ok(None)
            }
        }
    }

    /// The next changes, up to `bytes` and `parts`, or a single document that is larger; empty at
    /// the end.
    fn step(&mut self, bytes: usize, parts: usize) -> Result<Vec<Change>, Error> {
        let (mut changes, mut size) = (Vec::new(), 0);
        while changes.len() < parts {
            let Some((key, document)) = self.group.peek() else {
                let Some(group) = self.reader.group()? else { break };
                self.group = group.into_iter().peekable();
                continue;
            };
            let added = key.len() + document.value.len();
            if !changes.is_empty() && size + added > bytes {
                break;
            }
            let Some((key, document)) = self.group.next() else { break };
            if self.reader.has_blobs() && blobs::registration(&key).is_some() {
                // It was restored with its blob.
                continue;
            }
            if (self.is_own)(&key) || key.starts_with(OWN_PREFIX) || self.kept.contains(&key) {
                self.left_out += 1;
                continue;
            }
            size += added;
            changes.push(Change::Put { key: key.to_string(), value: document.value.into() });
        }
        Ok(changes)
    }
}
