//! Joins requests to their callers' traces or begins new ones, and queues their spans.

use std::borrow::Cow;
use std::cell::RefCell;
use std::sync::Arc;

use tokio::time::Instant;

use super::access_log::Ending;
use super::sampler::{Sampler, service_name, stage_arn};
use crate::execute::state::{Call, Context, Outcome, Recording, Trace};
use crate::ids;
use crate::message::{Head, Refusal};
use turnpike_http::{FieldValue, Known};
use turnpike_model::rest::GatewayResponseType as Type;
use turnpike_observe::queue::Queue;
use turnpike_observe::spans::{self, INTEGRATION, Phase, Place, Request, Sampled};
use turnpike_observe::trace_context::TraceContext;

/// Maximum length of a caller's text in a span, in bytes.
const MAX_TEXT: usize = 2048;
/// Number of phases that most requests stay below.
const PHASES: usize = 12;

/// Traces requests. Cheap to clone.
#[derive(Clone)]
pub struct Tracer {
    /// Chooses requests.
    pub sampler: Sampler,
    /// Each of these gets all sampled requests.
    pub queues: Arc<[Queue<Arc<Sampled>>]>,
}

impl Tracer {
    /// The caller's decision counts, or else the rules'. In a stage without active tracing, a
    /// request that the caller has not sampled is left as it is.
    #[inline]
    pub(super) fn begin(&self, outcome: &mut Outcome) {
        let is_active = outcome.context().stage().is_some_and(|stage| stage.monitoring.samples);
        if is_active || names_trace(outcome.context().head()) {
            self.decide(outcome, is_active);
        }
    }

    #[inline(never)]
    fn decide(&self, outcome: &mut Outcome, is_active: bool) {
        let context = outcome.context();
        let (caller, has_state) = of_caller(context.head());
        if caller.sampled != Some(true) && !is_active {
            return;
        }
        let span = ids::span();
        let id = caller.trace.unwrap_or_else(|| ids::trace_number(context.head().arrived));
        let decision = caller.sampled.filter(|_| self.sampler.is_parent_based);
        let rule =
            decision.is_none().then(|| self.sampler.choose(context, id, span as u32)).flatten();
        let recording = decision.unwrap_or(rule.is_some()).then(|| {
            let phases = Vec::with_capacity(PHASES);
            let mut recording = Recording { span, parent: caller.parent, rule, phases, call: None };
            recording.end("endpoint", Instant::now());
            Box::new(RefCell::new(recording))
        });
        outcome.join(Trace::new(id, span, has_state, recording));
    }

    /// Queues the spans of a request, if it is sampled.
    #[inline]
    pub(super) fn end(&self, outcome: &Outcome, ending: &Ending<'_>) {
        if let Some(trace) = outcome.context().trace()
            && let Some(recording) = &trace.recording
        {
            let sampled = sampled(trace, recording, outcome, ending);
            self.queues.iter().for_each(|queue| queue.push(Arc::clone(&sampled)));
        }
    }
}

#[inline]
fn names_trace(head: &Head) -> bool {
    head.headers.has(Known::TraceId) || head.headers.has(Known::TraceParent)
}

/// What the caller says of its trace, and whether that is the trace of its `traceparent`. X-Ray's
/// header comes first, unless it has only the ID that a load balancer gives to every request.
fn of_caller(head: &Head) -> (TraceContext, bool) {
    if !names_trace(head) {
        return Default::default();
    }
    let xray =
        head.headers.last_text(Known::TraceId).map(TraceContext::of_xray).unwrap_or_default();
    let w3c = head.headers.last_text(Known::TraceParent).and_then(TraceContext::of_w3c);
    match w3c.filter(|_| head.headers.all(Known::TraceParent).count() == 1) {
        Some(w3c) if xray.parent.is_none() && xray.sampled.is_none() => (w3c, true),
        w3c => (xray, w3c.is_some_and(|w3c| w3c.trace == xray.trace)),
    }
}

/// Passes a trace on to the integration, and notes the call.
#[inline(never)]
pub(in crate::execute) fn calling(trace: &Trace, request: &Head, call: &mut Call) {
    let (call, service, function) = match call {
        Call::Http(call) => {
            trace.pass_on(request, &mut call.headers);
            (&**call, None, None)
        }
        Call::Lambda(it, _) => (&it.call, Some("lambda"), Some(&it.function)),
        Call::Aws(it) => (&it.call, Some(&*it.place.service), it.function.as_ref()),
        Call::Mock(_) => return,
    };
    trace.called(|| spans::Call {
        verb: short(call.method.as_str()),
        url: short(call.uri().split('?').next().unwrap_or_default()),
        service: service.map(str::to_owned),
        function: function.and_then(|arn| arn.rsplit(":function:").next()).map(str::to_owned),
        status: None,
        latency: None,
    });
}

