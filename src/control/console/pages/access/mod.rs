//! The pages for IAM: users, groups, roles and policies.

pub(super) mod account;
pub(super) mod groups;
pub(super) mod names;
mod permissions;
pub(super) mod policies;
pub(super) mod providers;
pub(super) mod roles;
pub(super) mod simulator;
pub(super) mod users;

use super::prelude::*;

const PASSWORD_RULE: &str =
    "At least 8 characters. Include three of: uppercase, lowercase, digits, symbols.";
const TABS: [(&str, &str); 6] = [
    ("Users", ""),
    ("Groups", "/groups"),
    ("Roles", "/roles"),
    ("Policies", "/policies"),
    ("Identity providers", "/providers"),
    ("Simulator", "/simulator"),
];

/// An empty page with the tabs of IAM.
fn page<'v>(visit: &'v Visit, title: &str) -> Page<'v> {
    let mut page = Page::new(visit, title);
    page.tabs("/access", &TABS);
    page
}

/// A field for a policy, which begins with this statement.
fn document(name: &'static str, statement: &Value) -> Field {
    let policy = json!({"Version": "2012-10-17", "Statement": [statement]});
    Document.of(name, "Policy").required().preset(format!("{policy:#}"))
}

/// The field for a policy that gives permissions.
fn permissions_document() -> Field {
    let apis = "arn:aws:apigateway:*::/restapis*";
    let statement = json!({"Effect": "Allow", "Action": "apigateway:GET", "Resource": apis});
    document("PolicyDocument", &statement)
}

/// What a form edits of a policy that IAM has answered with, percent-encoded.
fn edited(document: &Value) -> Value {
    json!({"PolicyDocument": text::pretty(&text::decoded(document.str("")))})
}
