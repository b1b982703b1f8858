//! The line of a request in its stage's access log: `$context` variables, and some about the
//! response that only access logs have (docs/internals/aws/logs.md#access-logs).

mod access_variables;

use std::borrow::Cow;
use std::time::Duration;

use http::StatusCode;
use serde_json::Value;
use tokio::time::Instant;

use crate::execute::headers::write_address;
use crate::execute::state::{Context, Outcome, PROTOCOL, request_time};
use crate::message::{Peer, Refusal};
use crate::stage::{CompiledIntegration, TargetKind};
use turnpike_observe::access_log::{Common, Variable};
use turnpike_observe::execution_log::mask;
use turnpike_observe::failures::Cause;
use turnpike_observe::trace_context::xray_id;

/// The integration error of an HTTP API that is not allowed to call a function or a service.
const NO_PERMISSION: &str = "The IAM role configured on the integration or API Gateway doesn't \
    have permissions to call the integration. Check the permissions and try again.";

/// How a request ended.
pub(crate) struct Ending<'a> {
    /// The status of the caller's response.
    pub(crate) status: StatusCode,
    /// The length of its body in bytes, if known.
    pub(crate) length: Option<u64>,
    /// Why the request ended early, if it did.
    pub(crate) refusal: Option<&'a Refusal>,
}

/// Appends the [`value`] of a variable to a line; that of a common one without making a string.
#[inline]
pub(super) fn write(
    outcome: &Outcome,
    ending: &Ending<'_>,
    variable: &Variable,
    line: &mut Vec<u8>,
) {
    let (context, head) = (outcome.context(), outcome.context().head());
    match variable.common.filter(|_| !context.kind.is_websocket()) {
        Some(Common::Caller) if context.caller.is_none() => {}
        // A verb is a token, which has nothing to escape.
        Some(Common::HttpMethod) => line.extend_from_slice(head.method.as_str().as_bytes()),
        Some(Common::Protocol) => line.extend_from_slice(PROTOCOL.as_bytes()),
        Some(Common::RequestId) if context.kind.is_http() => line.extend(head.http_id()),
        Some(Common::RequestId) => {
            line.extend_from_slice(head.id.hyphenated().encode_lower(&mut [0; 36]).as_bytes())
        }
        Some(Common::RequestTime) => {
            request_time::with(head.arrived, |time| line.extend_from_slice(time.as_bytes()))
        }
        Some(Common::ResourcePath) if let Some(method) = context.method() => {
            variable.write(&method.resource_path, line)
        }
        Some(Common::ResponseLength) if let Some(length) = ending.length => {
            line.extend_from_slice(itoa::Buffer::new().format(length).as_bytes())
        }
        Some(Common::SourceIp) if let Peer::Address(address) = head.peer => {
            write_address(address, line)
        }
        Some(Common::Status) => line.extend_from_slice(ending.status.as_str().as_bytes()),
        _ => match value(outcome, ending, &variable.name) {
            Some(key) if variable.common == Some(Common::ApiKey) => {
                variable.write(&mask(&key), line)
            }
            Some(value) => variable.write(&value, line),
            None => {}
        },
    }
}

/// Makes variables about the integration's response available to response mappings.
#[cold]
pub(in crate::execute) fn share(outcome: &mut Outcome, status: StatusCode, names: &[&str]) {
    let ending = Ending { status, length: None, refusal: None };
    let values = names
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), value(outcome, &ending, name)?.into_owned())))
        .collect();
    outcome.context_mut().give(values);
}

/// A duration in milliseconds.
pub(super) fn millis(took: Duration) -> Cow<'static, str> {
    Cow::Owned(took.as_millis().to_string())
}

/// A status as a number.
pub(super) fn code(status: StatusCode) -> Cow<'static, str> {
    Cow::Owned(status.as_u16().to_string())
}

