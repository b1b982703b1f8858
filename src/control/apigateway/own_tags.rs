//! Checks a change of Turnpike's own tags against their [table](turnpike_model::tags::TAGS).

use turnpike_catalog::{Catalog, Feature};
use turnpike_control::wire::Error;
use turnpike_control::{Control, system_tags};
use turnpike_model::connection::{PASSTHROUGH_TAG, RESUME_TAG, STREAM_LIFETIME_TAG};
use turnpike_model::cost::{COST_TAG, Cost};
use turnpike_model::http::{ResponseCache, RouteKey, TRANSFER_MODE_TAG};
use turnpike_model::readings::PATHS_TAG;
use turnpike_model::rest::behavior::{BEHAVIOR_TAG, BehaviorVersion};
use turnpike_model::rest::{ROLLOUT_TAG, Strings, USAGE_IDENTIFIER_TAG};
use turnpike_model::tags::{self, ActiveTags, Naming, Tag, TagHolder, TagValues, Tagged};
use turnpike_rollouts::plan::Plan;

/// Checks the tags of a new resource, and returns its active names.
pub(crate) async fn admit_new(
    control: &Control,
    holder: TagHolder,
    tags: &Strings,
) -> Result<ActiveTags, Error> {
    admit(control, holder, &(&Strings::new(), &ActiveTags::default()), tags, tags).await
}

/// Checks the tags that a call has `written` to a resource, which has `tags` afterwards. Warns about
/// those without effect, and returns the resource's active names.
///
/// A value that the resource had `before` passes, because earlier releases accepted any value.
pub(crate) async fn admit(
    control: &Control,
    holder: TagHolder,
    before: &impl Tagged,
    tags: &Strings,
    written: &Strings,
) -> Result<ActiveTags, Error> {
    let (stored, active) = before.stored_tags();
    let mut active = active.clone();
    active.retain_present(tags);
    for (key, value) in written {
        let Some(tag) = Tag::named(key) else { continue };
        let is_changed = stored.get(key) != Some(value);
        match check(holder, tag, key, value) {
            Err(error) if is_changed => return Err(Error::bad_request(error)),
            Ok(()) if tag.holders.contains(&holder) => {}
            Err(_) | Ok(()) => continue,
        }
        let is_dormant = tag.is_dormant(key, &active);
        if is_dormant {
            require_name(&control.catalog, tag).await?;
            active.insert(key);
        }
        if is_changed || is_dormant {
            require_value(&control.catalog, tag, value).await?;
        }
    }
    // A stack gives its tags to all of its resources.
    let is_in_stack = tags.keys().any(|key| key.starts_with(system_tags::PREFIX));
    for mistake in tags::mistakes(holder, tags, &active) {
        if written.contains_key(&mistake.key) && !(is_in_stack && mistake.misplaced.is_some()) {
            control.warn_of_mistake(&mistake.problem, &mistake.remedy);
        }
    }
    Ok(active)
}

/// Rejects an invalid value, and a setting that this type of stage can never have.
fn check(holder: TagHolder, tag: &Tag, key: &str, value: &str) -> Result<(), String> {
    if tag.holders.contains(&holder) {
        return check_value(tag, key, value);
    }
    let apis = match tag.key() {
        _ if !holder.is_stage() => return Ok(()),
        USAGE_IDENTIFIER_TAG => {
            return Err(format!(
                "The tag '{key}' is not supported for WebSocket APIs, which have no JWT \
                 authorizers. Return usageIdentifierKey from a Lambda authorizer instead"
            ));
        }
        RESUME_TAG => "WebSocket",
        PASSTHROUGH_TAG => "REST and HTTP",
        _ => return Ok(()),
    };
    if value == "on" {
        return Err(format!(
            "The tag '{key}' is supported only for stages of {apis} APIs. Remove it"
        ));
    }
    check_value(tag, key, value)
}

/// Rejects an invalid value, unless the tag tolerates it.
pub(crate) fn check_value(tag: &Tag, key: &str, value: &str) -> Result<(), String> {
    let invalid = match tag.values {
        TagValues::Plan => {
            let describe = |error| format!("Invalid value of tag '{key}': {error}");
            return Plan::of_tag(value).map(drop).map_err(describe);
        }
        TagValues::Cost => return check_cost(key, value),
        TagValues::Cache => return ResponseCache::parse(value).map(drop),
        _ if tag.tolerates_invalid || tag.accepts(value) => return Ok(()),
        TagValues::AnyOf(_) => value.split(' ').find(|word| !tag.accepts(word)).unwrap_or(value),
        _ => value,
    };
    Err(format!("Invalid value '{invalid}' of tag '{key}': expected {}", tag.expected))
}

