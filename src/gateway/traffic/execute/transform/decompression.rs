//! Decompresses request bodies before anything reads them, and the responses that mappings read.
//!
//! Source: "Payload compression for REST APIs" in the developer guide
//! (docs/internals/aws/requests.md#compression).

use std::io::{self, Write};

use bytes::Bytes;
use flate2::write::{MultiGzDecoder, ZlibDecoder};
use http::StatusCode;

use crate::authorizer::{hash, is_signed};
use crate::execute::failures::broken;
use crate::execute::memory::{BodyMemory, exhausted, grow, reserve};
use crate::execute::state::Located;
use crate::message::Refusal;
use turnpike_http::memory::Charge;
use turnpike_http::{Body, BodyError, Known};

/// Length of the pieces in which a body is decompressed, in bytes.
const PACKED_PIECE: usize = 256;
/// Number of decompressed or consumed bytes after which other requests run.
const UNPACKED_PER_TURN: usize = 64 * 1024;
/// The memory of a decoder, in bytes.
const DECODER: usize = 96 * 1024;
/// The most bytes that one compressed byte can stand for.
const MAX_RATIO: usize = 1032;

/// A content coding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coding {
    Gzip,
    Deflate,
}

impl Coding {
    fn named(name: &str) -> Option<Self> {
        match name.trim() {
            name if name.eq_ignore_ascii_case("gzip") => Some(Self::Gzip),
            name if name.eq_ignore_ascii_case("deflate") => Some(Self::Deflate),
            _ => None,
        }
    }
}

/// Decompresses a request's body, whether or not its API compresses responses. `limit` is the
/// maximum length of the result.
pub(crate) async fn inflate(
    located: &mut Located,
    memory: &BodyMemory,
    limit: u64,
) -> Result<(), Refusal> {
    let coding = match located.request.headers.last_text(Known::ContentEncoding).map(str::trim) {
        None | Some("") => return Ok(()),
        Some(name) if name.eq_ignore_ascii_case("identity") => return Ok(()),
        // HTTP APIs pass bodies on as they are.
        Some(_) if located.stage.base.http.is_some() => return Ok(()),
        // A web ACL has already needed the body.
        Some(_) if located.request.is_inflated => return Ok(()),
        Some(name) => Coding::named(name),
    };
    let body = located.request.take_body();
    let body = memory.whole(&located.request, body, limit, Refusal::body).await?;
    if body.is_empty() {
        return Ok(());
    }
    let coding = coding.ok_or_else(Refusal::unsupported_media)?;
    if is_signed(&located.request) {
        located.request.packed_hash = Some(Box::pin(hash(&body)).await);
    }
    let charge = memory.charge(&located.request);
    let body = Box::pin(Decoder::decompress((coding, limit), body, charge)).await?;
    located.request.is_inflated = true;
    located.request.body = if body.is_empty() { Body::Empty } else { Body::Whole(body) };
    Ok(())
}

/// Decompresses a backend's response that mappings would read as text. Returns `None` if the body
/// is not in a supported coding.
pub(crate) async fn inflate_response(
    body: &Bytes,
    coding: &str,
    charge: Charge,
    limit: u64,
) -> Result<Option<Bytes>, Refusal> {
    let Some(coding) = Coding::named(coding).filter(|_| !body.is_empty()) else { return Ok(None) };
    match Box::pin(Decoder::decompress((coding, limit), body.clone(), charge)).await {
        Ok(plain) => Ok(Some(plain)),
        Err(refusal) => match refusal.status {
            StatusCode::UNSUPPORTED_MEDIA_TYPE => Ok(None),
            StatusCode::PAYLOAD_TOO_LARGE => Err(broken(BodyError::TooLong { limit })),
            _ => Err(refusal),
        },
    }
}

/// A buffer with a maximum length.
struct Taken {
    bytes: Vec<u8>,
    limit: u64,
    is_over: bool,
}

impl Write for Taken {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if (self.bytes.len() + bytes.len()) as u64 > self.limit {
            self.is_over = true;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let total = self.bytes.len() + bytes.len();
        reserve(&mut self.bytes, total);
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decompresses a body piece by piece. Stops as soon as the result exceeds the limit, so that a
/// small body can't fill the memory.
enum Decoder {
    Gzip(MultiGzDecoder<Taken>),
    Deflate(ZlibDecoder<Taken>),
}

impl Decoder {
    /// A decoder for a body whose result has at most `limit` bytes.
    fn new(coding: Coding, limit: u64) -> Self {
        let taken = Taken { bytes: Vec::new(), limit, is_over: false };
        match coding {
            Coding::Gzip => Self::Gzip(MultiGzDecoder::new(taken)),
            Coding::Deflate => Self::Deflate(ZlibDecoder::new(taken)),
        }
    }

