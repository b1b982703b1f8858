//! Reads YAML into a tree of strings, and remembers the line of each key and item.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use serde_saphyr::{DeserializeError, DuplicateKeyPolicy, Spanned, TagPolicy};

use turnpike_control::text_file;

/// Maximum size of a file, which may contain its document, in bytes.
pub const MAX_FILE: usize = 5 << 20;
/// Maximum number of values, with aliases expanded.
const MAX_VALUES: usize = 100_000;
/// Maximum nesting. The deepest setting has nine levels.
const MAX_DEPTH: usize = 16;

/// The keys and indexes that lead to a value.
pub(crate) type Path = Vec<String>;

/// A mistake in a file.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("{0}")]
pub struct FileError(pub(crate) String);

/// How a value is written, with the values in it.
#[derive(Clone, Default)]
pub(crate) struct Lines {
    /// The line of its key or item, counted from 1.
    number: u64,
    /// Whether it is a null that is spelled out.
    is_null: bool,
    below: Arc<HashMap<String, Self>>,
}

impl Lines {
    /// The values on a path, as far as the file has them.
    fn along<'a>(&'a self, path: &'a [String]) -> impl Iterator<Item = &'a Self> {
        path.iter().scan(self, |at, key| {
            *at = at.below.get(key)?;
            Some(*at)
        })
    }

    /// Whether the file has a value at a path.
    pub(crate) fn has(&self, path: &[String]) -> bool {
        self.along(path).count() == path.len()
    }

    /// Whether the value at a path is written as `null` or `~`, instead of being left out.
    pub(crate) fn spells_null(&self, path: &[String]) -> bool {
        self.has(path) && self.along(path).last().is_some_and(|it| it.is_null)
    }

    /// An error about the value at a path. It names the line of the closest key that the file has.
    pub(crate) fn error(&self, path: &[String], problem: impl fmt::Display) -> FileError {
        error(self.along(path).last().map(|it| it.number), path, problem)
    }
}

fn error(line: Option<u64>, path: &[String], problem: impl fmt::Display) -> FileError {
    let keys = path.iter().filter(|key| key.parse::<usize>().is_err());
    let name = keys.map(|key| format!("{key:.100}")).collect::<Vec<_>>().join(".");
    FileError(match line {
        Some(line) => format!("line {line}: {name}: {problem}"),
        None => problem.to_string(),
    })
}

/// Reads a file. Numbers and booleans become strings as they are written, so `1.10` keeps its zero.
pub(crate) fn read(bytes: &[u8]) -> Result<(Value, Lines), FileError> {
    if bytes.len() > MAX_FILE {
        return Err(FileError(format!("the file is larger than the limit of {MAX_FILE} bytes")));
    }
    let text = text_file::decode(bytes).map_err(|error| FileError(error.to_string()))?;
    if let Some(advice) = text_file::no_break_space(&without_comments(&text)) {
        return Err(FileError(advice));
    }
    let options = serde_saphyr::options! {
        // Thousands of routes may share one anchor.
        budget: serde_saphyr::budget! {
            max_nodes: MAX_VALUES, max_depth: MAX_DEPTH, enforce_alias_anchor_ratio: false,
        },
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
        strict_booleans: true,
        tag_policy: TagPolicy::RejectUnsupported,
        with_snippet: false,
    };
    let root = serde_saphyr::from_str_with_options(&text, options);
    let root = root.map_err(|error| FileError(describe(&error)))?;
    convert(root, &text, &mut Vec::new())
}

/// The text with an empty line in place of each line that is only a comment.
fn without_comments(text: &str) -> String {
    let is_comment = |line: &str| line.trim_start_matches(' ').starts_with('#');
    text.lines().flat_map(|line| [if is_comment(line) { "" } else { line }, "\n"]).collect()
}

fn describe(error: &DeserializeError) -> String {
    match error {
        DeserializeError::AliasError { error, .. } => describe(error),
        DeserializeError::Budget { .. }
        | DeserializeError::AliasReplayLimitExceeded { .. }
        | DeserializeError::AliasExpansionLimitExceeded { .. }
        | DeserializeError::AliasReplayStackDepthExceeded { .. } => format!(
            "the file is too large after its aliases are expanded: it can have at most \
             {MAX_VALUES} values and {MAX_DEPTH} levels"
        ),
        DeserializeError::MultipleDocuments { .. } => {
            "the file has more than one YAML document; give each API its own file".to_owned()
        }
        other => format!("invalid YAML: {other}"),
    }
}

enum Node {
    Null,
    Text(String),
    /// A number or a boolean.
    Plain,
    List(Vec<Spanned<Node>>),
    Mapping(Vec<(Spanned<String>, Spanned<Node>)>),
}

fn convert(node: Spanned<Node>, text: &str, path: &mut Path) -> Result<(Value, Lines), FileError> {
    let span = node.defined.span();
    let start = span.byte_offset().unwrap_or_default() as usize;
    let end = start + span.byte_len().unwrap_or_default() as usize;
    let written = text.get(start..end).unwrap_or_default();
    let is_null = matches!(node.value, Node::Null)
        && (written == "~" || written.eq_ignore_ascii_case("null"));
    let mut known = HashMap::<String, Lines>::new();
    let mut below = |key: String, number: u64, node| {
        let first = known.get(&key).map(|it| it.number);
        path.push(key);
        if let Some(first) = first {
            return Err(error(
                Some(number),
                path,
                format!("the key is also on line {first}; remove one"),
            ));
        }
        let (value, lines) = convert(node, text, path)?;
        known.extend(path.pop().map(|key| (key, Lines { number, ..lines })));
        Ok(value)
    };
    let value = match node.value {
        Node::Null => Value::Null,
        Node::Text(text) => text.into(),
        Node::Plain => written.into(),
        Node::List(items) => {
            let items = items.into_iter().enumerate();
            let items = items.map(|(at, it)| below(at.to_string(), it.referenced.line(), it));
            items.collect::<Result<_, _>>()?
        }
        Node::Mapping(entries) => {
            let mut all = Map::new();
            for (key, node) in entries {
                all.insert(key.value.clone(), below(key.value, key.referenced.line(), node)?);
            }
            all.into()
        }
    };
    Ok((value, Lines { number: 0, is_null, below: Arc::new(known) }))
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_none<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_i128<E>(self, _: i128) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_u128<E>(self, _: u128) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Node, E> {
        Ok(Node::Plain)
    }

    fn visit_str<E>(self, text: &str) -> Result<Node, E> {
        Ok(Node::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        let all = std::iter::from_fn(|| items.next_element().transpose());
        all.collect::<Result<_, _>>().map(Node::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node, A::Error> {
        let all = std::iter::from_fn(|| entries.next_entry().transpose());
        all.collect::<Result<_, _>>().map(Node::Mapping)
    }
}
