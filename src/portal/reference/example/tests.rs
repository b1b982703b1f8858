//! Cases for generated examples.

use serde_json::json;

use super::*;
use crate::budget::EXAMPLE_BYTES;

fn to(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

fn example(schema: &Value, direction: Direction) -> Value {
    let document = json!({"components": {"schemas": {
        "Node": {"properties": {"next": to("Node"), "all": {"items": to("Node")}}},
        "Pet": {
            "properties": {"kind": {"type": "string"}},
            "oneOf": [to("Cat")],
            "discriminator": {"propertyName": "kind", "mapping": {"cat": to("Cat")["$ref"]}},
        },
        "Cat": {"allOf": [to("Pet"), {"properties": {"lives": {"type": "integer"}}}]},
        "Base": {"properties": {"a": {"type": "integer"}}, "example": {"a": 5}},
    }}});
    generate(&Schema::new(&document, schema), direction, EXAMPLE_BYTES).expect("an example")
}

#[test]
fn examples_satisfy_their_schemas() {
    let extended = json!({"allOf": [to("Base"), {"properties": {"b": {"type": "boolean"}}}]});
    for (schema, expected) in [
        (json!({"type": "integer", "minimum": 5, "exclusiveMinimum": true}), json!(6)),
        (json!({"type": "integer", "maximum": -3}), json!(-3)),
        (json!({"type": "integer", "minimum": 11, "multipleOf": 5}), json!(15)),
        (json!({"type": "number", "minimum": 0.25, "maximum": 0.75}), json!(0.5)),
        (json!({"allOf": [{"type": "integer", "minimum": 2}, {"minimum": 7}]}), json!(7)),
        (json!({"type": "string", "maxLength": 3}), json!("str")),
        (json!({"type": "string", "minLength": 8}), json!("stringst")),
        (json!({"type": "string", "format": "date"}), json!("2025-01-31")),
        (json!({"type": "string", "pattern": "^[A-Z]{2}-\\d+(x|y)$"}), json!("AA-111x")),
        (json!({"type": "string", "pattern": "^[a-z]+$", "minLength": 5}), json!("aaaaa")),
        (json!({"enum": ["a", "b"], "default": "b"}), json!("b")),
        (json!({"items": {"type": "integer"}, "minItems": 2, "uniqueItems": true}), json!([1, 2])),
        (json!({"items": {"type": "integer"}, "maxItems": 0}), json!([])),
        (json!({"additionalProperties": {"type": "boolean"}}), json!({"key": true})),
        (to("Node"), json!({"all": []})),
        (to("Pet"), json!({"kind": "cat", "lives": 1})),
        (to("Cat"), json!({"kind": "cat", "lives": 1})),
        (to("Base"), json!({"a": 5})),
        (extended, json!({"a": 1, "b": true})),
    ] {
        assert_eq!(example(&schema, Direction::Both), expected, "{schema}");
    }
}

#[test]
fn the_direction_selects_properties() {
    let schema = json!({"properties": {
        "id": {"type": "integer", "readOnly": true}, "pin": {"type": "integer", "writeOnly": true},
    }});
    assert_eq!(example(&schema, Direction::Request), json!({"pin": 1}));
    assert_eq!(example(&schema, Direction::Response), json!({"id": 1}));
}
