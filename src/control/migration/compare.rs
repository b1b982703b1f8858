//! Compares a resource's two sides. Differences are named by path, because values may be secret.

use serde_json::{Value, json};

use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::{members, scalar};

/// The values that a side may report for a member that was never set.
const DEFAULTS: &[(&str, &str)] = &[
    ("apiKeySelectionExpression", "$request.header.x-api-key"),
    ("apiKeySource", "HEADER"),
    ("authorizationType", "NONE"),
    ("connectionType", "INTERNET"),
    ("ipAddressType", "ipv4"),
    ("offset", "0"),
    ("passthroughBehavior", "WHEN_NO_MATCH"),
    ("responseTransferMode", "BUFFERED"),
    ("securityPolicy", "TLS_1_0"),
    ("timeoutInMillis", "29000"),
    ("timeoutInMillis", "30000"),
];

/// Describes each member that differs.
pub(crate) fn differences(source: &Value, target: &Value) -> Vec<String> {
    let mut all = Vec::new();
    collect("", "", Some(source), Some(target), &mut all);
    all
}

/// Whether two values of the member `name` have the same meaning.
pub(crate) fn is_same(name: &str, source: &Value, target: &Value) -> bool {
    let mut all = Vec::new();
    collect("", name, Some(source), Some(target), &mut all);
    all.is_empty()
}

/// A hash that changes when a resource changes. Unset members and the order of members do not count.
pub(crate) fn fingerprint(value: &Value) -> String {
    fn prune(value: &mut Value) {
        if let Value::Object(members) = value {
            members.values_mut().for_each(prune);
            members.retain(|name, member| !is_unset(name, member));
        }
    }
    let mut canonical = value.clone();
    prune(&mut canonical);
    canonical.sort_all_objects();
    format!("{:.32}", hex_sha256(canonical.to_string().as_bytes()))
}

fn collect(
    path: &str,
    name: &str,
    source: Option<&Value>,
    target: Option<&Value>,
    all: &mut Vec<String>,
) {
    let set = |value: &&Value| !is_unset(name, value);
    let difference = match (source.filter(set), target.filter(set)) {
        (None, None) => return,
        (Some(source @ Value::Object(_)), Some(target @ Value::Object(_))) => {
            let extra = members(target).filter(|(name, _)| source.get(name).is_none());
            for (name, _) in members(source).chain(extra) {
                let path = if path.is_empty() { name.clone() } else { format!("{path}/{name}") };
                collect(&path, name, source.get(name), target.get(name), all);
            }
            return;
        }
        (Some(source), Some(target)) if is_equal(source, target) => return,
        (Some(_), None) => "is missing in the cluster",
        (None, Some(_)) => "is set only in the cluster",
        (Some(_), Some(_)) => "differs",
    };
    all.push(format!("{path} {difference}"));
}

fn is_equal(source: &Value, target: &Value) -> bool {
    let document = |text: &str| serde_json::from_str::<Value>(text).ok().filter(Value::is_object);
    match (source, target) {
        (Value::Number(a), Value::Number(b)) => a.as_f64() == b.as_f64(),
        // Schemas and policies are JSON in a string, which a side may format differently.
        (Value::String(a), Value::String(b)) => {
            a == b || document(a).is_some_and(|a| Some(a) == document(b))
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            let is_set = a.iter().all(Value::is_string) && a.iter().all(|it| b.contains(it));
            is_set
                || a.iter().zip(b).all(|(a, b)| is_same("", &json!({"it": a}), &json!({"it": b})))
        }
        _ => source == target,
    }
}

/// Whether a value means the same as an absent member. In a map of parameters, media types or
/// statuses, the presence of a name counts.
fn is_unset(name: &str, value: &Value) -> bool {
    if name.contains(['.', '/']) || (name.chars().all(|it| it.is_ascii_digit()) && !name.is_empty())
    {
        return false;
    }
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Array(items) => items.is_empty(),
        // The actions of a web ACL, such as `{"Block": {}}`, have only empty members.
        Value::Object(members) => {
            members.is_empty() && name.starts_with(|it: char| !it.is_uppercase())
        }
        other => scalar(other).is_some_and(|it| it.is_empty() || DEFAULTS.contains(&(name, &it))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_differences_in_meaning_count() {
        for (source, target, expected) in [
            (
                json!({"a": 1, "tags": {}}),
                json!({"a": 1.0, "b": false, "ipAddressType": "ipv4"}),
                "",
            ),
            (json!({"schema": "{\"a\": 1}"}), json!({"schema": "{\"a\":1}"}), ""),
            (json!({"types": ["a", "b"]}), json!({"types": ["b", "a"]}), ""),
            (json!({"a": {"b": "secret"}}), json!({"a": {"b": "other"}}), "a/b differs"),
            (
                json!({"enabled": false}),
                json!({"enabled": true}),
                "enabled is set only in the cluster",
            ),
            (json!({"query.q": false}), json!({}), "query.q is missing in the cluster"),
            (json!({"A": {"Block": {}}}), json!({"A": {}}), "A/Block is missing in the cluster"),
        ] {
            assert_eq!(differences(&source, &target).join(", "), expected);
        }
    }
}