/// The value of a variable.
pub(super) fn value<'v>(
    outcome: &'v Outcome,
    ending: &Ending<'v>,
    name: &str,
) -> Option<Cow<'v, str>> {
    let context = outcome.context();
    let text =
        |refusal: &'v Refusal| Some(refusal.logged_message()).filter(|message| !message.is_empty());
    let member = || name.split_once('.').map_or("", |(_, member)| member);
    let streams = || context.method().map(|method| method.integration.streams());
    Some(match name {
        "status" => code(ending.status),
        "responseLength" => Cow::Owned(ending.length?.to_string()),
        "responseLatency" => millis(outcome.elapsed()),
        "error.message" => Cow::Borrowed(text(ending.refusal?)?),
        "error.messageString" => Cow::Owned(Value::from(text(ending.refusal?)?).to_string()),
        "error.responseType" => Cow::Borrowed(response_type(context, ending.refusal?)?),
        "error.validationErrorString" => Cow::Borrowed(ending.refusal?.validation.as_deref()?),
        "integration.latency" | "integrationLatency" if outcome.has_responded() && streams()? => {
            millis(since_call(outcome, Instant::now())?)
        }
        "integration.latency" | "integrationLatency" => millis(outcome.integration_latency?),
        "integration.integrationStatus" | "integrationStatus" => code(outcome.integration_status?),
        "integration.status" => code(integration_status(outcome)?),
        "integration.requestId" | "awsEndpointRequestId" => {
            Cow::Borrowed(outcome.details()?.endpoint_id.as_deref()?)
        }
        "awsEndpointRequestId2" => Cow::Borrowed(outcome.details()?.endpoint_id_2.as_deref()?),
        "integration.error" | "integrationErrorMessage" => {
            Cow::Borrowed(integration_error(outcome, ending.refusal?)?)
        }
        "integration.responseTransferMode" if streams()? => Cow::Borrowed("STREAMED"),
        "integration.responseTransferMode" => Cow::Borrowed("BUFFERED"),
        "integration.timeToAllHeaders" if streams()? => millis(to_headers(outcome)?),
        "integration.timeToFirstContent" if streams()? => millis(to_content(outcome, ending)?),
        "authenticate.error" | "authenticate.latency" | "authenticate.status" => {
            access_variables::authenticate(outcome, ending, member())?
        }
        "authorize.error" | "authorize.latency" | "authorize.status" => {
            access_variables::authorize(outcome, ending, member())?
        }
        "authorizer.error"
        | "authorizer.integrationLatency"
        | "authorizer.integrationStatus"
        | "authorizer.latency"
        | "authorizer.requestId"
        | "authorizer.status" => access_variables::authorizer(outcome, ending, member())?,
        "waf.error" | "waf.latency" | "waf.status" => of_web_acl(outcome, member())?,
        "dataProcessed" if context.kind.is_http() => {
            Cow::Owned(context.data_processed(ending.length).to_string())
        }
        "endpointType" => Cow::Borrowed(context.deployed()?.endpoint_type?.as_str()),
        "tlsVersion" => Cow::Owned(context.received().client.as_ref()?.version()?),
        "cipherSuite" => Cow::Owned(context.received().client.as_ref()?.cipher_suite()?),
        "grpc.status" => Cow::Owned(context.grpc_code()?.0.to_string()),
        "units" => Cow::Owned(outcome.meter.as_ref()?.charged?.to_string()),
        "xrayTraceId" => trace_id(outcome)?,
        name => return context.variable(name).or_else(|| overridden(outcome, name)),
    })
}

/// A member of `$context.waf`.
fn of_web_acl<'v>(outcome: &'v Outcome, member: &str) -> Option<Cow<'v, str>> {
    let context = outcome.context();
    Some(match member {
        "error" => Cow::Borrowed(context.stage()?.web_acls.last()?.shared.compiled.as_ref().err()?),
        "latency" => millis(context.is_allowed_by_acl.and(outcome.details())?.web_acl_latency),
        _ => Cow::Borrowed(if context.is_allowed_by_acl? { "200" } else { "403" }),
    })
}

/// `$context.integration.status`: the status that the backend or the function's code returned.
fn integration_status(outcome: &Outcome) -> Option<StatusCode> {
    match outcome.context().method()?.integration {
        CompiledIntegration::Lambda(_) => outcome.function_status,
        _ => outcome.integration_status,
    }
}

/// The value of an override that a template has written.
fn overridden(outcome: &Outcome, name: &str) -> Option<Cow<'static, str>> {
    outcome.details()?.overrides.as_ref()?.variable(name).map(Cow::Owned)
}

/// The time until the headers of a streamed response arrived.
fn to_headers(outcome: &Outcome) -> Option<Duration> {
    outcome.integration_status.and(outcome.integration_latency)
}

/// The time until the first content of a streamed response arrived.
fn to_content(outcome: &Outcome, ending: &Ending<'_>) -> Option<Duration> {
    outcome.integration_status?;
    ending.length.filter(|length| *length > 0)?;
    // A short body arrives together with the headers.
    since_call(outcome, outcome.details()?.first_content.unwrap_or(outcome.started))
}

/// The time from the integration's call until an event of its streamed response.
fn since_call(outcome: &Outcome, event: Instant) -> Option<Duration> {
    let responded = outcome.started + outcome.elapsed();
    Some(outcome.integration_latency? + event.saturating_duration_since(responded))
}

/// `$context.error.responseType`. HTTP APIs have a type that REST APIs lack.
fn response_type(context: &Context, refusal: &Refusal) -> Option<&'static str> {
    if context.kind.is_http() && refusal.is_network_failure() {
        return Some("INTEGRATION_NETWORK_FAILURE");
    }
    Some(refusal.response?.as_str())
}

/// `$context.integration.error` (docs/internals/aws/failures.md#integration-failures).
fn integration_error<'r>(outcome: &Outcome, refusal: &'r Refusal) -> Option<&'r str> {
    let target = outcome.context().method()?.target().map(|target| &target.kind);
    match (refusal.cause(), target) {
        (Some(Cause::Denied), Some(TargetKind::Function(_) | TargetKind::Service(..))) => {
            Some(NO_PERMISSION)
        }
        // Other failures before the call are not errors of the integration.
        (None, _) if outcome.integration_latency.is_none() => None,
        _ => Some(refusal.integration_error()),
    }
}

fn trace_id(outcome: &Outcome) -> Option<Cow<'_, str>> {
    let own = outcome.context().trace().map(|trace| xray_id(trace.id()).into());
    own.or(outcome.trace_id.as_deref().map(Cow::Borrowed))
}
