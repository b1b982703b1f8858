//! Answers in this protocol: XML, or JSON for who accepts that alone.

use super::super::{Answer, Call, Error, Members};
use crate::request_id;
use turnpike_aws::protocol::ServiceError;
use turnpike_aws::protocol::query::Format;

/// What an operation answers; some have no result at all.
pub type Output = Result<Option<Members>, Error>;

/// A service that speaks this protocol.
#[derive(Clone, Copy, Debug)]
pub struct Protocol {
    /// The namespace of its XML.
    pub namespace: &'static str,
    /// The version of its model.
    pub version: &'static str,
}

impl Protocol {
    /// The answer of an operation.
    pub fn answer(self, call: &Call, action: &str, result: Option<Members>) -> Answer {
        self.format(call).response(action, result.map(Into::into), &request_id().to_string()).into()
    }

    /// The answer to a call that fails.
    pub fn refuse(self, call: &Call, error: &Error) -> Answer {
        let (status, code, message) = match error {
            Error::Told { status, code, message } => renamed(*status, code, message),
            Error::Classified(_, error) => return self.refuse(call, error),
            Error::Overtaken => (
                409,
                "ConcurrentModification",
                "The resource was modified by a concurrent request. Try again.",
            ),
        };
        let error = ServiceError::new(status, code, message);
        error.query(self.format(call), &request_id().to_string()).into()
    }

    /// An error for an action that the service doesn't have, or that is not served here.
    pub(crate) fn unknown_action(self, action: &str, version: Option<&str>) -> Error {
        let version = version.unwrap_or(self.version);
        let message = format!("Could not find operation {action} for version {version}");
        Error::told(400, "InvalidAction", message)
    }

    fn format(self, call: &Call) -> Format {
        if accepts_json(call) { Format::Json } else { Format::Xml(self.namespace) }
    }
}

/// Returns `true` if the response to a call is JSON instead of XML.
pub fn accepts_json(call: &Call) -> bool {
    call.header("accept").map(str::trim) == Some("application/json")
}

/// What the planes share has names of API Gateway's.
fn renamed<'m>(status: u16, code: &'static str, message: &'m str) -> (u16, &'static str, &'m str) {
    match code {
        "MissingAuthenticationTokenException" => {
            (403, "MissingAuthenticationToken", "Request is missing Authentication Token")
        }
        "UnrecognizedClientException" => (403, "InvalidClientTokenId", message),
        "InvalidSignatureException" => (403, "SignatureDoesNotMatch", message),
        "IncompleteSignatureException" => (400, "IncompleteSignature", message),
        "ValidationException" => (400, "ValidationError", message),
        // That of an identity provider; an expired session has another status and code.
        "ExpiredTokenException" if status == 400 => (status, code, message),
        // One error of STS and some of CloudFormation are called so.
        "InvalidAuthorizationMessageException"
        | "AlreadyExistsException"
        | "InsufficientCapabilitiesException"
        | "TokenAlreadyExistsException" => (status, code, message),
        code => (status, code.strip_suffix("Exception").unwrap_or(code), message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_names_of_this_protocol() {
        for (code, status, expected) in [
            ("UnrecognizedClientException", 403, (403, "InvalidClientTokenId")),
            ("ValidationException", 400, (400, "ValidationError")),
            ("ExpiredTokenException", 403, (403, "ExpiredToken")),
            ("AccessDeniedException", 403, (403, "AccessDenied")),
            ("NoSuchEntity", 404, (404, "NoSuchEntity")),
            (
                "InvalidAuthorizationMessageException",
                400,
                (400, "InvalidAuthorizationMessageException"),
            ),
        ] {
            let (status, code, _) = renamed(status, code, "");
            assert_eq!((status, code), expected);
        }
    }
}
