//! The outcome of a request: filled in phase by phase, and recorded once at the end, on every way
//! out.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use http::header::WARNING;
use http::{HeaderValue, StatusCode};
use tokio::time::Instant;

use super::admission::Admission;
use super::api_kind::ApiKind;
use super::context::Context;
use super::limit_headers;
use super::log_details::LogDetails;
use super::meter::Meter;
use super::owner::Owner;
use super::relay::Relay;
use super::secrets;
use super::steps::Entrance;
use super::trace::Trace;
use super::watchlist::Watch;
use crate::authorizer::{Authorized, Denied};
use crate::execute::headers::spelled_trace_id;
use crate::execute::method_override::MethodSet;
use crate::integration::lambda::FUNCTION_ERROR;
use crate::message::{Peer, Refusal, Request};
use crate::stage::{CompiledAuthorizer, CompiledMethod, CompiledRoute, OpenRequest};
use turnpike_http::client::backend;
use turnpike_http::{FieldValue, Headers, Known, Presence, Reply};
use turnpike_model::rest::GatewayResponseType;
use turnpike_observe::execution_log::{ExecutionLog, Line};
use turnpike_observe::method_metrics;
use turnpike_observe::per_thread::Local;
use turnpike_observe::request_traces::PhaseTrace;

/// What an authorizer has said of the caller.
pub(crate) struct AuthorizerAnswer {
    pub(crate) authorizer: Arc<CompiledAuthorizer>,
    pub(crate) result: Result<Authorized, Denied>,
}

/// What a request has come to so far.
pub(crate) struct Outcome {
    /// Shared with templates while they are rendered.
    context: Rc<Context>,
    /// When the request arrived.
    pub(crate) started: Instant,
    /// Time until the head of a response that is still being streamed.
    latency: Option<Duration>,
    /// Tells whether the caller has left, until an endpoint is called.
    pub(crate) caller: Option<Weak<dyn Presence>>,
    pub(crate) relay: Option<Box<Relay>>,
    pub(crate) meter: Option<Box<Meter>>,
    /// Set once the request has reached a stage.
    pub(crate) entrance: Option<Entrance>,
    /// Whether a backend could take the request for one of another method.
    pub(crate) has_readings: bool,
    /// The overrides in the part of the body that the web ACL has inspected.
    pub(crate) body_overrides: MethodSet,
    /// The other methods that the overrides in the body select.
    pub(crate) reached_by_body: Option<ReachedMethods>,
    /// Set if the request was watched before its response began.
    pub(crate) watch: Option<Watch>,
    /// Number of attempts that failed before the one that decided the request.
    pub(crate) retried: u8,
    /// Whether the integration was called, even if it is a mock.
    pub(crate) is_integrated: bool,
    /// Whether a selection pattern has chosen the integration response.
    pub(crate) has_matched_pattern: bool,
    /// Whether the request is a mirror step's copy.
    pub(crate) is_copy: bool,
    /// Whether `Authorization` was removed because it had the API key.
    pub(crate) had_key_in_authorization: bool,
    /// Makes the current step of a rollout wait for the request.
    pub(crate) open: Option<Box<OpenRequest>>,
    /// X-Ray trace ID, for integrations whose responses carry it.
    pub(crate) trace_id: Option<String>,
    /// Duration of the integration's call, if it was called.
    pub(crate) integration_latency: Option<Duration>,
    /// Status of the integration's response.
    pub(crate) integration_status: Option<StatusCode>,
    /// Status that the integration's function returned.
    pub(crate) function_status: Option<StatusCode>,
    /// Whether Lambda reported a function error.
    pub(crate) has_function_failed: bool,
    /// Further measurements, if a `$context` variable needs them.
    details: Option<Box<LogDetails>>,
    /// Whether the cache had the response, if it was asked.
    pub(crate) was_cached: Option<bool>,
    /// Whether the backend has marked its response as only for this caller, before any mapping.
    pub(crate) is_personal: bool,
    /// The route of a connection's event.
    route: Option<Arc<CompiledRoute>>,
    /// The answer of an authorizer that was asked before it had to let the caller in.
    asked: Option<Box<AuthorizerAnswer>>,
    /// Value of the response's `Warning` header.
    pub(crate) warning: Option<HeaderValue>,
    /// Value of the response's `WWW-Authenticate` header.
    pub(crate) challenge: Option<String>,
    reason: Option<String>,
    /// The type of the gateway response, if the request was rejected.
    rejection: Option<GatewayResponseType>,
    /// If a throttle of the stage or the account rejected the request: its seconds per token.
    pub(crate) throttle_wait: u32,
    /// The execution log, if somebody reads it.
    log: Option<Box<ExecutionLog>>,
    /// If the request is traced: what each phase decided, and the time of the last decision.
    phases: Option<(Vec<PhaseTrace>, Instant)>,
    /// Whether decisions are noted, for a request trace or for spans.
    is_watched: bool,
}

