//! Bodies between hyper and our types.

use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::client_wait::ClientWait;
use super::running::Place;
use crate::server::timeouts::{Part, ReadTimeouts, WaitTimer};
use crate::{BodyError, ByteStream};

/// Maximum number of bytes that hyper gets at once, since it keeps them until they are sent.
const MAX_PIECE: usize = 32 * 1024;

/// A request's body. If the client is too slow, it ends with [`BodyError::Stalled`].
pub(super) struct Arriving {
    body: Incoming,
    wait_timer: WaitTimer,
}

impl Arriving {
    pub(super) fn new(body: Incoming, timeouts: ReadTimeouts) -> Self {
        Self { body, wait_timer: WaitTimer::new(timeouts) }
    }
}

impl Stream for Arriving {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            let Poll::Ready(frame) = Pin::new(&mut this.body).poll_frame(context) else {
                ready!(this.wait_timer.poll_timeout(Part::Body, context));
                return Poll::Ready(Some(Err(BodyError::Stalled)));
            };
            this.wait_timer.received();
            match frame.transpose().map_err(|error| BodyError::Broken(error.to_string())) {
                Ok(Some(frame)) => {
                    // Trailers are dropped, as those of HTTP/1.1.
                    if let Ok(bytes) = frame.into_data() {
                        return Poll::Ready(Some(Ok(bytes)));
                    }
                }
                // To hyper a request that was given up without an error is one that has ended.
                Ok(None) if !this.body.is_end_stream() => {
                    return Poll::Ready(Some(Err(BodyError::Broken(
                        "the client canceled the request".to_owned(),
                    ))));
                }
                Ok(None) => return Poll::Ready(None),
                Err(error) => return Poll::Ready(Some(Err(error))),
            }
        }
    }
}

/// A response's body.
pub(super) struct Sent {
    /// `None` for a body that was whole from the start.
    body: Option<ByteStream>,
    /// What the body has returned and hyper has not got yet.
    rest: Bytes,
    /// Number of bytes that are still to come from the body, if it says so.
    left: Option<u64>,
    /// Why the body has ended early, until hyper is told.
    failure: Option<BodyError>,
    /// The response's request is being answered until the body has ended.
    _place: Place,
    wait: Rc<ClientWait>,
}

impl Sent {
    pub(super) fn new(body: crate::Body, place: Place, wait: Rc<ClientWait>) -> Self {
        let (body, rest, left) = match body {
            crate::Body::Empty => (None, Bytes::new(), Some(0)),
            crate::Body::Whole(bytes) => (None, bytes, Some(0)),
            crate::Body::Stream { length, bytes } => (Some(bytes), Bytes::new(), length),
        };
        Self { body, rest, left, failure: None, _place: place, wait }
    }
}

impl Body for Sent {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let this = self.get_mut();
        if let Some(error) = this.failure.take() {
            return Poll::Ready(Some(Err(io::Error::other(error))));
        }
        // hyper asks for a piece when the client has taken the one before.
        this.wait.end();
        while this.rest.is_empty()
            && this.left != Some(0)
            && let Some(body) = &mut this.body
        {
            let piece = ready!(body.as_mut().poll_next(context));
            let ended_early = || this.left.map(|_| io::ErrorKind::UnexpectedEof.into());
            let piece = match piece {
                Some(Ok(piece)) => piece,
                Some(Err(error)) => {
                    tracing::warn!(%error, "a response ended early");
                    // hyper drops what it has not written when a body fails: it gets the time to
                    // write that first.
                    this.failure = Some(error);
                    context.waker().wake_by_ref();
                    return Poll::Pending;
                }
                None => return Poll::Ready(ended_early().map(Err)),
            };
            this.left = this.left.map(|left| left.saturating_sub(piece.len() as u64));
            this.rest = piece;
        }
        this.wait.begin();
        let piece = this.rest.split_to(this.rest.len().min(MAX_PIECE));
        Poll::Ready((!piece.is_empty()).then(|| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.left == Some(0)
    }

    fn size_hint(&self) -> SizeHint {
        self.left
            .map(|left| SizeHint::with_exact(left + self.rest.len() as u64))
            .unwrap_or_default()
    }
}
