//! The `requestParameters` of a record: what a call has said, without its secrets, and not too long.

use serde_json::{Map, Value, json};

use super::operation::Audited;
use crate::bodies::Format;
use crate::wire::Call;
use turnpike_cloudwatch::alarms::Action;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_mapping::query::Query;
use turnpike_model::json::{items_mut, text};
use turnpike_model::text::uncapitalized;

/// What CloudTrail writes in the place of a secret.
pub(super) const HIDDEN: &str = "HIDDEN_DUE_TO_SECURITY_REASONS";
/// Maximum length of a caller's text outside the parameters, in bytes.
const MAX_TEXT: usize = 512;
/// Maximum length of all parameters as JSON, in bytes; the longest give way.
const MAX_SHOWN: usize = 8192;
/// Maximum number of parameters.
const MAX_PARAMETERS: usize = 200;
/// Maximum nesting of a parameter. A record adds levels of its own, and JSON with more than 128
/// levels cannot be read again.
const MAX_DEPTH: usize = 100;
/// Maximum size of a body that is read, in bytes.
const MAX_READ: usize = 1 << 20;
/// Parts of the lowercase names of members whose values may be secrets.
const SECRETS: [&str; 11] = [
    "authparameters",
    "parametervalue",
    "password",
    "privatekey",
    "secret",
    "templatebody",
    "token",
    "variable",
    "webhook",
    "zipfile",
    "x-amz-",
];

/// The parameters of a call.
pub(super) struct Parameters {
    pub(super) shown: Value,
    /// Whether the call has said more.
    pub(super) has_hidden: bool,
}

/// The start of a text.
pub(super) fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_TEXT)]
}

impl Parameters {
    pub(super) fn of(call: &Call, audited: &Audited) -> Self {
        let mut hiding = Hiding::new(audited, MAX_SHOWN);
        let mut all = hiding.members(form(&call.query));
        match members(call, audited).map(|members| hiding.members(members)) {
            _ if call.body.is_empty() => {}
            Some(members) if audited.row.is_some_and(|(it, _)| it.protocol.nests_input()) => {
                drop(all.insert(uncapitalized(&audited.name) + "Input", members.into()))
            }
            Some(members) => all.extend(members),
            None => {
                hiding.has_hidden = true;
                all.insert(
                    "body".to_owned(),
                    json!({"bytes": call.body.len(), "sha256": hex_sha256(&call.body)}),
                );
            }
        }
        // Last, so that no member of the body passes for what the path names.
        all.extend(
            audited
                .in_path
                .iter()
                .map(|(name, value)| ((*name).to_owned(), shortened(value).into())),
        );
        Self { shown: all.into(), has_hidden: hiding.has_hidden }
    }
}

fn form(text: &str) -> Map<String, Value> {
    let query = Query::parse(text);
    query
        .iter()
        .filter(|(name, _)| !["Action", "Version"].contains(name))
        .map(|(name, value)| (name.to_owned(), value.into()))
        .collect()
}

fn members(call: &Call, audited: &Audited) -> Option<Map<String, Value>> {
    // Stored documents have password hashes and secrets under names that do not say so.
    // An apply names its services only in its body.
    if call.body.len() > MAX_READ && audited.name != "ApplyService"
        || audited.name == "ImportDocuments"
    {
        return None;
    }
    let Some((service, operation)) = audited.row else {
        let mut all: Map<String, Value> = serde_json::from_slice(&call.body).ok()?;
        // The constants of headers in an API file may be secrets.
        for file in all.get_mut("files").into_iter().flat_map(items_mut) {
            let sha256 = hex_sha256(text(&file["text"]).as_bytes());
            *file = json!({"name": text(&file["name"]), "sha256": sha256});
        }
        return Some(all);
    };
    match operation.body.unwrap_or(service.body).format {
        Format::Form | Format::FormWithTemplate => Some(form(&String::from_utf8_lossy(&call.body))),
        Format::Json | Format::JsonWithPatterns | Format::CompressedJson => {
            let input = service.protocol.parse(operation, call).ok()?;
            input.members.typed().0.as_object().cloned()
        }
        // A file of the caller's.
        _ => None,
    }
}

/// Removes the secrets from a request or a response, and limits its size.
pub(super) struct Hiding {
    /// Whether a `value` is that of an API key or of a parameter.
    hides_value: bool,
    has_hidden: bool,
    /// Maximum length of all members as JSON, in bytes.
    max_shown: usize,
}

impl Hiding {
    pub(super) fn new(audited: &Audited, max_shown: usize) -> Self {
        let hides_value = audited.row.is_some_and(|(_, operation)| operation.has_secret_value);
        Self { hides_value, has_hidden: false, max_shown }
    }

    /// The members as they are recorded. The shortest are taken first, since they name things.
    pub(super) fn members(&mut self, members: Map<String, Value>) -> Map<String, Value> {
        let Value::Object(members) = self.hide(members.into(), "", false) else {
            return Map::new();
        };
        let mut members: Vec<_> = members
            .into_iter()
            .map(|(name, value)| (json!([name, value]).to_string().len(), name, value))
            .collect();
        members.sort_by_key(|(length, ..)| *length);
        let (mut shown, mut total) = (Map::new(), 0);
        for (length, name, value) in members {
            total += length;
            let has_room = total <= self.max_shown && shown.len() < MAX_PARAMETERS;
            match has_room && depth(&value) <= MAX_DEPTH {
                true => shown.insert(uncapitalized(&name), value),
                false => shown.insert("omitted".to_owned(), true.into()),
            };
        }
        shown
    }

    fn is_secret(&self, name: &str) -> bool {
        let name = name.to_ascii_lowercase();
        SECRETS.iter().any(|part| name.contains(part))
            || matches!(&*name, "input" | "inputtemplate")
            || (self.hides_value && name.trim_start_matches('/') == "value")
    }

    /// Hides the texts of secrets; their names stay. Parsers have limited the depth.
    fn hide(&mut self, value: Value, name: &str, is_secret: bool) -> Value {
        match value {
            Value::Object(members) => {
                // What the value of a patch is, its path says.
                let path = members
                    .get("path")
                    .filter(|_| name == "patchOperations")
                    .and_then(Value::as_str)
                    .map(str::to_owned);
                let member = |(name, value): (String, Value)| {
                    let is_secret = is_secret
                        || self
                            .is_secret(path.as_ref().filter(|_| name == "value").unwrap_or(&name));
                    let value = self.hide(value, &name, is_secret);
                    (name, value)
                };
                members.into_iter().map(member).collect()
            }
            Value::Array(items) => {
                items.into_iter().map(|item| self.hide(item, name, is_secret)).collect()
            }
            Value::String(text) if name.ends_with("Actions") && !is_secret => {
                Action::shown(&text).into()
            }
            // A quoted constant of a mapping is often a backend's key, and a tag may have a webhook.
            Value::String(text)
                if is_secret
                    || text.starts_with('\'')
                    || text.contains("webhook=")
                    || is_constant(name, &text) =>
            {
                self.has_hidden = true;
                HIDDEN.into()
            }
            other => other,
        }
    }
}

/// The number of levels of objects and lists in a value.
fn depth(value: &Value) -> usize {
    match value {
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// Whether a member is a mapping of an HTTP API that sets a constant.
fn is_constant(name: &str, value: &str) -> bool {
    (name.contains(":header.") || name.contains(":querystring.")) && !value.starts_with('$')
}