/// A list of methods that grows while a request's body passes to the backend.
pub(crate) type ReachedMethods = Rc<RefCell<Vec<Arc<CompiledMethod>>>>;

impl Outcome {
    /// The admission of a request that has reached a stage.
    #[inline]
    pub(crate) fn admission(&self) -> Option<Admission> {
        Admission::new(self.entrance.clone()?, self.context())
    }

    /// The outcome of a request that has just arrived.
    pub(crate) fn new(owner: &Local<Owner>, request: &Request, started: Instant) -> Self {
        Self::of(Context::new(owner, request), started)
    }

    /// The outcome of a request or event with this context.
    #[inline(always)]
    pub(crate) fn of(context: Context, started: Instant) -> Self {
        Self {
            context: Rc::new(context),
            started,
            latency: None,
            caller: None,
            relay: None,
            meter: None,
            entrance: None,
            has_readings: false,
            body_overrides: MethodSet::default(),
            reached_by_body: None,
            watch: None,
            retried: 0,
            is_integrated: false,
            has_matched_pattern: false,
            is_copy: false,
            had_key_in_authorization: false,
            open: None,
            trace_id: None,
            integration_latency: None,
            integration_status: None,
            function_status: None,
            has_function_failed: false,
            details: None,
            was_cached: None,
            is_personal: false,
            route: None,
            asked: None,
            warning: None,
            challenge: None,
            reason: None,
            rejection: None,
            throttle_wait: 0,
            log: None,
            phases: None,
            is_watched: false,
        }
    }

    /// Records a request trace from here on, with its execution log.
    pub(crate) fn begin_trace(&mut self, log: ExecutionLog) {
        self.log = Some(Box::new(log));
        self.phases = Some((Vec::new(), self.started));
        self.is_watched = true;
    }

    /// Writes an execution log from here on, without a request trace.
    pub(crate) fn begin_log(&mut self, log: ExecutionLog) {
        self.log = Some(Box::new(log));
    }

    /// Masks the secrets that are known by now in all later lines of the log.
    #[cold]
    pub(crate) fn note_secrets(&mut self) {
        let shows_values = |log: &&ExecutionLog| log.shows_data() || self.phases.is_some();
        let Some(log) = self.log.as_deref().filter(shows_values) else { return };
        secrets::collect(&self.context, log.secrets());
        if !log.secrets().is_empty() {
            Rc::make_mut(&mut self.context).secrets = Some(log.secrets().clone());
        }
    }

    /// Collects details from here on.
    #[cold]
    pub(crate) fn keep_details(&mut self) {
        self.details.get_or_insert_default();
    }

    /// Calls `write` if the request collects details.
    #[inline(always)]
    pub(crate) fn note(&mut self, write: impl FnOnce(&mut LogDetails)) {
        if let Some(details) = &mut self.details {
            write(details);
        }
    }

    /// Notes that the signature is verified, or that the authorizer has accepted the caller.
    pub(crate) fn identified(&mut self) {
        self.note(|details| details.identified = Some(Instant::now()));
    }

    /// The details, if the request collects them.
    pub(crate) fn details(&self) -> Option<&LogDetails> {
        self.details.as_deref()
    }

    /// Takes part in a distributed trace from here on.
    pub(crate) fn join(&mut self, trace: Trace) {
        self.is_watched |= trace.is_sampled();
        self.context_mut().join(trace);
    }

    /// Whether the request is a test invocation, whose log shows whole responses.
    pub(crate) fn is_test(&self) -> bool {
        self.context.head().peer == Peer::Test
    }

    /// Whether the request may become a tunnel.
    pub(crate) fn is_handshake(&self) -> bool {
        self.relay.as_ref().is_some_and(|it| it.handshake.is_some())
    }

