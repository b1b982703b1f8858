//! The JSON Schema of a file, for editors.

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

use crate::settings::Settings;
use turnpike_model::json::{members, take};

/// The top-level keys that cannot be `off`, because the word would mean something else.
pub(crate) const NEVER_OFF: [&str; 7] =
    ["name", "backend", "stage", "auth", "validate", "unlisted", "environments"];
/// The top-level keys whose entries can be `off`.
pub(crate) const WITH_ENTRIES: [&str; 3] = ["plans", "routes", "limits"];
/// The value of an entry of `plans` that names a shared plan.
pub(crate) const SHARED: &str = "shared";

/// The JSON Schema of a file.
pub fn schema() -> Value {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(forbid_null));
    let mut root = settings.into_generator().into_root_schema_for::<Settings>().to_value();
    root["title"] = "Turnpike API file".into();
    // An entry without a value has its defaults.
    for (pointer, words) in [
        ("/properties/plans", json!([null, "off", false, SHARED])),
        ("/properties/routes", json!([null, "off", false])),
        ("/definitions/Portal/properties/offers", json!([null])),
    ] {
        if let Some(entry) = entry_at(&mut root, pointer) {
            *entry = json!({"anyOf": [entry, {"enum": words}]});
        }
    }
    let plan = json!({"type": "string", "pattern": "^[-_a-zA-Z0-9]{1,40}$"});
    let (plans, list) = (&mut root["properties"]["plans"], json!({"type": "array", "items": plan}));
    let description = take(plans, "description");
    *plans = json!({"description": description, "anyOf": [plans, plan, list]});
    for pointer in
        ["Plan/properties/quota", "Plan/properties/rate", "RouteSettings/properties/rate"]
    {
        root.pointer_mut(&format!("/definitions/{pointer}")).into_iter().for_each(allow_off);
    }
    for pointer in ["/properties", "/definitions/Limits/properties"] {
        let all = root.pointer_mut(pointer).and_then(Value::as_object_mut).into_iter().flatten();
        all.filter(|(name, _)| !NEVER_OFF.contains(&name.as_str())).for_each(|it| allow_off(it.1));
    }
    // Only the top level has a name, and only a file with what services share lacks one.
    let own = members(&root["properties"])
        .filter(|it| !["name", "environments"].contains(&it.0.as_str()));
    let own: Value =
        own.map(|(key, _)| (key, json!({"$ref": format!("#/properties/{key}")}))).collect();
    let environment =
        json!({"type": ["object", "null"], "properties": own, "additionalProperties": false});
    if let Some(entry) = entry_at(&mut root, "/properties/environments") {
        *entry = environment;
    }
    let shared = json!({"propertyNames": {"enum": ["plans", "portal", "environments"]}});
    root["anyOf"] = json!([{"required": ["name"]}, shared]);
    root
}

/// The schema of the entries of a mapping, whose keys may have a pattern.
fn entry_at<'a>(root: &'a mut Value, pointer: &str) -> Option<&'a mut Value> {
    let mapping = root.pointer_mut(pointer)?;
    match mapping.get("patternProperties") {
        Some(_) => mapping["patternProperties"].as_object_mut()?.values_mut().next(),
        None => mapping.get_mut("additionalProperties"),
    }
}

fn allow_off(setting: &mut Value) {
    let description = take(setting, "description");
    *setting = json!({"description": description, "anyOf": [setting, {"enum": ["off", false]}]});
}

/// The schema of an optional field allows null, but the file does not.
fn forbid_null(schema: &mut Schema) {
    let all = schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten();
    for (_, field) in all {
        for list in ["anyOf", "type", "enum"] {
            if let Some(Value::Array(forms)) = field.get_mut(list) {
                forms.retain(|it| !it.is_null() && it != "null" && it["type"] != "null");
            }
        }
    }
}
