//! The memory that the servers charge for connections, requests and responses.
//!
//! The constants are estimates, rounded up.

use std::io;

use bytes::Bytes;
use http::StatusCode;

use super::service::whole;
use crate::client_stream::ClientStream;
use crate::memory::{self, Holder};
use crate::{Body, MAX_UNCOUNTED, Name, Reply};

/// A request and its response may take this many bytes without a charge of their own.
pub(super) const ALLOWANCE: usize = 8 << 10;
/// The most that is charged for a body in transit: its start, which may be gathered, and one piece.
/// Whoever reads a longer body whole charges it.
pub(super) const IN_TRANSIT: usize = 256 << 10;
/// The encrypted bytes that wait for a client that does not read.
pub(super) const ENCRYPTED: usize = 64 << 10;
/// The bytes of an HTTP/2 connection.
pub(super) const HTTP2: usize = 64 << 10;

/// The bytes of a connection, with the allowance of one request.
pub(super) fn connection(stream: &ClientStream) -> usize {
    match stream {
        ClientStream::Plain(_) => 12 << 10,
        ClientStream::Tls(_) if stream.speaks_http2() => HTTP2,
        ClientStream::Tls(_) => 28 << 10,
    }
}

/// The bytes of a body of this length in transit.
#[inline]
pub(super) fn in_transit(length: Option<u64>) -> usize {
    length.map_or(IN_TRANSIT, |length| length.min(IN_TRANSIT as u64) as usize)
}

/// Charges a large response until it is sent, unless its service has done so. Replaces the response
/// if there is no room for it.
#[inline]
pub(super) fn response(reply: &mut Reply, holder: impl FnOnce() -> Holder) {
    if matches!(&reply.body, Body::Whole(bytes) if bytes.len() > MAX_UNCOUNTED) {
        large_response(reply, holder());
    }
}

#[cold]
fn large_response(reply: &mut Reply, holder: Holder) {
    let Body::Whole(bytes) = reply.body.take() else { return };
    match memory::hold(holder, bytes) {
        Some(held) => reply.body = Body::Whole(held),
        None => *reply = unavailable(),
    }
}

/// Charges a piece of a streamed response that is too long to count as in transit.
pub(super) fn piece(piece: Bytes, holder: Holder) -> io::Result<Bytes> {
    match piece.len() {
        ..=IN_TRANSIT => Ok(piece),
        _ => memory::hold(holder, piece).ok_or_else(no_memory),
    }
}

/// The error that ends a connection or a stream for which the node has no room.
pub(super) fn no_memory() -> io::Error {
    io::ErrorKind::OutOfMemory.into()
}

/// The response to a request for which the node has no room now.
pub(super) fn unavailable() -> Reply {
    let body = r#"{"message":"Service Unavailable"}"#;
    let mut reply = whole(StatusCode::SERVICE_UNAVAILABLE, "application/json", body.into());
    reply.headers.append_text(Name::parsed(b"Retry-After"), "1");
    reply
}
