//! The property `Tags`, which is a list for some types and a map for others.

use serde_json::Value;

use crate::template::{members, text};
use turnpike_model::rest::Strings;

/// The tags in a resource's properties.
pub(crate) fn of(properties: &Value) -> Strings {
    let listed = properties["Tags"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|tag| (text(&tag["Key"]), &tag["Value"]));
    let mapped = members(&properties["Tags"]).map(|(key, value)| (key.as_str(), value));
    listed.chain(mapped).map(|(key, value)| (key.to_owned(), text(value).to_owned())).collect()
}

/// The keys to remove and the tags to set, from old properties to new ones.
pub(super) fn changes(old: &Value, new: &Value) -> (Vec<String>, Strings) {
    let (old, new) = (of(old), of(new));
    let removed = old.keys().filter(|key| !new.contains_key(*key)).cloned().collect();
    (removed, new.into_iter().filter(|(key, value)| old.get(key) != Some(value)).collect())
}
