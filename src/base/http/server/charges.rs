//! The memory that the servers charge for connections, requests and responses.
//!
//! `guards/test_charges.py` compares the constants with the memory that a node allocates.

use std::io;
use std::task::Poll;

use bytes::Bytes;

use super::service::unavailable;
use crate::client_stream::ClientStream;
use crate::memory::{self, Holder};
use crate::{Body, BodyError, MAX_UNCOUNTED, Reply};

/// A request and its response may take this many bytes without a charge of their own.
pub(super) const ALLOWANCE: usize = 8 << 10;
/// The most that is charged for a body in transit: its start, which may be gathered, and one piece.
/// Whoever reads a longer body whole charges it.
pub(super) const IN_TRANSIT: usize = 256 << 10;
/// The head of a request is in memory twice: as it has arrived, and as it is sent on.
pub(super) const HEAD_COPIES: usize = 2;
/// The encrypted bytes that wait for a client that does not read.
pub(super) const ENCRYPTED: usize = 64 << 10;
/// The bytes of an HTTP/2 connection.
pub(super) const HTTP2: usize = 48 << 10;

/// The bytes of a connection, with the allowance of one request.
pub(super) fn connection(stream: &ClientStream) -> usize {
    match stream {
        ClientStream::Plain(_) => 12 << 10,
        ClientStream::Tls(_) if stream.speaks_http2() => HTTP2,
        ClientStream::Tls(_) => 28 << 10,
    }
}

/// The bytes of a request's body that its reader has after a poll, if it had `before`.
pub(super) fn handed_out(before: usize, polled: &Poll<Option<Result<Bytes, BodyError>>>) -> usize {
    let kept = if memory::is_released() { 0 } else { before };
    match polled {
        Poll::Ready(Some(Ok(piece))) => IN_TRANSIT.min(kept + piece.len()),
        _ => kept,
    }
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
