//! Serializes parameters as OpenAPI specifies.
#![allow(dead_code)]

use serde::Serialize;
use serde_json::Value;

use super::http::Error;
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
