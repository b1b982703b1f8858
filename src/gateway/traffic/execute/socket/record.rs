//! Records the metrics of events, on every way out. The metrics have
//! CloudWatch's names (docs/internals/aws/websocket.md#metrics).

use bytes::Bytes;
use http::StatusCode;

use crate::execute::monitoring::access_log::Ending;
use crate::execute::monitoring::{samples, trial};
use crate::execute::state::Outcome;
use crate::message::Refusal;
use turnpike_observe::route_metrics::{RouteMetrics, SocketCount};

/// Records a request to connect.
pub(super) fn connect<'r>(
    outcome: &Outcome,
    refusal: Option<&'r Refusal>,
    status: StatusCode,
) -> Ending<'r> {
    count(outcome, SocketCount::Connect);
    // AWS logs an accepted connection with status 200.
    let status = if status == StatusCode::SWITCHING_PROTOCOLS { StatusCode::OK } else { status };
    ended(outcome, refusal, status, None, [1, 0])
}

/// Records a message and its response.
pub(super) fn message<'r>(
    outcome: &Outcome,
    refusal: Option<&'r Refusal>,
    answer: Option<&Bytes>,
) -> Ending<'r> {
    let length = answer.map(|answer| answer.len() as u64);
    let bytes_in = outcome
        .context()
        .kind
        .event()
        .and_then(|event| event.message())
        .map_or(0, |message| message.len() as u64);
    with_metrics(outcome, |metrics, place| metrics.message(place, bytes_in, length));
    ended(
        outcome,
        refusal,
        refusal.map_or(StatusCode::OK, |refusal| refusal.status),
        length,
        [0, 1 + u32::from(answer.is_some())],
    )
}

/// Records a disconnect.
pub(super) fn disconnect<'r>(outcome: &Outcome, refusal: Option<&'r Refusal>) -> Ending<'r> {
    ended(outcome, refusal, refusal.map_or(StatusCode::OK, |refusal| refusal.status), None, [0, 0])
}

/// Records the integration's latency, and the kind of error if there was one. Returns what logs say
/// of the event's end. `counts` are its numbers of connects and of messages.
fn ended<'r>(
    outcome: &Outcome,
    refusal: Option<&'r Refusal>,
    status: StatusCode,
    length: Option<u64>,
    counts: [u32; 2],
) -> Ending<'r> {
    outcome.logged_event(status);
    let ending = Ending { status, length, refusal };
    trial::record(outcome, &ending, in_trial(outcome, refusal));
    if let Some(took) = outcome.integration_latency {
        with_metrics(outcome, |metrics, place| metrics.integrated(place, took));
    }
    let statuses = [outcome.integration_status, outcome.function_status];
    let failed = statuses.into_iter().flatten().any(|status| status.as_u16() >= 400);
    let error = match refusal {
        _ if failed => Some(SocketCount::IntegrationError),
        None => None,
        Some(refusal) if refusal.status.is_client_error() => Some(SocketCount::ClientError),
        Some(_) => Some(SocketCount::ExecutionError),
    };
    error.into_iter().for_each(|error| count(outcome, error));
    samples::event(outcome, counts, error);
    ending
}

/// The status that an event counts as in a trial of its stage's canary, because most events have
/// none themselves. What the client did wrong is 400, whether it was refused here or by the
/// integration with a status of 4xx. Any other failure is 500.
fn in_trial(outcome: &Outcome, refusal: Option<&Refusal>) -> StatusCode {
    let statuses = [outcome.integration_status, outcome.function_status];
    let statuses = statuses.into_iter().flatten().chain(refusal.map(|refusal| refusal.status));
    match statuses.max() {
        Some(status) if status.is_server_error() => StatusCode::INTERNAL_SERVER_ERROR,
        Some(status) if status.is_client_error() => StatusCode::BAD_REQUEST,
        Some(_) | None => StatusCode::OK,
    }
}

fn count(outcome: &Outcome, what: SocketCount) {
    with_metrics(outcome, |metrics, place| metrics.count(place, what));
}

/// Calls `record` with the metrics of the event's route, or with those for unmatched events.
fn with_metrics(outcome: &Outcome, record: impl FnOnce(&RouteMetrics, [&str; 3])) {
    let context = outcome.context();
    let Some((stage, side)) = context.stage().zip(context.side()) else { return };
    let route = context.method();
    let key = route.map_or("", |route| &route.resource_path);
    record(stage.metrics(side).route(route), [stage.api.as_str(), &side.counted(&stage.name), key]);
}
