//! The JSON Schema of a file, for editors.

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

use crate::settings::Settings;

/// The top-level keys that cannot be `off`, because the word would mean something else.
pub(crate) const NEVER_OFF: [&str; 6] =
    ["name", "backend", "stage", "auth", "validate", "environments"];
/// The top-level keys whose entries can be `off`.
pub(crate) const WITH_ENTRIES: [&str; 3] = ["plans", "routes", "limits"];

/// The JSON Schema of a file.
pub fn schema() -> Value {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(forbid_null));
    let mut root = settings.into_generator().into_root_schema_for::<Settings>().to_value();
    root["title"] = "Turnpike API file".into();
    // An entry without a value has its defaults.
    for (pointer, words) in [
        ("/properties/plans", json!([null, "off", false])),
        ("/properties/routes", json!([null, "off", false])),
        ("/properties/environments", json!([null])),
        ("/definitions/Portal/properties/offers", json!([null])),
    ] {
        if let Some(entry) = root.pointer_mut(&format!("{pointer}/additionalProperties")) {
            *entry = json!({"anyOf": [entry, {"enum": words}]});
        }
    }
    for pointer in ["/properties", "/definitions/Limits/properties"] {
        let all = root.pointer_mut(pointer).and_then(Value::as_object_mut).into_iter().flatten();
        for (_, setting) in all.filter(|(name, _)| !NEVER_OFF.contains(&name.as_str())) {
            let description = turnpike_model::json::take(setting, "description");
            let forms = json!([setting, {"enum": ["off", false]}]);
            *setting = json!({"description": description, "anyOf": forms});
        }
    }
    root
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
