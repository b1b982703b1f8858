//! Rewrites the keywords of one schema, from any draft of JSON Schema to OpenAPI 3.0.

use serde_json::{Map, Value, json};

use super::fields::pick;
use turnpike_model::json::{items, text};

/// The keywords that contain no schemas and mean the same in all drafts.
const PLAIN: &str = "title description format enum default example pattern minimum maximum \
    multipleOf minLength maxLength minItems maxItems uniqueItems minProperties maxProperties \
    nullable readOnly writeOnly deprecated externalDocs xml";
/// The types of OpenAPI 3.0.
const TYPES: [&str; 6] = ["object", "array", "string", "integer", "number", "boolean"];

/// Converts all keywords that contain no schemas.
pub(super) fn convert(schema: &Value) -> Map<String, Value> {
    let mut converted = types(schema);
    let replacements = json!({
        "enum": schema.get("const").map(|value| [value]),
        "example": schema["examples"].get(0).or(schema.get("x-example")),
        "nullable": schema["x-nullable"],
        "format": format_of_content(schema),
    });
    converted.extend(pick(&replacements, PLAIN));
    converted.extend(pick(schema, PLAIN));
    for (exclusive, bound) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
        if schema[exclusive].is_number() {
            converted.insert(bound.to_owned(), schema[exclusive].clone());
        }
        let is_exclusive = schema[exclusive].is_number()
            || schema[exclusive] == true
            || bound == "minimum" && excludes_minimum(schema);
        if is_exclusive && converted.contains_key(bound) {
            converted.insert(exclusive.to_owned(), true.into());
        }
    }
    let required: Vec<_> = items(&schema["required"]).iter().filter(|it| it.is_string()).collect();
    if !required.is_empty() {
        converted.insert("required".to_owned(), json!(required));
    }
    converted
}

/// Returns `true` if `not` only excludes the minimum, as `turnpike import` writes that bound.
pub(super) fn excludes_minimum(schema: &Value) -> bool {
    schema["minimum"].is_number() && schema["not"] == json!({"enum": [schema["minimum"]]})
}

fn types(schema: &Value) -> Map<String, Value> {
    let written: Vec<&str> = items(&schema["type"]).iter().map(text).collect();
    let known: Vec<&str> = TYPES.into_iter().filter(|name| written.contains(name)).collect();
    let mut converted = Map::new();
    match known[..] {
        [] if written == ["file"] => drop(converted.insert("type".to_owned(), "string".into())),
        [] => {}
        [name] => drop(converted.insert("type".to_owned(), name.into())),
        _ => {
            let choice = |name: &&str| match *name {
                "array" => json!({"type": name, "items": {}}),
                _ => json!({"type": name}),
            };
            converted.insert("anyOf".to_owned(), known.iter().map(choice).collect());
        }
    }
    if written.contains(&"null") {
        converted.insert("nullable".to_owned(), true.into());
    }
    converted
}

fn format_of_content(schema: &Value) -> Option<&'static str> {
    if schema["contentEncoding"] == "base64" {
        return Some("byte");
    }
    let is_binary =
        schema["type"] == "file" || schema["contentMediaType"] == "application/octet-stream";
    is_binary.then_some("binary")
}

/// Replaces a choice of `null` with `nullable`, and unwraps the last remaining choice.
pub(super) fn fold_null(schema: &mut Map<String, Value>) {
    let null = json!({"nullable": true});
    for keyword in ["anyOf", "oneOf"] {
        let Some(Value::Array(choices)) = schema.get_mut(keyword) else { continue };
        if !choices.contains(&null) {
            continue;
        }
        choices.retain(|choice| *choice != null);
        if choices.len() <= 1 {
            let last = choices.pop();
            schema.shift_remove(keyword);
            let inner = match last {
                Some(last) if last.get("$ref").is_some() => json!({"allOf": [last]}),
                other => other.unwrap_or_default(),
            };
            for (name, value) in turnpike_model::json::members(&inner) {
                schema.entry(name).or_insert_with(|| value.clone());
            }
        }
        schema.insert("nullable".to_owned(), true.into());
    }
}
