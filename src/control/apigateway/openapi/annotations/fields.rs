//! Copies plain fields of OpenAPI objects, and omits those whose values have the wrong type.

use serde_json::{Map, Value};

use turnpike_model::json::{items, scalar};
use turnpike_model::rest::LocationType;

/// The texts of an operation.
pub(crate) const OPERATION_TEXTS: &str = "tags summary description externalDocs deprecated";
/// The texts of a path item.
pub(crate) const PATH_TEXTS: &str = "summary description";
/// The texts of `info`. The title and the version are the API's own.
pub(crate) const INFO_TEXTS: &str = "description termsOfService contact license";
/// Maximum nesting of an example or a default. Stored JSON can be at most 128 levels deep.
const MAX_VALUE_DEPTH: usize = 24;

/// The fields that a documentation part of this type gives to its OpenAPI object.
pub(crate) fn texts_of(kind: LocationType) -> &'static str {
    match kind {
        LocationType::Method => OPERATION_TEXTS,
        LocationType::Resource => PATH_TEXTS,
        LocationType::Model => "title description externalDocs example",
        _ => "description",
    }
}

/// Copies the valid fields among `names`, which are separated by spaces.
pub(crate) fn pick(from: &Value, names: &str) -> Map<String, Value> {
    let field = |name: &str| Some((name.to_owned(), checked(name, from.get(name)?)?));
    names.split_whitespace().filter_map(field).collect()
}

fn checked(name: &str, value: &Value) -> Option<Value> {
    let object = |names, required: &str| {
        let fields = pick(value, names);
        (required.is_empty() && !fields.is_empty() || fields.contains_key(required))
            .then(|| fields.into())
    };
    let is_valid = match name {
        "externalDocs" => return object("url description", "url"),
        "license" => return object("name url", "name"),
        "contact" => return object("name url email", ""),
        "xml" => return object("name namespace prefix attribute wrapped", ""),
        "tags" => return Some(items(value).iter().filter_map(scalar).collect()),
        "example" | "default" | "value" => !value.is_null() && fits(value, MAX_VALUE_DEPTH),
        "enum" => value.get(0).is_some() && fits(value, MAX_VALUE_DEPTH),
        "required" | "deprecated" | "explode" | "allowReserved" | "allowEmptyValue"
        | "nullable" | "readOnly" | "writeOnly" | "uniqueItems" | "attribute" | "wrapped" => {
            value.is_boolean()
        }
        "minimum" | "maximum" | "multipleOf" => value.is_number(),
        "minLength" | "maxLength" | "minItems" | "maxItems" | "minProperties" | "maxProperties" => {
            value.is_u64()
        }
        _ => return scalar(value).filter(|text| !text.is_empty()).map(Value::from),
    };
    is_valid.then(|| value.clone())
}

fn fits(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(all) => depth > 0 && all.iter().all(|item| fits(item, depth - 1)),
        Value::Object(all) => depth > 0 && all.values().all(|item| fits(item, depth - 1)),
        _ => true,
    }
}

/// Returns `true` if OpenAPI allows a character in the name of a component.
pub(crate) fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-".contains(character)
}
