//! A read buffer that the connections of a thread take turns with.
//!
//! Most messages arrive in one piece and are used at once. So a connection that waits needs no
//! buffer, and the one that is passed around stays in the processor's cache.

use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll};
use std::thread::LocalKey;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Where a thread keeps the buffer that nobody has at the moment.
#[derive(Clone, Copy)]
pub(crate) struct SharedBuffer(pub(crate) &'static LocalKey<Cell<Option<BytesMut>>>);

impl SharedBuffer {
    /// Reads what is available into a connection's buffer, with room for this number of bytes. A
    /// connection without one gets the thread's.
    #[inline]
    pub(crate) fn poll_read(
        self,
        stream: &mut (impl AsyncRead + Unpin),
        (buffer, room): (&mut BytesMut, usize),
        task: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if buffer.capacity() == 0
            && let Some(shared) = self.0.take()
        {
            *buffer = shared;
        }
        buffer.reserve(room);
        pin!(stream.read_buf(buffer)).poll(task)
    }

    /// Takes a connection's buffer, unless it has bytes that are still to be used.
    #[inline]
    pub(crate) fn take_back(self, buffer: &mut BytesMut) {
        if buffer.is_empty() && buffer.capacity() > 0 {
            self.0.set(Some(std::mem::take(buffer)));
        }
    }
}