    /// Why the request could not use the protocol that it asked for.
    #[inline]
    pub(crate) fn advice(&self) -> Option<&'static str> {
        self.relay.as_ref()?.advice
    }

    /// Whether a request trace is recorded.
    pub(crate) fn is_traced(&self) -> bool {
        self.phases.is_some()
    }

    /// Adds a phase's decision to the request trace, and ends its span. Without a request trace
    /// the text is never made.
    #[inline]
    pub(crate) fn decided(&mut self, phase: &str, decision: impl FnOnce(&Context) -> String) {
        if self.is_watched {
            self.add_decision(phase, decision);
        }
    }

    #[cold]
    fn add_decision(&mut self, phase: &str, decision: impl FnOnce(&Context) -> String) {
        if let Some(trace) = self.context.trace() {
            trace.decided(phase);
        }
        let Some((steps, last)) = &mut self.phases else { return };
        let now = Instant::now();
        let took_micros = u64::try_from((now - *last).as_micros()).unwrap_or(u64::MAX);
        *last = now;
        steps.push(PhaseTrace {
            phase: phase.to_owned(),
            decision: self.context.concealed(decision(&self.context)),
            took_micros,
        });
    }

    /// The execution log and the decisions of the phases, if the request is traced.
    pub(crate) fn take_trace(&mut self) -> Option<(Box<ExecutionLog>, Vec<PhaseTrace>)> {
        let (steps, _) = self.phases.take()?;
        Some((self.log.take()?, steps))
    }

    /// The execution log, if one is written. Callers make lines only if there is one.
    pub(crate) fn log(&mut self) -> Option<&mut ExecutionLog> {
        self.log.as_deref_mut()
    }

    /// The same, with the X-Ray trace ID that responses carry.
    pub(crate) fn log_and_trace_id(&mut self) -> (Option<&mut ExecutionLog>, Option<&str>) {
        (self.log.as_deref_mut(), self.trace_id.as_deref())
    }

    /// Time since the request arrived, at most until its response began.
    pub(crate) fn elapsed(&self) -> Duration {
        self.latency.unwrap_or_else(|| self.started.elapsed())
    }

    /// Notes that a streamed response begins.
    pub(crate) fn responded(&mut self) {
        self.latency = Some(self.started.elapsed());
    }

    /// Returns `true` if a streamed response has started.
    pub(crate) fn has_responded(&self) -> bool {
        self.latency.is_some()
    }

    /// The request's context.
    pub(crate) fn context(&self) -> &Rc<Context> {
        &self.context
    }

    /// The context, to be changed. Whoever shares it already does not see the change.
    pub(crate) fn context_mut(&mut self) -> &mut Context {
        Rc::make_mut(&mut self.context)
    }

    /// Notes the route of a connection's event.
    pub(crate) fn routed_event(&mut self, route: &Arc<CompiledRoute>) {
        self.context_mut().routed_event(&Local::of(&route.method));
        if let Some(log) = &mut self.log
            && route.hides_data
        {
            log.hide_data();
        }
        self.route = Some(Arc::clone(route));
    }

    /// The route of a connection's event, if one was found.
    pub(crate) fn route(&self) -> Option<&CompiledRoute> {
        self.route.as_deref()
    }

    /// Keeps an authorizer's answer for the phase that lets the caller in.
    pub(crate) fn asked(&mut self, answer: AuthorizerAnswer) {
        self.asked = Some(Box::new(answer));
    }

    /// The answer that an authorizer has given to this request already.
    pub(crate) fn answer_of(
        &mut self,
        authorizer: &Arc<CompiledAuthorizer>,
    ) -> Option<Result<Authorized, Denied>> {
        let answer = self.asked.take()?;
        Arc::ptr_eq(&answer.authorizer, authorizer).then_some(answer.result)
    }

    /// Notes the integration's response.
    pub(crate) fn integration_answered(&mut self, answer: &backend::Answer) {
        self.integration_status = Some(answer.status);
        self.note(|details| details.read_ids(&answer.headers));
    }

    /// Notes Lambda's response to an invocation. Its X-Ray trace ID is the caller's, completed
    /// (docs/internals/aws/responses.md#headers).
    pub(crate) fn invoked(&mut self, answer: &backend::Answer) {
        self.has_function_failed = answer.headers.last_text(FUNCTION_ERROR).is_some();
        if let Some(trace) = answer.headers.last_text(Known::TraceId) {
            self.trace_id = Some(spelled_trace_id(trace));
        }
    }

    /// Whether the integration failed: it answered with a status of 5xx, or not in a way that could
    /// be passed on.
    pub(crate) fn has_integration_failed(&self, refusal: Option<&Refusal>) -> bool {
        let mut statuses = self.integration_status.into_iter().chain(self.function_status);
        statuses.any(|status| status.is_server_error())
            || (refusal.is_some() && self.integration_latency.is_some())
    }

    /// Notes why the request was refused, for the logs; the caller learns less.
    pub(crate) fn refused(&mut self, refusal: &Refusal) {
        self.reason = Some(refusal.reason.clone().into_owned());
        self.rejection = refusal.response;
        if let Some(log) = &mut self.log {
            secrets::collect(&self.context, log.secrets());
            log.write(&Line::Failed(&refusal.reason));
            log.write(&Line::Completed { status: refusal.status.as_u16() });
        }
        self.decided("refusal", |_| refusal.reason.to_string());
    }

    /// Adds the headers that every response has.
    pub(crate) fn mark(&self, reply: &mut Reply) {
        match self.context.kind {
            ApiKind::Rest => self.mark_for_rest_api(reply),
            ApiKind::FunctionUrl => {}
            ApiKind::Http | ApiKind::Transparent(_) => self.mark_for_http_api(reply),
            ApiKind::WebSocket(_) => self.mark_event(reply),
        }
        self.report_limits(&mut reply.headers);
        if let Some(relay) = &self.relay {
            reply.headers.append_from(&relay.challenges, |_| true);
            reply.headers.append_from(&relay.cookies, |_| true);
        }
    }

    /// Adds the `RateLimit` fields, if the request counts in a usage plan that enables them.
    #[inline]
    pub(crate) fn report_limits(&self, headers: &mut Headers) {
        if let Some(key) = self.context.key.as_ref().filter(|key| key.reports_limits()) {
            limit_headers::set(headers, key, &self.context, self.rejection, self.throttle_wait);
        }
    }

    fn mark_for_rest_api(&self, reply: &mut Reply) {
        self.context.head().append_ids(&mut reply.headers);
        if let Some(trace) = &self.trace_id {
            reply.headers.append_text(Known::TraceId, trace);
        }
        if let Some(warning) = &self.warning {
            reply.headers.append(WARNING, warning.clone());
        }
    }

    fn mark_for_http_api(&self, reply: &mut Reply) {
        reply
            .headers
            .set(Known::HttpRequestId, FieldValue::trusted(&self.context.head().http_id()));
        if let Some(challenge) = &self.challenge {
            reply.headers.append_text(Known::WwwAuthenticate, challenge);
        }
    }

    /// The same for a refused handshake, whose two IDs are one.
    fn mark_event(&self, reply: &mut Reply) {
        if let Ok(id) = HeaderValue::from_str(&self.context.request_id()) {
            reply.headers.append(Known::RequestId, id.clone());
            reply.headers.append(Known::ExtendedRequestId, id);
        }
    }

    /// Records the metrics of the request's method, once it is answered.
    pub(crate) fn record(&self, status: StatusCode, latency: Duration) {
        let status = status.as_u16();
        let place = self.context.stage().zip(self.context.side());
        if let Some(((stage, side), method)) = place.zip(self.context.method()) {
            let place = method_metrics::MethodLabels {
                api: stage.api.as_str(),
                stage: &side.counted(&stage.name),
                method: method.verb.as_str(),
                resource: &method.resource_path,
            };
            if let Some(metrics) = stage.metrics(side).method(method) {
                metrics.record(&place, status, latency, self.integration_latency);
                if let Some(code) = self.context.grpc_code() {
                    metrics.record_grpc(&place, code.defined().0, code.name());
                }
            }
        }
        if tracing::enabled!(tracing::Level::DEBUG) {
            self.log_to_tracing(status, latency);
        }
    }

    /// Writes a debug line about a connection's event.
    pub(crate) fn logged_event(&self, status: StatusCode) {
        if !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }
        let variable = |name: &str| self.context.variable(name).unwrap_or_default().into_owned();
        tracing::debug!(
            request_id = variable("requestId"),
            stage = format!("{}/{}", variable("apiId"), variable("stage")),
            connection_id = variable("connectionId"),
            event = variable("eventType"),
            route = variable("routeKey"),
            status = status.as_u16(),
            latency = ?self.started.elapsed(),
            integration = ?self.integration_latency,
            reason = self.reason,
            "event"
        );
    }

    fn log_to_tracing(&self, status: u16, latency: Duration) {
        let context = &self.context;
        let stage = context
            .stage()
            .map(|stage| format!("{}/{}", stage.api, stage.name))
            .unwrap_or_default();
        tracing::debug!(
            request_id = %context.request_id(),
            stage,
            side = ?context.side(),
            verb = %context.head().method,
            resource = context.method().map(|method| method.resource_path.as_str()),
            status,
            ?latency,
            integration = ?self.integration_latency,
            reason = self.reason,
            "request"
        );
    }
}
