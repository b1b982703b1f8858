//! A JSON body, parsed once and evaluated in place.
//!
//! A template mostly needs a few values of a body, so creating values, strings and tables for all
//! of it would be most of the work. A document is the body's text and a flat list of the values in
//! it, in the order of the text; template values are created only for what is accessed.
//!
//! Arrays and objects that are nested too deep are passed over. They make no difference to what is
//! found elsewhere, and whatever would include them is an error.

mod numbers;
mod reader;
mod writer;

use std::borrow::Cow;
use std::rc::Rc;

use serde_json::{Number, Value as Json};

use self::reader::Content;
use super::depth::{MAX_DEPTH, TooDeep};
use super::jsonpath::{Limit, Path, Tree};
use super::vtl::{Entries, Found, LINEAR_SEARCH_MAX, List, Map, Origin, Style, Value};

/// The text of a body, and the values in it.
pub struct Document {
    /// The text, followed by the unescaped forms of strings that contain escapes.
    text: String,
    /// Offset at which the unescaped strings start.
    unescaped: u32,
    /// The values, each before the values that it contains.
    nodes: Vec<Node>,
    /// The nodes of arrays and objects that are nested too deep, in ascending order.
    too_deep: Vec<u32>,
}

/// A range of a document's text.
#[derive(Clone, Copy, Default)]
struct Span {
    start: u32,
    end: u32,
}

impl Span {
    fn new(start: usize, end: usize) -> Self {
        Self { start: start as u32, end: end as u32 }
    }
}

/// An array or object.
#[derive(Clone, Copy)]
struct Container {
    /// Number of items or members.
    size: u32,
    /// Its text if that is compact JSON as serde_json writes it; otherwise empty.
    compact: Span,
}

/// A value in a document.
struct Node {
    /// The member's name, if the value is an object's member.
    name: Span,
    kind: Kind,
    /// Index of the node that follows the value and everything in it.
    next: u32,
}

#[derive(Clone, Copy)]
enum Kind {
    Null,
    Bool(bool),
    Int(i64),
    /// An integer that exceeds `i64`.
    Large(u64),
    Double(f64),
    /// A decimal number whose text is already its canonical form: it is parsed only for arithmetic.
    Decimal(Span),
    Text(Span),
    Array(Container),
    Object(Container),
}

/// The type and value of a node, for schema validation.
pub(super) enum Shape<'d> {
    Null,
    Bool,
    Number(Number),
    Text(&'d str),
    Array,
    Object,
}

/// A value of a document.
#[derive(Clone, Copy)]
pub(super) struct Part<'d> {
    document: &'d Document,
    at: u32,
}

/// Why a body is no document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unread {
    /// It is not JSON.
    #[error("the body is not valid JSON")]
    NotJson,
    /// It has arrays and objects that are nested too deep, and repeats a name.
    #[error(transparent)]
    TooDeep(#[from] TooDeep),
}

impl Document {
    /// Parses a body.
    pub fn read(body: &[u8]) -> Result<Self, Unread> {
        let text = simdutf8::basic::from_utf8(body).map_err(|_| Unread::NotJson)?;
        // Offsets have 32 bits, and those of unescaped strings follow those of the text.
        if text.len() > u32::MAX as usize / 2 {
            return Err(Unread::NotJson);
        }
        let Content { document, has_duplicates } = reader::read(text).ok_or(Unread::NotJson)?;
        if has_duplicates {
            // Of several members with one name the last one counts: serde_json drops the others.
            if !document.too_deep.is_empty() {
                return Err(Unread::TooDeep(TooDeep));
            }
            let json: Json = serde_json::from_str(text).map_err(|_| Unread::NotJson)?;
            return Self::read(json.to_string().as_bytes());
        }
        Ok(document)
    }

    /// A document that is a single string.
    pub(super) fn of_text(text: &str) -> Self {
        let span = Span { start: 0, end: text.len() as u32 };
        let node = Node { name: Span::default(), kind: Kind::Text(span), next: 1 };
        // The whole text counts as unescaped.
        Self { unescaped: 0, text: text.to_owned(), nodes: vec![node], too_deep: Vec::new() }
    }

    /// Whether the document was parsed from this body, as far as that makes a difference.
    pub(super) fn is_of(&self, body: &[u8]) -> bool {
        self.written().as_bytes() == body
    }

    /// The text that was parsed.
    pub(super) fn written(&self) -> &str {
        &self.text[..self.unescaped as usize]
    }

