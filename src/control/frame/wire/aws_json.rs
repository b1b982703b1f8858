//! AWS's JSON protocol: `X-Amz-Target` names the operation, and bodies of errors name their type.

use serde_json::Value;

use super::{Answer, Call, Error};
use turnpike_aws::protocol::{JSON_1_1, ServiceError, TARGET};

/// The operation that a call names, if it is for the service with this prefix, which ends in a dot.
pub fn operation<'c>(call: &'c Call, prefix: &str) -> Option<&'c str> {
    call.header(TARGET)?.strip_prefix(prefix)
}

/// An error of the caller's, by the service's name for it.
pub fn told(code: &'static str, message: impl Into<String>) -> Error {
    Error::told(400, code, message)
}

/// The answer to a call that succeeds.
pub fn answer(members: impl Into<Value>) -> Answer {
    Answer { content_type: JSON_1_1, ..Answer::json(200, members) }
}

/// The answer to a call that fails. Shared code uses API Gateway's names of errors, which `renamed`
/// turns into the service's.
pub fn refuse(error: &Error, renamed: fn(&'static str) -> &'static str) -> Answer {
    let (status, code, message) = error.parts();
    ServiceError::new(if status < 500 { 400 } else { status }, renamed(code), message)
        .aws_json()
        .into()
}
