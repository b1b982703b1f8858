//! Counts and records failed requests. No setting is required.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use http::StatusCode;

use super::access_log::Ending;
use super::redaction;
use crate::execute::state::{Context, Outcome};
use crate::message::Refusal;
use crate::stage::{CompiledIntegration, Side};
use turnpike_model::rest::GatewayResponseType;
use turnpike_observe::failures::{Cause, Failure, FailureCounters, FailureLog, RecentFailures};

/// The counters of requests that match no stage.
static NO_STAGE: LazyLock<FailureCounters> = LazyLock::new(FailureCounters::default);

/// Returns `true` if the gateway rejected the request or its protocol, or a 5xx status occurred.
#[inline(always)]
pub(super) fn has_failed(outcome: &Outcome, ending: &Ending<'_>) -> bool {
    let is_error = |status: StatusCode| status.as_u16() >= 500;
    ending.refusal.is_some()
        || is_error(ending.status)
        || outcome.advice().is_some()
        || outcome.integration_status.is_some_and(is_error)
        || outcome.function_status.is_some_and(is_error)
        || outcome.context().grpc.as_ref().is_some_and(|call| call.has_reached_limit())
}

/// Calls `count` with the counters and the labels of the request's stage.
fn with_counters(
    context: &Context,
    refusal: Option<&Refusal>,
    count: impl FnOnce(&FailureCounters, Option<[&str; 2]>),
) {
    if let Some((stage, side)) = context.stage().zip(context.side()) {
        let name = side.counted(&stage.name);
        count(&stage.metrics(side).failures, Some([stage.api.as_str(), &name]));
    } else if let Some(stage) = refusal.and_then(Refusal::stage) {
        count(&FailureCounters::default(), Some(stage));
    } else {
        count(&NO_STAGE, None);
    }
}

/// Counts a request that matched no method.
#[cold]
pub(in crate::execute) fn count_unrouted(context: &Context, ending: &Ending<'_>) {
    with_counters(context, ending.refusal, |counters, stage| {
        counters.unrouted(stage, ending.status.as_u16()).increment(1);
    });
}

/// Counts, stores and logs a failed request.
#[cold]
pub(super) fn record(
    (recent, log): (&RecentFailures, &FailureLog),
    outcome: &Outcome,
    ending: &Ending<'_>,
) {
    let (context, cause) = (outcome.context(), cause(outcome, ending));
    with_counters(context, ending.refusal, |counters, stage| {
        // The caller of a broken stream has received the integration's response.
        if let Some(refusal) = ending.refusal.filter(|_| !outcome.has_responded()) {
            counters.response(stage, refusal.response_type()).increment(1);
        }
        if let Some(cause) = cause {
            counters.integration(stage, cause).increment(1);
        }
    });
    let failure = Arc::new(describe(outcome, ending, cause));
    let response = ending.refusal.and_then(|refusal| refusal.response);
    if cause.is_some() || response == Some(GatewayResponseType::AuthorizerConfigurationError) {
        log.report(&failure);
    }
    recent.add(failure);
}

/// The 5xx status that the backend or the function returned, if any.
fn backend_error(outcome: &Outcome) -> Option<StatusCode> {
    let statuses = [outcome.function_status, outcome.integration_status];
    statuses.into_iter().flatten().find(|status| status.as_u16() >= 500)
}

fn cause(outcome: &Outcome, ending: &Ending<'_>) -> Option<Cause> {
    let integration = outcome.context().method().map(|method| &method.integration);
    let is_function = matches!(integration, Some(CompiledIntegration::Lambda(_)));
    match ending.refusal.and_then(Refusal::cause) {
        // A function's error ends its stream.
        Some(Cause::Reset) if is_function && outcome.has_responded() => Some(Cause::FunctionError),
        Some(cause) => Some(cause),
        None if outcome.has_function_failed => Some(Cause::FunctionError),
        None => backend_error(outcome).map(|_| Cause::Backend5xx),
    }
}

fn reason(outcome: &Outcome, ending: &Ending<'_>) -> Cow<'static, str> {
    if let Some(reason) = outcome.context().grpc.as_ref().and_then(|call| call.abandoned()) {
        return reason.into();
    }
    if let Some(refusal) = ending.refusal {
        let reason = redaction::reason(refusal, outcome.context());
        return match outcome.has_responded() {
            true => format!("the response failed after its headers were sent: {reason}").into(),
            false => reason,
        };
    }
    match backend_error(outcome) {
        Some(_) if let Some(code) = outcome.context().grpc_code() => {
            format!("the call ended with the gRPC status {} ({})", code.0, code.name()).into()
        }
        Some(status) => format!("the backend responded with status {}", status.as_u16()).into(),
        None if outcome.has_function_failed => "the function failed; see its log".into(),
        None => "the API maps the integration's response to this status".into(),
    }
}

fn describe(outcome: &Outcome, ending: &Ending<'_>, cause: Option<Cause>) -> Failure {
    let context: &Context = outcome.context();
    let variable = |name| context.variable(name).unwrap_or_default();
    let [api, stage] = match context.stage() {
        Some(stage) => [stage.api.as_str(), stage.name.as_str()],
        None => ending.refusal.and_then(Refusal::stage).unwrap_or_default(),
    };
    let resource = context.method().map(|method| redaction::short(&method.resource_path));
    let (verb, path) = match context.kind.event() {
        Some(event) => (event.name(), resource.clone().unwrap_or_default()),
        None => (context.head().method.as_str(), redaction::path(&variable("path"), context)),
    };
    Failure {
        request_id: context.request_id(),
        extended_request_id: variable("extendedRequestId").into_owned(),
        api: api.to_owned(),
        stage: stage.to_owned(),
        side: if context.side() == Some(Side::Canary) { "canary" } else { "base" }.into(),
        deployment: context.deployed().map(|it| it.deployment.as_str()).unwrap_or_default().into(),
        verb: redaction::short(verb),
        path,
        resource,
        arrived: u64::try_from(context.head().arrived.as_millis()).unwrap_or(u64::MAX),
        took_micros: u64::try_from(outcome.started.elapsed().as_micros()).unwrap_or(u64::MAX),
        status: ending.status.as_u16(),
        response_type: ending.refusal.map(|refusal| refusal.response_type().as_str().into()),
        cause: cause.map(|cause| cause.as_str().into()),
        reason: match outcome.advice() {
            Some(advice) if ending.refusal.is_none() && cause.is_none() => advice.into(),
            Some(advice) => format!("{}; {advice}", reason(outcome, ending)).into(),
            None => reason(outcome, ending),
        },
    }
}
