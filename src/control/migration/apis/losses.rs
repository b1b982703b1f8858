//! Tells what an export has lost from what has really changed since the deployment.
//!
//! docs/internals/aws/exports.md#losses-of-exports lists the known losses of AWS's exports, with their sources.

use serde_json::{Map, Value, json};

use crate::compare::is_same;
use turnpike_model::json::{children, items, members, text};

/// The constraints that an export keeps. Other keywords that it lacks do not count as a change.
const EXPORTED: [&str; 21] = [
    "$ref",
    "additionalProperties",
    "allOf",
    "anyOf",
    "enum",
    "format",
    "items",
    "maxItems",
    "maxLength",
    "maxProperties",
    "maximum",
    "minItems",
    "minLength",
    "minProperties",
    "minimum",
    "multipleOf",
    "not",
    "oneOf",
    "pattern",
    "properties",
    "required",
];
/// The keywords that do not affect validation.
const ANNOTATIONS: [&str; 7] =
    ["$schema", "default", "description", "example", "id", "nullable", "title"];

/// Restores the type `null` in the lists of a schema, where AWS writes a bare null.
pub(super) fn repair(schema: &mut Value) {
    match schema {
        Value::Array(items) => items.iter_mut().for_each(repair),
        Value::Object(keywords) => {
            for (keyword, value) in keywords {
                if let ("allOf" | "anyOf" | "oneOf", Value::Array(list)) =
                    (keyword.as_str(), &mut *value)
                {
                    list.iter_mut()
                        .filter(|it| it.is_null())
                        .for_each(|it| *it = json!({"type": "null"}));
                }
                repair(value);
            }
        }
        _ => {}
    }
}

/// Whether a model has a list of types, which can make AWS fail to export its API.
pub(super) fn has_type_list(schema: &Value) -> bool {
    schema["type"].is_array() || children(schema).any(has_type_list)
}

/// Whether `exported` can be the export of the schema `draft`. With `is_complete`, the source is
/// known to export every constraint.
pub(super) fn is_export_of(draft: &Value, exported: &Value, is_complete: bool) -> bool {
    let is_export = |draft: &Value, exported: &Value| is_export_of(draft, exported, is_complete);
    match (draft, exported) {
        (Value::Object(_), Value::Object(_)) => {}
        (Value::Array(a), Value::Array(b)) => {
            return a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_export(a, b));
        }
        (Value::Object(_), Value::Null) => return draft["type"] == "null",
        _ => return draft == exported,
    }
    keys(draft, exported).filter(|it| !ANNOTATIONS.contains(it)).all(|keyword| {
        match (keyword, &draft[keyword], &exported[keyword]) {
            ("properties" | "patternProperties" | "definitions" | "dependencies", a, b)
                if b.is_object() || keyword == "properties" =>
            {
                keys(a, b).all(|name| is_export(&a[name], &b[name]))
            }
            ("type", Value::Null, b) => b == "object" && !is_complete,
            ("type", Value::Array(a), b) if !b.is_array() => {
                !is_complete && (b.is_null() || a.iter().all(|it| it == b || it == "null"))
            }
            ("$ref", a, b) => text(a).rsplit('/').next() == text(b).rsplit('/').next(),
            ("type" | "required", a, b) => is_same("", a, b),
            ("enum", a, b) => {
                items(a).len() == items(b).len() && items(a).iter().all(|it| items(b).contains(it))
            }
            ("exclusiveMaximum" | "exclusiveMinimum" | "uniqueItems", a, b) => is_same("", a, b),
            (_, _, Value::Null) => !is_complete && !EXPORTED.contains(&keyword),
            (_, Value::Number(a), Value::Number(b)) => a.as_f64() == b.as_f64(),
            (_, a, b) => is_export(a, b),
        }
    })
}

/// The names of the members of two objects, each once.
fn keys<'a>(a: &'a Value, b: &'a Value) -> impl Iterator<Item = &'a str> {
    let others = members(b).filter(|(name, _)| a.get(name).is_none());
    members(a).chain(others).map(|(name, _)| name.as_str())
}

/// Whether a part of an imported export equals the draft's part, but for what exports lose or add.
pub(super) fn is_unchanged(draft: &Value, exported: &Value, is_complete: bool) -> bool {
    // OpenAPI declares every variable of a path, and always as required.
    let without_variables = |mut part: Value| {
        if let Some(Value::Object(parameters)) = part.get_mut("requestParameters") {
            parameters.retain(|name, _| !name.starts_with("method.request.path."));
        }
        part
    };
    is_same(
        "",
        &without_variables(draft.clone()),
        &without_variables(merged("", draft, exported, is_complete)),
    )
}