#[cold]
fn sampled(
    trace: &Trace,
    recording: &RefCell<Recording>,
    outcome: &Outcome,
    ending: &Ending<'_>,
) -> Arc<Sampled> {
    let (context, mut recording, now) = (outcome.context(), recording.take(), Instant::now());
    match ending.refusal {
        Some(refusal) => recording.end(refuser(refusal, &recording, outcome), now),
        None if !context.kind.is_websocket() => recording.end("method_response", now),
        None => {}
    }
    let arrived = context.head().arrived;
    let (time, mut start) = (|at: Instant| arrived + (at - outcome.started), arrived);
    let phases = recording.phases.iter().map(|&(name, end)| Phase {
        id: if name == INTEGRATION && recording.call.is_some() {
            trace.current.get()
        } else {
            ids::span()
        },
        name,
        time: std::mem::replace(&mut start, time(end))..time(end),
    });
    let state = || {
        let values = context.head().headers.all(Known::TraceState).filter_map(FieldValue::text);
        values.collect::<Vec<_>>().join(",")
    };
    let (status, latency) =
        (outcome.integration_status.map(u16::from), outcome.integration_latency);
    Arc::new(Sampled {
        trace: trace.id,
        id: recording.span,
        parent: recording.parent,
        state: trace.has_state.then(state).filter(|state| state.len() <= MAX_TEXT),
        time: arrived..time(now),
        place: place(context),
        request: request(context),
        status: ending.status.as_u16(),
        length: ending.length,
        refusal: ending.refusal.map(|it| it.response.map_or("FORBIDDEN", Type::as_str)),
        phases: phases.collect(),
        rule: recording.rule,
        call: recording.call.map(|call| spans::Call { status, latency, ..call }),
    })
}

/// The phase that has refused a request. Phases mark their ends only, so that other requests pay
/// nothing for it: this one is known by its refusal, or by the phase before it.
fn refuser(refusal: &Refusal, recording: &Recording, outcome: &Outcome) -> &'static str {
    let last = recording.phases.last().map_or("", |(name, _)| *name);
    match (last, refusal.response) {
        _ if outcome.context().method().is_none() => "route",
        ("integration_request", _) if recording.call.is_some() => INTEGRATION,
        (INTEGRATION, Some(Type::IntegrationFailure | Type::IntegrationTimeout)) => INTEGRATION,
        (INTEGRATION, _) if outcome.integration_status.is_none() => INTEGRATION,
        ("integration_request" | INTEGRATION | "integration_response", _) => "integration_response",
        (
            _,
            Some(Type::AuthorizerFailure | Type::AuthorizerConfigurationError | Type::Unauthorized),
        ) => "authorizer",
        (_, Some(Type::InvalidApiKey)) => "api_key",
        (_, Some(Type::Throttled)) => "throttle",
        (_, Some(Type::QuotaExceeded)) => "quota",
        (_, Some(Type::BadRequestBody | Type::BadRequestParameters)) => "method_request",
        ("method_request" | "validation" | "cache", _) | (_, Some(Type::ApiConfigurationError)) => {
            "integration_request"
        }
        _ => "access",
    }
}

fn place(context: &Context) -> Place {
    let variable = |name| context.variable(name).unwrap_or_default().into_owned();
    let side = context.stage().zip(context.side());
    Place {
        service: service_name(context),
        arn: stage_arn(context),
        account: variable("accountId"),
        api: variable("apiId"),
        stage: variable("stage"),
        counted_as: side.map(|(stage, side)| side.counted(&stage.name).into()).unwrap_or_default(),
        method: context.method().map(|method| (method.verb.as_str(), method.resource_path.clone())),
    }
}

fn request(context: &Context) -> Request {
    let (head, variable) = (context.head(), |name| context.variable(name).unwrap_or_default());
    Request {
        id: context.request_id(),
        extended_id: variable("extendedRequestId").into_owned(),
        verb: short(context.kind.event().map_or(head.method.as_str(), |event| event.name())),
        scheme: if head.secure { "https" } else { "http" },
        host: short(&head.host),
        port: head.port,
        path: short(&variable("path")),
        client: variable("identity.sourceIp").into_owned(),
        agent: head.headers.last_text(Known::UserAgent).map(short),
        connection: context
            .kind
            .event()
            .and_then(|_| context.variable("connectionId"))
            .map(Cow::into_owned),
    }
}

fn short(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_TEXT)].to_owned()
}
