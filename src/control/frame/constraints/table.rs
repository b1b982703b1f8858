//! The constraints of all operations' inputs. `tests/scenarios/support/constraint_table.py`
//! generates `table.json` from botocore's models and `exceptions.toml`.

use std::collections::HashMap;
use std::sync::{LazyLock, OnceLock};

use serde::Deserialize;
use serde_json::Number;

use turnpike_mapping::pattern::Pattern;

/// Parsed at the first call, so that it does not delay the start of a node.
static TABLE: LazyLock<Table> = LazyLock::new(|| {
    serde_json::from_str(include_str!("table.json")).expect("table.json has the format of Table")
});

#[derive(Deserialize)]
struct Table {
    /// The shape of each input, by action prefix, operation and path. The path distinguishes the
    /// two versions of API Gateway.
    inputs: HashMap<String, Reference>,
    shapes: HashMap<String, Shape>,
}

/// The constraints of a value. The table omits shapes and members that have none.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Shape {
    pub(super) kind: Kind,
    /// The minimum of a number, or the minimum length of any other value.
    pub(super) min: Option<Number>,
    /// The maximum of a number, or the maximum length of any other value.
    pub(super) max: Option<Number>,
    /// A Java expression that must match the whole string.
    pub(super) pattern: Option<String>,
    #[serde(rename = "enum")]
    pub(super) allowed: Vec<String>,
    /// Whether messages must not quote the value.
    pub(super) sensitive: bool,
    /// Whether an item of a list or map must not be null.
    pub(super) not_null: bool,
    /// Whether an empty string counts as absent.
    pub(super) blank: bool,
    /// Present if Turnpike lacks the member's feature. Lists the values that do not need it.
    pub(super) unsupported: Option<Vec<String>>,
    /// The constraints that only `--aws-rejections` enforces, by their names in this structure.
    pub(super) tolerated: Vec<String>,
    /// The shape of a list's items.
    pub(super) member: Reference,
    /// The shape of a map's keys.
    pub(super) key: Reference,
    /// The shape of a map's values.
    pub(super) value: Reference,
    /// The members of a structure, in the order in which violations are reported.
    pub(super) members: Vec<Member>,
    #[serde(skip)]
    compiled: OnceLock<Option<Pattern>>,
}

/// The type of a value, where the wire format does not reveal it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Integer,
    Double,
    Blob,
    List,
    Structure,
    #[default]
    Other,
}

/// A member of a structure.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Member {
    /// Its name in a request.
    pub(super) name: String,
    /// Its name in messages, unless that is `name` with a lowercase first letter.
    pub(super) at: Option<String>,
    pub(super) from: Location,
    pub(super) shape: Reference,
    pub(super) required: bool,
}

/// The part of a request that has a member.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Location {
    #[default]
    Body,
    Querystring,
    Header,
    /// The index among the names in the path.
    Path(usize),
}

/// The name of a shape, if there is one.
#[derive(Default, Deserialize)]
pub(super) struct Reference(Option<String>);

impl Reference {
    pub(super) fn get(&self) -> Option<&'static Shape> {
        TABLE.shapes.get(self.0.as_deref()?)
    }
}

impl Shape {
    /// The shape of an operation's input, if it has constraints.
    pub(super) fn of_input(key: &str) -> Option<&'static Self> {
        TABLE.inputs.get(key)?.get()
    }

    /// Returns `true` if the shape has no pattern, or the string matches it. The pattern is compiled
    /// at its first use, and matching counts toward the call's work limit.
    pub(super) fn matches(&self, text: &str) -> bool {
        let Some(source) = &self.pattern else { return true };
        let pattern = self.compiled.get_or_init(|| Pattern::whole(source).ok());
        pattern.as_ref().is_some_and(|pattern| pattern.is_match_metered(text) == Ok(true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_patterns_compile() {
        for source in TABLE.shapes.values().filter_map(|shape| shape.pattern.as_ref()) {
            assert_eq!(Pattern::whole(source).err(), None, "{source}");
        }
    }
}