/// Combines a part of the draft with the same part of an imported export. The export decides,
/// except about the members that exports lose. `name` is the name of the values' member.
pub(super) fn merged(name: &str, draft: &Value, exported: &Value, is_complete: bool) -> Value {
    let is_map = matches!(name, "requestTemplates" | "responseTemplates");
    if is_same(name, draft, exported) {
        return draft.clone();
    } else if !(is_map || draft.is_object() && exported.is_object()) {
        return exported.clone();
    }
    let mut result = Map::new();
    for member in keys(draft, exported) {
        let own = draft.get(member);
        let theirs = exported.get(member);
        let is_known = is_map && is_complete && own.is_some() != theirs.is_some();
        let value = if !is_known && is_unreliable(name, member, draft, exported) {
            own.cloned()
        } else if is_map || member.contains(['.', '/']) {
            theirs.cloned()
        } else {
            Some(merged(member, &draft[member], &exported[member], is_complete))
                .filter(|it| !it.is_null())
        };
        result.extend(value.map(|value| (member.to_owned(), value)));
    }
    result.into()
}

/// Whether a difference in a member of the object `parent` says nothing about the deployment.
fn is_unreliable(parent: &str, member: &str, draft: &Value, exported: &Value) -> bool {
    let both = [&draft[member], &exported[member]];
    match (parent, member) {
        ("responseTemplates", _) => both.iter().all(|template| text(template).is_empty()),
        ("requestTemplates", _) => {
            draft[member].is_null() && draft.get(member).is_some() && text(both[1]).is_empty()
        }
        // OpenAPI does not say whether a response header is required.
        ("responseParameters", _) => both.iter().all(|it| it.is_boolean()),
        // OpenAPI has one kind of parameter for one value and for several.
        ("requestParameters", _) if member.starts_with("method.") => {
            let single = member.replacen("request.multivalue", "request.", 1);
            let several = single.replacen("request.", "request.multivalue", 1);
            draft[&several].is_boolean()
                && exported
                    .get(&single)
                    .is_some_and(|it| *it == draft[&several] || *it == draft[&single])
        }
        (_, "cacheNamespace") => items(&exported["cacheKeyParameters"]).is_empty(),
        (_, "authorizerResultTtlInSeconds") => {
            exported.get("type").is_some() && both.iter().all(|it| it.is_null() || *it == 300)
        }
        ("", "description" | "authType" | "contentType") => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_constraints_make_a_model_differ() {
        let nullable = json!({"oneOf": [{"type": "string"}, {"type": "null"}]});
        let reference = json!({"$ref": "https://apigateway.amazonaws.com/restapis/a/models/Pet"});
        // The draft, the export, and the result for AWS and for a cluster.
        for (draft, exported, expected) in [
            (json!({"$schema": "x", "type": "object"}), json!({"type": "object"}), [true; 2]),
            (nullable.clone(), json!({"oneOf": [{"type": "string"}, null]}), [true; 2]),
            (nullable, json!({"oneOf": [{"type": "number"}, null]}), [false; 2]),
            (reference.clone(), json!({"$ref": "#/components/schemas/Pet"}), [true; 2]),
            (reference, json!({"$ref": "#/components/schemas/Cat"}), [false; 2]),
            (json!({"required": ["b", "a"]}), json!({"required": ["a", "b"]}), [true; 2]),
            (json!({"required": ["a"]}), json!({}), [false; 2]),
            (json!({"minimum": 1}), json!({"minimum": 1.0, "properties": {}}), [true; 2]),
            (json!({"additionalProperties": false}), json!({}), [false; 2]),
            (json!({"properties": {"title": {}}}), json!({"properties": {}}), [false; 2]),
            (json!({"uniqueItems": true}), json!({}), [false; 2]),
            (json!({"type": ["string", "number"]}), json!({"type": "string"}), [false; 2]),
            (
                json!({"dependencies": {"id": ["a"]}}),
                json!({"dependencies": {"id": []}}),
                [false; 2],
            ),
            (json!({}), json!({"maxLength": 3}), [false; 2]),
            (json!({"patternProperties": {"a": {}}}), json!({}), [true, false]),
        ] {
            let found = [false, true].map(|it| is_export_of(&draft, &exported, it));
            assert_eq!(found, expected, "{draft} and {exported}");
        }
    }

    #[test]
    fn a_changed_part_keeps_what_the_export_lost() {
        let templates = json!({"application/json": null});
        let draft = json!({"uri": "new", "apiKeyRequired": true, "responseTemplates": templates});
        let expected = json!({"uri": "old", "responseTemplates": templates});
        assert_eq!(merged("", &draft, &json!({"uri": "old"}), false), expected);
        let draft = json!({"responseTemplates": {"application/json": "undeployed"}});
        assert!(is_same("", &merged("", &draft, &json!({}), false), &json!({})));
        let draft = json!({"requestTemplates": templates});
        assert_eq!([false, true].map(|it| is_unchanged(&draft, &json!({}), it)), [true, false]);
    }
}
