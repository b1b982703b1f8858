//! Members that many calls for logs have.

use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, Input, Page};
use turnpike_model::logs::LogGroup;

/// Maximum number of groups or streams in a page.
const MAX_LISTED: usize = 50;

/// The name of the group with this name or ARN, unless it is of another account or region.
pub(super) fn group_name(identifier: &str, arns: &str) -> Option<String> {
    match LogGroup::name_in(identifier) {
        Some(name) => identifier.starts_with(arns).then(|| name.to_owned()),
        None => Some(identifier.to_owned()),
    }
}

/// Refuses a call that has both members.
pub(super) fn exclusive(body: &Input, one: &str, other: &str) -> Result<(), Error> {
    match body.has(one) && body.has(other) {
        true => {
            Err(Error::bad_request(format!("{one} and {other} are mutually exclusive parameters.")))
        }
        false => Ok(()),
    }
}

/// `limit`, which is `most` unless the call has it.
pub(super) fn limit(body: &Input, most: usize) -> Result<usize, Error> {
    Ok(body.integer("limit")?.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(most))
}

/// The page of groups or streams that is asked for.
pub(super) fn page(body: &Input) -> Result<Page, Error> {
    Page::behind(body.text("nextToken")?.as_deref(), limit(body, MAX_LISTED)?)
        .ok_or_else(invalid_token)
}

/// `nextToken` is none of ours.
pub(super) fn invalid_token() -> Error {
    Error::bad_request("The specified nextToken is invalid.")
}

/// There is no such `group` or `stream`.
pub(super) fn missing(kind: &str) -> Error {
    Error::not_found(format!("The specified log {kind} does not exist."))
}

/// An operation that there isn't.
pub(super) fn unknown_operation(name: &str) -> Error {
    told(
        "UnknownOperationException",
        format!("Turnpike does not support the CloudWatch Logs operation {name}."),
    )
}
