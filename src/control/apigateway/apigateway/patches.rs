//! What the patches of methods, integrations and responses have in common.

use std::collections::BTreeMap;

use turnpike_control::wire::{Error, Op, Operation};

/// The error message for a missing entry of a map of parameters.
pub(super) const NO_PARAMETER: &str = "Invalid parameter name specified";
/// The error message for a missing entry of a map of models or templates.
pub(super) const NO_CONTENT_TYPE: &str = "Content-Type specified was not found";
/// What AWS says of an operation that entries of maps don't have.
pub(super) const ONLY_MAP_OPERATIONS: &str =
    "Invalid patch operation specified. Must be one of: [add, remove, replace]";

/// Patches an entry of a map; `missing` says that there is none to replace or to remove.
pub(super) fn patch_entry<V>(
    map: &mut BTreeMap<String, V>,
    op: Op,
    name: &str,
    value: V,
    missing: &str,
) -> Result<(), Error> {
    match op {
        Op::Replace if !map.contains_key(name) => Err(Error::not_found(missing)),
        Op::Add | Op::Replace => {
            map.insert(name.to_owned(), value);
            Ok(())
        }
        Op::Remove if map.remove(name).is_none() => Err(Error::not_found(missing)),
        Op::Remove => Ok(()),
        _ => Err(Error::bad_request(ONLY_MAP_OPERATIONS)),
    }
}

/// The error for a path that the resource does not have.
pub(super) fn invalid_path(operation: &Operation) -> Error {
    Error::bad_request(format!("Invalid patch path {}", operation.path))
}
