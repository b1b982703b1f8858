//! The XML of the query protocol and of S3: elements and text.
//!
//! The reader makes one pass and does not recurse. It does not resolve namespaces, which AWS does
//! not need and which takes general parsers quadratic time. It rejects document type declarations.

use serde_json::Value;

use super::message::Response;
use turnpike_model::json::{scalar, written};

/// The namespace of S3's documents.
pub const S3_NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
/// Maximum nesting of elements.
pub(super) const MAX_DEPTH: usize = 32;
/// Maximum number of attributes of an element.
pub(super) const MAX_ATTRIBUTES: usize = 16;
/// Maximum number of elements. S3's largest request lists 10,000 parts with their checksums.
pub(super) const MAX_ELEMENTS: usize = 100_000;

/// How lists are written.
#[derive(Clone, Copy, PartialEq)]
pub enum Lists {
    /// As one element with a `member` for each item, but a list named `entry` is flattened. Null
    /// is an empty element. The query protocol uses this.
    Wrapped,
    /// As one element for each item. Null is omitted. S3 uses this.
    Flattened,
}

/// A response in the REST XML protocol.
pub fn response(status: u16, root: &str, namespace: Option<&str>, content: &Value) -> Response {
    let root = write(root, namespace, content, Lists::Flattened);
    let body = format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{root}");
    Response::new(status, "application/xml", body)
}

/// Writes a value as the element `root`.
pub fn write(root: &str, namespace: Option<&str>, content: &Value, lists: Lists) -> String {
    let mut out = String::new();
    let attributes = namespace.map(|uri| format!(" xmlns=\"{uri}\"")).unwrap_or_default();
    write_element(&mut out, root, &attributes, content, lists);
    out
}

fn write_element(out: &mut String, name: &str, attributes: &str, value: &Value, lists: Lists) {
    out.extend(["<", name, attributes, ">"]);
    let mut child = |name: &str, value: &Value| match value {
        Value::Null if lists == Lists::Flattened => {}
        Value::Array(items) if lists == Lists::Flattened || name == "entry" => {
            items.iter().for_each(|item| write_element(out, name, "", item, lists));
        }
        _ => write_element(out, name, "", value, lists),
    };
    match value {
        Value::Object(members) => members.iter().for_each(|(name, value)| child(name, value)),
        Value::Array(items) => items.iter().for_each(|item| child("member", item)),
        Value::Null => {}
        scalar => escape(out, &written(scalar)),
    }
    out.extend(["</", name, ">"]);
}

fn escape(out: &mut String, text: &str) {
    for char in text.chars() {
        match char {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            // Readers turn a literal carriage return into a line feed.
            '\r' => out.push_str("&#13;"),
            _ => out.push(if is_allowed(char) { char } else { char::REPLACEMENT_CHARACTER }),
        }
    }
}

fn is_allowed(char: char) -> bool {
    matches!(char, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// An element that was read. Its attributes are dropped.
#[derive(Debug, Default)]
pub struct Element<'x> {
    /// The name, without a namespace prefix.
    pub name: &'x str,
    /// The text that is directly inside it.
    pub text: String,
    /// The child elements.
    pub children: Vec<Self>,
}

impl Element<'_> {
    /// The children with this name.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// The text of the first child with this name, unless it is empty.
    pub fn text_of(&self, name: &str) -> Option<&str> {
        self.all(name).next().map(|child| &*child.text).filter(|text| !text.is_empty())
    }

    /// The first descendant with this name. Children come before their own descendants.
    pub fn find(&self, name: &str) -> Option<&Self> {
        self.all(name).next().or_else(|| self.children.iter().find_map(|child| child.find(name)))
    }

    /// The content as a value: the inverse of [`Lists::Wrapped`], with `entry` elements as a map
    /// and EC2's `item` elements as a list.
    pub fn value(&self) -> Value {
        let children = self.children.iter().map(|child| (child.name, child.value()));
        match self.children.first().map(|first| first.name) {
            None => (!self.text.is_empty()).then_some(&*self.text).into(),
            Some("member" | "item") => children.map(|(_, item)| item).collect(),
            Some("entry") => children
                .filter_map(|(_, entry)| Some((scalar(&entry["key"])?, entry["value"].clone())))
                .collect(),
            Some(_) => children.collect(),
        }
    }
}

