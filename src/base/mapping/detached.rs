//! Copies of template values that can go to another thread.

use std::rc::Rc;
use std::sync::Arc;

use crate::document::Document;
use crate::vtl::{List, MAX_TEXT, Map, Style, Value};

/// Maximum number of values in a copy. A list that contains another one twice doubles with each level.
pub const MAX_DETACHED: usize = 1_000_000;
/// Depth from which on a list or map is copied as its text.
const MAX_DEPTH: usize = 128;

/// A copy of a value. Lists and maps in it are no longer shared, and objects have become text.
#[derive(Clone)]
pub struct Detached(Copied);

#[derive(Clone)]
enum Copied {
    Null,
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Arc<str>),
    /// A part of a body, which would be far larger as values.
    Json(Arc<str>),
    List(Vec<Copied>, Style),
    Map(Vec<(Arc<str>, Copied)>, Style),
}

impl Detached {
    /// Copies a value. `None` if it has more than [`MAX_DETACHED`] values.
    pub fn new(value: &Value) -> Option<Self> {
        Copied::new(value, 0, &mut { MAX_DETACHED }).map(Self)
    }

    /// A new value with the same contents.
    pub fn value(&self) -> Value {
        self.0.value()
    }

    /// Replaces the entries of a map by those of the copy.
    pub fn replace(&self, map: &Map) {
        if let Value::Map(copy) = self.value() {
            std::mem::swap(&mut *map.entries_mut(), &mut *copy.entries_mut());
        }
    }
}

impl Copied {
    fn new(value: &Value, depth: usize, left: &mut usize) -> Option<Self> {
        *left = left.checked_sub(1)?;
        Some(match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Int(number) => Self::Int(*number),
            Value::Double(number) => Self::Double(*number),
            Value::Text(text) => Self::Text(Arc::clone(text)),
            Value::List(List { style: Style::Json, .. })
            | Value::Map(Map { style: Style::Json, .. })
                if !value.is_changed() =>
            {
                let mut json = String::new();
                value.write_json(&mut json);
                *left = left.checked_sub(json.len() / 64).filter(|_| json.len() < MAX_TEXT)?;
                Self::Json(json.into())
            }
            Value::List(list) if depth < MAX_DEPTH => {
                let copy = |item| Self::new(item, depth + 1, left);
                let items = list.items().iter().map(copy).collect::<Option<_>>()?;
                Self::List(items, list.style)
            }
            Value::Map(map) if depth < MAX_DEPTH => {
                let copy = |(key, it)| Some((Arc::clone(key), Self::new(it, depth + 1, left)?));
                let entries = map.entries().iter().map(copy).collect::<Option<_>>()?;
                Self::Map(entries, map.style)
            }
            Value::List(_) | Value::Map(_) | Value::Object(_) | Value::Block(_) => {
                let text = value.beginning(*left);
                *left = left.checked_sub(text.len())?;
                Self::Text(text)
            }
        })
    }

    fn value(&self) -> Value {
        match self {
            Self::Null => Value::Null,
            Self::Bool(flag) => Value::Bool(*flag),
            Self::Int(number) => Value::Int(*number),
            Self::Double(number) => Value::Double(*number),
            Self::Text(text) => Value::Text(Arc::clone(text)),
            Self::Json(json) => {
                Document::read(json.as_bytes()).map_or(Value::Null, |it| Rc::new(it).value(0))
            }
            Self::List(items, style) => {
                Value::list(items.iter().map(Self::value).collect(), *style)
            }
            Self::Map(entries, style) => {
                let entries = entries.iter().map(|(key, it)| (Arc::clone(key), it.value()));
                Value::Map(Map::new(entries, *style))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_renders_like_its_original() {
        let value = Value::from(&serde_json::json!({"a": [1, 2.5, null, {"b": "c"}], "d": true}));
        assert_eq!(Detached::new(&value).expect("a copy").value().text(), value.text());
    }

    #[test]
    fn a_list_that_doubles_with_each_level_is_not_copied() {
        let doubled = |list: Value, _| Value::list(vec![list.clone(), list], Style::Java);
        assert!(Detached::new(&(0..60).fold(Value::Null, doubled)).is_none());
    }
}
