//! Why an invocation is refused, in AWS's words. Errors of the function itself are not refusals.

use serde_json::json;

/// An invocation that did not reach a function, or could not be completed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct InvokeError {
    /// AWS's error code.
    pub code: &'static str,
    /// The HTTP status.
    pub status: u16,
    /// The message for the caller.
    pub message: String,
    /// AWS's name for the limit that was reached, if any.
    pub reason: Option<&'static str>,
}

impl InvokeError {
    fn new(status: u16, code: &'static str, message: impl Into<String>) -> Self {
        Self { code, status, message: message.into(), reason: None }
    }

    /// The body of Lambda's response: it spells the name of the message in two ways.
    pub fn body(&self) -> String {
        let message = match self.code {
            "ResourceNotFoundException"
            | "ServiceException"
            | "InvalidRuntimeException"
            | "RecursiveInvocationException" => "Message",
            _ => "message",
        };
        let kind = if self.status < 500 { "User" } else { "Service" };
        match self.reason {
            Some(reason) => json!({"Reason": reason, "Type": kind, message: self.message}),
            None => json!({"Type": kind, message: self.message}),
        }
        .to_string()
    }

    /// The function does not exist, or not with this qualifier.
    pub(super) fn not_found(arn: &str) -> Self {
        Self::new(404, "ResourceNotFoundException", format!("Function not found: {arn}"))
    }

    /// The function's ARN has another region than the one that was called.
    pub(super) fn other_region(region: &str, called: &str) -> Self {
        let message =
            format!("Functions from '{region}' are not reachable in this region ('{called}')");
        Self::new(404, "ResourceNotFoundException", message)
    }

    /// An invalid parameter.
    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(400, "InvalidParameterValueException", message)
    }

    /// No policy allows the caller to invoke the function.
    pub(super) fn denied(principal: &str, arn: &str) -> Self {
        Self::new(
            403,
            "AccessDeniedException",
            format!(
                "User: {principal} is not authorized to perform: lambda:InvokeFunction on resource: {arn} because no \
                 resource-based policy allows the lambda:InvokeFunction action"
            ),
        )
    }

    /// The event is not JSON.
    pub(super) fn content(message: impl Into<String>) -> Self {
        Self::new(400, "InvalidRequestContentException", message)
    }

    /// The event is larger than Lambda accepts.
    pub(super) fn too_large(size: usize, kind: &str, limit: usize) -> Self {
        let message = format!(
            "{size} byte payload is too large for the {kind} invocation type (limit {limit} bytes)"
        );
        Self::new(413, "RequestTooLargeException", message)
    }

    /// Too many concurrent invocations; `reason` names the limit.
    pub(super) fn throttled(reason: &'static str) -> Self {
        Self {
            reason: Some(reason),
            ..Self::new(429, "TooManyRequestsException", "Rate Exceeded.")
        }
    }

    /// The function has run too often in one chain of requests.
    pub(super) fn recursive() -> Self {
        let message = "Lambda has detected your function being invoked in a recursive loop and \
            stopped the invocation. If the loop is intended, set RecursiveLoop to Allow with \
            PutFunctionRecursionConfig.";
        Self::new(400, "RecursiveInvocationException", message)
    }

    /// This machine doesn't have the runtime.
    pub(super) fn runtime(message: impl Into<String>) -> Self {
        Self::new(502, "InvalidRuntimeException", message)
    }

    /// The function's AWS credentials can't be had.
    pub(super) fn credentials(why: String) -> Self {
        Self::service(format!("Failed to get the function's AWS credentials: {why}"))
    }

    /// An internal error of this node.
    pub(super) fn service(message: impl Into<String>) -> Self {
        Self::new(500, "ServiceException", message)
    }
}

impl From<turnpike_catalog::Error> for InvokeError {
    fn from(error: turnpike_catalog::Error) -> Self {
        tracing::error!(%error, "failed to read a function");
        Self::service("The function is temporarily unavailable. Try again.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_spelled_as_lambda_spells_them() {
        for (error, expected) in [
            (InvokeError::content("no JSON"), r#"{"Type":"User","message":"no JSON"}"#),
            (InvokeError::invalid("no"), r#"{"Type":"User","message":"no"}"#),
            (
                InvokeError::not_found("arn:x"),
                r#"{"Type":"User","Message":"Function not found: arn:x"}"#,
            ),
            (
                InvokeError::throttled("ConcurrentInvocationLimitExceeded"),
                r#"{"Reason":"ConcurrentInvocationLimitExceeded","Type":"User","message":"Rate Exceeded."}"#,
            ),
            (InvokeError::runtime("none"), r#"{"Type":"Service","Message":"none"}"#),
            (InvokeError::service("ill"), r#"{"Type":"Service","Message":"ill"}"#),
        ] {
            assert_eq!(error.body(), expected);
        }
    }
}
