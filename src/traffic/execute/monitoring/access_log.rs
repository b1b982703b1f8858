//! The line of a request in its stage's access log: `$context` variables, and some about the
//! response that only access logs have (docs/aws-behaviour/logs.md#access-logs).

use std::borrow::Cow;
use std::time::Duration;

use http::StatusCode;
use serde_json::Value;

use crate::execute::headers::write_address;
use crate::execute::state::{Outcome, PROTOCOL, request_time};
use crate::message::{Peer, Refusal};
use turnpike_model::rest::GatewayResponseType::{
    AccessDenied, AuthorizerConfigurationError, Unauthorized,
};
use turnpike_observe::access_log::{Common, Reader, Variable};
use turnpike_observe::execution_log::mask;
use turnpike_observe::trace_context::xray_id;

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
    reader: Reader,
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
            Some(key) if variable.common == Some(Common::ApiKey) && reader == Reader::Group => {
                variable.write(&mask(&key), line)
            }
            Some(value) => variable.write(&value, line),
            None => {}
        },
    }
}

/// The value of a variable.
pub(super) fn value<'v>(
    outcome: &'v Outcome,
    ending: &Ending<'v>,
    name: &str,
) -> Option<Cow<'v, str>> {
    let millis = |took: Duration| Cow::Owned(took.as_millis().to_string());
    let code = |status: StatusCode| Cow::Owned(status.as_u16().to_string());
    let text =
        |refusal: &'v Refusal| Some(refusal.logged_message()).filter(|message| !message.is_empty());
    Some(match name {
        "status" => code(ending.status),
        "responseLength" => Cow::Owned(ending.length?.to_string()),
        "responseLatency" => millis(outcome.elapsed()),
        "error.message" => Cow::Borrowed(text(ending.refusal?)?),
        "error.messageString" => Cow::Owned(Value::from(text(ending.refusal?)?).to_string()),
        "error.responseType" => Cow::Borrowed(ending.refusal?.response?.as_str()),
        "error.validationErrorString" => Cow::Borrowed(ending.refusal?.validation.as_deref()?),
        "integration.latency" | "integrationLatency" => millis(outcome.integration_latency?),
        "integration.integrationStatus" | "integrationStatus" => code(outcome.integration_status?),
        "integration.status" => code(outcome.function_status.or(outcome.integration_status)?),
        "integration.requestId" | "awsEndpointRequestId" => {
            Cow::Borrowed(outcome.integration_request.as_deref()?)
        }
        // A failure before the call is not an error of the integration.
        "integration.error" | "integrationErrorMessage" => {
            outcome.integration_latency?;
            Cow::Borrowed(&*ending.refusal?.reason)
        }
        "authorizer.latency" => millis(outcome.context().authorized()?.latency),
        "authorizer.status" | "authorizer.integrationStatus" => {
            outcome.context().authorized()?;
            Cow::Borrowed("200")
        }
        "authorizer.error" if outcome.context().kind.is_http() => {
            outcome.context().method()?.authorizer.as_ref()?;
            let is_authorizers = |refusal: &&Refusal| {
                matches!(
                    refusal.response,
                    Some(Unauthorized | AccessDenied | AuthorizerConfigurationError)
                )
            };
            Cow::Borrowed(&*ending.refusal.filter(is_authorizers)?.reason)
        }
        "dataProcessed" if outcome.context().kind.is_http() => {
            Cow::Owned(outcome.context().data_processed(ending.length).to_string())
        }
        "xrayTraceId" => trace_id(outcome)?,
        name => return outcome.context().variable(name),
    })
}

fn trace_id(outcome: &Outcome) -> Option<Cow<'_, str>> {
    let own = outcome.context().trace().map(|trace| xray_id(trace.id()).into());
    own.or(outcome.trace_id.as_deref().map(Cow::Borrowed))
}