    /// The result of a path as text: strings unquoted, lists as `[item, item]`, everything else as
    /// JSON. Returns nothing where the path finds nothing, or `null`.
    pub fn text(&self, path: &Path) -> Result<Option<Cow<'_, str>>, Limit> {
        if !path.is_plain() {
            let json = self.whole()?.to_json();
            let found = path.find(&json)?;
            return Ok(found.and_then(|found| shown(&found)).map(Cow::Owned));
        }
        let Some(part) = self.find(path)? else { return Ok(None) };
        Ok(match part.node().kind {
            Kind::Text(span) => Some(Cow::Borrowed(self.span(span))),
            // A decimal number keeps its digits.
            Kind::Decimal(span) => Some(Cow::Borrowed(self.span(span))),
            _ => shown(&part.to_json()).map(Cow::Owned),
        })
    }

    /// The value of the whole document.
    pub fn json(&self) -> Result<Json, TooDeep> {
        self.whole().map(Part::to_json)
    }

    /// The bytes that it takes.
    #[inline]
    pub fn memory(&self) -> usize {
        self.text.capacity() + self.nodes.capacity() * size_of::<Node>()
    }

    /// The whole document, unless a part of it is nested too deep.
    pub(super) fn whole(&self) -> Result<Part<'_>, TooDeep> {
        if self.too_deep.is_empty() { Ok(self.root()) } else { Err(TooDeep) }
    }

    /// What a plain path finds, unless a part of that is nested too deep.
    pub(super) fn find(&self, path: &Path) -> Result<Option<Part<'_>>, TooDeep> {
        let found = path.follow(self.root());
        let is_incomplete = match found {
            Some(part) => {
                let first = self.too_deep.partition_point(|at| *at < part.at);
                self.too_deep.get(first).is_some_and(|at| *at < part.node().next)
            }
            // The path may have led into what was passed over.
            None => !self.too_deep.is_empty() && path.length() > MAX_DEPTH,
        };
        if is_incomplete { Err(TooDeep) } else { Ok(found) }
    }

    fn root(&self) -> Part<'_> {
        Part { document: self, at: 0 }
    }

    /// The template value of a part. Lists and maps are populated when they are first accessed.
    #[inline]
    pub(super) fn value(self: &Rc<Self>, at: u32) -> Value {
        let origin = || -> Rc<dyn Origin> { self.clone() };
        match self.nodes[at as usize].kind {
            Kind::Array(_) => Value::List(List::waiting(origin(), at, Style::Json)),
            Kind::Object(_) => Value::Map(Map::waiting(origin(), at, Style::Json)),
            _ => Part { document: self, at }.scalar().unwrap_or(Value::Null),
        }
    }

    fn decimal(&self, span: Span) -> f64 {
        numbers::decimal(self.bytes(span))
    }

    #[inline]
    fn bytes(&self, span: Span) -> &[u8] {
        &self.text.as_bytes()[span.start as usize..span.end as usize]
    }

    #[inline]
    fn span(&self, span: Span) -> &str {
        &self.text[span.start as usize..span.end as usize]
    }
}

/// Whether two names are equal. Most are so short that a call of `memcmp` would cost more.
#[inline(always)]
pub(super) fn is_same(one: &[u8], other: &[u8]) -> bool {
    fn ends<const N: usize>(name: &[u8]) -> Option<([u8; N], [u8; N])> {
        Some((*name.first_chunk()?, *name.last_chunk()?))
    }
    one.len() == other.len()
        && match one.len() {
            4..=8 => ends::<4>(one) == ends(other),
            _ => one == other,
        }
}

/// Formats a value as text.
fn shown(value: &Json) -> Option<String> {
    match value {
        Json::Null => None,
        Json::String(text) => Some(text.clone()),
        Json::Array(items) => {
            let items: Vec<String> =
                items.iter().map(|item| shown(item).unwrap_or_default()).collect();
            Some(format!("[{}]", items.join(", ")))
        }
        Json::Bool(_) | Json::Number(_) | Json::Object(_) => Some(value.to_string()),
    }
}

impl<'d> Part<'d> {
    /// Index of the node.
    pub(super) fn at(self) -> u32 {
        self.at
    }

