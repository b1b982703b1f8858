//! Converts web ACLs, rule groups and sets.
//!
//! 0.3.0 stored no edition. It read patterns in the syntax of the crate `regex`, and skipped the rules
//! that it could not evaluate. A resource with either gets no edition, so it does not compile, and its
//! stages reject all requests until it is updated.

use serde_json::{Value, json};

use super::{Change, Changes, each_mut};
use turnpike_model::json::{children, text};
use turnpike_model::waf::{EDITION, Resource};

/// A managed label as 0.4.0 misspelled it, and as AWS spells it.
const RESPELLED: (&str, &str) = ("SQLiExtendedPatterns_URIPath", "SQLiExtendedPatterns_UriPath");
/// The managed groups that 0.3.0 skipped, and that the first edition enforces.
const GROUPS: [&str; 4] = [
    "AWSManagedRulesAdminProtectionRuleSet",
    "AWSManagedRulesCommonRuleSet",
    "AWSManagedRulesKnownBadInputsRuleSet",
    "AWSManagedRulesSQLiRuleSet",
];

static LABELS: Change = Change {
    name: "web-acl-labels",
    needs_action: false,
    message: "The label SQLiExtendedPatterns_URIPath gets AWS's spelling, SQLiExtendedPatterns_UriPath. \
              A call with the former spelling is rejected.",
    remedy: "Use the new spelling in templates and scripts.",
};

pub(super) fn convert(resource: &mut Value, changes: &mut Changes) {
    let Some(definition) = resource.get_mut("definition").filter(|it| it.is_object()) else {
        return;
    };
    respell(definition, changes);
    if definition[EDITION].is_null() && !needs_review(definition) {
        definition[EDITION] = json!({"signatures": 1, "hasGeo": false});
    }
}

/// Whether a definition would mean something else with an edition. The JSON parser limits the depth
/// of this recursion, and of the next one.
fn needs_review(value: &Value) -> bool {
    ["RegexString", "SqliMatchStatement", "XssMatchStatement"]
        .iter()
        .any(|it| value.get(it).is_some())
        || GROUPS.contains(&text(&value["ManagedRuleGroupStatement"]["Name"]))
        || text(&value["Key"]).starts_with("awswaf:managed:")
        || children(value).any(needs_review)
}

pub(super) fn respell(value: &mut Value, changes: &mut Changes) {
    if let Some(start) = text(&value["Key"]).strip_suffix(RESPELLED.0) {
        changes.push((&LABELS, RESPELLED.0.to_owned()));
        value["Key"] = [start, RESPELLED.1].concat().into();
    }
    for child in each_mut(Some(value)) {
        respell(child, changes);
    }
}

/// Rejects the misspelled label, because a rule with it would never match.
pub fn check_labels(resource: &Resource) -> Result<(), String> {
    let (former, label) = RESPELLED;
    if resource.find_all("Key").iter().any(|key| text(key).ends_with(former)) {
        return Err(format!("The label {former} has been renamed. Use {label}, as at AWS."));
    }
    Ok(())
}
