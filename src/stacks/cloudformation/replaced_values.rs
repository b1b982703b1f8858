//! Keeps only hashes of the values that a resource has had, because they may be secrets.

use std::collections::HashMap;

use serde_json::Value;

use turnpike_identity::sigv4::hex_sha256;

const PREFIX: &str = "turnpike:sha256:";

/// Replaces each string in `earlier` that `current` no longer has with its hash.
pub(crate) fn hide(earlier: &mut Value, current: &Value) {
    let kept = by_hash(current);
    each_string(earlier, &mut |text| {
        if !text.starts_with(PREFIX) && !kept.contains_key(&hash(text)) {
            *text = hash(text);
        }
    });
}

/// Restores the strings that `current` has again, as it does after a rollback.
pub(crate) fn restore(earlier: &mut Value, current: &Value) {
    let known = by_hash(current);
    each_string(earlier, &mut |text| {
        if let Some(original) = known.get(text) {
            text.clone_from(original);
        }
    });
}

fn hash(text: &str) -> String {
    format!("{PREFIX}{}", hex_sha256(text.as_bytes()))
}

fn by_hash(value: &Value) -> HashMap<String, String> {
    let mut all = HashMap::new();
    each_string(&mut value.clone(), &mut |text| drop(all.insert(hash(text), std::mem::take(text))));
    all
}

/// A template's nesting limits the recursion.
fn each_string(value: &mut Value, visit: &mut dyn FnMut(&mut String)) {
    match value {
        Value::String(text) => visit(text),
        Value::Array(all) => all.iter_mut().for_each(|it| each_string(it, visit)),
        Value::Object(all) => all.values_mut().for_each(|it| each_string(it, visit)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_replaced_value_is_gone_until_it_is_used_again() {
        let first = json!({"Name": "kept", "Variables": [{"Password": "correct horse"}]});
        let mut earlier = first.clone();
        for password in ["a", "b"] {
            hide(&mut earlier, &json!({"Name": "kept", "Variables": [{"Password": password}]}));
            assert!(!earlier.to_string().contains("horse") && earlier["Name"] == "kept");
        }
        restore(&mut earlier, &first);
        assert_eq!(earlier, first);
    }
}
