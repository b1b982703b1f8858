//! The body of a call: taken out of its chunks, and compared with what its head says of it.

use bytes::Bytes;

use super::errors;
use super::records::Fields;
use super::{MAX_OBJECT, checksums};
use turnpike_control::wire::{Call, Error};
use turnpike_identity::sigv4::{Chunked, hex_sha256};

/// Bytes that have been checked.
pub(super) struct Payload {
    pub(super) bytes: Bytes,
    /// With its quotes.
    pub(super) etag: String,
    pub(super) checksums: Fields,
}

/// Does in another thread what takes as long as a body is.
pub(super) async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|_| Error::internal())?
}

impl Payload {
    /// `has_checksums` says whether those among the headers are the body's.
    pub(super) async fn read(call: &Call, has_checksums: bool) -> Result<Self, Error> {
        let call = call.clone();
        aside(move || {
            let (bytes, mut checksums) = decode(&call)?;
            if bytes.len() > MAX_OBJECT {
                return Err(errors::too_large());
            }
            if has_checksums {
                checksums.extend(checksums::among(call.header_pairs()));
            }
            checksums::verify(&checksums, &bytes)?;
            let md5 = md5::compute(&bytes);
            if let Some(stated) = call.header("content-md5") {
                checksums::compare("Content-MD5", stated, &md5.0)?;
            }
            Ok(Self { bytes, etag: format!("\"{md5:x}\""), checksums })
        })
        .await
    }
}

/// Whether a body is framed in S3's chunks.
pub(super) fn is_chunked(head: &Call) -> bool {
    matches!(
        head.header("x-amz-content-sha256"),
        Some(
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
                | "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
                | "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        )
    )
}

/// The data of a body, and the checksums of its trailers.
fn decode(call: &Call) -> Result<(Bytes, Fields), Error> {
    match call.header("x-amz-content-sha256") {
        _ if is_chunked(call) => join_chunks(call),
        Some(hash) if hash != "UNSIGNED-PAYLOAD" && hash != hex_sha256(&call.body) => {
            Err(Error::told(
                400,
                "XAmzContentSHA256Mismatch",
                "The provided 'x-amz-content-sha256' header does not match what was computed.",
            ))
        }
        _ => Ok((call.body.clone(), Fields::new())),
    }
}

fn join_chunks(call: &Call) -> Result<(Bytes, Fields), Error> {
    let incomplete =
        || Error::told(400, "IncompleteBody", "The request body terminated unexpectedly");
    let Chunked { chunks, trailers } = Chunked::parse(&call.body).ok_or_else(incomplete)?;
    let data = chunks.iter().map(|(data, _)| *data).collect::<Vec<_>>().concat();
    if call.header("x-amz-decoded-content-length").is_some_and(|it| it.parse() != Ok(data.len())) {
        return Err(incomplete());
    }
    let checksums = checksums::among(trailers);
    if call
        .header("x-amz-trailer")
        .is_some_and(|it| !checksums.contains_key(&it.to_ascii_lowercase()))
    {
        return Err(Error::told(
            400,
            "MalformedTrailerError",
            "The request declares a trailer but does not include it.",
        ));
    }
    Ok((data.into(), checksums))
}
