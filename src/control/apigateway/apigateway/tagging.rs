//! What tags may be, and how answers show them.

use turnpike_catalog::{Catalog, Feature};
use turnpike_control::system_tags;
use turnpike_control::tag_limits::{MAX_KEY, MAX_TAGS, MAX_VALUE, RESERVED};
use turnpike_control::wire::{Error, Input, Members};
use turnpike_model::connection::{
    PASSTHROUGH_TAG, RESUME_TAG, STREAM_LIFETIME_TAG, stream_lifetime,
};
use turnpike_model::http::{
    CACHE_TAG, FEATURES_TAG, ResponseCache, RestFeature, TRANSFER_MODE_TAG,
};
use turnpike_model::portal::{TLS_AT_PROXY, TLS_TAG};
use turnpike_model::readings::{LITERAL, PATHS_TAG};
use turnpike_model::rest::behavior::{BEHAVIOR_TAG, BehaviorVersion};
use turnpike_model::rest::{
    RATE_LIMIT_HEADERS_TAG, ROLLOUT_TAG, STICKY_TAG, Sticky, Strings, TOKEN_HOLDERS_TAG,
    TransferMode, USAGE_IDENTIFIER_TAG, UsageIdentifier, holder_limit,
};
use turnpike_rollouts::plan::Plan;

/// The tags of an API that change its next deployment, each with its values.
pub(crate) const DEPLOYED_TAGS: [(&str, &[&str]); 2] =
    [(BEHAVIOR_TAG, BehaviorVersion::NAMES), (TRANSFER_MODE_TAG, TransferMode::NAMES)];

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

/// `tags` of a stage that is created.
pub(crate) fn read_of_stage(body: &Input) -> Result<Strings, Error> {
    let tags = read(body)?;
    check_of_stage(&tags)?;
    Ok(tags)
}

/// A stage may have these tags: some of them configure its canary or its usage identifier.
pub(super) fn check_of_stage(tags: &Strings) -> Result<(), Error> {
    UsageIdentifier::of_tags(tags).map_err(Error::bad_request)?;
    if let Some(Err(error)) = tags.get(ROLLOUT_TAG).map(|plan| Plan::of_tag(plan)) {
        return Err(Error::bad_request(format!("Invalid value of tag '{ROLLOUT_TAG}': {error}")));
    }
    match tags.get(STICKY_TAG) {
        Some(value) if Sticky::parse(value).is_none() => Err(Error::bad_request(format!(
            "Invalid value '{value}' of tag '{STICKY_TAG}': expected {}",
            Sticky::VALUES
        ))),
        _ => Ok(()),
    }
}

/// Rejects a tag with settings that the release of some node lacks. As the leader, that node
/// could not parse the plan, and would serve new deployments without a rollout.
pub(crate) async fn check_releases(catalog: &Catalog, tags: &Strings) -> Result<(), Error> {
    let Some(feature) = tags.get(ROLLOUT_TAG).and_then(|tag| Plan::newest_feature_of_tag(tag))
    else {
        return Ok(());
    };
    catalog.require(feature).await.map_err(|missing| match feature {
        // Released versions respond with different statuses, on which scripts may rely.
        Feature::MIRROR_STEPS => {
            Error::bad_request(format!("Invalid value of tag '{ROLLOUT_TAG}': {missing}"))
        }
        _ => Error::conflict(missing),
    })
}

