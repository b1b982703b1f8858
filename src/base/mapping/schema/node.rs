//! Compiled schemas.

use std::sync::Arc;

use serde_json::{Number, Value};

use super::format::Format;
use super::rule::Rule;
use crate::document::Shape;
use crate::pattern::Pattern;

/// Index of a compiled schema.
pub(super) type Id = usize;

/// A compiled schema.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// The keywords for the value itself, sorted by name; a known `format` comes last.
    pub(super) keywords: Vec<Keyword>,
    /// The name of an unknown `format`.
    pub(super) unknown_format: Option<String>,
    /// The schemas of properties, sorted by name.
    pub(super) properties: Vec<(String, Id)>,
    /// A bit for each of `properties` that is required; `None` if `required` is absent, or has names
    /// that are not among the first 64.
    pub(super) required: Option<u64>,
    /// The schemas of properties whose names match a pattern.
    pub(super) pattern_properties: Vec<(Arc<Pattern>, Id)>,
    /// The schema of all other properties.
    pub(super) other_properties: Option<Id>,
    /// The schemas of an array's items.
    pub(super) items: Items,
    /// The schema of items that `items` does not cover.
    pub(super) other_items: Option<Id>,
}

/// The schemas of an array's items.
#[derive(Debug, Default)]
pub(super) enum Items {
    /// `items` is absent.
    #[default]
    Unsaid,
    /// One schema for all items.
    Each(Id),
    /// One schema per position.
    Listed(Vec<Id>),
}

/// A keyword with its value. Variants without comments are named like their keyword.
#[derive(Debug)]
pub(super) enum Keyword {
    /// `additionalItems` is false, and `items` lists this number of schemas.
    NoOtherItems(usize),
    /// `additionalProperties` is false.
    NoOtherProperties,
    AllOf(Vec<Id>),
    AnyOf(Vec<Id>),
    /// For each property, the other properties that it requires, and the schemas that apply with
    /// it.
    Dependencies {
        properties: Vec<(String, Vec<String>)>,
        schemas: Vec<(String, Id)>,
    },
    /// The values as text for the message, and the rule.
    Enum(Value, Rule),
    MaxItems(u64),
    MaxLength(u64),
    MaxProperties(u64),
    Maximum(Bound),
    MinItems(u64),
    MinLength(u64),
    MinProperties(u64),
    Minimum(Bound),
    MultipleOf(Number, Rule),
    Not(Id),
    OneOf(Vec<Id>),
    Pattern(Arc<Pattern>),
    /// Sorted by name.
    Required(Vec<String>),
    Type(Types),
    UniqueItems(Rule),
    Format(Format),
}

/// The limit of a number.
#[derive(Debug)]
pub(super) struct Bound {
    pub(super) limit: Number,
    /// Whether the limit itself is excluded.
    pub(super) exclusive: bool,
}

/// The primitive types, in the validator's order.
const TYPES: [&str; 7] = ["array", "boolean", "integer", "null", "number", "object", "string"];

/// A primitive type, in the order of [`TYPES`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Type {
    Array,
    Boolean,
    Integer,
    Null,
    Number,
    Object,
    String,
}

/// A set of primitive types, with one bit for each of [`TYPES`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Types(u8);

impl Types {
    /// Parses the value of `type`: one name or several.
    pub(super) fn read(value: &Value) -> Self {
        match value {
            Value::Array(names) => Self(names.iter().fold(0, |set, name| set | Self::read(name).0)),
            // Every integer is a number, which the validator includes in its list of allowed types.
            Value::String(name) if name == "number" => {
                Self(Self::of("number").0 | Self::of("integer").0)
            }
            Value::String(name) => Self::of(name),
            _ => Self::default(),
        }
    }

    fn of(name: &str) -> Self {
        Self(TYPES.iter().position(|known| *known == name).map_or(0, |at| 1 << at))
    }

    pub(super) fn contain(self, kind: Type) -> bool {
        self.0 & (1 << kind as u8) != 0
    }

    pub(super) fn names(self) -> Vec<&'static str> {
        let known = TYPES.iter().enumerate();
        known.filter(|(at, _)| self.0 & (1 << at) != 0).map(|(_, name)| *name).collect()
    }
}

impl Type {
    /// The type of a value.
    pub(super) fn of(shape: &Shape<'_>) -> Self {
        match shape {
            Shape::Null => Self::Null,
            Shape::Bool => Self::Boolean,
            Shape::Number(number) if is_integer(number) => Self::Integer,
            Shape::Number(_) => Self::Number,
            Shape::Text(_) => Self::String,
            Shape::Array => Self::Array,
            Shape::Object => Self::Object,
        }
    }

    pub(super) fn name(self) -> &'static str {
        TYPES[self as usize]
    }
}

/// Whether a number was written without a decimal point or exponent. For numbers beyond 64 bits
/// this is unknown, and the likelier answer is given.
fn is_integer(number: &Number) -> bool {
    const TWO_TO_63: f64 = 9_223_372_036_854_775_808.0;
    !number.is_f64() || number.as_f64().is_some_and(|value| value.abs() >= TWO_TO_63)
}
