//! The request body of an operation.

use serde_json::Value;

use crate::budget::EXAMPLE_BYTES;
use crate::example;
use crate::schema::{Direction, Schema};
use turnpike_model::json::{members, text};

/// Maximum number of media types that are read for one body.
const MAX_MEDIA_TYPES: usize = 16;

/// The serialization of a media type.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Encoding {
    Json,
    Form,
    Multipart,
    Text,
}

impl Encoding {
    pub(crate) fn of(media_type: &str) -> Self {
        let essence = media_type.split(';').next().unwrap_or_default();
        match essence.trim().to_ascii_lowercase().as_str() {
            "application/x-www-form-urlencoded" => Self::Form,
            "multipart/form-data" => Self::Multipart,
            "application/json" | "application/*" | "*/*" => Self::Json,
            other if other.ends_with("+json") => Self::Json,
            _ => Self::Text,
        }
    }
}

/// The request body of an operation.
#[derive(Clone, Copy)]
pub struct Body<'a> {
    /// The description, in Markdown.
    pub description: &'a str,
    /// Whether a request must have a body.
    pub required: bool,
    document: &'a Value,
    pub(crate) content: &'a Value,
}

impl<'a> Body<'a> {
    pub(super) fn new(document: &'a Value, definition: &'a Value) -> Option<Self> {
        let content = &definition["content"];
        let (description, required) =
            (text(&definition["description"]), definition["required"] == true);
        members(content).next().map(|_| Self { description, required, document, content })
    }

    /// The media types, JSON first. The list is never empty.
    pub fn media_types(&self) -> Vec<&'a str> {
        let names = members(self.content).take(MAX_MEDIA_TYPES).map(|(name, _)| name.as_str());
        let mut names: Vec<_> = names.collect();
        names.sort_by_key(|name| Encoding::of(name) != Encoding::Json);
        names
    }

    /// A given or generated example for [`crate::request::Values::body`]. It can be empty.
    pub fn example(&self, media_type: &str) -> String {
        example::first(self.document, &self.content[media_type], Direction::Request, EXAMPLE_BYTES)
            .and_then(|value| match example_text(media_type, &value) {
                None if media_type.contains("xml") => {
                    Some(example::xml(&self.schema(media_type), &value))
                }
                text => text,
            })
            .unwrap_or_default()
    }

    pub(crate) fn schema(&self, media_type: &str) -> Schema<'a> {
        Schema::new(self.document, &self.content[media_type]["schema"])
    }
}

/// An example as text. A structured example of a format such as XML has no text.
pub(crate) fn example_text(media_type: &str, value: &Value) -> Option<String> {
    match (Encoding::of(media_type), value) {
        (Encoding::Text, Value::Object(_) | Value::Array(_)) => None,
        (Encoding::Text, Value::String(text)) => Some(text.clone()),
        // Authors often give a JSON example as a string.
        (_, Value::String(text)) if text.starts_with(['{', '[']) => Some(
            serde_json::from_str(text)
                .map_or_else(|_| value.to_string(), |it: Value| format!("{it:#}")),
        ),
        _ => Some(format!("{value:#}")),
    }
}