/// Rejects a change of an API's tag that is invalid, or that a member of an earlier release would
/// ignore. A value that is in `stored` passes, because earlier releases accepted any value.
pub(crate) async fn check_upgraded(
    catalog: &Catalog,
    tags: &Strings,
    stored: &Strings,
) -> Result<(), Error> {
    let changed = |name: &str| tags.get(name).filter(|value| Some(*value) != stored.get(name));
    if let Some(value) = changed(PATHS_TAG).filter(|value| *value != LITERAL) {
        return Err(Error::bad_request(format!(
            "Invalid value '{value}' of tag '{PATHS_TAG}': expected {LITERAL}. For the default, \
             remove the tag"
        )));
    }
    if changed(BEHAVIOR_TAG).is_some()
        && let Some(version) = BehaviorVersion::of_tags(tags)
    {
        require_version(catalog, version).await?;
    }
    for (name, feature) in
        [(PATHS_TAG, Feature::LITERAL_PATHS), (TRANSFER_MODE_TAG, Feature::STREAMED_RESPONSES)]
    {
        if changed(name).is_some() {
            catalog.require(feature).await.map_err(Error::conflict)?;
        }
    }
    check_stream_lifetime(catalog, tags, Some(stored)).await
}

/// Checks a new value of the tag that limits the streams of an API or a stage.
async fn check_stream_lifetime(
    catalog: &Catalog,
    tags: &Strings,
    stored: Option<&Strings>,
) -> Result<(), Error> {
    let stored = stored.and_then(|stored| stored.get(STREAM_LIFETIME_TAG));
    match tags.get(STREAM_LIFETIME_TAG).filter(|value| Some(*value) != stored) {
        None => Ok(()),
        Some(value) if stream_lifetime(tags).is_none() => Err(Error::bad_request(format!(
            "Invalid value '{value}' of tag '{STREAM_LIFETIME_TAG}': expected a whole number of \
             seconds from 1 to {}. For no limit, remove the tag",
            u32::MAX
        ))),
        Some(_) => catalog.require(Feature::STREAM_LIFETIMES).await.map_err(Error::conflict),
    }
}

/// Rejects a behavior version that a member would ignore.
pub(crate) async fn require_version(
    catalog: &Catalog,
    version: BehaviorVersion,
) -> Result<(), Error> {
    use BehaviorVersion::{V0_2, V0_2Plus, V0_3, V0_4, V0_5};
    let feature = match version {
        V0_2 | V0_2Plus | V0_3 | V0_4 => Feature::BEHAVIOR_VERSIONS,
        V0_5 => Feature::BEHAVIOR_0_5,
    };
    catalog.require(feature).await.map_err(Error::conflict)
}

/// Checks the tags of a portal. A value that is in `stored` passes, because earlier releases accepted
/// any value.
pub(crate) fn check_of_portal(tags: &Strings, stored: &Strings) -> Result<(), Error> {
    match tags.get(TLS_TAG).filter(|value| Some(*value) != stored.get(TLS_TAG)) {
        Some(value) if value != TLS_AT_PROXY => Err(Error::bad_request(format!(
            "Invalid value '{value}' of tag '{TLS_TAG}': expected {TLS_AT_PROXY}. For the default, \
             remove the tag"
        ))),
        _ => Ok(()),
    }
}

/// An HTTP API may have these tags: one of them names features.
pub(crate) fn check_of_http_api(tags: &Strings) -> Result<(), Error> {
    let mut names = tags.get(FEATURES_TAG).into_iter().flat_map(|names| names.split(' '));
    match names.find(|name| !name.is_empty() && RestFeature::parse(name).is_none()) {
        Some(name) => Err(Error::bad_request(format!(
            "Invalid value '{name}' of tag '{FEATURES_TAG}': expected any of '{}', separated by \
             spaces",
            RestFeature::NAMES.join(" ")
        ))),
        None => Ok(()),
    }
}

/// The stage of an HTTP API may have these tags: one of them describes its cache.
pub(crate) fn check_of_http_stage(tags: &Strings) -> Result<(), Error> {
    let cache = tags.get(CACHE_TAG).map(|value| ResponseCache::parse(value));
    cache.transpose().map(drop).map_err(Error::bad_request)
}

