//! The members and types of the WAFv2 calls that contain a definition.
//!
//! Statements nest without limit, which the control plane's table of constraints cannot describe.
//! `tests/scenarios/support/constraint_table.py` generates `waf_shapes.json` from botocore's model.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

/// The type of a member.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Shape {
    /// A string.
    String,
    /// Bytes, as a Base64 string.
    Blob,
    /// An integer of at most 64 bits.
    Integer,
    /// `true` or `false`.
    Boolean,
    /// A list with items of this type.
    List(Box<Shape>),
    /// An object with arbitrary keys, and values of this type.
    Map(Box<Shape>),
    /// An object with the [`members`] of the structure of this name.
    Structure(String),
}

type Members = BTreeMap<String, Shape>;

static STRUCTURES: LazyLock<BTreeMap<String, Members>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("waf_shapes.json")).expect("shapes.json lists structures")
});

/// Returns the members of a structure. An operation's input is named `{operation}Request`.
pub fn members(structure: &str) -> Option<&'static Members> {
    STRUCTURES.get(structure)
}

/// Returns the types of the members with this name, in all structures.
pub fn of_member(name: &str) -> impl Iterator<Item = &'static Shape> {
    STRUCTURES.values().filter_map(move |members| members.get(name))
}
