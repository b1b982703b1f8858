//! Checks the names and JSON types of a call's members, at any depth.
//!
//! Definitions are stored as they are sent. A misspelled optional member would silently change a
//! rule, and a value of the wrong type would make the resource unreadable for SDKs. The engine does
//! not make these checks, so a definition that is already stored stays in force.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

use super::errors::invalid;
use turnpike_control::wire::Error;
use turnpike_model::waf_shapes::{self, Shape};
use turnpike_waf::is_reserved_header;

/// Checks the input of an operation. The JSON parser's depth limit bounds the recursion.
pub(super) fn check(operation: &str, input: &Value) -> Result<(), Error> {
    check_value(&Shape::Structure(format!("{operation}Request")), input, "")
}

fn check_value(shape: &Shape, value: &Value, path: &str) -> Result<(), Error> {
    let expected = match (shape, value) {
        (Shape::Structure(name), Value::Object(given)) => return check_object(name, given, path),
        (Shape::Map(shape), Value::Object(given)) => {
            return present(given)
                .try_for_each(|(key, value)| check_value(shape, value, &child(path, key)));
        }
        (Shape::List(shape), Value::Array(items)) => {
            return (items.iter().enumerate())
                .try_for_each(|(at, item)| check_value(shape, item, &format!("{path}[{at}]")));
        }
        (Shape::String, Value::String(_)) | (Shape::Boolean, Value::Bool(_)) => return Ok(()),
        (Shape::Blob, Value::String(text)) if STANDARD.decode(text).is_ok() => return Ok(()),
        (Shape::Integer, _) if value.is_i64() => return Ok(()),
        (Shape::Structure(_) | Shape::Map(_), _) => "an object",
        (Shape::List(_), _) => "a list",
        (Shape::String, _) => "a string",
        (Shape::Boolean, _) => "true or false",
        (Shape::Blob, _) => "a Base64 string",
        (Shape::Integer, _) => "an integer",
    };
    Err(invalid(format!("Invalid {path}: expected {expected}.")))
}

fn check_object(structure: &str, given: &Map<String, Value>, path: &str) -> Result<(), Error> {
    let members = waf_shapes::members(structure).ok_or_else(Error::internal)?;
    for (name, value) in present(given) {
        let path = child(path, name);
        let Some(shape) = members.get(name) else {
            let expected = match members.keys().map(String::as_str).collect::<Vec<_>>() {
                names if names.is_empty() => "an empty object".to_owned(),
                names => format!("one of {}", names.join(", ")),
            };
            return Err(invalid(format!(
                "Unknown member {path}: expected {expected}. Check its spelling and its position."
            )));
        };
        check_value(shape, value, &path)?;
        if name == "ResponseHeaders" {
            check_response_headers(value, &path)?;
        }
    }
    Ok(())
}

fn check_response_headers(headers: &Value, path: &str) -> Result<(), Error> {
    let mut names = headers.as_array().into_iter().flatten().filter_map(|it| it["Name"].as_str());
    names.find(|name| is_reserved_header(name)).map_or(Ok(()), |name| {
        Err(invalid(format!(
            "Invalid {path}: a custom response cannot set the header {name}, which the gateway \
             controls. Remove it."
        )))
    })
}

/// Skips null members, which count as absent.
fn present(object: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    object.iter().filter(|(_, value)| !value.is_null())
}

/// Extends a path. The name is truncated because the caller chooses it.
fn child(path: &str, name: &str) -> String {
    let dot = if path.is_empty() { "" } else { "." };
    format!("{path}{dot}{name:.128}")
}
