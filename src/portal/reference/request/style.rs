//! OpenAPI's `style` and `explode`: the serialization of arrays and objects in parameters.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::document::Location;
use turnpike_model::json::{items, members, written};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes everything except unreserved characters.
pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// The serialization of one parameter or form field.
pub(super) struct Style<'a> {
    name: &'a str,
    explode: bool,
}

impl<'a> Style<'a> {
    /// Reads a parameter or an encoding object, with OpenAPI's defaults for the location.
    pub(super) fn of(definition: &'a Value, location: Location) -> Self {
        let form = matches!(location, Location::Query | Location::Cookie);
        let name = definition["style"].as_str().unwrap_or(if form { "form" } else { "simple" });
        Self { name, explode: definition["explode"].as_bool().unwrap_or(name == "form") }
    }

    /// The encoded `name=value` pairs for a query, a form or cookies.
    pub(super) fn pairs(&self, name: &str, value: &Value) -> Vec<String> {
        let name = encode(name);
        let separator = match self.name {
            "deepObject" => return nested(&name, value),
            "spaceDelimited" => "%20",
            "pipeDelimited" => "%7C",
            _ => ",",
        };
        let parts = self.parts(value, encode);
        match (self.explode, value) {
            (true, Value::Object(_)) => parts,
            (true, _) => parts.iter().map(|part| format!("{name}={part}")).collect(),
            (false, _) => vec![format!("{name}={}", parts.join(separator))],
        }
    }

    /// The encoded replacement for a path variable.
    pub(super) fn path(&self, name: &str, value: &Value) -> String {
        match self.name {
            "matrix" => self.pairs(name, value).iter().flat_map(|pair| [";", pair]).collect(),
            "label" => {
                format!(".{}", self.parts(value, encode).join(if self.explode { "." } else { "," }))
            }
            _ => self.parts(value, encode).join(","),
        }
    }

    /// The value of a header, which is not percent-encoded.
    pub(super) fn header(&self, value: &Value) -> String {
        self.parts(value, str::to_owned).join(",")
    }

    fn parts(&self, value: &Value, escape: fn(&str) -> String) -> Vec<String> {
        if !value.is_object() {
            return items(value).iter().map(|item| escape(&written(item))).collect();
        }
        let pairs = members(value).map(|(name, value)| [escape(name), escape(&written(value))]);
        match self.explode {
            true => pairs.map(|pair| pair.join("=")).collect(),
            false => pairs.flatten().collect(),
        }
    }
}

/// The pairs of a `deepObject`. The JSON parser limits the depth of the value.
fn nested(name: &str, value: &Value) -> Vec<String> {
    if !value.is_object() {
        return items(value).iter().map(|it| format!("{name}={}", encode(&written(it)))).collect();
    }
    let member =
        |(key, value): (&String, _)| nested(&format!("{name}%5B{}%5D", encode(key)), value);
    members(value).flat_map(member).collect()
}
