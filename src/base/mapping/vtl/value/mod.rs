//! Values in a rendering, which behave like Java's as far as templates can tell.

pub(super) mod containers;
pub(super) mod writing;

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use super::MAX_TEXT;
use super::syntax::Block;
use crate::jsonpath::Path;
use containers::{List, Map};
use writing::Writing;

/// A value. Lists and maps are shared references, as in Java.
#[derive(Clone)]
// With a tag of one byte, values are moved in odd pieces, for which the processor has to wait.
#[repr(u64)]
pub enum Value {
    /// Null.
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A floating-point number.
    Double(f64),
    /// A string.
    Text(Arc<str>),
    /// A list.
    List(List),
    /// A map, in insertion order.
    Map(Map),
    /// An object provided by the host.
    Object(Rc<dyn Object>),
    /// A block of `#define`.
    Block(Defined),
}

/// A block of `#define`, rendered where it is referenced.
#[derive(Clone)]
pub struct Defined(pub(super) Arc<Block>);

/// An object provided by the host, such as `$input`.
pub trait Object {
    /// Returns a property.
    fn property(&self, name: &str) -> Value;

    /// Writes a property to `out`, which avoids creating a value; returns whether it did.
    fn write_property(&self, name: &str, out: &mut String) -> bool {
        let _ = (name, out);
        false
    }

    /// Sets a property, if the object has writable ones.
    fn set(&self, name: &str, value: Value) {
        let _ = (name, value);
    }

    /// Calls a method; fails if the arguments are invalid.
    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value, String>;

    /// Calls a method and writes the result to `out`, as rendering the result of
    /// [`call`](Self::call) would. Returns nothing for methods that don't support this.
    fn write_call(
        &self,
        name: &str,
        arguments: &[Value],
        out: &mut String,
    ) -> Option<Result<(), String>> {
        let _ = (name, arguments, out);
        None
    }

    /// Calls a method whose only argument is a JSONPath that was parsed with the template. Returns
    /// nothing for methods that take no path; these are called with its text.
    fn find(&self, name: &str, path: &Path) -> Option<Result<Value, String>> {
        let _ = (name, path);
        None
    }

    /// Writes the result of [`find`](Self::find) to `out`. Returns nothing where that result is
    /// needed.
    fn write_found(&self, name: &str, path: &Path, out: &mut String) -> Option<Result<(), String>> {
        let _ = (name, path, out);
        None
    }

    /// Approximate number of bytes that a call of this method examines, for counting steps.
    fn cost(&self, name: &str) -> usize {
        let _ = name;
        0
    }

    /// The values in it that a template has inserted or can change.
    fn held(&self) -> Vec<Value> {
        Vec::new()
    }

    /// The object's text.
    fn text(&self) -> String;

    /// The object's text inside `depth` other values, of which no more than about `until` bytes are
    /// needed.
    fn text_within(&self, depth: usize, until: usize) -> String {
        let _ = (depth, until);
        self.text()
    }
}

/// The format in which a list or map renders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// `[a, b]`, `{k=v}`
    #[default]
    Java,
    /// Lists as JSON, maps as Java's: values from a JSON body
    /// (docs/internals/aws/templates.md#input).
    Json,
    /// Empty: the maps in `$context`.
    Silent,
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

/// Converts a JSON value; its lists render as JSON.
impl From<&serde_json::Value> for Value {
    fn from(json: &serde_json::Value) -> Self {
        match json {
            serde_json::Value::Null => Self::Null,
            serde_json::Value::Bool(flag) => Self::Bool(*flag),
            serde_json::Value::Number(number) => match number.as_i64() {
                Some(whole) => Self::Int(whole),
                None => Self::Double(number.as_f64().unwrap_or(f64::NAN)),
            },
            serde_json::Value::String(text) => Self::Text(text.as_str().into()),
            serde_json::Value::Array(items) => {
                Self::List(List::new(items.iter().map(Self::from).collect(), Style::Json))
            }
            serde_json::Value::Object(members) => {
                let entries =
                    members.iter().map(|(key, value)| (key.as_str().into(), Self::from(value)));
                Self::Map(Map::new(entries, Style::Json))
            }
        }
    }
}

impl Value {
    /// A list with these items.
    pub fn list(items: Vec<Value>, style: Style) -> Self {
        Self::List(List::new(items, style))
    }

    /// Whether the value is null or an empty string, which API Gateway treats alike.
    pub(super) fn is_nothing(&self) -> bool {
        match self {
            Self::Null => true,
            Self::Text(text) => text.is_empty(),
            Self::Bool(_)
            | Self::Int(_)
            | Self::Double(_)
            | Self::List(_)
            | Self::Map(_)
            | Self::Object(_)
            | Self::Block(_) => false,
        }
    }

    /// Whether `#if` treats the value as true: everything but null and `false`.
    pub(super) fn is_true(&self) -> bool {
        !matches!(self, Self::Null | Self::Bool(false))
    }

    /// The value as a string. Blocks are empty, because they can only be rendered by a rendering.
    pub fn text(&self) -> Arc<str> {
        match self {
            Self::Text(text) => text.clone(),
            other => {
                let mut out = String::new();
                other.write(&mut out);
                out.into()
            }
        }
    }

    /// The value as a string, borrowed if it is one.
    pub fn to_text(&self) -> Cow<'_, str> {
        match self {
            Self::Text(text) => Cow::Borrowed(text),
            other => {
                let mut out = String::new();
                other.write(&mut out);
                Cow::Owned(out)
            }
        }
    }

    /// Whether the value can contain others.
    pub(super) fn is_container(&self) -> bool {
        matches!(self, Self::List(_) | Self::Map(_))
    }

    /// Whether the value is this list or map, or contains it. Visits at most `budget` values;
    /// returns nothing if that is not enough.
    pub(super) fn holds(&self, holder: &Value, budget: &mut u64) -> Option<bool> {
        let mut pending = vec![self.clone()];
        while let Some(value) = pending.pop() {
            let held: Vec<Value> = match (&value, holder) {
                (Self::List(list), Self::List(holder)) if list.is(holder) => return Some(true),
                (Self::Map(map), Self::Map(holder)) if map.is(holder) => return Some(true),
                (Self::List(list), _) => list.held(),
                (Self::Map(map), _) => map.held(),
                (Self::Object(object), _) => object.held(),
                _ => Vec::new(),
            };
            *budget = budget.checked_sub(1 + held.len() as u64)?;
            pending.extend(
                held.into_iter()
                    .filter(|value| value.is_container() || matches!(value, Self::Object(_))),
            );
        }
        Some(false)
    }

    /// Renders the value.
    pub fn write(&self, out: &mut String) {
        self.write_within(out, 0, MAX_TEXT);
    }

    /// Renders the value as JSON.
    pub(crate) fn write_json(&self, out: &mut String) {
        Writing { out, until: MAX_TEXT }.json(self, 0);
    }

    /// Renders the value inside `depth` others, stopping soon after `out` has reached `until`
    /// bytes.
    pub(super) fn write_within(&self, out: &mut String, depth: usize, until: usize) {
        Writing { out, until: until.min(MAX_TEXT) }.java(self, depth);
    }

    /// The beginning of the value's text, cut somewhere behind this many bytes.
    pub(crate) fn beginning(&self, bytes: usize) -> Arc<str> {
        match self {
            Self::Text(text) => text.clone(),
            other => {
                let mut out = String::new();
                Writing { out: &mut out, until: bytes }.java(other, 0);
                out.into()
            }
        }
    }
}
