//! Reads the cost of a request from its backend's response, and charges it (docs/units.md).
//!
//! [`Meter::price`] has the rules. A request is charged before its caller gets the end of the response,
//! so a killed process loses the cost of no completed request.

mod abandoned;

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::{Stream, stream};
use http::{Method, StatusCode};

use super::state::{Delivery, Meter, Outcome, ScannedBody};
use crate::message::Refusal;
use crate::stage::{CompiledCost, CompiledMethod, CostStatement};
use crate::usage::Reservation;
pub(super) use abandoned::AbandonedBodies;
use abandoned::PatientCaller;
use turnpike_http::{Body, BodyError, ByteStream, FieldValue, Headers, Known, Presence};
use turnpike_mapping::cost_scanner::{BodyFraming, CostScanner, ReportedCost};
use turnpike_model::cost::CostSource;
use turnpike_model::http::RouteKey;
use turnpike_observe::missing_costs::{MissingCosts, RouteOfStage};

/// Number of bytes of a whole body that are searched before other requests run.
const SCANNED_PER_TURN: usize = 32 * 1024;
/// A caller who takes no piece for this many seconds is the likely cause if the backend then gives up.
const STALL_SECONDS: u32 = 5;

/// Starts to meter a request. `reservation` is `None` if its plan counts requests.
#[inline(never)]
pub(super) fn begin(
    method: &CompiledMethod,
    reservation: Option<Reservation>,
    outcome: &mut Outcome,
) {
    let mut meter = Meter { cost: method.cost.clone(), ..Meter::default() };
    // A gRPC call's cancellation is a part of its protocol.
    if reservation.is_some() && outcome.context().grpc.is_none() {
        meter._caller = outcome.caller.take().map(|it| PatientCaller::of(it) as Rc<dyn Presence>);
        outcome.caller = meter._caller.as_ref().map(Rc::downgrade);
    } else if reservation.is_none() && !is_cached_with_cost(method) {
        return;
    }
    meter.reservation = reservation;
    outcome.meter = Some(Box::new(meter));
}

/// Whether a method's cached responses need their reported costs, for the callers who pay them.
pub(super) fn is_cached_with_cost(method: &CompiledMethod) -> bool {
    method.staged.cache.is_some()
        && method.cost.as_ref().is_some_and(|it| it.cost.source().is_some())
}

/// Asks the backend for a whole and uncompressed body, if the cost is in the body. A caller could
/// otherwise hide the cost.
pub(super) fn ask_for_plain_body(cost: &CompiledCost, headers: &mut Headers) {
    if cost.paths.is_some() {
        headers.retain(|name| !["accept-encoding", "range"].iter().any(|it| name.resembles(it)));
        headers.append(Known::AcceptEncoding, FieldValue::trusted("identity"));
    }
}

/// Reads the backend's response, unless an earlier phase has done so. Mappings may change or remove
/// the cost, so each kind of response is read before its mappings.
pub(super) async fn read(
    status: StatusCode,
    headers: &Headers,
    body: &mut Body,
    outcome: &mut Outcome,
) {
    let has_failed = is_failure(status) || outcome.has_function_failed;
    let is_served = status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS;
    let must_report =
        is_served && !matches!(outcome.context().head().method, Method::HEAD | Method::OPTIONS);
    let is_call = outcome.context().forwarded_grpc().is_some();
    let Some(meter) = outcome.meter.as_mut().filter(|it| it.statement.is_none()) else { return };
    let framing = BodyFraming::of(headers.last_text(Known::ContentType).unwrap_or_default());
    meter.is_incremental = framing != BodyFraming::Values || is_call;
    let mut reported = ReportedCost::default();
    if let Some(CostSource::Header(name)) = meter.cost().source() {
        reported = ReportedCost::of_header(headers.all(name.as_str()).map(FieldValue::as_bytes));
    }
    if let Some(cost) = meter.cost.as_ref().filter(|_| !has_failed)
        && let Some(paths) = &cost.paths
    {
        let mut scanner = CostScanner::new(framing);
        match body {
            Body::Empty => {}
            Body::Whole(bytes) => {
                for (number, piece) in bytes.chunks(SCANNED_PER_TURN).enumerate() {
                    if number > 0 {
                        tokio::task::yield_now().await;
                    }
                    scanner.feed(paths, piece);
                }
                reported = scanner.reported();
            }
            Body::Stream { length, bytes } => {
                let (scanner, has_ended) = (RefCell::new(scanner), Cell::new(false));
                let body =
                    Rc::clone(meter.body.insert(Rc::new(ScannedBody { scanner, has_ended })));
                let source = std::mem::replace(bytes, Box::pin(stream::empty()));
                let left = length.unwrap_or(u64::MAX);
                *bytes = Box::pin(Scanning { source, body, cost: Arc::clone(cost), left });
            }
        }
    }
    meter.statement = Some(CostStatement { has_failed, must_report, reported });
}

