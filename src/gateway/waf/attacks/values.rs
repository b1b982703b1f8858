//! Splits a part of a request into the values that a backend would read.
//!
//! The format mostly follows from the text, because many backends ignore `Content-Type`. A text that fits
//! several formats is read in each of them. Nothing recurses, so the values are at most
//! [`MAX_GROWTH`] times as long as the text.

use memchr::{memchr_iter, memchr2};
use percent_encoding::percent_decode;
use serde::de::IgnoredAny;

use super::formats::{json_strings, multipart, split_once, xml_strings};
use crate::transform::url_decoded;

/// Eight readings of a document, each also percent-decoded, and each with its quoted strings.
pub(super) const MAX_GROWTH: usize = 8 * 2 * 2;

/// A list of values.
#[derive(Default)]
pub(crate) struct Values {
    /// Whether percent escapes are decoded. A statement leaves that to its transformations.
    decodes: bool,
    /// Whether the values come from a document that starts with a multipart delimiter.
    pub(crate) are_parts: bool,
    bytes: Vec<u8>,
    ranges: Vec<(usize, usize)>,
}

impl Values {
    /// The effort of splitting one byte.
    pub(crate) const EFFORT_PER_BYTE: usize = 5 * MAX_GROWTH;

    pub(super) fn decoding() -> Self {
        Self { decodes: true, ..Self::default() }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.ranges.iter().map(|(start, end)| &self.bytes[*start..*end])
    }

    /// Adds a path and its segments.
    pub(crate) fn add_path(&mut self, path: &[u8]) {
        path.split(|byte| *byte == b'/').chain([path]).for_each(|it| self.add_encoded(it));
    }

    /// Adds the names and values of `name=value` pairs.
    pub(crate) fn add_pairs(&mut self, text: &[u8], separator: u8) {
        for pair in text.split(|byte| *byte == separator) {
            let (name, value) = split_once(pair.trim_ascii(), b"=");
            // The equals sign may belong to an attack in the name.
            self.add_encoded(if is_plain_name(name) { name } else { pair });
            self.add_encoded(value);
        }
    }

    /// Adds a query or a form. Backends disagree on whether a semicolon separates pairs.
    pub(crate) fn add_form(&mut self, text: &[u8]) {
        self.add_pairs(text, b'&');
        for pair in text.split(|byte| *byte == b'&').filter(|it| it.contains(&b';')) {
            self.add_pairs(pair, b';');
        }
    }

    /// Adds the values of JSON, a form, multipart data, XML or plain text.
    pub(crate) fn add_document(&mut self, text: &[u8], content_type: &[u8]) {
        // In UTF-16 and UTF-32, zeros separate the ASCII characters.
        let is_wide = text.iter().take(4).any(|byte| *byte == 0);
        let narrow = is_wide.then(|| Vec::from_iter(text.iter().copied().filter(|it| *it != 0)));
        let text = narrow.as_deref().unwrap_or(text);
        let marks = [&b"\xef\xbb\xbf"[..], b"\xff\xfe", b"\xfe\xff"];
        let text = marks.into_iter().find_map(|mark| text.strip_prefix(mark)).unwrap_or(text);
        let is_form = !split_once(content_type, b"form-url").1.is_empty();
        let add_part = |head: &[u8], content: &[u8]| {
            let lines = head.trim_ascii().split(|byte| *byte == b'\n');
            lines.clone().for_each(|line| self.add_pairs(line, b';'));
            // A backend that is stricter about line ends may read these headers as content.
            if lines.skip(1).any(|line| !split_once(line, b"content-").0.is_empty()) {
                self.add(head);
            }
            json_strings(head, |string| self.add(string));
            self.add(content);
        };
        let is_multipart = multipart(text, content_type, add_part);
        let (name, rest) = split_once(text, b"=");
        let has_pairs = !rest.is_empty() && is_plain_name(name);
        self.are_parts = is_multipart && text.trim_ascii_start().starts_with(b"--");
        // Many boundaries contain an equals sign.
        if is_form || (has_pairs && !self.are_parts) {
            self.add_form(text);
        }
        if is_multipart {
            return;
        }
        json_strings(text, |string| self.add(string));
        if text.trim_ascii_start().starts_with(b"<") {
            xml_strings(text, |string| self.add(string));
        }
        // As SQL, the syntax of these formats would give false matches.
        if !(is_json(text, true) || (has_pairs && (is_form || !text.contains(&b' ')))) {
            self.add(text);
        }
    }

    /// Adds a value that backends percent-decode.
    fn add_encoded(&mut self, value: &[u8]) {
        if self.decodes && memchr2(b'%', b'+', value).is_some() {
            self.add(&url_decoded(value));
        } else {
            self.add(value);
        }
    }

    /// Adds a value, and its reading by a backend that decodes once too often.
    pub(crate) fn add(&mut self, value: &[u8]) {
        let is_escape = |at: usize| value.get(at + 2).is_some_and(u8::is_ascii_hexdigit);
        let has_escape = self.decodes && memchr_iter(b'%', value).any(is_escape);
        for value in has_escape.then(|| url_decoded(value)).as_deref().into_iter().chain([value]) {
            // JSON, GraphQL or a quoted cookie
            if matches!(value.trim_ascii_end(), [.., b'}' | b']'] | [b'"', .., b'"']) {
                json_strings(value, |string| self.push(string));
            }
            if !is_json(value, false) {
                self.push(value);
            }
        }
    }

    fn push(&mut self, value: &[u8]) {
        if !value.is_empty() {
            self.ranges.push((self.bytes.len(), self.bytes.len() + value.len()));
            self.bytes.extend_from_slice(value);
        }
    }
}

/// Whether the text is an object or an array. A body may be only the start of one.
fn is_json(text: &[u8], may_be_cut: bool) -> bool {
    matches!(text.trim_ascii_start(), [b'{' | b'[', ..])
        && serde_json::from_slice::<IgnoredAny>(text)
            .err()
            .is_none_or(|error| may_be_cut && error.is_eof())
}

fn is_plain_name(name: &[u8]) -> bool {
    percent_decode(name).all(|it| it.is_ascii_alphanumeric() || b"._-[]$:*".contains(&it))
}
