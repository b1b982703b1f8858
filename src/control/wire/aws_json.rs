//! AWS's JSON protocol: `X-Amz-Target` names the operation, and bodies of errors name their type.

use serde_json::Value;

use super::{Answer, Call, Error, Members};

const CONTENT_TYPE: &str = "application/x-amz-json-1.1";

/// The operation that a call names, if it is for the service with this prefix, which ends in a dot.
pub fn operation<'c>(call: &'c Call, prefix: &str) -> Option<&'c str> {
    call.header("x-amz-target")?.strip_prefix(prefix)
}

/// An error of the caller's, by the service's name for it.
pub fn told(code: &'static str, message: impl Into<String>) -> Error {
    Error::Told { status: 400, code, message: message.into() }
}

/// The answer to a call that succeeds.
pub fn answer(members: impl Into<Value>) -> Answer {
    Answer { content_type: CONTENT_TYPE, ..Answer::json(200, members) }
}

/// The answer to a call that fails. Shared code uses API Gateway's names of errors, which `renamed`
/// turns into the service's.
pub fn refuse(error: &Error, renamed: fn(&'static str) -> &'static str) -> Answer {
    let (status, code, message) = error.parts();
    let (status, code) = (if status < 500 { 400 } else { status }, renamed(code));
    let body = Members::new().set("__type", code).set("message", message);
    let mut answer = Answer { content_type: CONTENT_TYPE, ..Answer::json(status, body) };
    answer.headers.push(("x-amzn-errortype", code.to_owned()));
    if status == 503 {
        answer.headers.push(("retry-after", "1".to_owned()));
    }
    answer
}
