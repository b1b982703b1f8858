//! WAFv2's errors.

use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, ErrorKind};
use turnpike_waf::Invalid;

const NONEXISTENT: &str = "WAFNonexistentItemException";

/// The error for an operation that is not in the table.
pub(super) fn unknown_operation(name: &str) -> Error {
    let hint = match name.contains("LoggingConfiguration") {
        true => " Use the $context.waf* variables in the stage's access log instead.",
        false => "",
    };
    let message = format!("Turnpike does not support the WAFv2 operation {name:.128}.{hint}");
    told("WAFInvalidOperationException", message)
}

/// Translates the error codes of shared code.
pub(super) fn rename(code: &'static str) -> &'static str {
    match code {
        "BadRequestException" => "WAFInvalidParameterException",
        "InternalFailure" => "WAFInternalErrorException",
        other => other,
    }
}

pub(super) fn invalid(message: impl Into<String>) -> Error {
    told("WAFInvalidParameterException", message)
}

pub(super) fn over_limit(message: impl Into<String>) -> Error {
    told("WAFLimitsExceededException", message)
}

/// The error for a missing resource. The message starts with `subject`.
pub(super) fn not_found(subject: &str) -> Error {
    let error = told(NONEXISTENT, format!("{subject} does not exist."));
    Error::Classified(ErrorKind::NotFound, error.into())
}

pub(super) fn in_use(message: String) -> Error {
    told("WAFAssociatedItemException", message).in_use()
}

/// The error for a definition that the engine rejects. `context` precedes the engine's message.
pub(super) fn rejected(context: &str, why: &Invalid) -> Error {
    let message = format!("{context}{why}");
    match why {
        Invalid::Parameter(_) => invalid(message),
        Invalid::Missing(_) => told(NONEXISTENT, message).missing_reference(),
        Invalid::Limit(_) => over_limit(message),
    }
}
