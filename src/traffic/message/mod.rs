//! Requests, replies and refusals as the whole data plane sees them, without types of the HTTP
//! server or client.

mod headers;
mod members;
mod refusal;
mod short_id;
mod tls_client;
mod uri;

use std::fmt;
use std::net::IpAddr;
use std::ops::Deref;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt, stream};
use http::{Method, StatusCode};
use uuid::Uuid;

pub use headers::{AsFieldValue, FieldValue, Headers, Key, Known, Name};
pub use members::members;
pub use refusal::{Details, Refusal};
pub use tls_client::{ClientCertificate, TlsClient};
pub use uri::RequestUri;

/// A stream of body bytes. Only the worker that owns the connection reads it.
pub type ByteStream = Pin<Box<dyn Stream<Item = Result<Bytes, BodyError>>>>;

/// Maximum length of a body whose memory is not counted, in bytes. Most are shorter.
pub const MAX_UNCOUNTED: usize = 64 * 1024;

/// Why a body could not be read to its end.
#[derive(Debug, thiserror::Error)]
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
    /// The connection broke, or the framing is malformed.
    #[error("the body broke off: {0}")]
    Broken(String),
}

impl BodyError {
    /// A body is longer or shorter than it was announced.
    pub(crate) fn other_length() -> Self {
        Self::Broken("it is not as long as it said".to_owned())
    }
}

/// Writes the field by which HTTP/1.1 finds the end of a body of this length.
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

    /// The same for a body that is handed on.
    pub fn bounded(mut self, limit: u64) -> Result<Self, BodyError> {
        self.bound(limit).map(|()| self)
    }

    /// Takes the body, and leaves an empty one.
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
        let mut start = BytesMut::new();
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
                let mut whole = BytesMut::new();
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

/// A request: its body, and its head, which everything that reads the request shares.
pub struct Request {
    head: Rc<Head>,
    /// Its body.
    pub body: Body,
    /// The SHA-256 of the body as it arrived, in hexadecimal, if the body was decompressed and the
    /// request is signed.
    pub packed_hash: Option<String>,
}

/// All of a request but its body, and how it arrived.
#[derive(Clone, Debug)]
pub struct Head {
    /// The request ID: the caller's, if that is a UUID, or a new one.
    pub id: Uuid,
    /// The extended request ID, not yet encoded.
    pub extended: [u8; 11],
    /// The time of arrival, since 1970.
    pub arrived: Duration,
    /// Its verb.
    pub method: Method,
    /// Path and query as they were sent.
    pub uri: RequestUri,
    /// The host that was requested, without a port.
    pub host: Rc<str>,
    /// Header fields.
    pub headers: Headers,
    /// Who sent it.
    pub peer: Peer,
    /// The local port.
    pub port: u16,
    /// Whether it arrived over TLS.
    pub secure: bool,
    /// What the caller has said in the handshake of TLS.
    pub client: Option<Rc<TlsClient>>,
}

impl Request {
    /// Makes a request of head and body.
    pub fn new(head: Head, body: Body) -> Self {
        Self { head: Rc::new(head), body, packed_hash: None }
    }

    /// The head, to be shared.
    pub fn head(&self) -> &Rc<Head> {
        &self.head
    }

    /// Takes the body out of the request. It needs no limit here: the endpoint phase has set one.
    pub fn take_body(&mut self) -> Body {
        self.body.take()
    }

    /// The head, to be changed. Whoever shares it already does not see the change.
    pub fn head_mut(&mut self) -> &mut Head {
        Rc::make_mut(&mut self.head)
    }
}

impl Deref for Request {
    type Target = Head;

    fn deref(&self) -> &Head {
        &self.head
    }
}

impl Head {
    /// The certificate that the caller has presented, verified.
    pub fn certificate(&self) -> Option<&ClientCertificate> {
        self.client.as_ref()?.certificate()
    }

    /// The extended request ID, fifteen characters and one `=` like AWS's.
    pub fn extended_id(&self) -> String {
        BASE64.encode(self.extended)
    }

    /// The one ID that a request to an HTTP API has, in ASCII.
    pub(crate) fn http_id(&self) -> [u8; 16] {
        short_id::text(self.extended, short_id::URL_SAFE)
    }

    /// Adds both IDs to the fields of a response.
    pub(crate) fn append_ids(&self, headers: &mut Headers) {
        let mut id = [0; uuid::fmt::Hyphenated::LENGTH];
        self.id.as_hyphenated().encode_lower(&mut id);
        headers.append_with(Known::RequestId, |value| value.extend_from_slice(&id));
        headers.append_with(Known::ExtendedRequestId, |value| {
            value.extend_from_slice(&short_id::text(self.extended, short_id::BASE64));
        });
    }
}

/// Who sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    /// A caller at this address.
    Address(IpAddr),
    /// An operator, in a test invocation.
    Test,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Test => f.write_str("test-invoke-source-ip"),
        }
    }
}

/// The response to a request.
pub struct Reply {
    /// The status.
    pub status: StatusCode,
    /// Header fields, without those of the framing.
    pub headers: Headers,
    /// The body.
    pub body: Body,
}

impl Reply {
    /// Whether a response of its status is sent with a body (RFC 9110, 6.4.1).
    pub(crate) fn allows_body(&self) -> bool {
        !matches!(self.status.as_u16(), 100..=199 | 204 | 304)
    }
}
