//! Serializes a typed body for its media type.

use serde_json::Value;

use super::error::Error;
use super::style::Style;
use crate::document::{Encoding, Location, Operation, fingerprint};
use turnpike_model::json::{items, members, written};

const JSON: &str = "application/json";

/// A body as it is sent.
pub(super) struct Serialized {
    pub(super) content_type: String,
    pub(super) text: String,
    /// The fields of a multipart body.
    pub(super) fields: Vec<(String, String)>,
}

/// Serializes a body. Proxy methods declare no body, so an operation without one accepts JSON.
pub(super) fn serialize(
    operation: &Operation<'_>,
    media_type: Option<&str>,
    typed: &str,
) -> Result<Serialized, Error> {
    let body = operation.body();
    let declared = body.map_or_else(|| vec![JSON], |body| body.media_types());
    let media_type = media_type.or(declared.first().copied()).unwrap_or(JSON);
    if !declared.contains(&media_type) {
        return Err(Error::MediaType(media_type.to_owned()));
    }
    let object = || serde_json::from_str(typed).ok().filter(Value::is_object).ok_or(Error::Fields);
    let (content_type, text) = match Encoding::of(media_type) {
        Encoding::Multipart => return Ok(multipart(&object()?)),
        Encoding::Form => {
            let encoding = body.map_or(&Value::Null, |body| &body.content[media_type]["encoding"]);
            let pairs = |(name, value): (&String, &Value)| {
                Style::of(&encoding[name], Location::Query).pairs(name, value)
            };
            (media_type, members(&object()?).flat_map(pairs).collect::<Vec<_>>().join("&"))
        }
        Encoding::Json if media_type.contains('*') => (JSON, typed.to_owned()),
        Encoding::Json | Encoding::Text => (media_type, typed.to_owned()),
    };
    Ok(Serialized { content_type: content_type.to_owned(), text, fields: Vec::new() })
}

/// Serializes text fields. An array becomes one field for each item, and an object becomes JSON.
fn multipart(object: &Value) -> Serialized {
    let fields: Vec<(String, String)> = members(object)
        .flat_map(|(name, value)| items(value).iter().map(|item| (name.clone(), written(item))))
        .collect();
    let content = object.to_string();
    let mut boundary = format!("turnpike-{:08x}", fingerprint(&content));
    while content.contains(&boundary) {
        boundary = format!("turnpike-{:08x}", fingerprint(&format!("{boundary}{content}")));
    }
    let mut text = String::new();
    for (name, value) in &fields {
        // Browsers escape field names in this way.
        let name = name.replace('"', "%22").replace('\r', "%0D").replace('\n', "%0A");
        text += &format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n"
        );
    }
    text += &format!("--{boundary}--\r\n");
    Serialized { content_type: format!("multipart/form-data; boundary={boundary}"), text, fields }
}
