//! The differences between CloudFormation's properties and the members of WAFv2's calls.
//!
//! Statements nest without limit, which a `Shape` cannot describe. In WAFv2's model a member's name
//! determines its type, so the conversion goes by name. The service validates the result.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use crate::template::{members, scalar, text};
use turnpike_control::wire::Error;
use turnpike_model::waf_shapes::{self, Shape};

/// The properties of a rule group that only repeat information from its rules.
pub(super) const DERIVED: [&str; 2] = ["AvailableLabels", "ConsumedLabels"];

/// Converts the value of the property or member `name` for a call.
pub(super) fn to_call(name: &str, value: &Value) -> Result<Value, Error> {
    let string = scalar(value).unwrap_or_default();
    Ok(match value {
        Value::Array(items) => return items.iter().map(|item| to_call(name, item)).collect(),
        Value::Object(_) => object_to_call(name, value)?.into(),
        Value::Null => Value::Null,
        _ if name == "RegularExpressionList" => json!({"RegexString": string}),
        _ if name == "SearchString" => STANDARD.encode(string).into(),
        _ if waf_shapes::of_member(name).any(is_literal) => {
            string.to_ascii_lowercase().parse().unwrap_or_else(|_| value.clone())
        }
        _ => string.into(),
    })
}

/// Returns `true` for numbers, booleans and lists of them. All other scalars are strings.
fn is_literal(shape: &Shape) -> bool {
    match shape {
        Shape::List(item) => is_literal(item),
        other => matches!(other, Shape::Integer | Shape::Boolean),
    }
}

/// Returns `true` if `name` is a member of any structure, or a key of the map `parent`. This finds
/// misspellings before a stack creates anything.
fn is_known(parent: &str, name: &str) -> bool {
    waf_shapes::of_member(name).next().is_some()
        || waf_shapes::of_member(parent).any(|shape| matches!(shape, Shape::Map(_)))
        || (parent.is_empty() && DERIVED.contains(&name))
}

fn object_to_call(parent: &str, object: &Value) -> Result<Map<String, Value>, Error> {
    let mut all = Map::new();
    for (name, value) in members(object).filter(|(_, value)| !value.is_null()) {
        let member = match (parent, name.as_str()) {
            ("ByteMatchStatement", "SearchStringBase64") => "SearchString",
            // The CDK leaves these objects as its users write them.
            ("SingleHeader" | "SingleQueryArgument", "name") => "Name",
            (_, "Arn") if parent.ends_with("ReferenceStatement") => "ARN",
            (_, known) if is_known(parent, known) => known,
            (_, other) => {
                return Err(Error::validation(format!(
                    "{parent}: extraneous key [{other}] is not permitted. Check its spelling."
                )));
            }
        };
        if all.insert(member.to_owned(), to_call(name, value)?).is_some() {
            return Err(Error::validation(format!(
                "{parent} specifies {member} in two forms. Remove one of them."
            )));
        }
    }
    Ok(all)
}

/// Converts the value of a response's member `name` to the form of a template.
pub(super) fn to_property(name: &str, value: &Value) -> Value {
    let member = |(member, value): (&String, &Value)| match member.as_str() {
        "ARN" if name.ends_with("ReferenceStatement") => ("Arn".to_owned(), value.clone()),
        "SearchString" if name == "ByteMatchStatement" => {
            match STANDARD.decode(text(value)).ok().and_then(|it| String::from_utf8(it).ok()) {
                Some(string) => (member.clone(), string.into()),
                None => ("SearchStringBase64".to_owned(), value.clone()),
            }
        }
        _ => (member.clone(), to_property(member, value)),
    };
    match value {
        Value::Array(items) => items.iter().map(|item| to_property(name, item)).collect(),
        Value::Object(_) if name == "RegularExpressionList" => value["RegexString"].clone(),
        Value::Object(all) => all.iter().map(member).collect(),
        other => other.clone(),
    }
}
