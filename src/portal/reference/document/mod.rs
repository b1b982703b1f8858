//! Typed views of an OpenAPI 3.0 document. They borrow the document and tolerate any shape.

mod operation;

mod body;
mod parameter;
mod security;

use std::collections::HashMap;

use serde_json::Value;

pub use body::Body;
pub(crate) use body::{Encoding, example_text};
pub use operation::Operation;
pub(crate) use operation::{anchor, fingerprint};
pub(crate) use parameter::pieces;
pub use parameter::{Location, Parameter, Shape};
pub use security::{Credential, Scheme};
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::Verb;

/// Maximum number of literals and variables in a server's URL.
const MAX_URL_PIECES: usize = 32;

const VERBS: [(&str, Verb); 8] = [
    ("get", Verb::Get),
    ("post", Verb::Post),
    ("put", Verb::Put),
    ("patch", Verb::Patch),
    ("delete", Verb::Delete),
    ("head", Verb::Head),
    ("options", Verb::Options),
    ("x-amazon-apigateway-any-method", Verb::Any),
];

/// An OpenAPI 3.0 document. Creating one costs nothing.
#[derive(Clone, Copy)]
pub struct Reference<'a> {
    pub(crate) document: &'a Value,
}

/// The operations that have the same first tag.
pub struct Group<'a> {
    /// The tag, or `None` for the operations without a tag.
    pub tag: Option<&'a str>,
    /// The tag's description, in Markdown.
    pub description: &'a str,
    /// At least one operation.
    pub operations: Vec<Operation<'a>>,
}

impl<'a> Reference<'a> {
    /// Wraps a document.
    pub fn new(document: &'a Value) -> Self {
        Self { document }
    }

    /// The API's title.
    pub fn title(&self) -> &'a str {
        self.document["info"]["title"].as_str().filter(|title| !title.is_empty()).unwrap_or("API")
    }

    /// The first server's URL with the defaults of its variables, without a trailing slash.
    pub fn base_url(&self) -> String {
        let server = &self.document["servers"][0];
        let url = pieces(text(&server["url"])).flat_map(|(literal, variable)| {
            [literal, variable.map_or("", |name| text(&server["variables"][name]["default"]))]
        });
        url.take(MAX_URL_PIECES).collect::<String>().trim_end_matches('/').to_owned()
    }

    /// All operations, in the order of their paths.
    pub fn operations(&self) -> Vec<Operation<'a>> {
        members(&self.document["paths"]).flat_map(|(path, item)| self.at(path, item)).collect()
    }

    /// All operations, with the verbs of each path in the document's order.
    pub fn operations_as_written(&self) -> Vec<Operation<'a>> {
        let mut operations = Vec::new();
        for (path, item) in members(&self.document["paths"]) {
            for (key, definition) in members(item).filter(|(_, member)| member.is_object()) {
                if let Some((_, verb)) = VERBS.into_iter().find(|(known, _)| known == key) {
                    operations.push(Operation {
                        document: self.document,
                        path,
                        verb,
                        item,
                        definition,
                    });
                }
            }
        }
        operations
    }

    /// The operation with exactly this path template and verb.
    pub fn operation(&self, path: &str, verb: Verb) -> Option<Operation<'a>> {
        let (path, item) = self.document["paths"].as_object()?.get_key_value(path)?;
        self.at(path, item).find(|operation| operation.verb == verb)
    }

    /// The operation with this [gateway path](Operation::gateway_path) and verb.
    pub fn deployed_at(&self, path: &str, verb: Verb) -> Option<Operation<'a>> {
        self.operations().into_iter().find(|it| it.verb == verb && it.gateway_path() == path)
    }

    fn at(self, path: &'a str, item: &'a Value) -> impl Iterator<Item = Operation<'a>> {
        VERBS.into_iter().filter_map(move |(key, verb)| {
            let definition = item.get(key).filter(|definition| definition.is_object())?;
            Some(Operation { document: self.document, path, verb, item, definition })
        })
    }

    /// The operations by tag: declared tags first, and operations without a tag last.
    pub fn groups(&self) -> Vec<Group<'a>> {
        let mut groups = Vec::new();
        let mut positions = HashMap::new();
        let mut position = |groups: &mut Vec<Group<'a>>, tag, description| {
            *positions.entry(tag).or_insert_with(|| {
                groups.push(Group { tag, description, operations: Vec::new() });
                groups.len() - 1
            })
        };
        for tag in items(&self.document["tags"]) {
            position(&mut groups, Some(text(&tag["name"])), text(&tag["description"]));
        }
        for operation in self.operations() {
            let at = position(&mut groups, operation.tag(), "");
            groups[at].operations.push(operation);
        }
        groups.retain(|group| !group.operations.is_empty());
        groups.sort_by_key(|group| group.tag.is_none());
        groups
    }
}
