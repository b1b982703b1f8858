//! Reduces a response to the members that can be written back, and remembers the unknown ones.

use serde_json::{Map, Value};

use turnpike_model::json::take;

/// The member in which [`Members::known`] lists the names that it does not know.
const UNKNOWN: &str = "$unknown";

/// The members of one of AWS's types. A scenario compares the lists with botocore's models.
#[derive(Clone, Copy)]
pub(crate) struct Members {
    /// The names of the members that move, separated by spaces.
    pub(crate) moved: &'static str,
    /// The names of the members that each side computes itself.
    pub(crate) computed: &'static str,
}

impl Members {
    /// Keeps the members that move, and lists the unknown ones for [`take_unknown`].
    pub(crate) fn known(self, value: Value) -> Value {
        let Value::Object(all) = value else { return Value::Object(Map::new()) };
        let is_in = |list: &str, name: &str| list.split_whitespace().any(|it| it == name);
        let (mut kept, mut unknown) = (Map::new(), Vec::new());
        for (name, member) in all.into_iter().filter(|(_, member)| !member.is_null()) {
            if is_in(self.moved, &name) {
                kept.insert(name, member);
            } else if !is_in(self.computed, &name) {
                unknown.push(name);
            }
        }
        if !unknown.is_empty() {
            kept.insert(UNKNOWN.to_owned(), unknown.into());
        }
        kept.into()
    }
}

/// Removes the lists of unknown members at any depth, and returns the members' paths.
pub(crate) fn take_unknown(value: &mut Value) -> Vec<String> {
    let mut all: Vec<String> = serde_json::from_value(take(value, UNKNOWN)).unwrap_or_default();
    for (name, member) in value.as_object_mut().into_iter().flatten() {
        all.extend(take_unknown(member).into_iter().map(|path| format!("{name}/{path}")));
    }
    all
}

/// A copy of an object without some members.
pub(crate) fn without(value: &Value, names: &[&str]) -> Value {
    let mut copy = value.clone();
    names.iter().for_each(|name| drop(take(&mut copy, name)));
    copy
}
