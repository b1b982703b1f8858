//! The body of a request.

use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;

use crate::http2::{Inbox, Metered, body_error};
use crate::memory::Pace;
use crate::presence::StreamCaller;
use crate::server::charges;
use crate::server::timeouts::{Part, ReadTimeouts, WaitTimer};
use crate::{Body, BodyError, grpc};

/// The state that a request shares with its service.
#[derive(Clone)]
pub(super) enum Caller {
    Plain(Rc<StreamCaller>),
    Grpc(Rc<grpc::Call>),
}

impl Caller {
    /// The state of the call, if the request is a gRPC call.
    pub(super) fn call(&self) -> Option<&grpc::Call> {
        if let Self::Grpc(call) = self { Some(call) } else { None }
    }
}

/// A request's body. If the client is too slow, it ends with [`BodyError::Stalled`].
struct Arriving {
    inbox: Inbox,
    caller: Caller,
    /// The charge for the pieces that the reader has.
    handed_out: Rc<Metered>,
    wait_timer: WaitTimer,
    pace: Pace,
    length: Option<u64>,
    received: u64,
}

/// The body of a request with this declared length.
pub(super) fn of(
    inbox: Inbox,
    length: Option<u64>,
    caller: Caller,
    timeouts: ReadTimeouts,
    handed_out: Rc<Metered>,
) -> Body {
    let (wait_timer, pace) = (WaitTimer::new(timeouts), Pace::default());
    let arriving = Arriving { inbox, caller, handed_out, wait_timer, pace, length, received: 0 };
    Body::Stream { length, bytes: Box::pin(arriving) }
}

impl Stream for Arriving {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let polled = this.inbox.poll_piece(task).map_err(|error| body_error(&error));
        if !this.handed_out.set(charges::handed_out(this.handed_out.bytes(), &polled)) {
            return Poll::Ready(Some(Err(BodyError::NoMemory)));
        }
        let Poll::Ready(next) = polled else {
            ready!(this.poll_timeout(task));
            return Poll::Ready(Some(Err(BodyError::Stalled)));
        };
        this.wait_timer.received();
        if let Some(Ok(piece)) = &next {
            this.wait_timer.advance(piece.len());
            this.pace.advance(piece.len());
            this.received += piece.len() as u64;
        }
        Poll::Ready(next)
    }
}

impl Arriving {
    /// Waits while the client sends nothing. Ready if the body is given up.
    fn poll_timeout(&mut self, task: &mut Context<'_>) -> Poll<()> {
        let (is_exempt, pause) = match &self.caller {
            Caller::Plain(caller) => (false, caller.pause.get()),
            Caller::Grpc(call) => (call.is_exempt(), call.pause.get()),
        };
        if let Some(longest) = pause {
            self.wait_timer.allow_pauses(longest);
        }
        // A gRPC stream holds no large body, so it need not give way to one.
        let size = if is_exempt { 0 } else { self.length.unwrap_or(self.received).max(1) };
        if self.pace.must_give_way(self.inbox.holder(), size as usize, task) {
            return Poll::Ready(());
        }
        if is_exempt { Poll::Pending } else { self.wait_timer.poll_timeout(Part::Body, task) }
    }
}
