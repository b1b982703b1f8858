//! Reads Lambda's responses to invocations: errors of the function, and errors of Lambda itself.

use bytes::Bytes;
use http::StatusCode;

use crate::execute::function_url;
use crate::execute::state::Outcome;
use crate::integration::lambda::FUNCTION_ERROR;
use crate::message::{Refusal, members};
use turnpike_http::Headers;
use turnpike_http::client::backend;
use turnpike_observe::execution_log::Line;
use turnpike_observe::failures::Cause;

/// Maximum length of a function's error message in the log, in bytes.
const SHOWN: usize = 1024;

/// Refuses the request if the function failed, or if Lambda did not run it.
pub(crate) fn answered(
    answer: &backend::Answer,
    payload: &Bytes,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    if !answer.status.is_success() {
        return Err(not_taken(answer, payload, outcome));
    }
    if answer.headers.last_text(FUNCTION_ERROR).is_none() {
        return Ok(());
    }
    let (message, id) = (error_message(payload), request_id(&answer.headers));
    let logged = match outcome.context().kind.is_http() {
        true => format!(
            "The Lambda function returned the following error: {}. Check your Lambda function \
             code and try again.",
            message.strip_suffix('.').unwrap_or(&message)
        ),
        false => format!("Lambda Customer Function Error:{message}"),
    };
    let reason = format!(
        "Lambda execution failed with status {} due to customer function error: {message}. Lambda request id: {id}",
        answer.status.as_u16(),
    );
    Err(Refusal::configuration("").into_bad_gateway().because(reason).logged_as(logged))
}

/// Logs that Lambda rejected an invocation, and returns the refusal.
pub(crate) fn not_taken(
    answer: &backend::Answer,
    payload: &[u8],
    outcome: &mut Outcome,
) -> Refusal {
    if let Some(log) = outcome.log() {
        let request = request_id(&answer.headers);
        log.write(&Line::InvocationFailed { status: answer.status.as_u16(), request });
    }
    let refusal = failed(answer.status, payload);
    let context = outcome.context();
    match answer.status {
        StatusCode::TOO_MANY_REQUESTS if context.kind.is_function_url() => {
            function_url::throttled(payload)
        }
        StatusCode::TOO_MANY_REQUESTS if context.kind.is_http() => refusal
            .reworded(StatusCode::SERVICE_UNAVAILABLE, "Service Unavailable")
            .logged_as("The Lambda function is being throttled. Try again later.".to_owned())
            .caused_by(Cause::Overloaded),
        StatusCode::TOO_MANY_REQUESTS => refusal.caused_by(Cause::Overloaded),
        StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => refusal.caused_by(Cause::Denied),
        status if status.is_server_error() => refusal.caused_by(Cause::Backend5xx),
        _ => refusal,
    }
}

/// The refusal for an invocation that Lambda rejected (docs/internals/aws/functions.md#failures).
fn failed(status: StatusCode, payload: &[u8]) -> Refusal {
    match status {
        StatusCode::TOO_MANY_REQUESTS => Refusal::configuration("Rate Exceeded."),
        // AWS does not distinguish a missing function from one that it may not invoke.
        StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => {
            Refusal::configuration("Invalid permissions on Lambda function")
        }
        StatusCode::PAYLOAD_TOO_LARGE => {
            let message = lambda_message(status, payload);
            Refusal::bad_request(status, "Request Too Long")
                .because(format!("Execution failed due to configuration error: {message}"))
        }
        _ => rejected(status, lambda_message(status, payload)),
    }
}

/// A missing or invalid tenant ID is the caller's fault, so the caller gets Lambda's message. Only
/// the message distinguishes these errors from the integration's own invalid parameters.
fn rejected(status: StatusCode, message: String) -> Refusal {
    let is_about_tenant =
        ["tenancy configuration", "'tenantId'"].iter().any(|it| message.contains(it));
    if status != StatusCode::BAD_REQUEST || !is_about_tenant {
        return Refusal::configuration(message);
    }
    Refusal::bad_request(status, message)
}

/// The request ID that Lambda assigned.
pub(crate) fn request_id(headers: &Headers) -> &str {
    headers.last_text("x-amzn-requestid").unwrap_or_default()
}

/// The message of a function's error, or the start of the payload if it has none.
pub(crate) fn error_message(payload: &[u8]) -> String {
    member(payload, &["errorMessage"])
        .unwrap_or_else(|| shortened(String::from_utf8_lossy(payload).into_owned()))
}

/// The message of an error of Lambda itself.
pub(crate) fn lambda_message(status: StatusCode, payload: &[u8]) -> String {
    let message = member(payload, &["Message", "message"]);
    message.unwrap_or_else(|| format!("Lambda responded with status {}", status.as_u16()))
}

fn member(payload: &[u8], names: &[&str]) -> Option<String> {
    let found = members(payload, names)?;
    let found = names.iter().find_map(|name| found.get(*name)?.as_str())?;
    Some(shortened(found.to_owned()))
}

fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(SHOWN));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lambda_refuses_is_answered_as_aws_does_it() {
        for (status, payload, expected, reason) in [
            (429, "", 500, "Execution failed due to configuration error: Rate Exceeded."),
            (
                403,
                "",
                500,
                "Execution failed due to configuration error: Invalid permissions on Lambda function",
            ),
            (
                404,
                "",
                500,
                "Execution failed due to configuration error: Invalid permissions on Lambda function",
            ),
            (
                413,
                r#"{"message": "too long"}"#,
                413,
                "Execution failed due to configuration error: too long",
            ),
            (
                500,
                "nonsense",
                500,
                "Execution failed due to configuration error: Lambda responded with status 500",
            ),
        ] {
            let status = StatusCode::from_u16(status).expect("a status");
            let refusal = failed(status, payload.as_bytes());
            assert_eq!((refusal.status.as_u16(), &*refusal.reason), (expected, reason));
        }
    }
}