/// Reads a document in UTF-8 and returns its root. `None` if it is malformed or exceeds a limit.
pub fn read(document: &[u8]) -> Option<Element<'_>> {
    let mut roots = read_all(document)?.children;
    roots.pop().filter(|_| roots.is_empty())
}

/// The trimmed text of the element that [`Element::find`] finds in a document or a fragment.
pub fn text(document: &str, name: &str) -> Option<String> {
    Some(read_all(document.as_bytes())?.find(name)?.text.trim().to_owned())
}

/// Reads a sequence of elements as the children of one without a name.
fn read_all(document: &[u8]) -> Option<Element<'_>> {
    let document = str::from_utf8(document).ok().filter(|text| text.chars().all(is_allowed))?;
    let mut rest = document.strip_prefix('\u{feff}').unwrap_or(document);
    // The innermost open element, and its ancestors with the names that their end tags must have.
    let (mut current, mut open, mut count) = (Element::default(), Vec::new(), 0);
    while let Some((text, markup)) = rest.split_once('<') {
        unescape(&mut current.text, text)?;
        let (is_end, after) = if let Some(comment) = markup.strip_prefix("!--") {
            (false, comment.split_once("-->")?.1)
        } else if let Some(instruction) = markup.strip_prefix('?') {
            (false, instruction.split_once("?>")?.1)
        } else if let Some(section) = markup.strip_prefix("![CDATA[") {
            let (text, after) = section.split_once("]]>")?;
            current.text.push_str(text);
            (false, after)
        } else if let Some(end) = markup.strip_prefix('/') {
            let &(name, _) = open.last()?;
            (true, end.strip_prefix(name)?.trim_ascii_start().strip_prefix('>')?)
        } else {
            let (name, after) = split_name(markup)?;
            count += 1;
            if count > MAX_ELEMENTS || open.len() == MAX_DEPTH {
                return None;
            }
            let element = Element { name: name.rsplit(':').next()?, ..Element::default() };
            open.push((name, std::mem::replace(&mut current, element)));
            skip_attributes(after)?
        };
        if is_end {
            let child = std::mem::replace(&mut current, open.pop()?.1);
            current.children.push(child);
        }
        rest = after;
    }
    let is_blank = [rest, &current.text].iter().all(|text| text.trim_ascii().is_empty());
    (is_blank && open.is_empty()).then_some(current)
}

/// Splits off the name that `text` starts with.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let end = text.find(|char: char| !char.is_alphanumeric() && !"_:.-".contains(char))?;
    text.starts_with(|char: char| char.is_alphabetic() || char == '_').then(|| text.split_at(end))
}

/// Skips the rest of a start tag. Returns whether the tag also ends its element, and what follows.
fn skip_attributes(mut tag: &str) -> Option<(bool, &str)> {
    for _ in 0..=MAX_ATTRIBUTES {
        let rest = tag.trim_ascii_start();
        if let Some(after) = rest.strip_prefix('>').or_else(|| rest.strip_prefix("/>")) {
            return Some((rest.starts_with('/'), after));
        }
        let (_, rest) = split_name(rest).filter(|_| rest.len() < tag.len())?;
        let rest = rest.trim_ascii_start().strip_prefix('=')?.trim_ascii_start();
        let quote = rest.chars().next().filter(|quote| matches!(quote, '"' | '\''))?;
        let (value, after) = rest[1..].split_once(quote).filter(|(it, _)| !it.contains('<'))?;
        unescape(&mut String::new(), value)?;
        tag = after;
    }
    None
}

/// Appends text with its references resolved and its line ends normalized.
fn unescape(out: &mut String, mut text: &str) -> Option<()> {
    while let Some(at) = text.find(['&', '\r']) {
        out.push_str(&text[..at]);
        if let Some(rest) = text[at..].strip_prefix('\r') {
            out.push('\n');
            text = rest.strip_prefix('\n').unwrap_or(rest);
            continue;
        }
        let (reference, rest) = text[at + 1..].split_once(';')?;
        out.push(match reference {
            "amp" => '&',
            "lt" => '<',
            "gt" => '>',
            "quot" => '"',
            "apos" => '\'',
            _ => {
                let number = reference.strip_prefix('#')?;
                let (digits, radix) = number.strip_prefix('x').map_or((number, 10), |it| (it, 16));
                char::from_u32(u32::from_str_radix(digits, radix).ok()?)
                    .filter(|it| is_allowed(*it))?
            }
        });
        text = rest;
    }
    out.push_str(text);
    Some(())
}
