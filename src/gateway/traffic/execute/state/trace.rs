//! A request's part in a distributed trace, while the request runs.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use tokio::time::Instant;

use crate::ids;
use crate::message::Head;
use turnpike_http::{FieldValue, Headers, Known};
use turnpike_observe::spans::{Call, INTEGRATION};
use turnpike_observe::trace_context::{other_parts, w3c_header, xray_header};

/// The trace that a request belongs to.
pub(crate) struct Trace {
    /// The trace's ID.
    pub(crate) id: u128,
    /// The span that calls come from: the request's, and later the integration's.
    pub(crate) current: Cell<u64>,
    /// `traceparent` with that span. X-Ray's header takes its digits from here.
    header: Cell<[u8; 55]>,
    /// Whether it is the trace of the caller's `traceparent`, to which `tracestate` belongs.
    pub(crate) has_state: bool,
    /// What is recorded, if the request is sampled.
    pub(crate) recording: Option<Box<RefCell<Recording>>>,
}

/// What is known of the spans of a sampled request.
#[derive(Default)]
pub(crate) struct Recording {
    pub(crate) span: u64,
    pub(crate) parent: Option<u64>,
    pub(crate) rule: Option<Arc<str>>,
    /// The phases that are over, each with its end.
    pub(crate) phases: Vec<(&'static str, Instant)>,
    pub(crate) call: Option<Call>,
}

impl Trace {
    /// The trace of a request whose span has the ID `span`.
    pub(crate) fn new(
        id: u128,
        span: u64,
        has_state: bool,
        recording: Option<Box<RefCell<Recording>>>,
    ) -> Self {
        let header = Cell::new(w3c_header(id, span, recording.is_some()));
        Self { id, current: Cell::new(span), header, has_state, recording }
    }

    /// The trace's ID.
    pub(crate) fn id(&self) -> u128 {
        self.id
    }

    /// Whether spans are recorded.
    pub(crate) fn is_sampled(&self) -> bool {
        self.recording.is_some()
    }

    /// Ends the span of the phase that has made a decision.
    pub(crate) fn decided(&self, decision: &str) {
        if let Some((recording, phase)) = self.recording.as_ref().zip(phase_of(decision)) {
            recording.borrow_mut().end(phase, Instant::now());
        }
    }

    /// Makes the integration's span the parent of whoever is called from now on.
    pub(crate) fn begin_integration(&self) {
        if self.is_sampled() {
            self.current.set(ids::span());
            self.header.set(w3c_header(self.id, self.current.get(), true));
        }
    }

    /// Notes the call of the integration.
    pub(crate) fn called(&self, call: impl FnOnce() -> Call) {
        if let Some(recording) = &self.recording {
            recording.borrow_mut().call = Some(call());
        }
    }

    /// The value of `X-Amzn-Trace-Id` for a call.
    pub(crate) fn xray_header(&self, request: &Head) -> String {
        let mut header = xray_header(&self.header.get());
        if let Some(callers) = request.headers.last_text(Known::TraceId) {
            other_parts(callers).for_each(|part| header.extend([";", part]));
        }
        header
    }

    /// Sets W3C's headers of a call, in place of the caller's.
    pub(crate) fn pass_on(&self, request: &Head, headers: &mut Headers) {
        headers.set(Known::TraceParent, FieldValue::trusted(&self.header.get()));
        headers.remove(Known::TraceState);
        if self.has_state {
            headers.append_from(&request.headers, |name| name.is(Known::TraceState));
        }
    }
}

impl Recording {
    /// Ends a phase, or prolongs it if it is the last one.
    pub(crate) fn end(&mut self, phase: &'static str, at: Instant) {
        self.phases.pop_if(|(last, _)| *last == phase);
        self.phases.push((phase, at));
    }
}

/// The file of the phase that makes a decision of this name in request traces.
fn phase_of(decision: &str) -> Option<&'static str> {
    Some(match decision {
        "endpoint" => "endpoint",
        "canary" => "caller_side",
        "CORS" => "cors",
        "route" => "route",
        "access" => "access",
        "authorizer" => "authorizer",
        "API key" => "api_key",
        "throttle" => "throttle",
        "quota" => "quota",
        "method request" => "method_request",
        "model" => "validation",
        "cache" => "cache",
        "integration request" => "integration_request",
        "signature" | "integration" => INTEGRATION,
        "integration response" | "route response" | "connection" => "integration_response",
        _ => return None,
    })
}
