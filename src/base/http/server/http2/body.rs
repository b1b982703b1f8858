//! The body of a request.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;
use h2::RecvStream;

use crate::BodyError;
use crate::memory::{Holder, Pace};
use crate::server::timeouts::{Part, ReadTimeouts, WaitTimer};

/// A request's body. If the client is too slow, it ends with [`BodyError::Stalled`]. Trailers are
/// dropped, as in HTTP/1.1.
pub(super) struct Arriving {
    source: RecvStream,
    wait_timer: WaitTimer,
    holder: Holder,
    pace: Pace,
    /// Its declared length in bytes, and at least one.
    size: usize,
}

impl Arriving {
    pub(super) fn new(
        source: RecvStream,
        length: Option<u64>,
        timeouts: ReadTimeouts,
        holder: Holder,
    ) -> Self {
        let (wait_timer, size) = (WaitTimer::new(timeouts), length.unwrap_or(1) as usize);
        Self { source, wait_timer, holder, pace: Pace::default(), size }
    }
}

impl Stream for Arriving {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let Poll::Ready(next) = poll_piece(&mut this.source, task) else {
            if !this.pace.must_give_way(this.holder, this.size, task) {
                ready!(this.wait_timer.poll_timeout(Part::Body, task));
            }
            return Poll::Ready(Some(Err(BodyError::Stalled)));
        };
        this.wait_timer.received();
        if let Some(Ok(piece)) = &next {
            this.pace.advance(piece.len());
        }
        Poll::Ready(next).map_err(|error| BodyError::Broken(error.to_string()))
    }
}

fn poll_piece(
    stream: &mut RecvStream,
    task: &mut Context<'_>,
) -> Poll<Option<Result<Bytes, h2::Error>>> {
    let next = ready!(stream.poll_data(task)?);
    if let Some(piece) = &next {
        stream.flow_control().release_capacity(piece.len())?;
    }
    Poll::Ready(next.map(Ok))
}
