//! A read buffer that the connections of a thread take turns with.
//!
//! Most messages arrive in one piece and are used at once. So a connection that waits needs no
//! buffer, and the one that is passed around stays in the processor's cache.

use std::cell::Cell;
use std::io;
use std::ops::{Deref, DerefMut};
use std::pin::pin;
use std::task::{Context, Poll};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

/// Maximum length of one read of a head, in bytes. Most bodies fit into the same read.
pub(crate) const HEAD_READ: usize = 32 * 1024;
/// Size of the thread's buffer, and the maximum length of one read of a body, in bytes.
const BODY_READ: usize = 128 * 1024;
/// Minimum number of bytes that may keep the thread's memory.
const MIN_SHARED: usize = BODY_READ / 2;
/// Minimum room for a read behind unused bytes, in bytes.
const MIN_READ: usize = 4 * 1024;

thread_local! {
    /// The thread's buffer, while no connection has borrowed it.
    static SPARE: Cell<Option<BytesMut>> = const { Cell::new(None) };
}

/// The length of one read of a body of which this many bytes are known to come.
#[inline]
pub(crate) fn body_read(expected: u64) -> usize {
    expected.clamp(HEAD_READ as u64, BODY_READ as u64) as usize
}

/// The bytes that were read from a connection and not yet used.
#[derive(Default)]
pub(crate) struct ReadBuffer {
    bytes: BytesMut,
    is_borrowed: bool,
}

impl ReadBuffer {
    /// Reads what is available, up to `limit` bytes. An empty buffer borrows the thread's memory.
    #[inline]
    pub(crate) fn poll_read(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        limit: usize,
        task: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if self.bytes.is_empty() {
            if !std::mem::replace(&mut self.is_borrowed, true) {
                self.bytes = SPARE.take().unwrap_or_default();
            }
            // This allocates only if a long piece still uses the memory.
            self.bytes.reserve(BODY_READ);
        } else {
            self.bytes.reserve(MIN_READ);
        }
        let polled = pin!(stream.read_buf(&mut (&mut self.bytes).limit(limit))).poll(task);
        if !matches!(polled, Poll::Ready(Ok(1..))) {
            self.release();
        }
        polled
    }

    /// Removes the first `length` bytes. A short piece or a short rest is copied out of the thread's
    /// memory, because it would keep all of that memory for as long as it lives.
    #[inline]
    pub(crate) fn take(&mut self, length: usize) -> Bytes {
        let piece = if self.is_borrowed && length < MIN_SHARED {
            let copy = Bytes::copy_from_slice(&self.bytes[..length]);
            self.bytes.advance(length);
            copy
        } else {
            self.bytes.split_to(length).freeze()
        };
        if self.bytes.len() < MIN_SHARED {
            self.release();
        }
        piece
    }

    /// Returns the thread's memory, and keeps a copy of the unused bytes. Call this before a wait.
    #[inline]
    pub(crate) fn release(&mut self) {
        if std::mem::take(&mut self.is_borrowed) {
            let mut borrowed = std::mem::take(&mut self.bytes);
            if !borrowed.is_empty() {
                self.bytes = BytesMut::from(&borrowed[..]);
                borrowed.clear();
            }
            // A thread that ends may have dropped its buffer already.
            let _ = SPARE.try_with(|spare| spare.set(Some(borrowed)));
        } else if self.bytes.is_empty() {
            self.bytes = BytesMut::new();
        }
    }
}

impl Drop for ReadBuffer {
    fn drop(&mut self) {
        self.bytes.clear();
        self.release();
    }
}

impl Deref for ReadBuffer {
    type Target = BytesMut;

    #[inline]
    fn deref(&self) -> &BytesMut {
        &self.bytes
    }
}

impl DerefMut for ReadBuffer {
    #[inline]
    fn deref_mut(&mut self) -> &mut BytesMut {
        &mut self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    fn read(mut bytes: &[u8]) -> ReadBuffer {
        let (mut buffer, task) = (ReadBuffer::default(), &mut Context::from_waker(Waker::noop()));
        assert!(buffer.poll_read(&mut bytes, BODY_READ, task).is_ready());
        buffer
    }

    #[test]
    fn a_waiting_connection_keeps_only_its_unused_bytes() {
        let mut first = read(b"body, and more");
        let memory = first.as_ptr();
        let piece = first.take(4);
        let second = read(b"another request");
        assert_eq!(second.as_ptr(), memory);
        assert_eq!((&piece[..], &first[..]), (&b"body"[..], &b", and more"[..]));
        assert!(first.capacity() < MIN_READ);
    }

    #[test]
    fn a_long_piece_is_neither_copied_nor_overwritten() {
        let mut first = read(&[1; MIN_SHARED]);
        let memory = first.as_ptr();
        let piece = first.take(MIN_SHARED);
        assert_eq!(piece.as_ptr(), memory);
        assert_eq!(read(&[2; BODY_READ]).len(), BODY_READ);
        assert!(piece.iter().all(|byte| *byte == 1));
    }
}
