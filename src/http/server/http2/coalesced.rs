//! Sends the frames of one turn of the event loop together.
//!
//! h2 flushes after each DATA frame, which would cost a TLS record and a system call per response.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::event_loop::{Batched, Transport};

/// A stream whose flushes take effect at the end of the turn.
pub(super) struct Coalesced<S>(Batched<S>);

impl<S: Transport> Coalesced<S> {
    pub(super) fn new(stream: S) -> Self {
        Self(Batched::new(stream))
    }
}

impl<S: AsyncRead + Transport> AsyncRead for Coalesced<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(task, buffer)
    }
}

impl<S: Transport> AsyncWrite for Coalesced<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.poll_append(task, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0.poll_append(task, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.0.is_queued() {
            Poll::Ready(Ok(()))
        } else {
            Pin::new(&mut self.0).poll_flush(task)
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(task)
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
            let (mut stream, sent) =
                (Coalesced::new(near), Vec::from_iter(0..=u8::MAX).repeat(400));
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
