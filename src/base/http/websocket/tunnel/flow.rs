//! One direction of a tunnel. It reads only while the receiver takes what was read before.

use std::io::IoSlice;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::event_loop::{Batched, HEAD_READ, ReadBuffer, Transport};

/// The bytes on their way from one end to the other.
#[derive(Default)]
pub(super) struct Flow {
    pub(super) unsent: ReadBuffer,
    /// Number of bytes that were passed on.
    pub(super) bytes: u64,
    /// Whether the sender has closed its side, or has failed.
    pub(super) has_ended: bool,
    /// Whether the receiver takes nothing more. Later bytes are dropped, because closing a socket
    /// with unread bytes could destroy the last frames for the sender.
    pub(super) is_shut: bool,
}

impl Flow {
    /// Copies the bytes that `admit` counts. Ready when the sender's end has been passed on.
    #[inline]
    pub(super) fn poll(
        &mut self,
        from: &mut Batched<impl AsyncRead + Transport>,
        to: &mut Batched<impl Transport>,
        mut admit: impl FnMut(&[u8]) -> usize,
        task: &mut Context<'_>,
    ) -> Poll<()> {
        loop {
            if !self.is_shut {
                let sent = match &self.unsent[..] {
                    [] => to.poll_settled(task).map_ok(|()| 0),
                    bytes => to.poll_append(task, &[IoSlice::new(bytes)]),
                };
                let Poll::Ready(sent) = sent else {
                    self.unsent.release();
                    return Poll::Pending;
                };
                self.is_shut = sent.is_err();
                self.bytes += sent.unwrap_or(0) as u64;
            }
            self.unsent.clear();
            if self.has_ended {
                break;
            }
            let read = from.read_with(|stream| {
                // This is cheaper than a read that finds nothing.
                if stream.plain().is_some_and(|socket| socket.poll_read_ready(task).is_pending()) {
                    self.unsent.release();
                    return Poll::Pending;
                }
                self.unsent.poll_read(stream, HEAD_READ, task)
            });
            self.has_ended = !matches!(ready!(read), Ok(1..));
            let admitted = admit(&self.unsent);
            self.unsent.truncate(admitted);
            if admitted > 0 && !self.is_shut {
                let sent = to.send_now(&self.unsent);
                self.bytes += sent as u64;
                self.unsent.advance(sent);
            }
        }
        if !self.is_shut {
            // After an error, the receiver has gone anyway.
            let _ = ready!(Pin::new(to).poll_shutdown(task));
            self.is_shut = true;
        }
        Poll::Ready(())
    }
}
