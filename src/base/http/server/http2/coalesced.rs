//! Sends the frames of one turn of the event loop together.
//!
//! h2 flushes after each DATA frame, which would cost a TLS record and a system call per response.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::header_blocks::HeaderBlocks;
use super::meter::{Meter, Metered};
use crate::event_loop::{Batched, Transport};
use crate::server::charges::{self, no_memory};

/// The memory of an unfinished header block, in bytes.
const OPEN_BLOCK: usize = 256 << 10;
/// The memory of the frames that wait for a client that does not read, in bytes.
const BLOCKED: usize = 2 * charges::ENCRYPTED;

/// A stream whose flushes take effect at the end of the turn. It charges what the layers around it
/// buffer, and fails if there is no room for that.
pub(super) struct Coalesced<S> {
    stream: Batched<S>,
    /// The bytes that were read to recognize the protocol.
    unread: Bytes,
    meter: Rc<Meter>,
    blocks: HeaderBlocks,
    open_block: Option<Metered>,
    blocked: Option<Metered>,
}

impl<S: Transport> Coalesced<S> {
    pub(super) fn new(stream: S, unread: Bytes, meter: Rc<Meter>) -> Self {
        let (stream, blocks) = (Batched::new(stream), HeaderBlocks::new());
        Self { stream, unread, meter, blocks, open_block: None, blocked: None }
    }

    fn charged<T>(&mut self, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        charge_while(written.is_pending(), &mut self.blocked, &self.meter, BLOCKED)?;
        written
    }
}

fn charge_while(
    is_needed: bool,
    charge: &mut Option<Metered>,
    meter: &Rc<Meter>,
    bytes: usize,
) -> io::Result<()> {
    if is_needed != charge.is_some() {
        *charge = is_needed.then(|| meter.take(bytes).ok_or_else(no_memory)).transpose()?;
    }
    Ok(())
}

impl<S: AsyncRead + Transport> AsyncRead for Coalesced<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, before) = (self.get_mut(), buffer.filled().len());
        if this.unread.is_empty() {
            ready!(Pin::new(&mut this.stream).poll_read(task, buffer))?;
        } else {
            buffer.put_slice(&this.unread.split_to(this.unread.len().min(buffer.remaining())));
        }
        let is_open = this.blocks.read(&buffer.filled()[before..]);
        Poll::Ready(charge_while(is_open, &mut this.open_block, &this.meter, OPEN_BLOCK))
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

    #[tokio::test]
    async fn flushed_bytes_wait_for_the_end_of_the_turn_and_then_all_arrive() {
        let testing = async {
            outbox::start_sender();
            let (near, mut far) = duplex(1000);
            let mut stream = Coalesced::new(near, Bytes::new(), Meter::new(Default::default()));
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
}
