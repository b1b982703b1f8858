//! The service's errors.
//! Source: docs/internals/aws/certificates.md#errors.

use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;

/// There is no certificate with this ARN.
pub(super) fn not_found(arn: &str) -> Error {
    told("ResourceNotFoundException", format!("Could not find certificate {arn}."))
}

/// A domain name uses the certificate.
pub(super) fn in_use(arn: &str, account: &str) -> Error {
    told("ResourceInUseException", format!("Certificate {arn} in account {account} is in use."))
}

/// What was given can't be used.
pub(super) fn invalid(message: impl Into<String>) -> Error {
    told("ValidationException", message)
}

/// What is no ARN of a certificate.
pub(super) fn invalid_arn() -> Error {
    invalid(
        r"1 validation error detected: Value of the input at 'certificateArn' failed to satisfy constraint: Member must satisfy regular expression pattern: arn:[\w+=/,.@-]+:acm:[\w+=/,.@-]*:[0-9]+:[\w+=,.@-]+(/[\w+=,.@-]+)*",
    )
}

/// A member must be there.
pub(super) fn missing(member: &str) -> Error {
    invalid(format!(
        "1 validation error detected: Value of the input at '{member}' failed to satisfy constraint: Member must not be null"
    ))
}

/// There may be no more certificates.
pub(super) fn too_many(limit: usize) -> Error {
    told(
        "LimitExceededException",
        format!(
            "You have reached the maximum number of certificates: {limit}. Delete certificates that are not in use."
        ),
    )
}

/// A certificate has too many tags.
pub(super) fn too_many_tags(limit: usize) -> Error {
    told("TooManyTagsException", format!("A certificate can have at most {limit} tags."))
}

/// A tag can't be.
pub(super) fn invalid_tag(message: String) -> Error {
    told("InvalidTagException", message)
}

/// What was given can't be used here.
pub(super) fn invalid_parameter(message: impl Into<String>) -> Error {
    told("InvalidParameterException", message)
}

/// There is no authority that certificates could come from.
pub(super) fn not_issued() -> Error {
    invalid_parameter(
        "Turnpike can request certificates only if its nodes run with --acme-directory. Import a \
         certificate with ImportCertificate (in Terraform: certificate_body and private_key), or \
         load certificate files with --tls-certificates.",
    )
}

/// A certificate may not be for more host names.
pub(super) fn too_many_names(limit: usize) -> Error {
    told("LimitExceededException", format!("A certificate can have at most {limit} domain names."))
}

/// The certificate was requested, and is not there yet.
pub(super) fn in_progress(arn: &str) -> Error {
    told("RequestInProgressException", format!("Certificate {arn} has not been issued yet."))
}

/// An operation that there isn't.
pub(super) fn unknown_operation(name: &str) -> Error {
    told(
        "UnknownOperationException",
        format!("Turnpike does not support the ACM operation {name}."),
    )
}

/// What the planes share has names of API Gateway's.
pub(super) fn renamed(code: &'static str) -> &'static str {
    match code {
        "BadRequestException" => "ValidationException",
        "NotFoundException" => "ResourceNotFoundException",
        other => other,
    }
}