    #[inline]
    fn node(self) -> &'d Node {
        &self.document.nodes[self.at as usize]
    }

    /// Number of items or members.
    #[inline]
    pub(super) fn size(self) -> usize {
        match self.node().kind {
            Kind::Array(container) | Kind::Object(container) => container.size as usize,
            _ => 0,
        }
    }

    /// The member's name, if the value is an object's member.
    pub(super) fn name(self) -> &'d str {
        self.document.span(self.node().name)
    }

    /// The same as bytes, which is cheaper.
    #[inline]
    pub(super) fn name_bytes(self) -> &'d [u8] {
        self.document.bytes(self.node().name)
    }

    /// The items or members.
    #[inline]
    pub(super) fn children(self) -> impl Iterator<Item = Part<'d>> {
        let mut at = self.at + 1;
        (0..self.size()).map(move |_| {
            let child = Part { document: self.document, at };
            at = child.node().next;
            child
        })
    }

    /// The value's type and value.
    #[inline(always)]
    pub(super) fn shape(self) -> Shape<'d> {
        // Numbers that JSON can't represent never come from a parsed text.
        let double = |number| Number::from_f64(number).map_or(Shape::Null, Shape::Number);
        match self.node().kind {
            Kind::Null => Shape::Null,
            Kind::Bool(_) => Shape::Bool,
            Kind::Int(number) => Shape::Number(number.into()),
            Kind::Large(number) => Shape::Number(number.into()),
            Kind::Double(number) => double(number),
            Kind::Decimal(span) => double(self.document.decimal(span)),
            Kind::Text(span) => Shape::Text(self.document.span(span)),
            Kind::Array(_) => Shape::Array,
            Kind::Object(_) => Shape::Object,
        }
    }

    /// The template value, unless this is an array or object.
    fn scalar(self) -> Option<Value> {
        Some(match self.node().kind {
            Kind::Null => Value::Null,
            Kind::Bool(flag) => Value::Bool(flag),
            Kind::Int(number) => Value::Int(number),
            Kind::Large(number) => Value::Double(number as f64),
            Kind::Double(number) => Value::Double(number),
            Kind::Decimal(span) => Value::Double(self.document.decimal(span)),
            Kind::Text(span) => self.document.span(span).into(),
            Kind::Array(_) | Kind::Object(_) => return None,
        })
    }

    /// The value as text: a string unquoted, `null` as none, everything else as JSON.
    pub(super) fn text_or_json(self) -> Option<String> {
        match self.node().kind {
            Kind::Null => None,
            Kind::Text(span) => Some(self.document.span(span).to_owned()),
            _ => {
                let mut out = String::new();
                self.write_json(&mut out);
                Some(out)
            }
        }
    }

    /// Converts the value for serde_json, for paths that need the whole value.
    pub(super) fn to_json(self) -> Json {
        match self.node().kind {
            Kind::Null => Json::Null,
            Kind::Bool(flag) => flag.into(),
            Kind::Int(number) => number.into(),
            Kind::Large(number) => number.into(),
            Kind::Double(number) => number.into(),
            Kind::Decimal(span) => self.document.decimal(span).into(),
            Kind::Text(span) => self.document.span(span).into(),
            Kind::Array(_) => Json::Array(self.children().map(Self::to_json).collect()),
            Kind::Object(_) => Json::Object(
                self.children()
                    .map(|member| (member.name().to_owned(), member.to_json()))
                    .collect(),
            ),
        }
    }
}

impl Tree for Part<'_> {
    #[inline(always)]
    fn member(self, name: &str) -> Option<Self> {
        let Kind::Object(_) = self.node().kind else { return None };
        let (mut at, end) = (self.at + 1, self.node().next);
        while at < end {
            let member = Part { at, ..self };
            if is_same(member.name_bytes(), name.as_bytes()) {
                return Some(member);
            }
            at = member.node().next;
        }
        None
    }

    fn item(self, at: i64) -> Option<Self> {
        let Kind::Array(array) = self.node().kind else { return None };
        let at = if at < 0 { at + i64::from(array.size) } else { at };
        self.children().nth(usize::try_from(at).ok()?)
    }
}

impl Origin for Document {
    fn size(&self, place: u32) -> usize {
        Part { document: self, at: place }.size()
    }

    fn items(self: Rc<Self>, place: u32) -> Vec<Value> {
        Part { document: &self, at: place }.children().map(|item| self.value(item.at)).collect()
    }

    fn maps(&self, place: u32) -> Option<Vec<u32>> {
        let items = || Part { document: self, at: place }.children();
        let are_maps = items().all(|item| matches!(item.node().kind, Kind::Object(_)));
        are_maps.then(|| items().map(Part::at).collect())
    }

    fn entries(self: Rc<Self>, place: u32) -> Entries {
        let members = Part { document: &self, at: place }.children();
        members.map(|member| (member.name().into(), self.value(member.at))).collect()
    }

    fn write(&self, place: u32, key: &str, out: &mut String) -> bool {
        let part = Part { document: self, at: place };
        part.size() <= LINEAR_SEARCH_MAX
            && part.member(key).is_none_or(|member| member.write_scalar(out))
    }

    fn get(&self, place: u32, key: &str) -> Found {
        let part = Part { document: self, at: place };
        // For an object with many members it is faster to build the map, which has a hash index.
        if part.size() > LINEAR_SEARCH_MAX {
            return Found::Unknown;
        }
        match part.member(key).map(|member| (member.at, member.node().kind)) {
            None => Found::Value(Value::Null),
            Some((at, Kind::Array(_))) => Found::List(at, Style::Json),
            Some((at, Kind::Object(_))) => Found::Map(at, Style::Json),
            Some((at, _)) => {
                Found::Value(Part { document: self, at }.scalar().unwrap_or(Value::Null))
            }
        }
    }
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
