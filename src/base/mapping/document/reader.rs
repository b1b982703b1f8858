//! A JSON parser that accepts and refuses exactly what serde_json does, but creates no values.
//!
//! Its functions take an offset and return the one behind what they have read, or `None` if the
//! text is not JSON. So the offset stays in a register, and only arrays and objects cost a call.

use std::collections::HashSet;

use serde::de::IgnoredAny;
use serde_json::Deserializer;

use super::{Container, Document, Kind, Node, Span, numbers};
use crate::depth::MAX_DEPTH;
use crate::scan::end_of_plain;
use crate::vtl::LINEAR_SEARCH_MAX;

/// Bytes that are reserved for unescaped strings before any is found.
const UNESCAPED_CAPACITY: usize = 256;

/// The contents of a text.
pub(super) struct Content {
    pub(super) document: Document,
    /// Whether an object has several members with one name.
    pub(super) has_duplicates: bool,
}

/// Parses a text; `None` if it is not JSON.
pub(super) fn read(text: &str) -> Option<Content> {
    let document = Document {
        text: String::with_capacity(text.len() + UNESCAPED_CAPACITY) + text,
        unescaped: text.len() as u32,
        nodes: Vec::with_capacity(8 + text.len() / 16),
        too_deep: Vec::new(),
    };
    let mut reader = Reader { text, depth: 0, compact_from: 0, has_duplicates: false, document };
    let end = reader.value(0, Span::default())?;
    let is_whole = reader.token(end).is_none();
    is_whole.then_some(Content { document: reader.document, has_duplicates: reader.has_duplicates })
}

/// The state of the parser: what it has found so far.
struct Reader<'t> {
    text: &'t str,
    /// Number of arrays and objects that are open.
    depth: usize,
    /// Offset from which on the text that was read is what serde_json would write.
    compact_from: usize,
    has_duplicates: bool,
    document: Document,
}

