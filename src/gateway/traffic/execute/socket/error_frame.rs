//! Renders the error messages for refused WebSocket messages, to AWS's bytes
//! (docs/internals/aws/websocket.md#error-frames). The connection stays open.

use std::fmt::Write;

use bytes::Bytes;
use http::StatusCode;
use serde_json::Value;

use crate::execute::state::Context;
use crate::message::Refusal;
use turnpike_model::rest::GatewayResponseType;

/// The error message for a refusal.
pub(super) fn render(refusal: &Refusal, context: &Context) -> Bytes {
    let variable = |name: &str| context.variable(name).unwrap_or_default();
    let mut frame = format!(
        r#"{{"message": {}, "connectionId":"{}", "requestId":"{}""#,
        Value::from(message(refusal)),
        variable("connectionId"),
        variable("requestId"),
    );
    // AWS's documentation shows the message's ID here; in AWS's other frames it is the request's.
    if refusal.response == Some(GatewayResponseType::BadRequestBody) {
        let _ = write!(frame, r#", "messageId":"{}""#, variable("messageId"));
    }
    frame.push('}');
    Bytes::from(frame)
}

/// The text that the sender reads. It says nothing about backends.
fn message(refusal: &Refusal) -> &str {
    match refusal.response {
        Some(GatewayResponseType::BadRequestBody) => "Bad request body",
        Some(GatewayResponseType::IntegrationTimeout) => "Endpoint request timed out",
        _ if refusal.status.is_server_error() => "Internal server error",
        _ if refusal.status == StatusCode::FORBIDDEN => "Forbidden",
        _ => &refusal.message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn senders_are_told_as_much_as_at_aws() {
        let invalid = Refusal::bad_request(StatusCode::BAD_REQUEST, "Invalid request body")
            .of_type(GatewayResponseType::BadRequestBody);
        for (refusal, expected) in [
            (Refusal::forbidden("no route"), "Forbidden"),
            (Refusal::configuration("a secret reason"), "Internal server error"),
            (Refusal::network("a secret reason"), "Internal server error"),
            (Refusal::timeout(), "Endpoint request timed out"),
            (invalid, "Bad request body"),
            (Refusal::throttled("a reason"), "Too Many Requests"),
            (
                Refusal::bad_request(StatusCode::PAYLOAD_TOO_LARGE, "Request Too Long"),
                "Request Too Long",
            ),
        ] {
            assert_eq!(message(&refusal), expected);
        }
    }
}
