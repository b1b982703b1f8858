//! Records a request that has its response: in metrics, rollouts, logs and traces. A streamed
//! response is recorded at its end, because it may still fail.

use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use http::StatusCode;
use tokio::time::{Instant, Sleep, sleep_until};

use super::failures::broken;
use super::metering::{self, AbandonedBodies};
use super::monitoring::access_log::Ending;
use super::monitoring::monitor::Monitor;
use super::monitoring::{diagnosis, samples, trial};
use super::state::{Cutoff, Delivery, Outcome, Watch};
use super::{grpc, long_lived, transparent};
use crate::message::Refusal;
use turnpike_http::{Body, BodyError, Reply, observe_lengths, server};

/// A stream that still delivers data after this time counts for a rollout, because it may never end.
const LONG_STREAM: Duration = Duration::from_secs(30);

/// Records the outcome of a request.
#[inline(always)]
pub(super) fn record(monitor: &Monitor, outcome: &mut Outcome, ending: &Ending<'_>) {
    let latency = outcome.elapsed();
    outcome.record(ending.status, latency);
    if outcome.context().method().is_none() {
        diagnosis::count_unrouted(outcome.context(), ending);
    }
    samples::request(outcome, ending, latency);
    trial::record(outcome, ending, ending.status);
    monitor.end(outcome, ending, ending.status);
}

/// Charges a request whose response is whole, or is a rejection.
#[inline(never)]
pub(super) fn charge_whole(
    monitor: &Monitor,
    outcome: &mut Outcome,
    status: StatusCode,
    refusal: Option<&Refusal>,
) {
    let counted = outcome.context().grpc.as_ref().and_then(|call| call.counts_as());
    let delivery = metering::delivery(counted.unwrap_or(status), refusal);
    metering::charge(delivery, monitor.explain.missing_costs(), outcome);
}

/// Charges a request whose response is streamed, and writes the charge to the journal.
fn charge_streamed(monitor: &Monitor, outcome: &mut Outcome, delivery: Delivery) {
    if outcome.meter.is_some() {
        metering::charge(delivery, monitor.explain.missing_costs(), outcome);
        outcome.meter.iter_mut().for_each(|meter| meter.reservation = None);
    }
}

/// Records the outcome when the reply's body has ended, has failed or is dropped.
pub(super) fn record_later(
    monitor: &Rc<Monitor>,
    abandoned: &AbandonedBodies,
    watch: Watch,
    mut outcome: Outcome,
    reply: &mut Reply,
) {
    let Body::Stream { length, bytes } = reply.body.take() else { return };
    outcome.responded();
    let is_measured =
        outcome.context().compared.is_some() && outcome.context().forwarded_grpc().is_some();
    let long = is_measured.then(|| Box::pin(sleep_until(outcome.started + LONG_STREAM)));
    let is_charged = outcome.meter.as_ref().is_some_and(|meter| meter.reservation.is_some());
    let abandoned = is_charged.then(|| abandoned.clone());
    let (monitor, outcome) = (Rc::clone(monitor), Some(outcome));
    let status = reply.status;
    let bytes = observe_lengths(bytes, |bytes| {
        watch.body().replace(Some(bytes));
        Box::pin(Recorded { watch, monitor, abandoned, outcome, status, length, sent: 0, long })
    });
    reply.body = Body::Stream { length, bytes };
}

struct Recorded {
    /// Holds the body.
    watch: Watch,
    monitor: Rc<Monitor>,
    /// Set if the request has yet to be charged.
    abandoned: Option<AbandonedBodies>,
    outcome: Option<Outcome>,
    status: StatusCode,
    length: Option<u64>,
    sent: u64,
    /// Set for a gRPC call in a rollout, which may be silent for longer than a step waits.
    long: Option<Pin<Box<Sleep>>>,
}

impl Recorded {
    fn measure_if_long(&mut self) {
        if let Some(outcome) = &mut self.outcome
            && outcome.context().compared.as_ref().is_some_and(|it| !it.is_measured.get())
            && outcome.started.elapsed() >= LONG_STREAM
        {
            let ending = Ending { status: self.status, length: Some(self.sent), refusal: None };
            trial::observe_unfinished(outcome);
            trial::record_early(outcome, &ending);
        }
    }

    /// Ends the response early. Returns the error, unless gRPC's trailers report it.
    #[cold]
    fn cut_off(&mut self, cutoff: Cutoff) -> Option<BodyError> {
        let outcome = self.outcome.as_ref()?;
        let refusal = long_lived::reject(cutoff, outcome.context());
        let has_status = outcome.context().forwarded_grpc().is_some();
        trial::observe_unfinished(outcome);
        self.length = None;
        let delivery =
            if cutoff == Cutoff::Deletion { Delivery::Broken } else { Delivery::Interrupted };
        // A stream that has lasted for its whole lifetime has not failed.
        self.end(Some(refusal).filter(|_| cutoff != Cutoff::Lifetime), delivery);
        (!has_status).then(|| BodyError::Broken(cutoff.message().to_owned()))
    }

