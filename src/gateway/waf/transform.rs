//! Text transformations, which undo the encodings that could hide a value from a rule.

use std::borrow::Cow;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use memchr::memmem;
use serde_json::Value;

use crate::definition::{Invalid, Problem, by_priority, invalid, text, unsupported};

/// Maximum number of transformations in a statement, as at AWS.
const MAX_TRANSFORMATIONS: usize = 10;
/// Maximum length of a named HTML entity, with its `&` and `;`.
const MAX_ENTITY: usize = 10;
/// The non-breaking space in Latin-1.
const NBSP: u8 = 0xa0;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Returns the transformed text, or `None` to keep the text. No result is longer than its input.
type Transformation = fn(&[u8]) -> Option<Vec<u8>>;

const TRANSFORMATIONS: &[(&str, Transformation)] = &[
    ("BASE64_DECODE", |text| BASE64.decode(text).ok()),
    ("BASE64_DECODE_EXT", decode_lenient_base64),
    ("CMD_LINE", simplify_command_line),
    ("COMPRESS_WHITE_SPACE", |text| has(text, is_space).then(|| compress_spaces(text))),
    ("HEX_DECODE", |text| hex::decode(text).ok()),
    ("HTML_ENTITY_DECODE", |text| text.contains(&b'&').then(|| html_decoded(text))),
    ("LOWERCASE", |text| {
        has(text, |it| it.is_ascii_uppercase()).then(|| text.to_ascii_lowercase())
    }),
    ("NORMALIZE_PATH", |text| Some(normalize_path(text))),
    ("NORMALIZE_PATH_WIN", |text| Some(normalize_path(&replace(text, b'\\', b'/')))),
    ("REMOVE_NULLS", |text| Some(without(text, |byte| byte == 0))),
    ("REMOVE_WHITESPACE", |text| Some(without(text, is_space))),
    ("REPLACE_COMMENTS", |text| Some(decode(text, comment))),
    ("REPLACE_NULLS", |text| Some(replace(text, 0, b' '))),
    ("TRIM", |text| Some(text.trim_ascii().to_vec())),
    ("TRIM_LEFT", |text| Some(text.trim_ascii_start().to_vec())),
    ("TRIM_RIGHT", |text| Some(text.trim_ascii_end().to_vec())),
    ("UPPERCASE", |text| Some(text.to_ascii_uppercase())),
    ("URL_DECODE", |text| has(text, is_url_escape).then(|| decode(text, url_escape))),
    ("URL_DECODE_UNI", |text| has(text, is_url_escape).then(|| url_decoded(text))),
];

/// The transformations of a statement, in the order in which they run.
pub(crate) struct Transformations(Vec<Transformation>);

impl Transformations {
    /// Reads the transformations of a statement, or of a rate-based rule's key.
    pub(crate) fn new(statement: &Value) -> Result<Self, Problem> {
        for earlier in by_priority(&statement["PreParseTextTransformations"], "transformations")? {
            if earlier["Type"] != "NONE" {
                return unsupported("PreParseTextTransformations");
            }
        }
        let given = by_priority(&statement["TextTransformations"], "text transformations")?;
        if given.is_empty() {
            return invalid("TextTransformations is empty; add one, such as NONE");
        }
        if given.len() > MAX_TRANSFORMATIONS {
            let limit = format!("at most {MAX_TRANSFORMATIONS} text transformations are allowed");
            return Err(Invalid::Limit(limit).into());
        }
        let mut all = Vec::new();
        for transformation in given {
            let name = text(transformation, "Type")?;
            match TRANSFORMATIONS.iter().find(|(known, _)| *known == name) {
                Some((_, function)) => all.push(*function),
                None if name == "NONE" => {}
                None => return unsupported(format!("TextTransformation {name}")),
            }
        }
        Ok(Self(all))
    }

    /// The same with `LOWERCASE` at the end.
    pub(crate) fn then_lowercase(mut self) -> Self {
        self.0.push(|text| Some(text.to_ascii_lowercase()));
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of transformations other than `NONE`.
    pub(crate) fn count(&self) -> u64 {
        self.0.len() as u64
    }

    #[inline]
    pub(crate) fn apply<'t>(&self, text: &'t [u8]) -> Cow<'t, [u8]> {
        let mut text = Cow::Borrowed(text);
        for transformation in &self.0 {
            if let Some(changed) = transformation(&text) {
                text = Cow::Owned(changed);
            }
        }
        text
    }
}

