//! Serializes parameters and forms as OpenAPI specifies.
#![allow(dead_code)]

use std::hash::{BuildHasher, Hasher};

use serde::Serialize;
use serde_json::Value;

use super::http::{Error, Payload};
use super::sign::encode;

/// A parameter value with OpenAPI's `style` and `explode`.
pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    value: Value,
    style: &'static str,
    explode: bool,
}

impl Parameter {
    pub(crate) fn new(name: &'static str, value: &impl Serialize, style: &'static str, explode: bool) -> Result<Self, Error> {
        let mut value = serde_json::to_value(value)?;
        if style == "json" && !value.is_null() && !value.is_string() {
            value = Value::String(value.to_string());
        }
        Ok(Self { name, value, style, explode })
    }

    /// Returns the parameter's part of a query, or `None` if there is nothing to send.
    pub(crate) fn query(&self) -> Option<String> {
        self.serialize("form", encode)
    }

    /// Returns a header's value, or `None` if there is nothing to send.
    pub(crate) fn header(&self) -> Option<String> {
        self.serialize("simple", str::to_owned)
    }

    /// Encodes a path parameter. Rejects empty values, `.` and `..`, which would change the path.
    pub(crate) fn segment(&self, greedy: bool) -> Result<String, Error> {
        let path = self.serialize("simple", encode).unwrap_or_default();
        let path = if greedy { path.replace("%2F", "/") } else { path };
        if path.is_empty() || path.split('/').any(|part| matches!(part, "." | "..")) {
            return Err(Error::Path(self.name));
        }
        Ok(path)
    }

    fn serialize(&self, default_style: &str, escape: fn(&str) -> String) -> Option<String> {
        let style = if self.style == "json" { default_style } else { self.style };
        let delimiter = match style {
            "spaceDelimited" => "%20",
            "pipeDelimited" => "%7C",
            _ => ",",
        };
        let text = |value: &Value| match value {
            Value::Null => None,
            Value::String(text) => Some(escape(text)),
            other => Some(escape(&other.to_string())),
        };
        let key = encode(self.name);
        let deep = style == "deepObject" && self.value.is_object();
        let explode = self.explode || deep;
        let pair = |(field, value): (&String, &Value)| {
            let field = if deep { format!("{key}%5B{}%5D", escape(field)) } else { escape(field) };
            Some([field, text(value)?].join(if explode { "=" } else { delimiter }))
        };
        let mut items: Vec<String> = match &self.value {
            Value::Object(fields) => fields.iter().filter_map(pair).collect(),
            Value::Array(values) => values.iter().filter_map(text).collect(),
            value => text(value).into_iter().collect(),
        };
        if items.is_empty() {
            return None;
        }
        if !explode || style == "simple" {
            items = vec![items.join(delimiter)];
        }
        if !matches!(style, "simple" | "label") && !(explode && self.value.is_object()) {
            items = items.iter().map(|item| format!("{key}={item}")).collect();
        }
        Some(match style {
            "label" => format!(".{}", items.join(".")),
            "matrix" => format!(";{}", items.join(";")),
            _ => items.join("&"),
        })
    }
}

/// Encodes an object as a form or as multipart data. Other formats need a string or bytes.
pub(crate) fn encoded(content_type: &str, body: Payload) -> Result<(String, Option<Vec<u8>>), Error> {
    let text = match body {
        Payload::Json(Value::String(text)) => text,
        Payload::Json(Value::Object(form)) if content_type.starts_with("application/x-www-form-urlencoded") => {
            let pairs = fields(&form).map(|(name, value)| format!("{}={}", encode(name), encode(&value)));
            pairs.collect::<Vec<_>>().join("&")
        }
        Payload::Json(Value::Object(form)) if content_type.starts_with("multipart/form-data") => {
            let random = std::collections::hash_map::RandomState::new().build_hasher().finish();
            let (boundary, mut text) = (format!("boundary-{random:016x}"), String::new());
            for (name, value) in fields(&form) {
                let name = name.replace('"', "%22").replace('\r', "%0D").replace('\n', "%0A");
                text += &format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
            }
            text += &format!("--{boundary}--\r\n");
            return Ok((format!("multipart/form-data; boundary={boundary}"), Some(text.into_bytes())));
        }
        Payload::Json(_) => {
            let problem = format!("a body of type {content_type} must be a string or bytes");
            return Err(Error::Json(serde::ser::Error::custom(problem)));
        }
        other => return Ok((content_type.to_owned(), other.bytes()?)),
    };
    Ok((content_type.to_owned(), Some(text.into_bytes())))
}

/// The fields of a form. An array has one field for each item.
fn fields(form: &serde_json::Map<String, Value>) -> impl Iterator<Item = (&str, String)> {
    form.iter().flat_map(|(name, value)| {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let items = items.iter().filter(|item| !item.is_null());
        items.map(move |item| (name.as_str(), item.as_str().map_or_else(|| item.to_string(), str::to_owned)))
    })
}
