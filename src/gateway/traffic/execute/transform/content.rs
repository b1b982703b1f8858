//! Converts bodies between text and binary, as content handling says.
//!
//! Source: the tables of "Content type conversions in API Gateway" in the developer guide, checked
//! by recordings (docs/internals/aws/integrations.md#binary-bodies).

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;

use turnpike_model::rest::ContentHandling;

/// A converted body.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Content {
    pub(crate) bytes: Bytes,
    /// Whether it is text: templates apply to nothing else.
    pub(crate) is_text: bool,
}

/// A body to be decoded is not valid base64.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("Unable to base64 decode the body.")]
pub(crate) struct NotBase64;

/// Converts a request's body for templates and endpoints. `is_binary` says whether its type is one
/// of the API's binary media types.
pub(crate) fn of_request(
    body: Bytes,
    is_binary: bool,
    handling: Option<ContentHandling>,
) -> Result<Content, NotBase64> {
    match (is_binary, handling) {
        (false, None | Some(ContentHandling::ConvertToText)) => Ok(text(body)),
        (false, Some(ContentHandling::ConvertToBinary)) => decoded(&body),
        (true, None | Some(ContentHandling::ConvertToBinary)) => {
            Ok(Content { bytes: body, is_text: false })
        }
        (true, Some(ContentHandling::ConvertToText)) => Ok(encoded(&body)),
    }
}

/// Converts a response's body for templates and callers. The flags say whether its type, and the
/// type that the caller accepts, are among the API's binary media types.
pub(crate) fn of_response(
    body: Bytes,
    is_binary: bool,
    accepts_binary: bool,
    handling: Option<ContentHandling>,
) -> Result<Content, NotBase64> {
    match (is_binary, accepts_binary, handling) {
        (false, false, None) | (false, _, Some(ContentHandling::ConvertToText)) => Ok(text(body)),
        (false, true, None) | (false, _, Some(ContentHandling::ConvertToBinary)) => decoded(&body),
        (true, false, None) | (true, _, Some(ContentHandling::ConvertToText)) => Ok(encoded(&body)),
        (true, true, None) | (true, _, Some(ContentHandling::ConvertToBinary)) => {
            Ok(Content { bytes: body, is_text: false })
        }
    }
}

/// Replaces invalid UTF-8.
fn text(body: Bytes) -> Content {
    let bytes = match simdutf8::basic::from_utf8(&body) {
        Ok(_) => body,
        Err(_) => Bytes::from(String::from_utf8_lossy(&body).into_owned()),
    };
    Content { bytes, is_text: true }
}

fn decoded(body: &[u8]) -> Result<Content, NotBase64> {
    let bytes = BASE64.decode(body.trim_ascii()).map_err(|_| NotBase64)?;
    Ok(Content { bytes: Bytes::from(bytes), is_text: false })
}

fn encoded(body: &[u8]) -> Content {
    Content { bytes: Bytes::from(BASE64.encode(body)), is_text: true }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TO_TEXT: Option<ContentHandling> = Some(ContentHandling::ConvertToText);
    const TO_BINARY: Option<ContentHandling> = Some(ContentHandling::ConvertToBinary);

    /// A body's bytes and whether it is text; `None` for invalid base64.
    fn shown(content: Result<Content, NotBase64>) -> Option<(Vec<u8>, bool)> {
        content.ok().map(|content| (content.bytes.to_vec(), content.is_text))
    }

    #[test]
    fn requests_follow_the_table() {
        for (body, is_binary, handling, expected) in [
            (&b"a\xff"[..], false, None, Some(("a\u{fffd}".as_bytes(), true))),
            (b"a\xff", false, TO_TEXT, Some(("a\u{fffd}".as_bytes(), true))),
            (b"YQ==", false, TO_BINARY, Some((b"a", false))),
            (b"a\xff", false, TO_BINARY, None),
            (b"a\xff", true, None, Some((b"a\xff", false))),
            (b"a\xff", true, TO_BINARY, Some((b"a\xff", false))),
            (b"YQ==", true, TO_TEXT, Some((b"WVE9PQ==", true))),
        ] {
            let content = of_request(Bytes::from_static(body), is_binary, handling);
            let expected = expected.map(|(bytes, is_text)| (bytes.to_vec(), is_text));
            assert_eq!(shown(content), expected, "{body:?} {is_binary} {handling:?}");
        }
    }

    #[test]
    fn answers_follow_the_table() {
        let (text, bytes) = ((false, false), (true, true));
        for (body, (is_binary, accepts_binary), handling, expected) in [
            (&b"a\xff"[..], text, None, Some(("a\u{fffd}".as_bytes(), true))),
            (b"YQ==", text, TO_BINARY, Some((b"a", false))),
            (b"-", text, TO_BINARY, None),
            (b"YQ==", text, TO_TEXT, Some((b"YQ==", true))),
            (b"YQ==", (false, true), None, Some((b"a", false))),
            (b"-", (false, true), None, None),
            (b"-", (false, true), TO_BINARY, None),
            (b"-", (false, true), TO_TEXT, Some((b"-", true))),
            (b"a", (true, false), None, Some((b"YQ==", true))),
            (b"a\xff", (true, false), TO_BINARY, Some((b"a\xff", false))),
            (b"a", (true, false), TO_TEXT, Some((b"YQ==", true))),
            (b"a\xff", bytes, None, Some((b"a\xff", false))),
            (b"a\xff", bytes, TO_BINARY, Some((b"a\xff", false))),
            (b"a", bytes, TO_TEXT, Some((b"YQ==", true))),
        ] {
            let content =
                of_response(Bytes::from_static(body), is_binary, accepts_binary, handling);
            let expected = expected.map(|(bytes, is_text)| (bytes.to_vec(), is_text));
            assert_eq!(
                shown(content),
                expected,
                "{body:?} {is_binary} {accepts_binary} {handling:?}"
            );
        }
    }
}
