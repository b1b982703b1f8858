//! The sending half of a stream, with backpressure. `h2` itself queues any amount of data.

use std::task::{Context, Poll, ready};

use bytes::Buf;
use h2::SendStream;

/// Maximum number of bytes that `h2` gets at once.
pub(crate) const MAX_PIECE: usize = 32 * 1024;
/// Maximum length of a first piece that is queued without asking for room, in bytes.
const MAX_UNASKED: usize = 1024;

/// A stream whose headers were sent.
pub(crate) struct Outlet<B> {
    pub(crate) stream: SendStream<B>,
    has_begun: bool,
}

impl<B: Buf> Outlet<B> {
    pub(crate) fn new(stream: SendStream<B>) -> Self {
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
