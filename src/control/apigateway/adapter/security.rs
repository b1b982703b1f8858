//! Which security requirements of a document the gateway enforces.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{dialect, resolved};
use crate::openapi::extensions::{AUTH, AUTHORIZER, AUTHTYPE};
use turnpike_model::json::{items, members, text};

/// A check that the gateway makes before it calls the backend.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Guard {
    /// An API key.
    ApiKey,
    /// An IAM signature.
    Iam,
    /// An authorizer, with the name of its scheme and the required scopes as JSON.
    Authorizer(String, String),
}

/// A scheme's definition, or null.
pub(super) fn scheme<'a>(root: &'a Value, name: &str) -> &'a Value {
    resolved(root, &dialect(root).schemes().iter().fold(root, |parent, it| &parent[*it])[name])
}

/// The check that the import makes of a requirement, if any.
pub(super) fn guard(root: &Value, name: &str, scopes: &Value) -> Option<Guard> {
    let scheme = scheme(root, name);
    if scheme.get(AUTHORIZER).is_some() {
        Some(Guard::Authorizer(name.to_owned(), scopes.to_string()))
    } else if is(&scheme[AUTHTYPE], "awsSigv4") {
        Some(Guard::Iam)
    } else if is(&scheme["in"], "header") && is(&scheme["name"], "x-api-key") {
        is(&scheme["type"], "apiKey").then_some(Guard::ApiKey)
    } else {
        is(&scheme[AUTH]["type"], "AWS_IAM").then_some(Guard::Iam)
    }
}

/// All checks of an operation.
pub(super) fn guards(root: &Value, operation: &Value) -> BTreeSet<Guard> {
    let requirements = items(operation.get("security").unwrap_or(&root["security"]));
    let named = requirements.iter().flat_map(members);
    let mut all: BTreeSet<_> =
        named.filter_map(|(name, scopes)| guard(root, name, scopes)).collect();
    if let Some(kind) = operation[AUTH].get("type") {
        all.retain(|guard| *guard == Guard::ApiKey);
        all.extend(is(kind, "AWS_IAM").then_some(Guard::Iam));
    }
    all
}

fn is(value: &Value, expected: &str) -> bool {
    text(value).eq_ignore_ascii_case(expected)
}
