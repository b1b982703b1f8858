//! Bodies of requests and responses, in memory or streamed.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt, stream};

/// A stream of body bytes. Only the worker that owns the connection reads it.
pub type ByteStream = Pin<Box<dyn Stream<Item = Result<Bytes, BodyError>>>>;

/// Maximum length of a body that does not count as large, in bytes. Most are shorter.
pub const MAX_UNCOUNTED: usize = 64 * 1024;

/// The rate at which an upload may go on for any time, in bytes per second.
const MIN_RATE: u32 = 1024;

/// The time that this many bytes of a body add to their sender's time limit.
pub fn time_earned(bytes: usize) -> Duration {
    Duration::from_secs(bytes as u64) / MIN_RATE
}

/// Why a body could not be read to its end.
#[derive(Clone, Debug, thiserror::Error)]
pub enum BodyError {
    /// The body exceeds the limit.
    #[error("the body is longer than {limit} bytes")]
    TooLong {
        /// The maximum length, in bytes.
        limit: u64,
    },
    /// The sender sent nothing until the timeout.
    #[error("the sender stopped sending")]
    Stalled,
    /// The node has no room for the next piece.
    #[error(
        "the memory limit for callers (--callers-mib), or the caller's share of it, has been reached"
    )]
    NoMemory,
    /// The connection broke, or the framing is malformed.
    #[error("the body is incomplete: {0}")]
    Broken(String),
}

impl BodyError {
    /// A body is longer or shorter than it was announced.
    pub(crate) fn other_length() -> Self {
        Self::Broken("its size differs from the declared length".to_owned())
    }
}

/// Writes the field by which HTTP/1.1 finds the end of a body of this length.
#[inline]
pub(crate) fn write_framing(out: &mut Vec<u8>, length: Option<u64>) {
    let Some(length) = length else {
        return out.extend_from_slice(b"Transfer-Encoding: chunked\r\n");
    };
    out.extend_from_slice(b"Content-Length: ");
    out.extend_from_slice(itoa::Buffer::new().format(length).as_bytes());
    out.extend_from_slice(b"\r\n");
}

/// The body of a request or a reply.
pub enum Body {
    /// No body.
    Empty,
    /// A body in memory.
    Whole(Bytes),
    /// A body that is still arriving.
    Stream {
        /// Length in bytes, if it is known.
        length: Option<u64>,
        /// The bytes.
        bytes: ByteStream,
    },
}

impl Body {
    /// A body that was made in this process. A long one is a stream like those that arrive, so that
    /// memory is reserved for it where it is read whole.
    pub fn made(bytes: Bytes) -> Self {
        if bytes.len() <= MAX_UNCOUNTED {
            return Self::Whole(bytes);
        }
        let length = Some(bytes.len() as u64);
        Self::Stream { length, bytes: Box::pin(stream::once(async { Ok(bytes) })) }
    }

    /// Its length in bytes, if that is known.
    #[inline]
    pub fn length(&self) -> Option<u64> {
        match self {
            Self::Empty => Some(0),
            Self::Whole(bytes) => Some(bytes.len() as u64),
            Self::Stream { length, .. } => *length,
        }
    }

    /// Limits the body to `limit` bytes. Fails at once if its length is known to be greater; a
    /// stream of unknown length fails when it exceeds the limit.
    #[inline]
    pub fn bound(&mut self, limit: u64) -> Result<(), BodyError> {
        if let Self::Stream { length: None, bytes } = self {
            let inner = std::mem::replace(bytes, Box::pin(stream::empty()));
            *bytes = Box::pin(Bounded { bytes: inner, limit, left: limit });
        }
        match self.length() {
            Some(length) if length > limit => Err(BodyError::TooLong { limit }),
            _ => Ok(()),
        }
    }

    /// Takes the body, and leaves an empty one.
    #[inline]
    pub fn take(&mut self) -> Self {
        std::mem::replace(self, Self::Empty)
    }

    /// Reads the body into memory if it has at most `limit` bytes. A longer one remains a stream of
    /// all its bytes.
    pub async fn gathered(self, limit: u64) -> Result<Self, BodyError> {
        let Self::Stream { length, mut bytes } = self else { return Ok(self) };
        if length.is_some_and(|length| length > limit) {
            return Ok(Self::Stream { length, bytes });
        }
        let mut start = room_for(length);
        while start.len() as u64 <= limit {
            match bytes.next().await {
                Some(piece) => start.extend_from_slice(&piece?),
                None => return Ok(Self::Whole(start.freeze())),
            }
        }
        let start = stream::once(async { Ok(start.freeze()) });
        Ok(Self::Stream { length, bytes: Box::pin(start.chain(bytes)) })
    }

    /// Reads the whole body, which may have at most `limit` bytes.
    pub async fn whole(self, limit: u64) -> Result<Bytes, BodyError> {
        let fits = |length: usize| {
            if length as u64 > limit { Err(BodyError::TooLong { limit }) } else { Ok(()) }
        };
        match self {
            Self::Empty => Ok(Bytes::new()),
            Self::Whole(bytes) => fits(bytes.len()).map(|()| bytes),
            Self::Stream { length: Some(length), .. } if length > limit => {
                Err(BodyError::TooLong { limit })
            }
            Self::Stream { length, mut bytes } => {
                let mut whole = room_for(length);
                while let Some(piece) = bytes.next().await {
                    let piece = piece?;
                    fits(whole.len() + piece.len())?;
                    if length == Some(piece.len() as u64) {
                        // Nothing follows, but a connection is reused only after the stream's end.
                        bytes.next().await.transpose()?;
                        return Ok(piece);
                    }
                    whole.extend_from_slice(&piece);
                }
                Ok(whole.freeze())
            }
        }
    }
}

/// A buffer that need not grow for a short body of this length.
fn room_for(length: Option<u64>) -> BytesMut {
    BytesMut::with_capacity(length.unwrap_or(0).min(MAX_UNCOUNTED as u64) as usize)
}

struct Bounded {
    bytes: ByteStream,
    limit: u64,
    left: u64,
}

impl Stream for Bounded {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        match this.bytes.as_mut().poll_next(context) {
            Poll::Ready(Some(Ok(piece))) => match this.left.checked_sub(piece.len() as u64) {
                Some(left) => {
                    this.left = left;
                    Poll::Ready(Some(Ok(piece)))
                }
                None => Poll::Ready(Some(Err(BodyError::TooLong { limit: this.limit }))),
            },
            other => other,
        }
    }
}
