//! Checks a change of Turnpike's own tags against their [table](turnpike_model::tags::TAGS).

use turnpike_catalog::migrations;
use turnpike_control::wire::Error;
use turnpike_control::{Control, system_tags};
use turnpike_model::connection::{PASSTHROUGH_TAG, RESUME_TAG};
use turnpike_model::cost::{COST_TAG, Cost};
use turnpike_model::http::{ResponseCache, RouteKey};
use turnpike_model::rest::{Strings, USAGE_IDENTIFIER_TAG};
use turnpike_model::tags::{self, Tag, TagHolder, TagValues};
use turnpike_rollouts::plan::Plan;

/// Checks the tags of a new resource.
pub(crate) fn admit_new(control: &Control, holder: TagHolder, tags: &Strings) -> Result<(), Error> {
    admit(control, holder, &Strings::new(), tags, tags)
}

/// Checks the tags that a call has `written` to a resource, which has `tags` afterwards. Warns about
/// those without effect.
///
/// A value that the resource had `before` passes, because tools write all tags with every change.
pub(crate) fn admit(
    control: &Control,
    holder: TagHolder,
    before: &Strings,
    tags: &Strings,
    written: &Strings,
) -> Result<(), Error> {
    for (key, value) in written.iter().filter(|(key, value)| before.get(*key) != Some(value)) {
        let is_valid = |tag: &Tag| check_value(tag, key, value).is_ok();
        let result = match Tag::named(key) {
            Some(tag) => check(holder, tag, key, value),
            None => migrations::check_added_tag(holder, key, is_valid),
        };
        result.map_err(Error::bad_request)?;
    }
    // A stack gives its tags to all of its resources.
    let is_in_stack = tags.keys().any(|key| key.starts_with(system_tags::PREFIX));
    for mistake in tags::mistakes(holder, tags) {
        if written.contains_key(&mistake.key) && !(is_in_stack && mistake.misplaced.is_some()) {
            control.warn_of_mistake(&mistake.problem, &mistake.remedy);
        }
    }
    Ok(())
}

/// Rejects an invalid value, and a setting that this type of stage can never have.
fn check(holder: TagHolder, tag: &Tag, key: &str, value: &str) -> Result<(), String> {
    if tag.holders.contains(&holder) {
        return check_value(tag, key, value);
    }
    let apis = match tag.name {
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

/// Rejects an invalid value.
pub(crate) fn check_value(tag: &Tag, key: &str, value: &str) -> Result<(), String> {
    let invalid = match tag.values {
        TagValues::Plan => {
            let describe = |error| format!("Invalid value of tag '{key}': {error}");
            return Plan::of_tag(value).map(drop).map_err(describe);
        }
        TagValues::Cost => return check_cost(key, value),
        TagValues::Cache => return ResponseCache::parse(value).map(drop),
        _ if tag.accepts(value) => return Ok(()),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_values_are_rejected() {
        use TagHolder::{HttpApi, HttpStage, RestStage, UsagePlan, WebSocketStage};
        for (holder, name, value, is_accepted) in [
            (RestStage, "canary-sticky", "header:X-User", true),
            (RestStage, "canary-sticky", "cookie", false),
            (RestStage, "canary-sticky", "", false),
            (RestStage, "canary-rollout", "steps=1/50 hold=5m", true),
            (RestStage, "canary-rollout", "steps=50/1", false),
            (RestStage, "websocket-resume", "on", false),
            (RestStage, "websocket-resume", "off", true),
            (RestStage, "response-cache", "anything", true),
            (HttpStage, "response-cache", "anything", false),
            (HttpStage, "tracing", "on", false),
            (HttpApi, "rest-features", "api-keys keys", false),
            (WebSocketStage, "usage-identifier", "sub", false),
            (UsagePlan, "availability", "high", false),
            (UsagePlan, "token-holders", "0", false),
        ] {
            let tag = Tag::named(&format!("turnpike:{name}")).expect("a tag");
            assert_eq!(check(holder, tag, tag.name, value).is_ok(), is_accepted, "{name}={value}");
        }
    }
}