impl Reader<'_> {
    /// The next byte that is not white space, and its offset.
    #[inline(always)]
    fn token(&mut self, mut at: usize) -> Option<(u8, usize)> {
        loop {
            let byte = *self.text.as_bytes().get(at)?;
            if byte > b' ' || !matches!(byte, b' ' | b'\n' | b'\r' | b'\t') {
                return Some((byte, at));
            }
            at += 1;
            self.compact_from = at;
        }
    }

    /// Reads this punctuation, behind any white space.
    #[inline(always)]
    fn sign(&mut self, at: usize, sign: u8) -> Option<usize> {
        if self.text.as_bytes().get(at) == Some(&sign) {
            return Some(at + 1);
        }
        let (found, at) = self.token(at)?;
        (found == sign).then_some(at + 1)
    }

    #[inline(always)]
    fn push(&mut self, name: Span, kind: Kind) {
        let next = self.document.nodes.len() as u32 + 1;
        self.document.nodes.push(Node { name, kind, next });
    }

    /// Parses a value; `name` is set for members of objects.
    #[inline(always)]
    fn value(&mut self, at: usize, name: Span) -> Option<usize> {
        let text = self.text.as_bytes();
        let (first, at) = self.token(at)?;
        let word =
            |word: &[u8], kind| text[at..].starts_with(word).then_some((kind, at + word.len()));
        let (kind, end) = match first {
            b'"' => {
                let (span, end) = self.quoted(at + 1)?;
                self.push(name, Kind::Text(span));
                return Some(end);
            }
            b'{' | b'[' if self.depth == MAX_DEPTH => (Kind::Null, self.pass_over(at)?),
            b'{' => return self.object(at, name),
            b'[' => return self.array(at, name),
            b't' => word(b"true", Kind::Bool(true))?,
            b'f' => word(b"false", Kind::Bool(false))?,
            b'n' => word(b"null", Kind::Null)?,
            _ => match numbers::plain(text, at) {
                Some(number) => number,
                None => {
                    self.compact_from = at + 1;
                    numbers::any(text, at)?
                }
            },
        };
        self.push(name, kind);
        Some(end)
    }

    /// Passes over an array or object that is nested too deep. serde_json does that without
    /// recursion.
    #[cold]
    fn pass_over(&mut self, at: usize) -> Option<usize> {
        let mut values = Deserializer::from_str(&self.text[at..]).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        self.document.too_deep.push(self.document.nodes.len() as u32);
        self.compact_from = at + values.byte_offset();
        Some(self.compact_from)
    }

    /// Begins an array or object; returns the index of its node.
    #[inline(always)]
    fn open(&mut self, name: Span) -> usize {
        self.depth += 1;
        self.push(name, Kind::Null);
        self.document.nodes.len() - 1
    }

    /// Completes the node of an array or object that has this size and text.
    #[inline(always)]
    fn close(&mut self, node: usize, kind: fn(Container) -> Kind, size: usize, text: Span) {
        self.depth -= 1;
        let compact = if self.compact_from <= text.start as usize { text } else { Span::default() };
        let next = self.document.nodes.len() as u32;
        let node = &mut self.document.nodes[node];
        (node.kind, node.next) = (kind(Container { size: size as u32, compact }), next);
    }

    #[inline(never)]
    fn array(&mut self, start: usize, name: Span) -> Option<usize> {
        let node = self.open(name);
        let (first, mut at) = self.token(start + 1)?;
        let mut size = 0;
        let mut next = (first != b']').then_some(at);
        while let Some(item) = next {
            at = self.value(item, Span::default())?;
            size += 1;
            next = self.sign(at, b',');
        }
        let end = self.sign(at, b']')?;
        self.close(node, Kind::Array, size, Span::new(start, end));
        Some(end)
    }

    #[inline(never)]
    fn object(&mut self, start: usize, name: Span) -> Option<usize> {
        let node = self.open(name);
        let (first, mut at) = self.token(start + 1)?;
        let (mut size, mut marks) = (0, 0);
        let mut next = (first != b'}').then_some(at);
        while let Some(member) = next {
            at = self.sign(member, b'"')?;
            let (name, end) = self.quoted(at)?;
            let mark = mark(self.document.bytes(name));
            if marks & mark != 0 && size < LINEAR_SEARCH_MAX {
                self.has_duplicates |= self.has_name(node, size, name);
            }
            marks |= mark;
            at = self.sign(end, b':')?;
            at = self.value(at, name)?;
            size += 1;
            next = self.sign(at, b',');
        }
        let end = self.sign(at, b'}')?;
        if size > LINEAR_SEARCH_MAX {
            self.has_duplicates |= self.repeats_names(node, size);
        }
        self.close(node, Kind::Object, size, Span::new(start, end));
        Some(end)
    }

    /// Parses a string behind its opening quote.
    #[inline(always)]
    fn quoted(&mut self, start: usize) -> Option<(Span, usize)> {
        let end = end_of_plain(self.text.as_bytes(), start);
        if *self.text.as_bytes().get(end)? == b'"' {
            return Some((Span::new(start, end), end + 1));
        }
        let first = self.document.text.len();
        let end = self.unescape(start, end)?;
        Some((Span::new(first, self.document.text.len()), end))
    }

    /// Appends a string that is plain from `start` until `at` to the document's text.
    #[inline(never)]
    fn unescape(&mut self, mut start: usize, mut at: usize) -> Option<usize> {
        let text = self.text;
        loop {
            if at > start {
                self.document.text.push_str(&text[start..at]);
            }
            let (character, length) = match text.as_bytes()[at..] {
                [b'"', ..] => return Some(at + 1),
                [b'\\', same @ (b'"' | b'\\'), ..] => (char::from(same), 2),
                [b'\\', b'n', ..] => ('\n', 2),
                [b'\\', b'r', ..] => ('\r', 2),
                [b'\\', b't', ..] => ('\t', 2),
                [b'\\', b'b', ..] => ('\u{8}', 2),
                [b'\\', b'f', ..] => ('\u{c}', 2),
                ref other => {
                    self.compact_from = at;
                    optional_escape(other)?
                }
            };
            self.document.text.push(character);
            start = at + length;
            at = end_of_plain(text.as_bytes(), start);
        }
    }

    /// The names of the first members of an object.
    fn names(&self, object: usize, count: usize) -> impl Iterator<Item = &[u8]> {
        let mut at = object + 1;
        (0..count).map(move |_| {
            let node = &self.document.nodes[at];
            at = node.next as usize;
            self.document.bytes(node.name)
        })
    }

    /// Whether one of the first members of an object has this name.
    #[cold]
    fn has_name(&self, object: usize, count: usize, name: Span) -> bool {
        self.names(object, count).any(|known| known == self.document.bytes(name))
    }

    /// Whether two members of an object have the same name.
    #[cold]
    fn repeats_names(&self, object: usize, count: usize) -> bool {
        let mut known = HashSet::with_capacity(count);
        self.names(object, count).any(|name| !known.insert(name))
    }
}

/// The character of a leading `\/` or `\uXXXX`, or of a pair of surrogates, and the length of that.
#[inline(never)]
fn optional_escape(text: &[u8]) -> Option<(char, usize)> {
    const LENGTH: usize = r"\uXXXX".len();
    if text.starts_with(br"\/") {
        return Some(('/', 2));
    }
    let units = text.as_chunks::<LENGTH>().0.iter().map_while(|escape| {
        let mut digits = escape.strip_prefix(br"\u")?.iter();
        digits.try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)? as u16))
    });
    let character = char::decode_utf16(units).next()?.ok()?;
    Some((character, LENGTH * character.len_utf16()))
}

/// One bit for a name, by its length and its bytes in the middle and at the end: different names
/// mostly have different ones.
#[inline(always)]
fn mark(name: &[u8]) -> u64 {
    let Some(last) = name.last() else { return 1 };
    let bytes = u32::from_le_bytes([*last, name[name.len() / 2], name.len() as u8, 0]);
    // Fibonacci hashing: the six highest bits depend on all others.
    1 << (bytes.wrapping_mul(0x9e37_79b9) >> 26)
}
