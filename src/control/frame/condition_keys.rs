//! Warns about the condition keys of a policy that Turnpike never supplies (docs/permissions.md#condition-keys).

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Context;
use turnpike_model::json::items;

/// The global keys that are supplied, after `aws:`. One that ends in a slash is a prefix.
const GLOBAL: &str = "currenttime epochtime federatedprovider principalaccount principalarn \
    principaltag/ principaltype referer requestedregion requesttag/ resourceaccount resourcetag/ \
    securetransport sourceaccount sourcearn sourceidentity sourceip sourcevpc sourcevpce tagkeys \
    tokenissuetime useragent userid username vpcsourceip";
/// Maximum number of keys that are reported.
const MAX_REPORTED: usize = 20;
/// Maximum length of a key that is reported, in characters.
const MAX_KEY: usize = 128;

impl Context {
    /// Warns about the condition keys that never have a value in a policy that the call stores.
    pub fn review_policy(&self, text: &str) {
        let document: Value = serde_json::from_str(text).unwrap_or_default();
        let statements = items(&document["Statement"]);
        let conditions = statements.iter().filter_map(|it| it["Condition"].as_object());
        let keys = conditions.flat_map(|it| it.values()).filter_map(Value::as_object).flatten();
        let unknown = keys.filter(|(key, _)| !self.supplies(&key.to_ascii_lowercase()));
        let shown = |key: &str| key.chars().filter(char::is_ascii_graphic).take(MAX_KEY).collect();
        let keys: BTreeSet<String> =
            unknown.take(MAX_REPORTED).map(|(key, _)| shown(key)).collect();
        if !keys.is_empty() {
            self.warn(format!(
                "The policy has condition keys that Turnpike never supplies, so they are always \
                 absent: {}",
                Vec::from_iter(keys).join(", ")
            ));
        }
    }

    fn supplies(&self, key: &str) -> bool {
        match key.split_once(':') {
            Some(("aws", name)) => is_listed(GLOBAL, name),
            // The claims of a token have the name of its provider.
            Some((prefix, _)) if prefix.contains('.') || prefix == "localhost" => true,
            Some((prefix, name)) => {
                self.control.services().any(|it| it.prefix == prefix && (it.supplies)(name))
            }
            None => false,
        }
    }
}

/// Returns `true` if a list of words has a name, or a prefix of it that ends in `/` or `-`.
pub fn is_listed(list: &str, name: &str) -> bool {
    let is_prefix = |known: &str| known.ends_with(['/', '-']) && name.starts_with(known);
    list.split_whitespace().any(|known| known == name || is_prefix(known))
}
