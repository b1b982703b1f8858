//! S3's XML, in which the items of a list are elements of one name beside each other.

use roxmltree::{Document, Node};
use serde_json::Value;

use turnpike_control::wire::query::escape;
use turnpike_control::wire::{Answer, Error};

const NAMESPACE: &str = " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"";
/// Maximum depth of elements in a request: the parser is recursive.
const MAX_DEPTH: usize = 16;
/// Maximum number of attributes of an element: the parser compares each with all the others.
const MAX_ATTRIBUTES: usize = 16;

/// An answer with the status 200. Members that are null are left out.
pub(super) fn answer(root: &str, members: impl Into<Value>) -> Answer {
    let mut text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned();
    write(&mut text, root, if root == "Error" { "" } else { NAMESPACE }, &members.into());
    Answer { content_type: "application/xml", body: text.into(), ..Answer::empty(200) }
}

fn write(out: &mut String, name: &str, attributes: &str, value: &Value) {
    match value {
        Value::Null => return,
        Value::Array(items) => return items.iter().for_each(|item| write(out, name, "", item)),
        _ => out.extend(["<", name, attributes, ">"]),
    }
    match value {
        Value::Object(members) => {
            members.iter().for_each(|(name, value)| write(out, name, "", value))
        }
        Value::String(text) => escape(out, text),
        other => out.push_str(&other.to_string()),
    }
    out.extend(["</", name, ">"]);
}

/// Reads a body whose outer element must be `root`.
pub(super) fn parse<'b>(body: &'b [u8], root: &str) -> Result<Document<'b>, Error> {
    let text = str::from_utf8(body).ok().filter(|text| is_shallow(text));
    let document = text.and_then(|text| Document::parse(text).ok());
    document.filter(|it| it.root_element().tag_name().name() == root).ok_or_else(malformed)
}

/// Comments, CDATA and instructions could hide tags from this count. No SDK writes them.
fn is_shallow(text: &str) -> bool {
    let mut depth = 0_usize;
    text.split('<').skip(1).enumerate().all(|(number, tag)| {
        match tag.as_bytes().first() {
            Some(b'?') => return number == 0,
            Some(b'!') => return false,
            Some(b'/') => depth = depth.saturating_sub(1),
            _ if tag.trim_end().strip_suffix("/>").is_some_and(|rest| !rest.contains('>')) => {}
            _ => depth += 1,
        }
        depth <= MAX_DEPTH && attributes(tag) <= MAX_ATTRIBUTES
    })
}

/// The number of attributes of the tag that `text` starts with, after its `<`.
fn attributes(mut text: &str) -> usize {
    let mut count = 0;
    while let Some(at) = text.find(['"', '\'', '>'])
        && let (quote @ ("\"" | "'"), rest) = text[at..].split_at(1)
    {
        count += 1;
        text = rest.split_once(quote).map_or("", |(_, rest)| rest);
    }
    count
}

/// The children of one name.
pub(super) fn all<'d, 'b>(
    parent: Node<'d, 'b>,
    name: &'static str,
) -> impl Iterator<Item = Node<'d, 'b>> {
    parent.children().filter(move |child| child.tag_name().name() == name)
}

/// The text of a child, unless it has none.
pub(super) fn text<'d>(parent: Node<'d, '_>, name: &'static str) -> Option<&'d str> {
    all(parent, name).next()?.text()
}

pub(super) fn malformed() -> Error {
    let message =
        "The XML you provided was not well-formed or did not validate against our published schema";
    Error::Told { status: 400, code: "MalformedXML", message: message.to_owned() }
}
