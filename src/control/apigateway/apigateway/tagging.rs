//! What tags may be, and how answers show them.

use crate::own_tags::check_value;
use turnpike_control::system_tags;
use turnpike_control::tag_limits::{MAX_KEY, MAX_TAGS, MAX_VALUE, RESERVED};
use turnpike_control::wire::{Error, Input, Members};
use turnpike_model::cost::{COST_TAG, MAX_COSTS};
use turnpike_model::http::TRANSFER_MODE_TAG;
use turnpike_model::rest::Strings;
use turnpike_model::tags::Tag;

/// Whether an answer has `tags` when there are none: AWS's operations differ
/// (docs/internals/aws/control-plane.md#tags).
#[derive(Clone, Copy)]
pub(super) enum Shown {
    Always,
    UnlessEmpty,
}

/// `tags` of something that is created.
pub(crate) fn read(body: &Input) -> Result<Strings, Error> {
    let tags = body.strings("tags")?.unwrap_or_default();
    check(&tags)?;
    Ok(system_tags::added_to(tags))
}

/// Something may have these tags.
pub(crate) fn check(tags: &Strings) -> Result<(), Error> {
    let costs = tags.keys().filter(|key| key.starts_with(COST_TAG)).count();
    if costs > MAX_COSTS {
        return Err(Error::bad_request(format!("At most {MAX_COSTS} routes can have a cost")));
    }
    if tags.len() - costs > MAX_TAGS {
        return Err(Error::bad_request(format!("Tags exceed limit of {MAX_TAGS}")));
    }
    for (key, value) in tags {
        if key.is_empty() || key.chars().count() > MAX_KEY || value.chars().count() > MAX_VALUE {
            return Err(Error::bad_request(format!(
                "Invalid tag '{key}': keys must have 1 to {MAX_KEY} characters, and values at most \
                 {MAX_VALUE}"
            )));
        }
        if key.get(..RESERVED.len()).is_some_and(|start| start.eq_ignore_ascii_case(RESERVED)) {
            return Err(Error::bad_request(format!(
                "Invalid tag '{key}': keys that start with {RESERVED} are reserved"
            )));
        }
    }
    // This tag is validated on every kind of resource.
    if let Some((tag, value)) = Tag::named(TRANSFER_MODE_TAG).zip(tags.get(TRANSFER_MODE_TAG)) {
        check_value(tag, TRANSFER_MODE_TAG, value).map_err(Error::bad_request)?;
    }
    Ok(())
}

/// Shows tags as the operation does it.
pub(super) fn show(members: Members, tags: &Strings, shown: Shown) -> Members {
    let map = serde_json::json!(tags);
    match shown {
        Shown::Always => members.set("tags", map),
        Shown::UnlessEmpty => members.unless_empty("tags", map),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_bounded_and_some_keys_reserved() {
        let one = |key: &str, value: &str| Strings::from([(key.to_owned(), value.to_owned())]);
        let many = |count: usize| {
            (0..count).map(|number| (number.to_string(), String::new())).collect::<Strings>()
        };
        for (tags, expected) in [
            (one("k", ""), true),
            (one("ключ", "значение"), true),
            (one("", "v"), false),
            (one(&"k".repeat(128), &"v".repeat(256)), true),
            (one(&"k".repeat(129), ""), false),
            (one("k", &"v".repeat(257)), false),
            (one("aws:x", "v"), false),
            (one("AWS:x", "v"), false),
            (one("awsx", "v"), true),
            (one(TRANSFER_MODE_TAG, "stream"), false),
            (many(50), true),
            (many(51), false),
        ] {
            assert_eq!(check(&tags).is_ok(), expected, "{tags:?}");
        }
    }
}
