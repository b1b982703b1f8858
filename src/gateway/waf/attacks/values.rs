//! Splits a part of a request into the values that a backend would read.
//!
//! The format follows from the text, because many backends ignore `Content-Type`. A text that fits
//! several formats is read in each of them. Nothing recurses, so the values are at most
//! [`MAX_GROWTH`] times as long as the text.

use memchr::{memchr, memchr_iter, memchr2, memmem};
use serde::de::IgnoredAny;

use crate::transform::{html_decoded, url_decoded};

/// The whole text and four formats, each as it is and percent-decoded.
pub(super) const MAX_GROWTH: usize = 10;

/// A list of values.
#[derive(Default)]
pub(crate) struct Values {
    /// Whether percent escapes are decoded. A statement leaves that to its transformations.
    decodes: bool,
    bytes: Vec<u8>,
    ranges: Vec<(usize, usize)>,
}

impl Values {
    /// The effort of splitting one byte.
    pub(crate) const EFFORT_PER_BYTE: usize = 16 * MAX_GROWTH;

    pub(super) fn decoding() -> Self {
        Self { decodes: true, ..Self::default() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.ranges.iter().map(|(start, end)| &self.bytes[*start..*end])
    }

    /// Adds a path and its segments.
    pub(crate) fn add_path(&mut self, path: &[u8]) {
        path.split(|byte| *byte == b'/').chain([path]).for_each(|it| self.add_encoded(it));
    }

    /// Adds the names and values of `name=value` pairs.
    pub(crate) fn add_pairs(&mut self, text: &[u8], separator: u8) {
        for pair in text.split(|byte| *byte == separator) {
            pair.splitn(2, |byte| *byte == b'=').for_each(|it| self.add_encoded(it.trim_ascii()));
        }
    }

    /// Adds the values of JSON, a form, multipart data, XML or plain text. `is_form` says that the
    /// backend may read even valid JSON as a form.
    pub(crate) fn add_document(&mut self, text: &[u8], is_form: bool) {
        // In UTF-16 and UTF-32, zeros separate the ASCII characters.
        let is_wide = text.iter().take(4).any(|byte| *byte == 0);
        let narrow = is_wide.then(|| Vec::from_iter(text.iter().copied().filter(|it| *it != 0)));
        let text = narrow.as_deref().unwrap_or(text);
        let marks = [&b"\xef\xbb\xbf"[..], b"\xff\xfe", b"\xfe\xff"];
        let text = marks.into_iter().find_map(|mark| text.strip_prefix(mark)).unwrap_or(text);
        let (first, is_json) = (text.trim_ascii_start().first(), is_json(text));
        // Lenient parsers allow a comment at the start.
        if matches!(first, Some(b'{' | b'[' | b'"' | b'/')) {
            json_strings(text, |string| self.add(string));
        }
        let has_pairs = text.contains(&b'=');
        if has_pairs && (is_form || !is_json) {
            self.add_pairs(text, b'&');
        }
        let is_encoded = |it: &u8| it.is_ascii_alphanumeric() || b"%&=+-._~*[]".contains(it);
        if is_json || (has_pairs && text.iter().all(is_encoded)) {
            return;
        }
        if is_form {
            self.add_encoded(text)
        } else {
            self.add(text)
        }
        self.add_parts(text);
        if first == Some(&b'<') {
            self.add_elements(text);
        }
    }

    /// Adds the content of each part of multipart data, and the quoted names in its headers.
    fn add_parts(&mut self, text: &[u8]) {
        let mut start = 0;
        for end in memmem::find_iter(text, b"\n--") {
            let part = &text[std::mem::replace(&mut start, end)..end];
            let is_blank = |at: &usize| matches!(part[at + 1..], [b'\n', ..] | [b'\r', b'\n', ..]);
            let (head, content) =
                part.split_at(memchr_iter(b'\n', part).find(is_blank).unwrap_or(0));
            quoted(head).chain([content.trim_ascii()]).for_each(|it| self.add(it));
        }
    }

    /// Adds the attributes and the text of XML's elements.
    fn add_elements(&mut self, text: &[u8]) {
        for element in text.split(|byte| *byte == b'<') {
            if let Some(data) = element.strip_prefix(b"![CDATA[") {
                self.add(data.trim_ascii_end().strip_suffix(b"]]>").unwrap_or(data));
                continue;
            }
            let (tag, content) = element.split_at(memchr(b'>', element).map_or(0, |it| it + 1));
            quoted(tag).chain([content.trim_ascii()]).for_each(|it| self.add(&html_decoded(it)));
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
            if is_json(value) {
                json_strings(value, |string| self.push(string));
            } else {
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

fn quoted(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split(|byte| *byte == b'"').skip(1).step_by(2)
}

/// Whether it is an object or an array, or the start of one.
fn is_json(text: &[u8]) -> bool {
    matches!(text.trim_ascii_start(), [b'{' | b'[', ..])
        && serde_json::from_slice::<IgnoredAny>(text).err().is_none_or(|error| error.is_eof())
}

/// Visits all keys and strings. Unlike a parser, it stops at no error and at no depth.
fn json_strings(mut text: &[u8], mut visit: impl FnMut(&[u8])) {
    let mut string = Vec::new();
    while let Some(start) = memchr(b'"', text) {
        text = &text[start + 1..];
        string.clear();
        loop {
            let (plain, rest) = text.split_at(memchr2(b'"', b'\\', text).unwrap_or(text.len()));
            string.extend_from_slice(plain);
            text = rest.get(1..).unwrap_or_default();
            let [b'\\', letter, digits @ ..] = rest else { break };
            let digits = digits.get(..4).and_then(|it| str::from_utf8(it).ok());
            let (character, length) = match (letter, digits.map(|it| u32::from_str_radix(it, 16))) {
                (b'u', Some(Ok(code))) => (char::from_u32(code).unwrap_or('\u{fffd}'), 5),
                (b'n', _) => ('\n', 1),
                (b'r', _) => ('\r', 1),
                (b't', _) => ('\t', 1),
                (b'f', _) => ('\x0c', 1),
                (b'b', _) => ('\x08', 1),
                (other, _) => (char::from(*other), 1),
            };
            string.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            text = &text[length..];
        }
        visit(&string);
    }
}
