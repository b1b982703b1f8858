//! Properties begin with a capital, the members of calls don't, and the keys of maps stay as they are.

use serde_json::Value;

use crate::handler::Shape;
use crate::template::members;
use turnpike_model::text::capitalized;

pub(crate) use turnpike_model::json::{take, written};

/// A value with other names in all its objects, and without what its shape doesn't have.
pub(super) fn respelled(shape: &Shape, value: &Value, spell: fn(&str) -> String) -> Value {
    match (shape, value) {
        (Shape::List(item), Value::Array(all)) => {
            all.iter().map(|one| respelled(item, one, spell)).collect()
        }
        (Shape::Map(item), Value::Object(all)) => {
            all.iter().map(|(key, one)| (key, respelled(item, one, spell))).collect()
        }
        (Shape::Object(_), Value::Object(all)) => all
            .iter()
            .filter_map(|(name, one)| {
                Some((spell(name), respelled(shape.of(&capitalized(name))?, one, spell)))
            })
            .collect(),
        _ => value.clone(),
    }
}

/// Those members of an object that `like` has too.
pub(crate) fn only(object: &Value, like: &Value) -> Value {
    members(object)
        .filter(|(name, _)| !like[name].is_null())
        .map(|(name, value)| (name, value.clone()))
        .collect()
}