    /// A response that has failed counts with the status that the failure has before a response
    /// begins.
    fn end(&mut self, refusal: Option<Refusal>, delivery: Delivery) {
        let Some(mut outcome) = self.outcome.take() else { return };
        let refusal = refusal.map(|it| match transparent::exceeded_limit(&it, outcome.context()) {
            Some(limit) => transparent::naming(it, &limit),
            None => it,
        });
        let refusal = refusal.inspect(|refusal| outcome.refused(refusal));
        let (status, length) = match &refusal {
            Some(refusal) => (refusal.status, Some(self.sent)),
            None => (grpc::counted(self.status, &mut outcome), self.length.or(Some(self.sent))),
        };
        let has_failed = refusal.is_none() && metering::delivery(status, None) == Delivery::Failed;
        let delivery = if has_failed { Delivery::Failed } else { delivery };
        charge_streamed(&self.monitor, &mut outcome, delivery);
        record(&self.monitor, &mut outcome, &Ending { status, length, refusal: refusal.as_ref() });
    }

    /// Notes a piece for a request that has yet to be charged.
    fn meter_piece(&mut self) {
        let Some(outcome) = &mut self.outcome else { return };
        if outcome.meter.as_mut().is_some_and(|it| metering::note_piece(it, self.watch.second())) {
            charge_streamed(&self.monitor, outcome, metering::delivery(self.status, None));
            self.abandoned = None;
        }
    }

    /// Has the rest of the body read for its cost, if the caller has left before that has passed.
    fn read_rest(&mut self, abandoned: &AbandonedBodies) {
        let is_reading = |it: &mut Outcome| it.meter.as_ref().is_some_and(|it| it.is_reading());
        let Some(body) = self.watch.body().take() else { return };
        let Some(mut outcome) = self.outcome.take_if(is_reading) else { return };
        outcome.meter.iter_mut().for_each(|it| metering::note_demand(it, self.watch.second()));
        let (monitor, status) = (Rc::clone(&self.monitor), self.status);
        let length = self.length.or(Some(self.sent));
        abandoned.finish(body, outcome, move |mut outcome, delivery| {
            charge_streamed(&monitor, &mut outcome, delivery);
            record(&monitor, &mut outcome, &Ending { status, length, refusal: None });
        });
    }
}

impl Stream for Recorded {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if this.long.take_if(|long| long.as_mut().poll(task).is_ready()).is_some() {
            this.measure_if_long();
        }
        if let Poll::Ready(cutoff) = this.watch.poll(task) {
            return Poll::Ready(this.cut_off(cutoff).map(Err));
        }
        if this.abandoned.is_some()
            && let Some(meter) = this.outcome.as_mut().and_then(|it| it.meter.as_mut())
        {
            metering::note_demand(meter, this.watch.second());
        }
        let next = match &mut *this.watch.body().borrow_mut() {
            Some(bytes) => ready!(bytes.as_mut().poll_next(task)),
            None => None,
        };
        match &next {
            Some(Ok(piece)) => {
                if this.sent == 0
                    && let Some(outcome) = &mut this.outcome
                {
                    outcome.note(|details| details.first_content = Some(Instant::now()));
                }
                this.sent += piece.len() as u64;
                if this.abandoned.is_some() {
                    this.meter_piece();
                }
                if Some(this.sent) == this.length {
                    this.end(None, Delivery::Delivered);
                }
                this.measure_if_long();
            }
            Some(Err(error)) => {
                let has_status =
                    this.outcome.as_ref().is_some_and(|it| it.context().grpc_code().is_some());
                let meter = this.outcome.as_ref().and_then(|it| it.meter.as_deref());
                this.end(Some(broken(error.clone())), Delivery::after(error, meter));
                // A gRPC call reports its failure in the trailers.
                if has_status {
                    return Poll::Ready(None);
                }
            }
            None => this.end(None, Delivery::Delivered),
        }
        Poll::Ready(next)
    }
}

impl Drop for Recorded {
    fn drop(&mut self) {
        if let Some(cutoff) = self.watch.cutoff() {
            self.cut_off(cutoff);
        }
        self.outcome.iter().for_each(trial::observe_unfinished);
        self.outcome
            .iter()
            .filter_map(|it| it.context().forwarded_grpc())
            .for_each(|it| it.cancel());
        let delivery = match self.abandoned.take().filter(|_| self.outcome.is_some()) {
            Some(_) if server::has_stopped() => Delivery::Broken,
            Some(abandoned) => {
                self.read_rest(&abandoned);
                Delivery::Interrupted
            }
            None => Delivery::Interrupted,
        };
        self.end(None, delivery);
    }
}