/// Whether a status says that the service has failed or is overloaded.
fn is_failure(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// Passes each piece of a body on at once, after the scanner has read it.
struct Scanning {
    source: ByteStream,
    body: Rc<ScannedBody>,
    cost: Arc<CompiledCost>,
    /// The bytes up to the declared length. Readers need not poll for the end after the last one.
    left: u64,
}

impl Stream for Scanning {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let next = ready!(this.source.as_mut().poll_next(task));
        if let (Some(Ok(piece)), Some(paths)) = (&next, &this.cost.paths) {
            this.body.scanner.borrow_mut().feed(paths, piece);
            this.left = this.left.saturating_sub(piece.len() as u64);
        }
        this.body.has_ended.set(next.is_none() || this.left == 0);
        Poll::Ready(next)
    }
}

/// Notes that the caller asks for the next piece of a streamed response.
#[inline]
pub(super) fn note_demand(meter: &mut Meter, second: u32) {
    if let Some(delivered) = meter.delivered.take() {
        meter.has_stalled |= second.wrapping_sub(delivered) > STALL_SECONDS;
    }
}

/// Notes that the caller gets a piece. Returns whether the request has to be charged now: a stream of
/// events may have no regular end, so a known cost is due with its first piece.
#[inline]
pub(super) fn note_piece(meter: &mut Meter, second: u32) -> bool {
    meter.delivered = Some(second);
    meter.is_incremental && meter.body.is_none() && meter.reservation.is_some()
}

/// The delivery of a response that has ended with this status, or has been replaced by a rejection.
pub(super) fn delivery(status: StatusCode, refusal: Option<&Refusal>) -> Delivery {
    if refusal.is_some() || is_failure(status) { Delivery::Failed } else { Delivery::Delivered }
}

/// Charges a request, unless that has happened. The caller must then drop the meter's reservation, or
/// wait for [`Reservation::journaled`], before the response continues.
#[inline(never)]
pub(super) fn charge(delivery: Delivery, missing_costs: &MissingCosts, outcome: &mut Outcome) {
    let Some(meter) = outcome.meter.as_mut().filter(|it| it.charged.is_none()) else { return };
    let price = meter.price(delivery);
    let Some(reservation) = &mut meter.reservation else { return };
    let units = *meter.charged.insert(reservation.charge(price.units));
    if price.is_missing {
        report_missing(missing_costs, outcome);
    }
    outcome.decided("cost", |_| match price.is_missing {
        true => format!("{units} units, because the response has no valid cost"),
        false => format!("{units} units"),
    });
}

#[cold]
fn report_missing(missing_costs: &MissingCosts, outcome: &Outcome) -> Option<()> {
    let (context, meter) = (outcome.context(), outcome.meter.as_ref()?);
    let (stage, method) = (context.stage()?, context.method()?);
    let route = RouteOfStage {
        api: stage.api.to_string(),
        stage: stage.name.to_string(),
        route: RouteKey::of_method(method.verb, &method.resource_path),
    };
    let fault =
        if meter.statement()?.reported.is_invalid { "an invalid value" } else { "no value" };
    let detail =
        format!("request {} had {fault} for {}", context.request_id(), meter.cost().source()?);
    missing_costs.add(route, detail);
    Some(())
}
