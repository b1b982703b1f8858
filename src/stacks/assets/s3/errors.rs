//! S3's errors.

use super::MAX_OBJECT;
use turnpike_aws::protocol::ServiceError;
use turnpike_control::wire::{Answer, Error};

pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::told(400, "InvalidArgument", message)
}

pub(super) fn not_implemented(what: &str) -> Error {
    Error::told(
        501,
        "NotImplemented",
        format!(
            "Turnpike implements only the parts of S3 that deployment tools need, and does not \
             support {what}."
        ),
    )
}

pub(super) fn too_large() -> Error {
    let message =
        format!("Your proposed upload exceeds the maximum allowed size of {MAX_OBJECT} bytes");
    Error::told(400, "EntityTooLarge", message)
}

pub(super) fn too_many(what: &str, limit: usize) -> Error {
    Error::told(
        400,
        "InvalidRequest",
        format!("A bucket can have at most {limit} {what} in Turnpike. Remove some first."),
    )
}

pub(super) fn precondition_failed() -> Error {
    Error::told(
        412,
        "PreconditionFailed",
        "At least one of the pre-conditions you specified did not hold",
    )
}

/// Status, name and message. What the planes share has names of API Gateway's.
pub(super) fn parts(error: &Error) -> (u16, &'static str, &str) {
    let (status, code, message) = error.parts();
    let (status, code) = match code {
        "UnrecognizedClientException" => (403, "InvalidAccessKeyId"),
        "InvalidSignatureException" if message.ends_with("min.)") => (403, "RequestTimeTooSkewed"),
        "InvalidSignatureException" if message.starts_with("Signature expired") => {
            (403, "AccessDenied")
        }
        "InvalidSignatureException" => (403, "SignatureDoesNotMatch"),
        "IncompleteSignatureException" | "BadRequestException" => (400, "InvalidRequest"),
        "ExpiredTokenException" => (400, "ExpiredToken"),
        "RequestEntityTooLargeException" => (400, "EntityTooLarge"),
        "RequestTimeoutException" => (400, "RequestTimeout"),
        "ConflictException" => (409, "OperationAborted"),
        "InternalFailure" => (500, "InternalError"),
        code => (status, code.strip_suffix("Exception").unwrap_or(code)),
    };
    (status, code, message)
}

/// The answer to a call that fails.
pub(super) fn answer(error: &Error) -> Answer {
    let (status, code, message) = parts(error);
    ServiceError::new(status, code, message).rest_xml().into()
}
