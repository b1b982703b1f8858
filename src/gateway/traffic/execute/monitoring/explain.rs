//! Request traces, which `turnpike explain` shows: which requests have one, and how it is put
//! together.
//!
//! Requests are traced if their method's data trace is on, or if they carry a token for their
//! stage.

use std::fmt::Write;
use std::sync::Arc;

use http::StatusCode;

use crate::execute::state::{Context, Outcome};
use crate::message::Refusal;
use crate::stage::Side;
use turnpike_http::Known;
use turnpike_identity::expiring_token;
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::clock::Clock;
use turnpike_observe::execution_log::ExecutionLog;
use turnpike_observe::failures::{FailureLog, RecentFailures};
use turnpike_observe::missing_costs::MissingCosts;
use turnpike_observe::request_traces::{RefusalTrace, RequestTrace, RequestTraces};

/// The header with the token by which a caller asks for a request trace.
pub const HEADER: &str = "x-turnpike-explain";
/// Length of the start of a body that a request trace waits for, in bytes.
pub(crate) const SHOWN: u64 = 16 * 1024;

/// Returns the keys of valid tokens. The first one signs new tokens.
pub type TokenKeys = Arc<dyn Fn() -> Vec<[u8; 32]> + Send + Sync>;

/// Records request traces. Cheap to clone.
#[derive(Clone)]
pub struct Explain {
    traces: RequestTraces,
    failures: RecentFailures,
    failure_log: FailureLog,
    missing_costs: MissingCosts,
    keys: TokenKeys,
    clock: Clock,
}

/// The purpose of a token for the traces of a stage.
fn purpose(api: &ApiId, stage: &StageName) -> String {
    format!("explain/{api}/{stage}")
}

impl Explain {
    /// Stores traces in `traces`; tokens are made with `keys`.
    pub fn new(traces: RequestTraces, keys: TokenKeys, clock: Clock) -> Self {
        let (failures, failure_log, missing_costs) = Default::default();
        Self { traces, failures, failure_log, missing_costs, keys, clock }
    }

    /// The recent failures on this node, which are recorded whether or not they are traced.
    pub fn failures(&self) -> &RecentFailures {
        &self.failures
    }

    /// The routes whose backends have recently responded without a valid cost on this node.
    pub fn missing_costs(&self) -> &MissingCosts {
        &self.missing_costs
    }

    /// The log of failing integrations. Its owner must flush it periodically.
    pub fn failure_log(&self) -> &FailureLog {
        &self.failure_log
    }

    /// A token for the traces of a stage, valid for this number of seconds.
    pub fn pass(&self, api: &ApiId, stage: &StageName, seconds: i64) -> String {
        expiring_token::issue(
            &(self.keys)()[0],
            &purpose(api, stage),
            self.clock.seconds().saturating_add(seconds),
        )
    }

    /// The trace of a request, if it ran on this node and was traced.
    pub fn find(&self, request_id: &str) -> Option<RequestTrace> {
        self.traces.find(request_id).map(|trace| RequestTrace::clone(&trace))
    }

    /// Begins the trace of a request whose stage is known, if its stage or its caller asks for one.
    pub(in crate::execute) fn begin(&self, outcome: &mut Outcome) {
        let context = outcome.context();
        if !context.stage().is_some_and(|stage| stage.is_traced) && !self.has_token(context) {
            return;
        }
        let log = ExecutionLog::new(context.request_id(), self.clock.clone());
        outcome.begin_trace(log);
        outcome.decided("endpoint", |context| {
            let mut decision = String::new();
            if let (Some(stage), Some(deployed)) = (context.stage(), context.deployed()) {
                let _ = write!(
                    decision,
                    "API {}, stage {}, deployment {}",
                    stage.api, stage.name, deployed.deployment
                );
            }
            if context.side() == Some(Side::Canary) {
                decision.push_str(" (canary)");
            }
            decision
        });
    }

    fn has_token(&self, context: &Context) -> bool {
        let shown = context.head().headers.last_text(Known::Explain);
        let Some((shown, stage)) = shown.zip(context.stage()) else { return false };
        let (purpose, now) = (purpose(&stage.api, &stage.name), self.clock.seconds());
        (self.keys)().iter().any(|key| expiring_token::is_valid(key, &purpose, shown, now))
    }

    /// Stores the trace of a request that was answered.
    pub(in crate::execute) fn keep(
        &self,
        outcome: &mut Outcome,
        refusal: Option<&Refusal>,
        status: StatusCode,
    ) {
        let Some((log, phases)) = outcome.take_trace() else { return };
        let took = outcome.elapsed();
        let context: &Context = outcome.context();
        let is_traced = context.method().is_none_or(|method| method.staged.is_traced);
        // Routes with the log level `ERROR` keep the traces of failures only.
        let is_wanted =
            refusal.is_some() || outcome.route().is_none_or(|route| !route.tells_failures_only);
        if !(self.has_token(context) || is_traced && is_wanted) {
            return;
        }
        let variable = |name: &str| context.variable(name).unwrap_or_default().into_owned();
        self.traces.add(RequestTrace {
            request_id: variable("requestId"),
            extended_request_id: variable("extendedRequestId"),
            api: variable("apiId"),
            stage: variable("stage"),
            side: if context.side() == Some(Side::Canary) { "canary" } else { "base" }.to_owned(),
            deployment: variable("deploymentId"),
            verb: context
                .kind
                .event()
                .map_or_else(|| variable("httpMethod"), |event| event.name().to_owned()),
            path: context.kind.event().map_or_else(|| variable("path"), |_| variable("routeKey")),
            resource: context.method().map(|method| method.resource_path.clone()),
            arrived: u64::try_from(context.head().arrived.as_millis()).unwrap_or(u64::MAX),
            took_micros: u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
            status: status.as_u16(),
            refusal: refusal.map(|refusal| RefusalTrace {
                response_type: refusal.response_type().as_str().to_owned(),
                message: refusal.logged_message().to_owned(),
                reason: context.concealed(refusal.reason.to_string()),
            }),
            phases,
            log: log.lines().map(str::to_owned).collect(),
        });
    }
}
