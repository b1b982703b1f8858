//! The canonical form of a request, which signatures cover.

use std::borrow::Cow;

use percent_encoding::{percent_decode, percent_encode_byte};

use super::Request;

/// How a service canonicalizes paths.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Paths {
    /// Normalized without `.`, `..` and doubled slashes, and percent-encoded once more: API Gateway
    /// and every service but S3.
    Normalized,
    /// Percent-encoded once more, but not normalized.
    #[cfg(test)]
    Unnormalized,
    /// Unchanged; the path must already be encoded minimally: S3, whose keys may be any text.
    Encoded,
}

/// Returns the canonical form of a request; `signed` are lowercase names of header fields.
pub(super) fn canonical(
    request: &Request<'_>,
    signed: &[impl AsRef<str>],
    payload: &str,
    paths: Paths,
) -> String {
    let mut out = String::with_capacity(1024);
    out.extend([request.method, "\n"]);
    let path = if paths == Paths::Normalized {
        normalize(request.path)
    } else {
        Cow::Borrowed(request.path)
    };
    let path = if path.is_empty() { "/" } else { &path };
    if paths == Paths::Encoded {
        out.push_str(path);
    } else {
        encode_path_into(&mut out, path);
    }
    out.push('\n');
    query_into(&mut out, request.query);
    out.push('\n');
    for name in signed {
        let name = name.as_ref();
        out.push_str(name);
        out.push(':');
        let values = request.headers.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name));
        for (at, (_, value)) in values.enumerate() {
            out.push_str(if at == 0 { "" } else { "," });
            collapse_into(&mut out, value);
        }
        out.push('\n');
    }
    out.push('\n');
    join_into(&mut out, signed);
    out.push('\n');
    out.push_str(payload);
    out
}

/// Writes the canonical form of a query: its parameters are sorted. Bytes that are no UTF-8 are
/// kept: two queries that differ in them have two signatures.
fn query_into(out: &mut String, query: &str) {
    if query.is_empty() {
        return;
    }
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let mut pairs: Vec<(Cow<'_, str>, Cow<'_, str>)> = pairs
        .map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (recoded(name), recoded(value))
        })
        .collect();
    pairs.sort_unstable();
    for (at, (name, value)) in pairs.iter().enumerate() {
        let separator = if at == 0 { "" } else { "&" };
        out.extend([separator, name, "=", value]);
    }
}

/// Decodes a text and encodes it again, so that everything is encoded in the same way.
fn recoded(text: &str) -> Cow<'_, str> {
    if text.bytes().all(is_plain) {
        return Cow::Borrowed(text);
    }
    let decoded: Cow<'_, [u8]> = percent_decode(text.as_bytes()).into();
    let mut out = String::with_capacity(text.len());
    encode_into(&mut out, &decoded);
    Cow::Owned(out)
}

/// The query without some of its parameters. Those that are left stay as they are.
pub(super) fn without<'q>(query: &'q str, dropped: impl Fn(&str) -> bool) -> Cow<'q, str> {
    let is_dropped = |pair: &&str| {
        let name = pair.split('=').next().unwrap_or_default();
        dropped(&percent_decode(name.as_bytes()).decode_utf8_lossy())
    };
    if !query.split('&').any(|pair| is_dropped(&pair)) {
        return Cow::Borrowed(query);
    }
    let kept: Vec<&str> = query.split('&').filter(|pair| !is_dropped(pair)).collect();
    Cow::Owned(kept.join("&"))
}

/// Joins the names of signed header fields.
pub(super) fn join_into(out: &mut String, signed: &[impl AsRef<str>]) {
    for (at, name) in signed.iter().enumerate() {
        out.push_str(if at == 0 { "" } else { ";" });
        out.push_str(name.as_ref());
    }
}

/// Collapses runs of white space into one space, and trims the ends.
fn collapse_into(out: &mut String, value: &str) {
    if !value.bytes().fold(false, |any, byte| any | (byte <= b' ')) {
        return out.push_str(value);
    }
    for (at, word) in value.split_ascii_whitespace().enumerate() {
        out.push_str(if at == 0 { "" } else { " " });
        out.push_str(word);
    }
}

/// Removes `.` and `..` segments and doubled slashes from a path.
fn normalize(path: &str) -> Cow<'_, str> {
    if !path.contains("//") && !path.contains("/.") {
        return Cow::Borrowed(path);
    }
    let mut kept: Vec<&str> = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => {
                kept.pop();
            }
            segment => kept.push(segment),
        }
    }
    let mut out = String::with_capacity(path.len());
    for segment in &kept {
        out.push('/');
        out.push_str(segment);
    }
    let ends_in_directory = path.ends_with('/') || path.ends_with("/.") || path.ends_with("/..");
    if ends_in_directory || out.is_empty() {
        out.push('/');
    }
    Cow::Owned(out)
}

pub(super) fn decoded_query(query: &str) -> Vec<(String, String)> {
    let decode = |text: &str| percent_decode(text.as_bytes()).decode_utf8_lossy().into_owned();
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decode(name), decode(value))
        })
        .collect()
}

pub(super) fn encoded(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    encode_into(&mut out, text.as_bytes());
    out
}

/// Encodes all but slashes and plain bytes.
fn encode_path_into(out: &mut String, path: &str) {
    let mut start = 0;
    for (at, byte) in path.bytes().enumerate().filter(|(_, it)| !is_plain(*it) && *it != b'/') {
        // There is nothing between the bytes of one character.
        out.extend([path.get(start..at).unwrap_or_default(), percent_encode_byte(byte)]);
        start = at + 1;
    }
    out.push_str(&path[start..]);
}

fn encode_into(out: &mut String, bytes: &[u8]) {
    for byte in bytes {
        match is_plain(*byte) {
            true => out.push(char::from(*byte)),
            false => out.push_str(percent_encode_byte(*byte)),
        }
    }
}

/// Whether a byte is never encoded.
fn is_plain(byte: u8) -> bool {
    const PLAIN: [bool; 256] = {
        let (mut plain, mut at) = ([false; 256], 0);
        while at < plain.len() {
            let byte = at as u8;
            plain[at] = byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~');
            at += 1;
        }
        plain
    };
    PLAIN[usize::from(byte)]
}