/// Checks the tags of a usage plan. A value that is in `stored` passes, because earlier releases
/// accepted any value.
pub(super) fn check_of_usage_plan(tags: &Strings, stored: &Strings) -> Result<(), Error> {
    if tags.get(TOKEN_HOLDERS_TAG) != stored.get(TOKEN_HOLDERS_TAG) {
        holder_limit(tags).map_err(Error::bad_request)?;
    }
    let value = tags.get(RATE_LIMIT_HEADERS_TAG);
    match value.filter(|_| value != stored.get(RATE_LIMIT_HEADERS_TAG)).map(String::as_str) {
        None | Some("on" | "off") => Ok(()),
        Some(value) => Err(Error::bad_request(format!(
            "Invalid value '{value}' of tag '{RATE_LIMIT_HEADERS_TAG}': expected on or off"
        ))),
    }
}

/// Rejects the tag that could never have an effect on the stage of a WebSocket API.
pub(crate) fn check_of_websocket_stage(tags: &Strings) -> Result<(), Error> {
    match tags.contains_key(USAGE_IDENTIFIER_TAG) {
        true => Err(Error::bad_request(format!(
            "The tag '{USAGE_IDENTIFIER_TAG}' is not supported for WebSocket APIs, which have no \
             JWT authorizers. Return usageIdentifierKey from a Lambda authorizer instead"
        ))),
        false => Ok(()),
    }
}

/// Checks new values of the stage's tags for sockets and streams.
pub(crate) async fn check_socket_tags(
    catalog: &Catalog,
    is_websocket: bool,
    tags: &Strings,
    stored: Option<&Strings>,
) -> Result<(), Error> {
    for (name, feature, is_supported, apis) in [
        (RESUME_TAG, Feature::RESUMABLE_CONNECTIONS, is_websocket, "WebSocket"),
        (PASSTHROUGH_TAG, Feature::PASS_THROUGH, !is_websocket, "REST and HTTP"),
    ] {
        let stored = stored.and_then(|stored| stored.get(name));
        match tags.get(name).filter(|value| Some(*value) != stored).map(String::as_str) {
            None | Some("off") => Ok(()),
            Some("on") if is_supported => catalog.require(feature).await.map_err(Error::conflict),
            Some("on") => Err(Error::bad_request(format!(
                "The tag '{name}' is supported only for stages of {apis} APIs. Remove it"
            ))),
            Some(value) => Err(Error::bad_request(format!(
                "Invalid value '{value}' of tag '{name}': expected on or off"
            ))),
        }?;
    }
    check_stream_lifetime(catalog, tags, stored).await
}

/// Something may have these tags.
pub(crate) fn check(tags: &Strings) -> Result<(), Error> {
    if tags.len() > MAX_TAGS {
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
    for (key, values) in DEPLOYED_TAGS {
        if let Some(value) = tags.get(key).filter(|value| !values.contains(&value.as_str())) {
            return Err(Error::bad_request(format!(
                "Invalid value '{value}' of tag '{key}': expected one of {}",
                values.join(", ")
            )));
        }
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
    fn a_stage_has_no_tag_that_its_canary_can_not_follow() {
        for (key, value, expected) in [
            (STICKY_TAG, "header:X-User", true),
            (STICKY_TAG, "cookie", false),
            (STICKY_TAG, "", false),
            ("sticky", "cookie", true),
            (ROLLOUT_TAG, "steps=1/50 hold=5m", true),
            (ROLLOUT_TAG, "steps=50/1", false),
        ] {
            let tags = Strings::from([(key.to_owned(), value.to_owned())]);
            assert_eq!(check_of_stage(&tags).is_ok(), expected, "{key} {value}");
        }
    }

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
            (one(BEHAVIOR_TAG, "0.2+"), true),
            (one(BEHAVIOR_TAG, "2"), false),
            (one(TRANSFER_MODE_TAG, "stream"), false),
            (many(50), true),
            (many(51), false),
        ] {
            assert_eq!(check(&tags).is_ok(), expected, "{tags:?}");
        }
    }
}
