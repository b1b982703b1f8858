//! Sends the frames of one turn of the event loop together.
//!
//! h2 flushes after each DATA frame, which would cost a TLS record and a system call per response.

use std::cell::Cell;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::event_loop::{Batched, Transport};
use crate::http2::{Intake, MAX_PIECE, Metered};
use crate::server::charges::{self, no_memory};

/// The least charge for the frames that wait for a client that does not read, in bytes.
const BLOCKED: usize = 2 * charges::ENCRYPTED;

/// A stream whose flushes take effect at the end of the turn. It charges what the layers around it
/// buffer, and fails if there is no room for that.
pub(super) struct Coalesced<S> {
    stream: Batched<S>,
    intake: Intake,
    charge: Metered,
    is_blocked: Rc<Cell<bool>>,
    /// The size of h2's write buffer if it has grown beyond a piece, in bytes. h2 encodes all heads
    /// that are ready at once, and keeps the buffer for the life of the connection.
    grown_buffer: usize,
}

impl<S: Transport> Coalesced<S> {
    pub(super) fn new(
        stream: S,
        intake: Intake,
        charge: Metered,
        is_blocked: Rc<Cell<bool>>,
    ) -> Self {
        Self { stream: Batched::new(stream), intake, charge, is_blocked, grown_buffer: 0 }
    }

    fn charged<T>(&self, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if self.is_blocked.replace(written.is_pending()) != written.is_pending() {
            self.charge()?;
        }
        written
    }

    fn charge(&self) -> io::Result<()> {
        let blocked = match self.is_blocked.get() {
            true => BLOCKED.max(self.stream.blocked_bytes() + charges::ENCRYPTED),
            false => 0,
        };
        let held = self.intake.decoder.bytes() + self.grown_buffer + blocked;
        if self.charge.set(held) { Ok(()) } else { Err(no_memory()) }
    }
}

impl<S: AsyncRead + Transport> AsyncRead for Coalesced<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = this.intake.poll_read(&mut this.stream, task, buffer)?;
        this.charge()?;
        read.map(Ok)
    }
}

impl<S: Transport> AsyncWrite for Coalesced<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(task, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let buffer = slices.first().map_or(0, |first| first.len());
        if buffer > MAX_PIECE.max(self.grown_buffer) {
            self.grown_buffer = buffer.next_power_of_two();
            // The next read charges the buffer. By then, its heads have lost their own charges.
            task.waker().wake_by_ref();
        }
        // h2 reuses its buffer only once that is empty, so taking a part would let it grow further.
        let written = self.stream.poll_append(task, slices);
        self.charged(written)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.stream.is_queued() {
            return Poll::Ready(Ok(()));
        }
        let flushed = Pin::new(&mut self.stream).poll_flush(task);
        self.charged(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(task)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use tokio::task::{LocalSet, spawn_local};

    use super::*;
    use crate::event_loop::outbox;
    use crate::http2::Meter;

    #[tokio::test]
    async fn flushed_bytes_wait_for_the_end_of_the_turn_and_then_all_arrive() {
        let testing = async {
            outbox::start_sender();
            let (near, mut far) = duplex(1000);
            let charge = Meter::new(Default::default(), 0).take(0).unwrap();
            let mut stream = Coalesced::new(near, Intake::default(), charge, Rc::default());
            let sent = Vec::from_iter(0..=u8::MAX).repeat(400);
            stream.write_all(b"first").await.unwrap();
            stream.flush().await.unwrap();
            assert!(far.read_u8().now_or_never().is_none());
            let expected = [b"first", &sent[..]].concat();
            spawn_local(async move {
                for frame in sent.chunks(700) {
                    stream.write_all(frame).await.unwrap();
                    stream.flush().await.unwrap();
                }
                // Like h2, it now only reads.
                let _ = stream.read_u8().await;
            });
            let mut received = vec![0; expected.len()];
            far.read_exact(&mut received).await.unwrap();
            assert!(received == expected);
        };
        LocalSet::new().run_until(testing).await;
    }

    #[tokio::test]
    async fn a_grown_write_buffer_stays_charged_and_its_copy_until_it_is_sent() {
        let (near, mut far) = duplex(1000);
        let charge = Meter::new(Default::default(), 0).take(0).unwrap();
        let mut stream = Coalesced::new(near, Intake::default(), charge, Rc::default());
        let heads = Vec::from_iter(0..=u8::MAX).repeat(2400);
        assert_eq!(stream.write(&heads).await.unwrap(), heads.len());
        assert!(stream.read_u8().now_or_never().is_none());
        assert_eq!(stream.charge.bytes(), 1 << 20);
        assert!(stream.flush().now_or_never().is_none());
        assert_eq!(stream.charge.bytes(), (1 << 20) + heads.len() + charges::ENCRYPTED);

        let mut received = vec![0; heads.len()];
        tokio::try_join!(stream.flush(), far.read_exact(&mut received)).unwrap();
        assert!(received == heads);
        assert_eq!(stream.charge.bytes(), 1 << 20);
    }
}