    /// Decompresses a body, and charges the result before it grows.
    async fn decompress(
        (coding, limit): (Coding, u64),
        body: Bytes,
        mut charge: Charge,
    ) -> Result<Bytes, Refusal> {
        let ahead = DECODER + UNPACKED_PER_TURN + body.len().min(PACKED_PIECE) * MAX_RATIO;
        grow(&mut charge, ahead).await?;
        // The packed body stays charged meanwhile, and both together may exceed a small budget.
        let (mut decoder, packed, mut paused_at) = (Self::new(coding, limit), body.len(), 0);
        for (index, piece) in body.chunks(PACKED_PIECE).enumerate() {
            decoder.write(piece)?;
            let length = decoder.taken().bytes.len();
            let work = length + index * PACKED_PIECE;
            if work - paused_at >= UNPACKED_PER_TURN {
                grow(&mut charge, length.saturating_sub(packed) + ahead).await?;
                tokio::task::yield_now().await;
                paused_at = work;
            }
        }
        drop(body);
        let unpacked = decoder.finish()?;
        match charge.grow_to(unpacked.len()).await {
            true => Ok(charge.attach(unpacked)),
            false => Err(exhausted()),
        }
    }

    /// Decompresses the next piece.
    fn write(&mut self, piece: &[u8]) -> Result<(), Refusal> {
        let written = match self {
            Self::Gzip(decoder) => decoder.write_all(piece),
            Self::Deflate(decoder) => decoder.write_all(piece),
        };
        written.map_err(|_| self.refusal())
    }

    /// The whole result. Fails if the body broke off.
    fn finish(mut self) -> Result<Bytes, Refusal> {
        let finished = match &mut self {
            Self::Gzip(decoder) => decoder.try_finish(),
            Self::Deflate(decoder) => decoder.try_finish(),
        };
        finished.map_err(|_| self.refusal())?;
        Ok(Bytes::from(std::mem::take(&mut self.taken().bytes)))
    }

    fn taken(&mut self) -> &mut Taken {
        match self {
            Self::Gzip(decoder) => decoder.get_mut(),
            Self::Deflate(decoder) => decoder.get_mut(),
        }
    }

    fn refusal(&mut self) -> Refusal {
        let Taken { limit, is_over, .. } = self.taken();
        if *is_over { Refusal::too_large(*limit) } else { Refusal::unsupported_media() }
    }
}

/// Decompresses up to `limit` bytes of a body that may be truncated, and reports whether the result
/// is complete. Returns `None` if the coding is not supported or the body is not in that coding.
pub(crate) fn inflate_start(body: &[u8], coding: &str, limit: usize) -> Option<(Bytes, bool)> {
    let mut decoder = Decoder::new(Coding::named(coding)?, limit as u64);
    let written = decoder.write(body);
    let finished = match &mut decoder {
        Decoder::Gzip(decoder) => decoder.try_finish(),
        Decoder::Deflate(decoder) => decoder.try_finish(),
    };
    let is_complete = written.is_ok() && finished.is_ok();
    let start = std::mem::take(&mut decoder.taken().bytes);
    (is_complete || !start.is_empty()).then(|| (start.into(), is_complete))
}

/// Decompresses a body at once.
#[cfg(test)]
pub(crate) fn inflated(body: &[u8], coding: Coding, limit: u64) -> Result<Bytes, Refusal> {
    let mut decoder = Decoder::new(coding, limit);
    decoder.write(body)?;
    decoder.finish()
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::write::{GzEncoder, ZlibEncoder};

    use super::*;

    fn deflated(body: &[u8], coding: Coding) -> Vec<u8> {
        let (mut out, level) = (Vec::new(), Compression::default());
        let written = match coding {
            Coding::Gzip => GzEncoder::new(&mut out, level).write_all(body),
            Coding::Deflate => ZlibEncoder::new(&mut out, level).write_all(body),
        };
        written.map(|()| out).expect("compressed")
    }

    #[test]
    fn what_is_deflated_is_inflated_again() {
        let status = |body: &[u8], coding, limit| {
            inflated(body, coding, limit).err().map(|it| it.status.as_u16())
        };
        for coding in [Coding::Gzip, Coding::Deflate] {
            let body = Bytes::from("text ".repeat(1000));
            let short = deflated(&body, coding);
            assert_eq!(inflated(&short, coding, 5000).ok().as_ref(), Some(&body));
            assert_eq!(status(&short, coding, 4999), Some(413));
            assert_eq!(status(&short[..short.len() - 9], coding, 5000), Some(415));
            assert_eq!(status(b"none", coding, 5000), Some(415));
        }
        let members = [&b"one "[..], b"two"].map(|part| deflated(part, Coding::Gzip));
        let whole = inflated(&members.concat(), Coding::Gzip, 7);
        assert_eq!(whole.ok().as_deref(), Some(&b"one two"[..]));
    }
}
