//! The parameters of an operation.

use serde_json::Value;

use crate::budget::PARAMETER_EXAMPLE_BYTES;
use crate::example;
use crate::schema::{Direction, Schema};
use turnpike_model::json::{items, members, scalar, written};

/// Headers that belong to the HTTP client. A parameter must not redirect or reframe a request.
const CLIENT_HEADERS: [&str; 7] =
    ["connection", "content-length", "expect", "host", "te", "transfer-encoding", "upgrade"];
/// Maximum number of values that [`Parameter::choices`] returns.
const MAX_CHOICES: usize = 100;
/// Parameters with longer names, in bytes, are ignored.
const MAX_NAME: usize = 256;

/// The part of a request that carries a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Location {
    /// A variable in the path.
    Path,
    /// The query string.
    Query,
    /// A header.
    Header,
    /// The `Cookie` header.
    Cookie,
}

impl Location {
    /// The value of OpenAPI's `in`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Path => "path",
            Self::Query => "query",
            Self::Header => "header",
            Self::Cookie => "cookie",
        }
    }

    pub(super) fn parse(value: &Value) -> Option<Self> {
        let all = [Self::Path, Self::Query, Self::Header, Self::Cookie];
        all.into_iter().find(|location| value == location.as_str())
    }
}

/// The way in which a parameter's value is typed into a form field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// The text is the value.
    Scalar,
    /// Comma-separated items, or a JSON array if an item contains a comma.
    Array,
    /// A JSON object.
    Object,
}

/// A parameter of an operation.
#[derive(Clone, Copy)]
pub struct Parameter<'a> {
    /// The name, without the `+` of a greedy path variable.
    pub name: &'a str,
    /// The part of the request that carries the parameter.
    pub location: Location,
    /// Path parameters are always required.
    pub required: bool,
    document: &'a Value,
    pub(crate) definition: &'a Value,
}

impl<'a> Parameter<'a> {
    pub(super) fn new(document: &'a Value, definition: &'a Value) -> Option<Self> {
        let location = Location::parse(&definition["in"])?;
        let name = definition["name"].as_str().filter(|it| (1..=MAX_NAME).contains(&it.len()))?;
        let reserved = CLIENT_HEADERS.iter().any(|header| header.eq_ignore_ascii_case(name));
        if location == Location::Header && reserved {
            return None;
        }
        let name = if location == Location::Path { name.trim_end_matches('+') } else { name };
        let required = location == Location::Path || definition["required"] == true;
        Some(Self { name, location, required, document, definition })
    }

    /// The parameter for a path variable that the document does not declare.
    pub(super) fn implied(document: &'a Value, name: &'a str) -> Self {
        Self { name, location: Location::Path, required: true, document, definition: &Value::Null }
    }

    /// The key in [`crate::request::Values::parameters`], such as `query.limit`. It also works as
    /// the name of a form field.
    pub fn key(&self) -> String {
        format!("{}.{}", self.location.as_str(), self.name)
    }

    /// The way in which the value is typed. A parameter with `content` is sent as typed.
    pub fn shape(&self) -> Shape {
        match Schema::new(self.document, &self.definition["schema"]).kind() {
            "array" => Shape::Array,
            "object" => Shape::Object,
            _ => Shape::Scalar,
        }
    }

    /// The values of a short enumeration or a boolean. The list is empty for other parameters.
    pub fn choices(&self) -> Vec<String> {
        let schema = self.schema();
        match items(schema.get("enum")) {
            [] if schema.kind() == "boolean" => vec!["true".to_owned(), "false".to_owned()],
            values if values.len() <= MAX_CHOICES => values.iter().filter_map(scalar).collect(),
            _ => Vec::new(),
        }
    }

    /// A given or generated example, as it is typed into a form field.
    pub fn example(&self) -> String {
        let plain = |item: &Value| {
            scalar(item).filter(|it| !it.is_empty() && !it.contains([',', '[']) && it.trim() == it)
        };
        let holder = if self.has_own_example() { self.definition } else { self.holder() };
        match example::first(self.document, holder, Direction::Request, PARAMETER_EXAMPLE_BYTES) {
            Some(Value::Array(items)) if self.shape() == Shape::Array => {
                let plain: Option<Vec<String>> = items.iter().map(plain).collect();
                plain.map_or_else(|| Value::Array(items).to_string(), |items| items.join(","))
            }
            Some(value) if !self.schema().kind().is_empty() || !value.is_object() => {
                written(&value)
            }
            _ => "string".to_owned(),
        }
    }

    /// Returns `true` if the document gives an example.
    pub(crate) fn has_example(&self) -> bool {
        self.has_own_example() || self.schema().example().is_some()
    }

    fn has_own_example(&self) -> bool {
        !self.definition["example"].is_null() || self.definition["examples"].is_object()
    }

    /// The object that has the schema: the parameter, or its only media type.
    fn holder(&self) -> &'a Value {
        members(&self.definition["content"]).next().map_or(self.definition, |(_, media)| media)
    }

    pub(crate) fn schema(&self) -> Schema<'a> {
        Schema::new(self.document, &self.holder()["schema"])
    }
}

/// Splits a template into literals, each with the name of the `{variable}` that follows it.
pub(crate) fn pieces(template: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    template.split_inclusive('}').map(|piece| {
        let split = piece.strip_suffix('}').and_then(|piece| piece.split_once('{'));
        split.map_or((piece, None), |(literal, variable)| (literal, Some(variable)))
    })
}
