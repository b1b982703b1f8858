//! Validation of what a caller sends to a function: the event's size and JSON syntax, and the
//! client context.

use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use super::InvocationKind;
use super::error::InvokeError;

/// Maximum size of the event of a synchronous invocation, in bytes: AWS's 6 MB.
pub const MAX_EVENT: usize = 6_291_456;
/// Maximum size of the event of an asynchronous invocation, in bytes: AWS's 1 MB.
pub(super) const MAX_QUEUED_EVENT: usize = 1_048_576;
/// Maximum size of a function's buffered response, in bytes.
pub(super) const MAX_RESPONSE: usize = 6_291_556;
/// Maximum size of a function's streamed response, in bytes: AWS's 200 MB.
pub(super) const MAX_STREAM: usize = 200 * 1024 * 1024;
/// Maximum size of a client context as the caller sends it, in bytes: AWS's limit.
const MAX_CONTEXT: usize = 3583;

/// Returns the event that the function receives. An empty payload becomes `{}`.
pub(super) fn check(payload: Bytes, kind: InvocationKind) -> Result<Bytes, InvokeError> {
    let (name, limit) = match kind {
        InvocationKind::Event => ("Event", MAX_QUEUED_EVENT),
        InvocationKind::RequestResponse | InvocationKind::DryRun => ("RequestResponse", MAX_EVENT),
    };
    if payload.len() > limit {
        return Err(InvokeError::too_large(payload.len(), name, limit));
    }
    if payload.is_empty() {
        return Ok(Bytes::from_static(b"{}"));
    }
    match serde_json::from_slice::<IgnoredAny>(&payload) {
        Ok(_) => Ok(payload),
        Err(error) => Err(InvokeError::content(format!(
            "Could not parse request body into json: Could not parse payload into json: {}",
            describe(&payload, &error)
        ))),
    }
}

/// Reads a client context: base64 of a JSON object. Returns the object's text in ASCII, so that it
/// can be a header.
pub(super) fn client_context(encoded: &str) -> Result<String, InvokeError> {
    let object = Some(encoded)
        .filter(|encoded| encoded.len() <= MAX_CONTEXT)
        .and_then(|encoded| BASE64.decode(encoded).ok())
        .and_then(|text| serde_json::from_slice::<Map<String, Value>>(&text).ok());
    let object = object.ok_or_else(|| {
        InvokeError::content("Client context must be a valid Base64-encoded JSON object.")
    })?;
    let mut text = String::new();
    for letter in Value::from(object).to_string().chars() {
        if letter.is_ascii() && !letter.is_ascii_control() {
            text.push(letter);
        } else {
            for unit in letter.encode_utf16(&mut [0; 2]) {
                let _ = write!(text, "\\u{unit:04x}");
            }
        }
    }
    Ok(text)
}

/// Describes common syntax errors in the words of the JSON parser that AWS uses.
fn describe(payload: &[u8], error: &serde_json::Error) -> String {
    let source =
        format!("(byte[])\"{}\"", String::from_utf8_lossy(&payload[..payload.len().min(500)]));
    let place =
        |column| format!("\n at [Source: {source}; line: {}, column: {column}]", error.line());
    let word: String = String::from_utf8_lossy(payload.trim_ascii_start())
        .chars()
        .take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_')
        .take(100)
        .collect();
    if word.starts_with(|letter: char| letter.is_ascii_alphabetic()) {
        return format!(
            "Unrecognized token '{word}': was expecting (JSON String, Number, Array, Object or token 'null', 'true' or \
             'false'){}",
            place(word.len() + 1)
        );
    }
    match error.is_eof() {
        true => format!("Unexpected end-of-input{}", place(error.column() + 1)),
        false => format!("{error}{}", place(error.column())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_json_of_bounded_size() {
        let large = |size: usize| Bytes::from(format!("\"{}\"", "x".repeat(size - 2)));
        let sync = InvocationKind::RequestResponse;
        for (payload, kind, expected) in [
            (Bytes::from_static(b""), sync, Ok(())),
            (Bytes::from_static(b"null"), sync, Ok(())),
            (Bytes::from_static(b"{\"a\": [1, 2]}"), InvocationKind::Event, Ok(())),
            (Bytes::from_static(b"hello"), sync, Err("InvalidRequestContentException")),
            (Bytes::from_static(b"{\"a\":"), sync, Err("InvalidRequestContentException")),
            (Bytes::from_static(b"{} {}"), sync, Err("InvalidRequestContentException")),
            (large(MAX_EVENT), sync, Ok(())),
            (large(MAX_EVENT + 1), sync, Err("RequestTooLargeException")),
            (large(MAX_QUEUED_EVENT), InvocationKind::Event, Ok(())),
            (large(MAX_QUEUED_EVENT + 1), InvocationKind::Event, Err("RequestTooLargeException")),
        ] {
            let checked = check(payload.clone(), kind).map(|_| ()).map_err(|error| error.code);
            assert_eq!(checked, expected, "{:?}", payload.get(..20));
        }
        let error = check(Bytes::from_static(b"hello"), sync).expect_err("no JSON");
        assert_eq!(
            error.message,
            "Could not parse request body into json: Could not parse payload into json: Unrecognized token 'hello': was \
             expecting (JSON String, Number, Array, Object or token 'null', 'true' or 'false')\n at [Source: \
             (byte[])\"hello\"; line: 1, column: 6]"
        );
    }

    #[test]
    fn client_contexts_are_objects_in_base64() {
        for (text, expected) in [
            ("{\n  \"custom\": {\"a\": 1}\n}", Some(r#"{"custom":{"a":1}}"#)),
            ("{\"a\": \"\u{e9}\u{1f436}\"}", Some(r#"{"a":"\u00e9\ud83d\udc36"}"#)),
            ("[1]", None),
            ("text", None),
            ("", None),
            (&format!("{{\"a\": \"{}\"}}", "x".repeat(3000)), None),
        ] {
            let read = client_context(&BASE64.encode(text));
            assert_eq!(read.as_deref().ok(), expected, "{text}");
        }
        let refused = client_context("%").expect_err("no base64");
        assert_eq!(refused.code, "InvalidRequestContentException");
    }
}