fn check_cost(key: &str, value: &str) -> Result<(), String> {
    if key.strip_prefix(COST_TAG).and_then(RouteKey::parse).is_none() {
        return Err(format!(
            "Invalid tag '{key}': expected a route after the last colon, as in \
             '{COST_TAG}POST /reports'"
        ));
    }
    let describe = |error| format!("Invalid value '{value}' of tag '{key}': {error}");
    Cost::parse(value).map(drop).map_err(describe)
}

/// Rejects a name that a member of an earlier release would ignore.
async fn require_name(catalog: &Catalog, tag: &Tag) -> Result<(), Error> {
    catalog.require(Feature::PREFIXED_TAGS).await.map_err(|missing| {
        let mut message = format!("Cannot set the tag {}. {missing}", tag.name);
        if let Naming::Renamed(former) = tag.naming {
            message += &format!(" Until then, use the name {former}.");
        }
        Error::conflict(message)
    })
}

/// Rejects a value that a member of an earlier release would ignore.
async fn require_value(catalog: &Catalog, tag: &Tag, value: &str) -> Result<(), Error> {
    let feature = match (tag.key(), value) {
        // As the leader, such a member would serve new deployments without a rollout.
        (ROLLOUT_TAG, plan) => Plan::newest_feature_of_tag(plan),
        (BEHAVIOR_TAG, version) => BehaviorVersion::parse(version).map(feature_of_version),
        (PATHS_TAG, _) => Some(Feature::LITERAL_PATHS),
        (TRANSFER_MODE_TAG, _) => Some(Feature::STREAMED_RESPONSES),
        (STREAM_LIFETIME_TAG, _) => Some(Feature::STREAM_LIFETIMES),
        (RESUME_TAG, "on") => Some(Feature::RESUMABLE_CONNECTIONS),
        (PASSTHROUGH_TAG, "on") => Some(Feature::PASS_THROUGH),
        _ => None,
    };
    let Some(feature) = feature else { return Ok(()) };
    catalog.require(feature).await.map_err(|missing| match feature {
        // Released versions respond with different statuses, on which scripts may rely.
        Feature::MIRROR_STEPS => {
            Error::bad_request(format!("Invalid value of tag '{ROLLOUT_TAG}': {missing}"))
        }
        _ => Error::conflict(missing),
    })
}

/// The feature that members need to obey a behavior version.
pub(crate) fn feature_of_version(version: BehaviorVersion) -> Feature {
    use BehaviorVersion::{V0_2, V0_2Plus, V0_3, V0_4, V0_5};
    match version {
        V0_2 | V0_2Plus | V0_3 | V0_4 => Feature::BEHAVIOR_VERSIONS,
        V0_5 => Feature::BEHAVIOR_0_5,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_names_reject_the_same_values() {
        use TagHolder::{HttpApi, HttpStage, RestStage, UsagePlan, WebSocketStage};
        for (holder, former, value, is_accepted) in [
            (RestStage, "canary-sticky", "header:X-User", true),
            (RestStage, "canary-sticky", "cookie", false),
            (RestStage, "canary-sticky", "", false),
            (RestStage, "canary-rollout", "steps=1/50 hold=5m", true),
            (RestStage, "canary-rollout", "steps=50/1", false),
            (RestStage, "websocket-resume", "on", false),
            (RestStage, "websocket-resume", "off", true),
            (RestStage, "response-cache", "anything", true),
            (HttpStage, "response-cache", "anything", false),
            (HttpStage, "tracing", "on", true),
            (HttpApi, "rest-features", "api-keys keys", false),
            (WebSocketStage, "usage-identifier", "sub", false),
            (UsagePlan, "availability", "high", true),
            (UsagePlan, "token-holders", "0", false),
        ] {
            let tag = Tag::named(former).expect("a tag");
            for key in [former, tag.name] {
                assert_eq!(check(holder, tag, key, value).is_ok(), is_accepted, "{key}={value}");
            }
        }
    }
}
