//! The body of a request.

use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;
use h2::{Reason, RecvStream};

use crate::http2::{Arrived, Inbox};
use crate::memory::{Holder, Pace};
use crate::server::timeouts::{Part, ReadTimeouts, WaitTimer};
use crate::{Body, BodyError, grpc};

/// A request's body. If the client is too slow, it ends with [`BodyError::Stalled`]. Trailers are
/// dropped, as in HTTP/1.1.
struct Arriving {
    source: Source,
    wait_timer: WaitTimer,
    holder: Holder,
    pace: Pace,
    /// Its declared length in bytes, and at least one.
    size: usize,
}

enum Source {
    Request(RecvStream),
    Call(Inbox, Rc<grpc::Call>),
}

/// The body of a request with this declared length.
pub(super) fn of(
    stream: RecvStream,
    length: Option<u64>,
    call: Option<&Rc<grpc::Call>>,
    timeouts: ReadTimeouts,
    holder: Holder,
) -> Body {
    let source = match call {
        _ if length == Some(0) || stream.is_end_stream() => return Body::Empty,
        None => Source::Request(stream),
        Some(call) => match Inbox::open(stream, holder) {
            Arrived::Whole(bytes, _) => return Body::Whole(bytes),
            Arrived::Partly(inbox) => Source::Call(inbox, Rc::clone(call)),
        },
    };
    let (wait_timer, size) = (WaitTimer::new(timeouts), length.unwrap_or(1) as usize);
    let arriving = Arriving { source, wait_timer, holder, pace: Pace::default(), size };
    Body::Stream { length, bytes: Box::pin(arriving) }
}

impl Stream for Arriving {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let Poll::Ready(next) = this.source.poll_piece(task) else {
            if !this.pace.must_give_way(this.holder, this.size, task) {
                if matches!(&this.source, Source::Call(_, call) if call.is_exempt()) {
                    return Poll::Pending;
                }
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

impl Source {
    fn poll_piece(&mut self, task: &mut Context<'_>) -> Poll<Option<Result<Bytes, h2::Error>>> {
        let stream = match self {
            Self::Request(stream) => stream,
            Self::Call(inbox, call) => {
                return inbox.poll_piece(task).map_err(|error| {
                    if error.reason() == Some(Reason::ENHANCE_YOUR_CALM) {
                        call.abandon(
                            grpc::Code::RESOURCE_EXHAUSTED,
                            "The gateway is short of memory",
                        );
                    }
                    error
                });
            }
        };
        let next = ready!(stream.poll_data(task)?);
        if let Some(piece) = &next {
            stream.flow_control().release_capacity(piece.len())?;
        }
        Poll::Ready(next.map(Ok))
    }
}
