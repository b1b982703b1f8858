//! Lambda's errors: their names, statuses and bodies, which differ from other services' in the
//! spelling of two members.

use turnpike_aws::protocol::ServiceError;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_functions::InvokeError;

/// Errors whose message is called `Message`; that of all others is called `message`.
const CAPITAL: &[&str] = &[
    "ResourceNotFoundException",
    "ServiceException",
    "InvalidRuntimeException",
    "RecursiveInvocationException",
];
/// Errors that come from what all services share, and say no type.
const SHARED: &[&str] = &[
    "ValidationException",
    "SerializationException",
    "UnknownOperationException",
    "MissingAuthenticationTokenException",
    "IncompleteSignatureException",
    "UnrecognizedClientException",
    "InvalidSignatureException",
    "ServiceUnavailableException",
    "AccessDeniedException",
];
/// The message for weights that involve `$LATEST`. AWS sends this error without a type.
pub(super) const WEIGHTED_LATEST: &str =
    "$LATEST is not supported for an alias pointing to more than 1 version";
/// The message for a missing resource that AWS does not name.
pub(super) const NO_RESOURCE: &str = "The resource you requested does not exist.";

/// Something that there isn't, 404.
pub(super) fn not_found(message: impl Into<String>) -> Error {
    Error::told(404, "ResourceNotFoundException", message)
}

/// A function that there isn't, or not with this qualifier.
pub(super) fn no_function(arn: &str) -> Error {
    not_found(format!("Function not found: {arn}"))
}

/// A missing resource that AWS does not name.
pub(super) fn no_resource() -> Error {
    not_found(NO_RESOURCE)
}

/// A missing alias.
pub(super) fn no_alias(arn: &str) -> Error {
    not_found(format!("Cannot find alias arn: {arn}"))
}

/// A function or a layer version without permissions.
pub(super) fn no_policy() -> Error {
    not_found("No policy is associated with the given resource.")
}

/// Replaces the message of a 404, because AWS words it differently for each operation.
pub(super) fn missing_as(message: &str) -> impl Fn(Error) -> Error + '_ {
    move |error| if error.parts().0 == 404 { not_found(message) } else { error }
}

/// A package that is too large for a request, 413.
pub(super) fn too_large(message: String) -> Error {
    Error::told(413, "RequestEntityTooLargeException", message)
}

/// Something that is there already, 409.
pub(super) fn conflict(message: impl Into<String>) -> Error {
    Error::told(409, "ResourceConflictException", message)
}

/// A parameter that makes no sense, 400. The frame checks the constraints of the service model.
pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::told(400, "InvalidParameterValueException", message)
}

/// A policy that grows over the limit with the statement that is to be added.
pub(super) fn policy_too_long(size: usize, limit: usize) -> Error {
    let message = format!("The final policy size ({size}) is bigger than the limit ({limit}).");
    Error::told(400, "PolicyLengthExceededException", message)
}

/// The caller has seen an older revision. `source` names the operations that return the current one.
pub(super) fn outdated_revision(source: &str) -> Error {
    let message = format!(
        "The Revision Id provided does not match the latest Revision Id. Call the {source} API to \
         retrieve the latest Revision Id"
    );
    Error::told(412, "PreconditionFailedException", message)
}

/// The package can't be kept at the moment.
pub(super) fn not_kept(error: &dyn std::fmt::Display) -> Error {
    tracing::error!(%error, "failed to store a function's package");
    Error::told(
        500,
        "ServiceException",
        format!("The function's package could not be stored: {error}. Nothing was changed."),
    )
}

/// An error's answer.
pub(super) fn answer(error: &Error) -> Answer {
    let (status, code, message) = match error {
        Error::Told { status, code, message } => (*status, renamed(code), message.as_str()),
        Error::Classified(_, error) => return answer(error),
        Error::Overtaken => (
            409,
            "ResourceConflictException",
            "The function was modified by a concurrent request. Try again.",
        ),
    };
    let name = if CAPITAL.contains(&code) { "Message" } else { "message" };
    let has_type = !SHARED.contains(&code) && message != WEIGHTED_LATEST;
    let kind = has_type.then_some(if status < 500 { "User" } else { "Service" });
    let body = Members::new().some("Type", kind).set(name, message);
    ServiceError::new(status, code, message).rest_json_with(&body.into()).into()
}

/// The answer to an invocation that is refused; which limit was reached is said where one was.
pub(super) fn of_invocation(error: &InvokeError) -> Answer {
    let mut refused = answer(&Error::from(error.clone()));
    if error.reason.is_some() {
        refused.body = error.body().into();
    }
    refused
}

/// What the planes share has names of API Gateway's.
fn renamed(code: &'static str) -> &'static str {
    match code {
        "BadRequestException" => "InvalidParameterValueException",
        "ConflictException" => "ResourceConflictException",
        "NotFoundException" => "ResourceNotFoundException",
        "InternalFailure" => "ServiceException",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_spelled_as_lambda_spells_them() {
        for (error, status, kind, body) in [
            (
                no_function("arn:x"),
                404,
                "ResourceNotFoundException",
                r#"{"Type":"User","Message":"Function not found: arn:x"}"#,
            ),
            (
                invalid("No."),
                400,
                "InvalidParameterValueException",
                r#"{"Type":"User","message":"No."}"#,
            ),
            (
                Error::validation("1 validation error"),
                400,
                "ValidationException",
                r#"{"message":"1 validation error"}"#,
            ),
            (
                Error::internal(),
                500,
                "ServiceException",
                r#"{"Type":"Service","Message":"Internal server error"}"#,
            ),
        ] {
            let answer = answer(&error);
            assert_eq!((answer.status, std::str::from_utf8(&answer.body)), (status, Ok(body)));
            assert_eq!(answer.headers, [("x-amzn-errortype", kind.to_owned())]);
        }
    }
}
