//! Former tag names, dormant tags, and the tag of behavior versions.
//!
//! Releases before 0.5.0 stored any tag, and ignored those that they did not know. 0.5.0 therefore
//! obeyed a name that it had introduced only if the document listed it in `active_tags`. A tag that is
//! not listed is *dormant*, and must not start to act.

use serde_json::Value;

use super::{Change, Changes};
use turnpike_model::cost::COST_TAG;
use turnpike_model::json::{items, text};
use turnpike_model::rest::Strings;
use turnpike_model::tags::{Tag, TagHolder};

pub(super) const BEHAVIOR_TAG: &str = "turnpike:behavior-version";

/// Each former name, with today's.
const RENAMED: [(&str, &str); 12] = [
    ("availability", "turnpike:availability"),
    ("canary-rollout", "turnpike:canary-rollout"),
    ("canary-sticky", "turnpike:canary-sticky"),
    ("rate-limit-headers", "turnpike:rate-limit-headers"),
    ("response-cache", "turnpike:response-cache"),
    ("rest-features", "turnpike:rest-features"),
    ("token-holders", "turnpike:token-holders"),
    ("tracing", "turnpike:tracing"),
    ("turnpike-address", "turnpike:address"),
    ("usage-identifier", "turnpike:usage-identifier"),
    ("websocket-passthrough", "turnpike:websocket-passthrough"),
    ("websocket-resume", "turnpike:websocket-resume"),
];

/// The other names that 0.5.0 introduced, apart from those of costs.
const INTRODUCED: [&str; 10] = [
    "turnpike:backend-credential-header",
    "turnpike:backend-host",
    "turnpike:cors",
    "turnpike:counts",
    "turnpike:expires",
    "turnpike:key-sources",
    "turnpike:max-request-mib",
    "turnpike:preflights",
    "turnpike:timeout-seconds",
    "turnpike:transparent",
];

static FORMER_NAME: Change = Change {
    name: "tag-names",
    needs_action: false,
    message: "These tags are renamed. A call that sets a former name is rejected.",
    remedy: "Use the new names in templates and scripts, and upgrade the turnpike command in your \
             pipelines.",
};
static DORMANT: Change = Change {
    name: "dormant-tags",
    needs_action: true,
    message: "These tags are removed. A release that ignored them has stored them, so they have had \
              no effect.",
    remedy: "Remove these tags from templates and scripts, and run those before the upgrade: a later run \
             or its rollback would activate them, and could let callers in. If a tag remains, call \
             UntagResource. If you want a tag's effect instead, call TagResource with a valid value.",
};
static BEHAVIOR: Change = Change {
    name: "behavior-tags",
    needs_action: false,
    message: "The tag turnpike:behavior-version is removed. A call that sets it is rejected.",
    remedy: "Remove the tag from templates and scripts.",
};

/// The tag that a former name stood for on this kind of resource.
pub(super) fn successor(holder: TagHolder, key: &str) -> Option<&'static Tag> {
    let (_, name) = RENAMED.iter().find(|(former, _)| *former == key)?;
    Tag::named(name).filter(|tag| tag.holders.contains(&holder))
}

/// Whether 0.5.0 obeys a tag on this kind of resource only if `active_tags` lists it.
pub(super) fn needs_activation(holder: TagHolder, key: &str) -> bool {
    let is_new = INTRODUCED.contains(&key)
        || key.starts_with(COST_TAG)
        || RENAMED.iter().any(|(_, name)| *name == key);
    is_new && Tag::named(key).is_some_and(|tag| tag.holders.contains(&holder))
}

fn had_behavior_version(holder: TagHolder) -> bool {
    use TagHolder::{Function, HttpApi, RestApi, WebSocketApi};
    matches!(holder, RestApi | HttpApi | WebSocketApi | Function)
}

/// Converts the member `tags` of a resource.
pub(super) fn convert(holder: TagHolder, resource: &mut Value, changes: &mut Changes) {
    let active: Vec<_> =
        items(&resource["active_tags"]).iter().map(|it| text(it).to_owned()).collect();
    let Some(tags) = resource.get_mut("tags").and_then(Value::as_object_mut) else { return };
    tags.retain(|key, _| {
        let is_dormant = needs_activation(holder, key) && !active.contains(key);
        if is_dormant {
            changes.push((&DORMANT, key.clone()));
        }
        !is_dormant
    });
    for (former, _) in RENAMED {
        // Other tools use words such as `availability` for their own tags, with other values.
        let is_meant = |tag: &&Tag| tags.get(former).is_some_and(|value| tag.accepts(text(value)));
        if let Some(tag) = successor(holder, former).filter(is_meant)
            && let Some(value) = tags.shift_remove(former)
        {
            // The new name has overridden the former one.
            tags.entry(tag.name).or_insert(value);
            changes.push((&FORMER_NAME, format!("{former} becomes {}", tag.name)));
        }
    }
    if had_behavior_version(holder) && tags.shift_remove(BEHAVIOR_TAG).is_some() {
        changes.push((&BEHAVIOR, BEHAVIOR_TAG.to_owned()));
    }
}

/// The value of a tag among the `tags` of a response. A node of 0.5.0 shows the name that was stored.
pub fn tag_in_response<'t>(tags: &'t Value, name: &str) -> Option<&'t str> {
    let former = || {
        let (former, _) = RENAMED.iter().find(|(_, new)| *new == name)?;
        tags[former].as_str().filter(|value| Tag::named(name).is_some_and(|tag| tag.accepts(value)))
    };
    tags[name].as_str().or_else(former)
}

/// Rejects a tag that an earlier release would have obeyed, because ignoring it would silently drop a
/// setting. `is_valid` says whether the tag's value is valid for one of today's tags.
pub fn check_added_tag(
    holder: TagHolder,
    key: &str,
    is_valid: impl FnOnce(&Tag) -> bool,
) -> Result<(), String> {
    if key == BEHAVIOR_TAG && had_behavior_version(holder) {
        return Err(format!(
            "The tag '{key}' is not supported, because all APIs have the same behavior. Remove it; \
             the changelog of 0.6.0 lists what changes"
        ));
    }
    match successor(holder, key) {
        Some(tag) if is_valid(tag) => Err(format!(
            "The tag '{key}' has been renamed. Use '{}' instead. If the turnpike command has set the \
             tag, upgrade the command",
            tag.name
        )),
        _ => Ok(()),
    }
}

/// Rejects the removal of a former name if the setting would stay in effect. `before` and `after` are
/// the resource's tags.
pub fn check_removed_tag(
    holder: TagHolder,
    key: &str,
    before: &Strings,
    after: &Strings,
) -> Result<(), String> {
    match successor(holder, key) {
        Some(tag) if !before.contains_key(key) && after.contains_key(tag.name) => Err(format!(
            "The tag '{key}' has been renamed. To remove the setting, remove '{}'",
            tag.name
        )),
        _ => Ok(()),
    }
}