/// Tests blocks of a fixed size without an early exit, which the compiler vectorizes. The last block
/// overlaps the one before it.
fn has(text: &[u8], is_wanted: impl Fn(u8) -> bool) -> bool {
    let in_block = |block: &[u8; 8]| block.iter().fold(false, |found, it| found | is_wanted(*it));
    match text.last_chunk() {
        Some(last) => in_block(last) || text.as_chunks().0.iter().any(in_block),
        None => text.iter().any(|byte| is_wanted(*byte)),
    }
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t'..=b'\r' | NBSP)
}

fn is_url_escape(byte: u8) -> bool {
    matches!(byte, b'%' | b'+')
}

fn without(text: &[u8], is_removed: impl Fn(u8) -> bool) -> Vec<u8> {
    text.iter().copied().filter(|byte| !is_removed(*byte)).collect()
}

fn replace(text: &[u8], old: u8, new: u8) -> Vec<u8> {
    text.iter().map(|byte| if *byte == old { new } else { *byte }).collect()
}

fn compress_spaces(text: &[u8]) -> Vec<u8> {
    let mut text: Vec<u8> = text.iter().map(|it| if is_space(*it) { b' ' } else { *it }).collect();
    text.dedup_by(|next, kept| (*next, *kept) == (b' ', b' '));
    text
}

fn simplify_command_line(text: &[u8]) -> Option<Vec<u8>> {
    let text = without(text, |byte| b"\\\"'^".contains(&byte));
    let text = compress_spaces(&replace(&replace(&text, b',', b' '), b';', b' '));
    let text = decode(&text, |rest| match rest {
        [b' ', next @ (b'/' | b'('), ..] => Some((*next, 2)),
        _ => None,
    });
    Some(text.to_ascii_lowercase())
}

fn decode_lenient_base64(text: &[u8]) -> Option<Vec<u8>> {
    let text = without(text, |byte| !byte.is_ascii_alphanumeric() && !b"+/".contains(&byte));
    // A single character after the last full group encodes no byte.
    BASE64.decode(&text[..text.len() - usize::from(text.len() % 4 == 1)]).ok()
}

/// Removes empty and `.` segments, and resolves `..` except at the start of a relative path.
fn normalize_path(text: &[u8]) -> Vec<u8> {
    let is_absolute = text.starts_with(b"/");
    let mut kept: Vec<&[u8]> = Vec::new();
    let mut is_directory = false;
    for segment in text.split(|byte| *byte == b'/') {
        is_directory = matches!(segment, b"" | b"." | b"..");
        match segment {
            b".." if kept.last().is_some_and(|last| *last != b"..") => drop(kept.pop()),
            b".." if !is_absolute => kept.push(segment),
            _ if is_directory => {}
            _ => kept.push(segment),
        }
    }
    let mut path = if is_absolute { vec![b'/'] } else { Vec::new() };
    path.extend(kept.join(&b'/'));
    if is_directory && kept.last().is_some_and(|last| *last != b".." || text.ends_with(b"/")) {
        path.push(b'/');
    }
    path
}

/// Replaces each sequence that `sequence` recognizes by one byte. `sequence` returns that byte
/// and the sequence's length.
fn decode(mut text: &[u8], sequence: impl Fn(&[u8]) -> Option<(u8, usize)>) -> Vec<u8> {
    let mut decoded = Vec::with_capacity(text.len());
    let first = |text: &[u8]| (0..text.len()).find_map(|at| Some((at, sequence(&text[at..])?)));
    while let Some((at, (byte, length))) = first(text) {
        decoded.extend_from_slice(&text[..at]);
        decoded.push(byte);
        text = &text[at + length..];
    }
    decoded.extend_from_slice(text);
    decoded
}

pub(crate) fn url_decoded(text: &[u8]) -> Vec<u8> {
    decode(text, unicode_escape)
}

pub(crate) fn html_decoded(text: &[u8]) -> Vec<u8> {
    decode(text, html_entity)
}

fn hex_byte(high: u8, low: u8) -> Option<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    u8::try_from(digit(high)? * 16 + digit(low)?).ok()
}

fn url_escape(text: &[u8]) -> Option<(u8, usize)> {
    match *text {
        [b'+', ..] => Some((b' ', 1)),
        [b'%', high, low, ..] => Some((hex_byte(high, low)?, 3)),
        _ => None,
    }
}

/// Decodes `%uXXXX` to its low byte, or a full-width character to its ASCII equivalent.
fn unicode_escape(text: &[u8]) -> Option<(u8, usize)> {
    let [b'%', b'u' | b'U', a, b, c, d, ..] = *text else { return url_escape(text) };
    match (hex_byte(a, b)?, hex_byte(c, d)?) {
        (0xff, low @ 0x01..=0x5e) => Some((low + 0x20, 6)),
        (_, low) => Some((low, 6)),
    }
}

