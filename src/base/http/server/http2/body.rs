//! Bodies between hyper and our types.

use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures_util::Stream;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::client_wait::ClientWait;
use super::meter::{Meter, Metered};
use super::running::Place;
use crate::memory::{Holder, Pace};
use crate::server::charges::{self, no_memory};
use crate::server::timeouts::{Part, ReadTimeouts, WaitTimer};
use crate::{BodyError, ByteStream};

/// Maximum number of bytes that hyper gets at once, since it keeps them until they are sent.
const MAX_PIECE: usize = 32 * 1024;
/// Length of a response that needs no charge of its own, in bytes.
const SHORT: usize = 128;
/// Length of a large body's end that is copied, in bytes. It exceeds what h2 may still have to send
/// when the response's task ends, after which nothing would make a slow client give way.
const TAIL: usize = 3 * MAX_PIECE;

/// A request's body. If the client is too slow, it ends with [`BodyError::Stalled`].
pub(super) struct Arriving {
    body: Incoming,
    wait_timer: WaitTimer,
    holder: Holder,
    pace: Pace,
    /// Its declared length in bytes, and at least one.
    size: usize,
}

impl Arriving {
    pub(super) fn new(
        body: Incoming,
        length: Option<u64>,
        timeouts: ReadTimeouts,
        holder: Holder,
    ) -> Self {
        let (wait_timer, size) = (WaitTimer::new(timeouts), length.unwrap_or(1) as usize);
        Self { body, wait_timer, holder, pace: Pace::default(), size }
    }
}

impl Stream for Arriving {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            let Poll::Ready(frame) = Pin::new(&mut this.body).poll_frame(context) else {
                if !this.pace.must_give_way(this.holder, this.size, context) {
                    ready!(this.wait_timer.poll_timeout(Part::Body, context));
                }
                return Poll::Ready(Some(Err(BodyError::Stalled)));
            };
            this.wait_timer.received();
            match frame.transpose().map_err(|error| BodyError::Broken(error.to_string())) {
                Ok(Some(frame)) => {
                    // Trailers are dropped, as those of HTTP/1.1.
                    if let Ok(bytes) = frame.into_data() {
                        this.pace.advance(bytes.len());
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
    /// The response's request is being answered, and charged, until the body has ended.
    _request: (Place, Option<Metered>),
    meter: Rc<Meter>,
    holder: Holder,
    /// The charge for `rest`, and its length at first.
    charge: Option<(Rc<Metered>, usize)>,
    wait: Rc<ClientWait>,
}

/// A piece of a response, which stays charged until h2 has sent it.
pub(super) struct Piece {
    bytes: Bytes,
    _charge: Rc<Metered>,
}

impl Buf for Piece {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}

impl Sent {
    pub(super) fn new(
        body: crate::Body,
        request: (Place, Option<Metered>),
        (meter, holder): (Rc<Meter>, Holder),
        wait: Rc<ClientWait>,
    ) -> Self {
        let (body, rest, left) = match body {
            crate::Body::Empty => (None, Bytes::new(), Some(0)),
            crate::Body::Whole(bytes) => (None, bytes, Some(0)),
            crate::Body::Stream { length, bytes } => (Some(bytes), Bytes::new(), length),
        };
        let (failure, charge) = (None, None);
        Self { body, rest, left, failure, _request: request, meter, holder, charge, wait }
    }

    /// Takes the next piece off `rest`, which must not be empty.
    fn piece(&mut self) -> io::Result<Piece> {
        let (charge, size) = match self.charge.take() {
            Some(charged) => charged,
            None => {
                self.rest = charges::piece(std::mem::take(&mut self.rest), self.holder)?;
                let size = self.rest.len();
                // A short one, such as a rejection, fits into the charge for its stream.
                let bytes = size.min(charges::IN_TRANSIT).saturating_sub(SHORT);
                (Rc::new(self.meter.take(bytes).ok_or_else(no_memory)?), size)
            }
        };
        let mut bytes = self.rest.split_to(self.rest.len().min(MAX_PIECE));
        if size > charges::IN_TRANSIT && self.rest.len() < TAIL {
            bytes = Bytes::copy_from_slice(&bytes);
        }
        self.wait.begin(self.holder, size, bytes.len());
        match self.rest.is_empty() {
            true => self.rest = Bytes::new(),
            false => self.charge = Some((Rc::clone(&charge), size)),
        }
        Ok(Piece { bytes, _charge: charge })
    }
}

impl Body for Sent {
    type Data = Piece;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Piece>>>> {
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
        Poll::Ready((!this.rest.is_empty()).then(|| this.piece().map(Frame::data)))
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
