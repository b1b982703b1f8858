//! Updates in version 1: the operations that lead from old members to new ones.
//!
//! The old ones may never have been applied, and removing what is not there is refused. So what is to
//! be removed is set first, in the same patch.

use serde_json::{Value, json};

use crate::client::Request;
use crate::handler::Step;
use crate::template::{items, members, scalar};
use turnpike_control::wire::Error;
use turnpike_model::json::pointer_segment;

/// Maximum number of operations of one call.
const MAX_OPERATIONS: usize = 500;

/// A patch that is being written. Paths are without their first slash.
pub(crate) struct Patch<'a> {
    old: &'a Value,
    pub(crate) new: &'a Value,
    operations: Vec<Value>,
}

impl<'a> Patch<'a> {
    pub(crate) fn between(old: &'a Value, new: &'a Value) -> Self {
        Self { old, new, operations: Vec::new() }
    }

    /// The old and the new value at a path, if they differ.
    pub(crate) fn change(&self, path: &str) -> Option<(&'a Value, &'a Value)> {
        let at = |all: &'a Value| all.pointer(&format!("/{path}")).unwrap_or(&Value::Null);
        Some((at(self.old), at(self.new))).filter(|(old, new)| old != new)
    }

    pub(crate) fn push(&mut self, op: &str, path: &str, value: &Value) {
        let value = scalar(value).or_else(|| value.is_object().then(|| value.to_string()));
        self.operations.push(json!({"op": op, "path": format!("/{path}"), "value": value}));
    }

    /// Replaces what differs at these paths, which blanks separate. What is gone becomes empty, or
    /// the default in `path=default`; with `path=` it stays.
    pub(crate) fn replace(&mut self, paths: &str) {
        for word in paths.split_whitespace() {
            let (path, default) = word.split_once('=').unwrap_or((word, ""));
            match self.change(path) {
                Some((_, Value::Null)) if word.ends_with('=') => {}
                Some((_, Value::Null)) => self.push("replace", path, &json!(default)),
                Some((_, new)) => self.push("replace", path, new),
                None => {}
            }
        }
    }

    /// A map, whose entries are set by `op`.
    pub(crate) fn entries(&mut self, op: &str, path: &str) {
        let Some((old, new)) = self.change(path) else { return };
        for (key, value) in members(old).filter(|(key, _)| new[key].is_null()).chain(members(new)) {
            let path = format!("{path}/{}", pointer_segment(key));
            self.push(op, &path, value);
            if new[key].is_null() {
                self.push("remove", &path, &Value::Null);
            }
        }
    }

    /// A list, whose items are the values of operations.
    pub(crate) fn values(&mut self, path: &str) {
        let Some((old, new)) = self.change(path) else { return };
        items(old).iter().chain(items(new)).for_each(|item| self.push("remove", path, item));
        items(new).iter().for_each(|item| self.push("add", path, item));
    }

    /// An object, which is removed and set anew; the maps in it too.
    pub(crate) fn object(&mut self, path: &str) {
        let Some((_, new)) = self.change(path) else { return };
        self.push("remove", path, &Value::Null);
        self.set_all(path, new);
    }

    fn set_all(&mut self, path: &str, value: &Value) {
        match value {
            Value::Null => {}
            Value::Object(all) => all.iter().for_each(|(name, one)| {
                self.set_all(&format!("{path}/{}", pointer_segment(name)), one)
            }),
            _ => self.push("replace", path, value),
        }
    }

    /// Makes no call if there are no operations.
    pub(crate) async fn send(self, step: &Step<'_>, request: Request) -> Result<(), Error> {
        for operations in self.operations.chunks(MAX_OPERATIONS) {
            step.change(request.clone().json(&json!({"patchOperations": operations}))).await?;
        }
        Ok(())
    }
}
