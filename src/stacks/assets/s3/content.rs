//! The blobs of objects and parts: keeping, reading and letting go.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::ops::Range;

use bytes::Bytes;
use turnpike_cluster::{Blob, BlobError};
use uuid::Uuid;

use super::Target;
use super::payload::{Payload, aside};
use super::records::Content;
use crate::blobs;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{BodyStream, Error};
use turnpike_model::function::FunctionName;

/// Size of the pieces in which a download is read, in bytes.
const PIECE: u64 = 256 * 1024;

/// An edit, with the contents that it removes.
#[derive(Default)]
pub(super) struct Change {
    pub(super) edit: Edit,
    pub(super) removed: Vec<Content>,
}

impl Change {
    pub(super) fn and(mut self, edit: Edit, removed: impl IntoIterator<Item = Content>) -> Self {
        self.removed.extend(removed);
        Self { edit: self.edit.and(edit), ..self }
    }
}

fn unavailable(error: impl Into<BlobError>) -> Error {
    let error = error.into();
    tracing::error!(?error, "failed to store or read the content of an object");
    Error::unavailable(format!("Unable to store or read the object's content: {error}."))
}

impl Target<'_> {
    /// Stores bytes, which [`Target::commit`] must be given next.
    pub(super) async fn keep(&self, payload: &Payload) -> Result<Content, Error> {
        let blob =
            self.control.catalog.keep_blob(payload.bytes.clone()).await.map_err(unavailable)?;
        Ok(Content {
            blob: blob.to_string(),
            claim: Uuid::new_v4().to_string(),
            size: payload.bytes.len() as u64,
            etag: payload.etag.clone(),
            checksums: payload.checksums.clone(),
            modified: self.control.clock.seconds(),
        })
    }

    /// Commits a change together with who uses which blob, and lets go of those without users.
    pub(super) async fn commit(
        &self,
        change: Change,
        added: Option<&Content>,
    ) -> Result<(), Error> {
        let (catalog, Change { edit, removed }) = (&self.control.catalog, change);
        let claim = |content: &Content| keys::blob_claim(&content.blob, &content.claim);
        let mut edit = removed.iter().fold(edit, |edit, content| edit.discard(&claim(content)));
        if let Some(content) = added {
            let user = format!("s3://{}/{}", self.address.bucket, self.address.key);
            edit = edit.put(&claim(content), &FunctionName::new(user.as_str()));
        }
        let result = catalog.commit(edit).await;
        // A commit whose outcome is unknown may still arrive, and need its blob.
        if !matches!(result, Err(turnpike_catalog::Error::Unknown(_))) {
            let touched: BTreeSet<_> = removed.iter().chain(added).map(|it| &it.blob).collect();
            for blob in touched {
                blobs::settle(catalog, blob, unavailable).await?;
            }
        }
        Ok(result.map(drop)?)
    }

    /// Reads a range, which must lie within the content.
    pub(super) async fn read(&self, content: &Content, range: Range<u64>) -> Result<Bytes, Error> {
        let mut blob = self.open(content, range.clone()).await?;
        aside(move || {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            blob.read_exact(&mut bytes).map_err(unavailable)?;
            Ok(bytes.into())
        })
        .await
    }

    /// A range of the content as a stream, so that a slow client holds little memory. After a read
    /// error the stream ends early, which the client notices by the response's length.
    pub(super) async fn stream(
        &self,
        content: &Content,
        range: Range<u64>,
    ) -> Result<BodyStream, Error> {
        let next = |mut blob: io::Take<Blob>| async move {
            let read = aside(move || {
                let mut piece = Vec::new();
                blob.by_ref().take(PIECE).read_to_end(&mut piece).map_err(unavailable)?;
                Ok((!piece.is_empty()).then(|| (Ok(piece.into()), blob)))
            });
            read.await.ok()?
        };
        let blob = self.open(content, range).await?;
        Ok(BodyStream(Box::pin(futures_util::stream::unfold(blob, next))))
    }

    async fn open(&self, content: &Content, range: Range<u64>) -> Result<io::Take<Blob>, Error> {
        let id = content.blob.parse().map_err(|_| Error::internal())?;
        let mut blob = self.control.catalog.blob(id).await.map_err(unavailable)?;
        aside(move || {
            io::copy(&mut blob.by_ref().take(range.start), &mut io::sink()).map_err(unavailable)?;
            Ok(blob.take(range.end - range.start))
        })
        .await
    }
}
