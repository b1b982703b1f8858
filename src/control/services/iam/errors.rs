//! IAM's errors, in its words (docs/internals/aws/identities.md#errors).

use turnpike_control::wire::Error;

/// There is no such thing.
pub(super) fn missing(message: impl Into<String>) -> Error {
    Error::told(404, "NoSuchEntity", message)
}

/// There is no user, group, role or inline policy with this name.
pub(super) fn no_such(kind: &str, name: &str) -> Error {
    missing(format!("The {kind} with name {name} cannot be found."))
}

/// There is no managed policy with this ARN.
pub(super) fn no_policy(arn: &str) -> Error {
    missing(format!("Policy {arn} was not found."))
}

/// There is no managed policy with this ARN that something could have.
pub(super) fn not_attachable(arn: &str) -> Error {
    missing(format!("Policy {arn} does not exist or is not attachable."))
}

/// There is one with this name already.
pub(super) fn exists(message: impl Into<String>) -> Error {
    Error::told(409, "EntityAlreadyExists", message)
}

/// Something else would be left without what is to be deleted.
pub(super) fn in_use(message: &str) -> Error {
    Error::told(409, "DeleteConflict", message)
}

/// There is more than a quota allows.
pub(super) fn limit(message: impl Into<String>) -> Error {
    Error::told(409, "LimitExceeded", message)
}

/// The same for a quota with a name.
pub(super) fn quota(name: &str, quota: impl std::fmt::Display) -> Error {
    limit(format!("Cannot exceed quota for {name}: {quota}"))
}

/// A value that makes no sense.
pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::told(400, "InvalidInput", message)
}

/// Something that only its service may change.
pub(super) fn unmodifiable(message: impl Into<String>) -> Error {
    Error::told(400, "UnmodifiableEntity", message)
}

/// A policy that says nothing that IAM understands.
pub(super) fn malformed(message: impl Into<String>) -> Error {
    Error::told(400, "MalformedPolicyDocument", message)
}
