//! Responses to `@connections` calls: errors that match AWS's byte by byte, and JSON.

use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode};
use serde_json::Value;

use super::super::messages::CommandError;
use turnpike_http::{Body, FieldValue, Headers, Known, Reply};
use turnpike_identity::sigv4;

/// A call that is refused.
#[derive(Debug, PartialEq)]
pub(super) struct Refusal {
    status: StatusCode,
    error_type: &'static str,
    /// A JSON text, or empty where AWS sends no body.
    body: String,
}

impl Refusal {
    fn new(status: StatusCode, error_type: &'static str, message: &str) -> Self {
        Self { status, error_type, body: format!("{{\"message\":{}}}", Value::from(message)) }
    }

    /// 403: there is no such stage, or it is not available at this address.
    pub(super) fn forbidden() -> Self {
        Self::new(StatusCode::FORBIDDEN, "ForbiddenException", "Forbidden")
    }

    /// 403: the signature is missing or not valid.
    pub(super) fn unsigned(refusal: &sigv4::Refusal) -> Self {
        Self::new(StatusCode::FORBIDDEN, refusal.code(), &refusal.explained())
    }

    /// 403: the caller lacks the permission.
    pub(super) fn denied(caller: &str, action: &str, resource: &str) -> Self {
        let message = format!(
            "User: {caller} is not authorized to perform: {action} on resource: {resource}"
        );
        let body = format!("{{\"Message\":{}}}", Value::from(message));
        Self { status: StatusCode::FORBIDDEN, error_type: "AccessDeniedException", body }
    }

    /// 400: the request is not valid.
    pub(super) fn bad_request(message: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "BadRequestException", message)
    }

    /// 400: the connection id has the wrong format.
    pub(super) fn malformed(id: &str) -> Self {
        Self::bad_request(&format!("Invalid connectionId: {id}"))
    }

    /// 404: there is no such operation.
    pub(super) fn no_route(path: &str, method: &Method) -> Self {
        let message = format!("No method found matching route {path} for http method {method}");
        Self::new(StatusCode::NOT_FOUND, "NotFoundException", &message)
    }

    /// 413: the message is too long.
    pub(super) fn too_large() -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "PayloadTooLargeException", "Message too long")
    }

    /// A message or a command for a connection that failed. AWS's SDKs retry 429 and 500: after a
    /// 429 nothing was done, after the 500 for an unknown outcome it may have been.
    pub(super) fn failed(error: CommandError) -> Self {
        match error {
            // AWS sends no body.
            CommandError::Gone => {
                Self { status: StatusCode::GONE, error_type: "GoneException", body: String::new() }
            }
            CommandError::QueueFull => Self::limit("The connection's send queue is full."),
            CommandError::Busy => Self::too_many(),
            CommandError::InvalidGroup => Self::bad_request(
                "The group's name is not valid, or the connection is in too many groups.",
            ),
            CommandError::Unknown => Self::new(
                StatusCode::INTERNAL_SERVER_ERROR,
                "InternalServerErrorException",
                "The node that holds the connection did not respond. The operation may or may not \
                 have been performed.",
            ),
        }
    }

    /// 429: the caller exceeds the rate limit, or a node is overloaded.
    pub(super) fn too_many() -> Self {
        Self::limit("Too Many Requests")
    }

    /// The node has no room for the message.
    pub(super) fn no_memory() -> Self {
        Self::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "ServiceUnavailableException",
            "Service Unavailable",
        )
    }

    fn limit(message: &str) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, "LimitExceededException", message)
    }

    pub(super) fn reply(self) -> Reply {
        let mut headers = Headers::with_capacity(4);
        headers.append(Known::ContentType, FieldValue::JSON);
        headers.append(Known::ErrorType, HeaderValue::from_static(self.error_type));
        Reply { status: self.status, headers, body: Body::Whole(Bytes::from(self.body)) }
    }
}

/// A response without a body.
pub(super) fn empty(status: StatusCode) -> Reply {
    Reply { status, headers: Headers::default(), body: Body::Empty }
}

/// A response with a JSON body.
pub(super) fn json(value: &Value) -> Reply {
    let mut headers = Headers::with_capacity(3);
    headers.append(Known::ContentType, FieldValue::JSON);
    Reply { status: StatusCode::OK, headers, body: Body::Whole(Bytes::from(value.to_string())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_match_awss_byte_by_byte() {
        for (refusal, status, error_type, body) in [
            (Refusal::failed(CommandError::Gone), 410, "GoneException", ""),
            (
                Refusal::malformed("x\"y"),
                400,
                "BadRequestException",
                r#"{"message":"Invalid connectionId: x\"y"}"#,
            ),
            (Refusal::forbidden(), 403, "ForbiddenException", r#"{"message":"Forbidden"}"#),
            (
                Refusal::unsigned(&sigv4::Refusal::Missing),
                403,
                "MissingAuthenticationTokenException",
                r#"{"message":"Missing Authentication Token"}"#,
            ),
            (
                Refusal::too_large(),
                413,
                "PayloadTooLargeException",
                r#"{"message":"Message too long"}"#,
            ),
            (
                Refusal::failed(CommandError::Busy),
                429,
                "LimitExceededException",
                r#"{"message":"Too Many Requests"}"#,
            ),
            (
                Refusal::denied(
                    "arn:aws:iam::0:user/bob",
                    "execute-api:ManageConnections",
                    "arn:x",
                ),
                403,
                "AccessDeniedException",
                r#"{"Message":"User: arn:aws:iam::0:user/bob is not authorized to perform: execute-api:ManageConnections on resource: arn:x"}"#,
            ),
        ] {
            let found = (refusal.status.as_u16(), refusal.error_type, refusal.body.as_str());
            assert_eq!(found, (status, error_type, body));
        }
    }
}
