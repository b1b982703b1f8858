//! Sends a long request body while the response is read: an endpoint may respond before it has the
//! whole request, and may or may not want the rest.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::AsyncWrite;

use super::Error;
use crate::event_loop::{Batched, Transport};
use crate::memory::poll_released;
use crate::splice::Sink;
use crate::{BodyError, ByteStream};

/// What is left to send of a request.
pub(super) struct Upload {
    /// The rest of the head and of the current piece.
    parts: [Bytes; 2],
    /// The later pieces, and their length in bytes.
    source: Option<(ByteStream, u64)>,
    sink: Option<Sink>,
}

impl Upload {
    /// A request whose body is in memory.
    pub(super) fn whole(head: Vec<u8>, body: Bytes) -> Box<Self> {
        Box::new(Self { parts: [head.into(), body], source: None, sink: None })
    }

    /// A request whose body is still arriving.
    pub(super) fn streamed(
        head: Vec<u8>,
        source: (ByteStream, u64),
        sink: Option<Sink>,
    ) -> Box<Self> {
        Box::new(Self { parts: [head.into(), Bytes::new()], source: Some(source), sink })
    }

    /// Sends what it can. A body that turns out longer than announced must not run into the next
    /// request on the connection.
    pub(super) fn poll(
        &mut self,
        stream: &mut Batched<impl Transport>,
        task: &mut Context<'_>,
    ) -> Poll<Result<(), Error>> {
        let other_length = || Error::RequestBody(BodyError::other_length());
        loop {
            let [head, piece] = &mut self.parts;
            while !head.is_empty() || !piece.is_empty() {
                let slices = [IoSlice::new(head), IoSlice::new(piece)];
                let writing = Pin::new(&mut *stream).poll_write_vectored(task, &slices);
                let written = ready!(writing).map_err(Error::Network)?;
                if written == 0 {
                    return Poll::Ready(Err(Error::Network(io::ErrorKind::WriteZero.into())));
                }
                let of_head = written.min(head.len());
                head.advance(of_head);
                piece.advance(written - of_head);
            }
            ready!(Pin::new(&mut *stream).poll_flush(task)).map_err(Error::Network)?;
            let Some((body, left)) = &mut self.source else { return Poll::Ready(Ok(())) };
            // An empty piece would still keep its buffer.
            (*head, *piece) = Default::default();
            match ready!(poll_released(body, task)).transpose()? {
                Some(next) => {
                    *left = left.checked_sub(next.len() as u64).ok_or_else(other_length)?;
                    *piece = match &self.sink {
                        Some(sink) => stream.forward(sink, next).map_err(Error::Network)?,
                        None => next,
                    };
                }
                None if *left == 0 => return Poll::Ready(Ok(())),
                None => return Poll::Ready(Err(other_length())),
            }
        }
    }
}
