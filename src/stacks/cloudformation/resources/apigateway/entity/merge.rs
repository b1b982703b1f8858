//! Updates in version 2: a call has the members that change, and an empty value removes one.

use serde_json::{Map, Value, json};

use crate::client::{Request, segment};
use crate::handler::Step;
use crate::plan::changed;
use crate::template::members;
use turnpike_control::wire::{Error, if_found};

/// The members of a type that are updated in another way.
#[derive(Clone, Copy)]
pub(crate) struct Merge {
    /// What removed members become; null for those that stay.
    pub(crate) defaults: fn() -> Value,
    /// Maps that keep the entries which a call doesn't empty.
    pub(crate) emptied: &'static [&'static str],
    /// A map whose entries are deleted one by one.
    pub(crate) deleted: &'static str,
}

impl Merge {
    pub(crate) const PLAIN: Self = Self { defaults: || Value::Null, emptied: &[], deleted: "" };

    pub(super) async fn send(
        &self,
        step: &Step<'_>,
        request: Request,
        old: &Value,
        new: &Value,
    ) -> Result<(), Error> {
        let gone = |name| members(&old[name]).filter(move |(key, _)| new[name][key].is_null());
        let (defaults, mut body) = ((self.defaults)(), Map::new());
        for name in changed(old, new).into_iter().filter(|name| *name != "tags") {
            let mut value =
                new.get(name).or(defaults.get(name)).cloned().unwrap_or_else(|| empty(&old[name]));
            if self.emptied.contains(&name) {
                gone(name).for_each(|(key, was)| value[key] = empty(was));
            }
            body.insert(name.to_owned(), value);
        }
        let entries = format!("{}/{}", request.path, self.deleted.to_ascii_lowercase());
        if !body.is_empty() {
            step.change(request.json(&body.into())).await?;
        }
        for (key, _) in gone(self.deleted) {
            if_found(
                step.change(Request::new("DELETE", format!("{entries}/{}", segment(key)))).await,
            )?;
        }
        Ok(())
    }
}

fn empty(like: &Value) -> Value {
    match like {
        Value::Null => Value::Null,
        Value::Bool(_) => json!(false),
        Value::Number(_) => json!(0),
        Value::String(_) => json!(""),
        Value::Array(_) => json!([]),
        Value::Object(_) => json!({}),
    }
}