/// Replaces a C-style comment, which may be unterminated, with one space.
fn comment(text: &[u8]) -> Option<(u8, usize)> {
    let rest = text.strip_prefix(b"/*")?;
    Some((b' ', memmem::find(rest, b"*/").map_or(text.len(), |end| end + 4)))
}

/// Decodes a numeric entity to its low byte. As in browsers, the semicolon is optional.
fn html_entity(text: &[u8]) -> Option<(u8, usize)> {
    const NAMED: &[(&str, u8)] = &[
        ("quot", b'"'),
        ("amp", b'&'),
        ("lt", b'<'),
        ("gt", b'>'),
        ("nbsp", NBSP),
        ("apos", b'\''),
        ("lpar", b'('),
        ("rpar", b')'),
        ("sol", b'/'),
        ("bsol", b'\\'),
        ("colon", b':'),
        ("semi", b';'),
        ("equals", b'='),
        ("grave", b'`'),
        ("tab", b'\t'),
        ("newline", b'\n'),
    ];
    let (start, radix) = match text {
        [b'&', b'#', b'x' | b'X', ..] => (3, 16),
        [b'&', b'#', ..] => (2, 10),
        [b'&', ..] => {
            let end = text.iter().take(MAX_ENTITY).position(|byte| *byte == b';')?;
            let found = NAMED.iter().find(|it| it.0.as_bytes().eq_ignore_ascii_case(&text[1..end]));
            return Some((found?.1, end + 1));
        }
        _ => return None,
    };
    let digits = text[start..].iter().map_while(|byte| char::from(*byte).to_digit(radix));
    let (code, end) =
        digits.fold((0, start), |(code, end), it| ((code * radix + it) % 256, end + 1));
    let length = end + usize::from(text.get(end) == Some(&b';'));
    (end > start).then_some((u8::try_from(code).ok()?, length))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn transformed(name: &str, text: &[u8]) -> Vec<u8> {
        let statement = json!({"TextTransformations": [{"Priority": 0, "Type": name}]});
        Transformations::new(&statement).expect("supported").apply(text).into_owned()
    }

    #[test]
    fn transformations_decode_their_input() {
        for (name, text, expected) in [
            ("NONE", "A%20b", "A%20b"),
            ("BASE64_DECODE", "YWRtaW4", "admin"),
            ("BASE64_DECODE", "not base64!", "not base64!"),
            ("BASE64_DECODE_EXT", "YW.Rt\naW4=", "admin"),
            ("CMD_LINE", "C^a\"t  /etc,;P'wd (", "cat/etc pwd("),
            ("COMPRESS_WHITE_SPACE", "a \t\r\n\x0b\x0cb c", "a b c"),
            ("HEX_DECODE", "4142", "AB"),
            ("HTML_ENTITY_DECODE", "&LT;&#x61;&#0000098&quot;&amp;lt;", "<ab\"&lt;"),
            ("HTML_ENTITY_DECODE", "&#; &#x &other; &", "&#; &#x &other; &"),
            ("LOWERCASE", "AbÄ", "abÄ"),
            ("NORMALIZE_PATH", "//a/./b/../c//", "/a/c/"),
            ("NORMALIZE_PATH", "/../a/b/..", "/a/"),
            ("NORMALIZE_PATH", "../../a/../b", "../../b"),
            ("NORMALIZE_PATH", "/", "/"),
            ("NORMALIZE_PATH_WIN", "\\a\\..\\b", "/b"),
            ("REMOVE_NULLS", "a\0b", "ab"),
            ("REMOVE_WHITESPACE", " a\tb ", "ab"),
            ("REPLACE_COMMENTS", "a/*/ x */b*/c/* open", "a b*/c "),
            ("REPLACE_NULLS", "a\0b", "a b"),
            ("TRIM", " a b\t", "a b"),
            ("TRIM_LEFT", " a ", "a "),
            ("TRIM_RIGHT", " a ", " a"),
            ("UPPERCASE", "aB", "AB"),
            ("URL_DECODE", "a+%2f%2541%zz%4", "a /%41%zz%4"),
            ("URL_DECODE_UNI", "%u0041%uFF1C%41%u12", "A<A%u12"),
        ] {
            assert_eq!(transformed(name, text.as_bytes()), expected.as_bytes(), "{name} {text:?}");
        }
    }

    proptest! {
        #[test]
        fn no_transformation_lengthens_its_input(text in r"[&#x;%u+/*.\\ 0-9afF=\x00é]{0,24}") {
            for (name, _) in TRANSFORMATIONS {
                prop_assert!(transformed(name, text.as_bytes()).len() <= text.len(), "{}", name);
            }
        }
    }
}
