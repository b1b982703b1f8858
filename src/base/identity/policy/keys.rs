//! The condition keys that a policy uses.

use serde_json::Value;

use super::syntax::listed;

/// The keys in a document's conditions and variables, as they are written. A key may repeat.
pub fn context_keys(document: &Value) -> Vec<&str> {
    let (mut keys, mut values) = (Vec::new(), Vec::new());
    for statement in listed(&document["Statement"]) {
        values.extend([&statement["Resource"], &statement["NotResource"]]);
        let operators = statement["Condition"].as_object().into_iter().flat_map(|it| it.values());
        for (key, value) in operators.filter_map(Value::as_object).flatten() {
            keys.push(key.as_str());
            values.push(value);
        }
    }
    if document["Version"] == "2012-10-17" {
        let texts = values.into_iter().flat_map(listed).filter_map(Value::as_str);
        let variables = texts.flat_map(|text| text.split("${").skip(1));
        let names = variables.filter_map(|it| it.split_once('}')?.0.split(',').next());
        keys.extend(names.map(str::trim).filter(|name| !["", "*", "?", "$"].contains(name)));
    }
    keys
}
