//! The paths of HTTP APIs, which are decoded before anything looks at them.

use std::borrow::Cow;

use percent_encoding::{
    AsciiSet, CONTROLS, percent_decode_str, percent_encode, utf8_percent_encode,
};

/// What a path can't have as it is (RFC 3986, 3.3). Browsers send square brackets unescaped.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// The one spelling of all valid paths that are equal when decoded; `None` if it has no escapes.
pub fn normalized(path: &str) -> Option<String> {
    let decoded: Vec<u8> =
        path.as_bytes().contains(&b'%').then(|| percent_decode_str(path).collect())?;
    Some(percent_encode(&decoded, ESCAPED).collect())
}

/// Like [`normalized`], but an escaped slash stays a part of its segment.
pub fn normalized_within_segments(path: &str) -> Option<String> {
    let path = path.contains('%').then(|| path.replace("%2f", "%2F"))?;
    let parts = path.split("%2F").map(|part| normalized(part).unwrap_or_else(|| part.to_owned()));
    Some(parts.collect::<Vec<_>>().join("%2F"))
}

/// The text of a path or of a part of it. Bytes that are not UTF-8 are replaced.
pub fn decoded(path: &str) -> Cow<'_, str> {
    percent_decode_str(path).decode_utf8_lossy()
}

/// A text as a path; its slashes separate segments.
pub fn encoded(text: &str) -> Cow<'_, str> {
    utf8_percent_encode(text, ESCAPED).into()
}
