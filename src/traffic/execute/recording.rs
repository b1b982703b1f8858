//! Records a request that has its response: in metrics, rollouts, logs and traces. A streamed
//! response is recorded at its end, because it may still fail.

use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::Stream;
use http::StatusCode;
use tokio::time::Instant;

use super::failures::broken;
use super::monitoring::access_log::Ending;
use super::monitoring::monitor::Monitor;
use super::monitoring::{diagnosis, samples, trial};
use super::state::Outcome;
use crate::message::Refusal;
use turnpike_http::{Body, BodyError, ByteStream, Reply, observe_lengths};

/// Records the outcome of a request.
#[inline(always)]
pub(super) fn record(monitor: &Monitor, outcome: &mut Outcome, ending: &Ending<'_>) {
    let latency = outcome.elapsed();
    outcome.record(ending.status, latency);
    if outcome.context().method().is_none() {
        diagnosis::count_unrouted(outcome.context(), ending);
    }
    samples::request(outcome, ending, latency);
    // Callers who give up must not hide a canary that hangs.
    let has_left = ending.status.as_u16() == Refusal::CALLER_LEFT;
    trial::record(
        outcome,
        ending,
        if has_left { StatusCode::GATEWAY_TIMEOUT } else { ending.status },
    );
    monitor.end(outcome, ending, ending.status);
}

/// Records the outcome when the reply's body has ended, has failed or is dropped.
pub(super) fn record_later(monitor: &Rc<Monitor>, mut outcome: Outcome, reply: &mut Reply) {
    let Body::Stream { length, bytes } = reply.body.take() else { return };
    outcome.responded();
    let (monitor, outcome) = (Rc::clone(monitor), Some(outcome));
    let status = reply.status;
    let bytes = observe_lengths(bytes, |bytes| {
        Box::pin(Recorded { bytes, monitor, outcome, status, length, sent: 0 })
    });
    reply.body = Body::Stream { length, bytes };
}

struct Recorded {
    bytes: ByteStream,
    monitor: Rc<Monitor>,
    outcome: Option<Outcome>,
    status: StatusCode,
    length: Option<u64>,
    sent: u64,
}

impl Recorded {
    /// A response that has failed counts with the status that the failure has before a response
    /// begins.
    fn end(&mut self, failure: Option<BodyError>) {
        let Some(mut outcome) = self.outcome.take() else { return };
        let refusal = failure.map(broken).inspect(|refusal| outcome.refused(refusal));
        let (status, length) = match &refusal {
            Some(refusal) => (refusal.status, Some(self.sent)),
            None => (self.status, self.length.or(Some(self.sent))),
        };
        record(&self.monitor, &mut outcome, &Ending { status, length, refusal: refusal.as_ref() });
    }
}

impl Stream for Recorded {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let next = ready!(this.bytes.as_mut().poll_next(task));
        match &next {
            Some(Ok(piece)) => {
                if this.sent == 0
                    && let Some(outcome) = &mut this.outcome
                {
                    outcome.note(|details| details.first_content = Some(Instant::now()));
                }
                this.sent += piece.len() as u64;
                if Some(this.sent) == this.length {
                    this.end(None);
                }
            }
            Some(Err(error)) => this.end(Some(error.clone())),
            None => this.end(None),
        }
        Poll::Ready(next)
    }
}

impl Drop for Recorded {
    fn drop(&mut self) {
        self.end(None);
    }
}
