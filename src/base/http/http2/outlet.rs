//! The sending half of a stream, with backpressure. `h2` itself queues any amount of data.

use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use h2::SendStream;

use super::meter::Metered;

/// Maximum number of bytes that `h2` gets at once.
pub(crate) const MAX_PIECE: usize = 32 * 1024;
/// Maximum length of a first piece that is queued without asking for room, in bytes.
const MAX_UNASKED: usize = 1024;

/// A piece of a body, which stays charged until `h2` has sent it.
pub(crate) struct Piece {
    pub(crate) bytes: Bytes,
    pub(crate) _charge: Option<Rc<Metered>>,
}

impl Buf for Piece {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}

/// A stream whose headers were sent.
pub(crate) struct Outlet {
    pub(crate) stream: SendStream<Piece>,
    has_begun: bool,
}

impl Outlet {
    pub(crate) fn new(stream: SendStream<Piece>) -> Self {
        Self { stream, has_begun: false }
    }

    /// Waits until a piece of this length may be sent. Returns `None` if the stream was reset.
    pub(crate) fn poll_room(&mut self, length: usize, task: &mut Context<'_>) -> Poll<Option<()>> {
        let is_first = !std::mem::replace(&mut self.has_begun, true);
        if length == 0 || is_first && length <= MAX_UNASKED {
            return Poll::Ready(Some(()));
        }
        // A larger reservation would take the connection's window away from other streams.
        self.stream.reserve_capacity(1);
        while self.stream.capacity() == 0 {
            if !matches!(ready!(self.stream.poll_capacity(task)), Some(Ok(_))) {
                return Poll::Ready(None);
            }
        }
        Poll::Ready(Some(()))
    }
}
