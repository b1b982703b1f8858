//! Revision IDs, with which a caller makes a change depend on the state that it has read.

use uuid::Uuid;

use super::errors;
use turnpike_control::wire::Error;
use turnpike_model::function::{Function, Version};

/// The bits in which an interim ID differs from its final ID. The UUID's version stays the same.
const INTERIM_BITS: u128 = 0xffff_ffff_ffff_0000_0000_ffff_ffff_ffff;

/// A new revision ID.
pub(super) fn new() -> String {
    Uuid::new_v4().to_string()
}

/// The ID in the response that reports a change as in progress. As at AWS, the ID of the completed
/// change is a different one.
pub(super) fn interim(revision: &str) -> String {
    let flip = |id: Uuid| Uuid::from_u128(id.as_u128() ^ INTERIM_BITS).to_string();
    Uuid::parse_str(revision).map_or_else(|_| revision.to_owned(), flip)
}

/// Rejects a revision ID that is not among the current ones. `source` names the operations that
/// return it. An interim ID is accepted too, because it identifies the same state.
pub(super) fn check(given: Option<String>, current: &[&str], source: &str) -> Result<(), Error> {
    let is_current = |id: &str| current.iter().any(|it| *it == id || interim(it) == id);
    match given {
        Some(given) if !is_current(&given) => Err(errors::outdated_revision(source)),
        _ => Ok(()),
    }
}

/// Like [`check`], for a function or an alias.
pub(super) fn check_own(given: Option<String>, current: &str) -> Result<(), Error> {
    check(given, &[current], "GetFunction/GetAlias")
}

/// Records an update of `$LATEST`, which replaces the function's processes.
pub(super) fn record_update(function: &mut Function, before: &Version, now: u64) {
    let latest = &mut function.latest;
    (latest.revision_id, latest.renewed_id, latest.modified) = (new(), None, now);
    if !latest.same_as(before) {
        function.is_published = Some(false);
    }
}
