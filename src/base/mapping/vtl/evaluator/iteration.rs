//! Iteration of `#foreach`, and `$foreach`.

use std::cell::Cell;
use std::rc::Rc;

use super::super::value::containers::{Map, Origin, drop_iteratively};
use super::super::value::{Object, Style, Value};

/// The items that `#foreach` iterates over: a list's items or a map's values; none for other
/// values.
pub(super) enum Items {
    Values(Vec<Value>),
    /// Maps at these places of an origin, such as the objects in a body's array. One value serves
    /// for all that the template neither keeps nor changes.
    Maps(Rc<dyn Origin>, Vec<u32>, Style),
}

impl Items {
    pub(super) fn of(list: Value) -> Self {
        match list {
            Value::List(mut list) => match list.unshared_maps() {
                Some((origin, places)) => Self::Maps(origin, places, list.style),
                None => Self::Values(list.into_items()),
            },
            Value::Map(map) => Self::Values(map.entries().values().cloned().collect()),
            _ => Self::Values(Vec::new()),
        }
    }

    pub(super) fn len(&self) -> usize {
        match self {
            Self::Values(values) => values.len(),
            Self::Maps(_, places, _) => places.len(),
        }
    }

    /// Moves an item into the loop's variable.
    pub(super) fn take(&mut self, index: usize, variable: &mut Value) {
        match self {
            Self::Values(values) => *variable = std::mem::replace(&mut values[index], Value::Null),
            Self::Maps(origin, places, style) => {
                if let Value::Map(map) = variable
                    && map.style == *style
                    && map.move_to(origin, places[index])
                {
                    return;
                }
                *variable = Value::Map(Map::waiting(Rc::clone(origin), places[index], *style));
            }
        }
    }
}

/// `$foreach`: the state of a loop.
pub(super) struct Iteration {
    pub(super) index: Cell<usize>,
    pub(super) length: usize,
    pub(super) parent: Value,
}

impl Drop for Iteration {
    fn drop(&mut self) {
        drop_iteratively(std::iter::once(std::mem::replace(&mut self.parent, Value::Null)));
    }
}

impl Object for Iteration {
    fn property(&self, name: &str) -> Value {
        let index = self.index.get();
        match name {
            "index" => Value::Int(index as i64),
            "count" => Value::Int(index as i64 + 1),
            "hasNext" => Value::Bool(index + 1 < self.length),
            "first" => Value::Bool(index == 0),
            "last" => Value::Bool(index + 1 == self.length),
            "parent" => self.parent.clone(),
            _ => Value::Null,
        }
    }

    fn call(&self, name: &str, _: &[Value]) -> Result<Value, String> {
        Ok(match name {
            "getIndex" => self.property("index"),
            "getCount" => self.property("count"),
            "hasNext" | "getHasNext" => self.property("hasNext"),
            "isFirst" => self.property("first"),
            "isLast" => self.property("last"),
            _ => Value::Null,
        })
    }

    fn held(&self) -> Vec<Value> {
        vec![self.parent.clone()]
    }

    fn text(&self) -> String {
        String::new()
    }
}
