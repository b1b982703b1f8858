//! The `responseElements` of a record: an operation's result, without its secrets, and not too long.

use serde_json::Value;

use super::operation::Audited;
use super::parameters::{HIDDEN, Hiding, shortened};
use crate::Output;
use turnpike_model::json::without_nulls;
use turnpike_model::text::uncapitalized;

/// Maximum length of all members as JSON, in bytes; the longest are omitted.
const MAX_SHOWN: usize = 4096;
/// Maximum size of a response body that is read, in bytes.
const MAX_READ: usize = 1 << 20;
/// Ends of the lowercase names of members that are hidden in responses alone. They may repeat parts
/// of an imported file or of a stack's template, which no record contains.
const FROM_FILES: [&str; 8] = [
    "actualproperties",
    "actualvalue",
    "expectedproperties",
    "expectedvalue",
    "importinfo",
    "templates",
    "validationexpression",
    "warnings",
];

/// Null if the result is empty, or is not JSON.
pub(super) fn elements(audited: &Audited, output: &Output) -> Value {
    let result = match output {
        Output::Members(members) => members.clone(),
        Output::Response(response) if response.body.len() <= MAX_READ => {
            serde_json::from_slice(&response.body).unwrap_or_default()
        }
        Output::Response(_) => Value::Null,
    };
    match reduced(without_nulls(result), "") {
        Value::Object(members) if !members.is_empty() => {
            Hiding::new(audited, MAX_SHOWN).members(members).into()
        }
        _ => Value::Null,
    }
}

/// The value of the member `name`, with CloudTrail's spelling of names, and with short strings.
fn reduced(value: Value, name: &str) -> Value {
    let lowercase = name.to_ascii_lowercase();
    match value {
        _ if FROM_FILES.iter().any(|end| lowercase.ends_with(end)) => HIDDEN.into(),
        Value::Object(members) => {
            // Services with lowercase members are left alone, and so are maps with a caller's keys.
            let renames =
                name.starts_with(char::is_uppercase) && !matches!(name, "Tags" | "Variables");
            let member = |(name, value): (String, Value)| {
                let value = reduced(value, &name);
                (if renames { uncapitalized(&name) } else { name }, value)
            };
            members.into_iter().map(member).collect()
        }
        Value::Array(items) => {
            // In a list, each tag is a structure with the members `Key` and `Value`.
            let name = if name == "Tags" { "Tag" } else { name };
            items.into_iter().map(|item| reduced(item, name)).collect()
        }
        Value::String(text) if may_hold_credentials(&text) => HIDDEN.into(),
        Value::String(text) if shortened(&text).len() < text.len() => {
            format!("{}…", shortened(&text)).into()
        }
        other => other,
    }
}

/// Whether a string has a URL with a user or a query, as a presigned one does, or is a function's
/// policy statement with a token.
fn may_hold_credentials(text: &str) -> bool {
    text.contains("lambda:EventSourceToken")
        || text.split_once("://").is_some_and(|(_, rest)| rest.contains(['?', '@']))
}
