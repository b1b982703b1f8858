//! The defaults that a document spells out. A [`Description`](super::Description) has the same value
//! whether the document states a default or is silent.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Reader;
use crate::openapi::dialect::local_pointer;
use crate::openapi::extensions::{AUTH, INTEGRATION};
use turnpike_model::http::RouteKey;
use turnpike_model::json::text;

/// A member of a route that has a default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StatedMember {
    /// The operation has `security: []`, or the authorization type `NONE`.
    Open,
    /// The integration's `connectionType`.
    ConnectionType,
    /// The integration's `passthroughBehavior`.
    Passthrough,
    /// The integration's `timeoutInMillis`.
    Timeout,
}

/// The members that a document states, by the keys of their routes.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Stated(BTreeSet<(String, StatedMember)>);

impl Stated {
    /// Whether the document states a member of the route with this key.
    pub(crate) fn has(&self, key: &str, member: StatedMember) -> bool {
        self.0.contains(&(key.to_owned(), member))
    }
}

/// Whether an operation says that it needs no authorization.
pub(crate) fn is_declared_open(operation: &Value) -> bool {
    operation["security"].as_array().is_some_and(Vec::is_empty)
        || text(&operation[AUTH]["type"]).eq_ignore_ascii_case("NONE")
}

impl Reader<'_> {
    pub(super) fn stated(&self) -> Stated {
        let mut stated = BTreeSet::new();
        for imported in self.imported.iter().filter(|_| self.options.is_from_command) {
            let written = &imported.operation[INTEGRATION];
            let pointer = local_pointer(text(&written["$ref"]));
            let integration =
                pointer.and_then(|it| self.root.value.pointer(&it)).unwrap_or(written);
            for (member, is_stated) in [
                (StatedMember::Open, is_declared_open(imported.operation)),
                (StatedMember::ConnectionType, !integration["connectionType"].is_null()),
                (StatedMember::Passthrough, !integration["passthroughBehavior"].is_null()),
                (StatedMember::Timeout, !integration["timeoutInMillis"].is_null()),
            ] {
                if is_stated {
                    stated.insert((RouteKey::of_method(imported.verb, &imported.path), member));
                }
            }
        }
        Stated(stated)
    }
}
