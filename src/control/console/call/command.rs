//! A call as a command for a POSIX shell.

use serde_json::Value;

use super::Call;
use crate::text::{Json, capitalized, fill, take};
use turnpike_model::text::is_alphanumeric_or;

/// Members that the AWS CLI reads from files, with their arguments.
const FILES: [(&str, &str); 5] = [
    ("Certificate", "--certificate fileb://certificate.pem"),
    ("CertificateChain", "--certificate-chain fileb://chain.pem"),
    ("Code", "--zip-file fileb://function.zip"),
    ("PrivateKey", "--private-key fileb://key.pem"),
    ("ZipFile", "--zip-file fileb://function.zip"),
];
/// The structures in the input of a portal.
const PORTAL_STRUCTURES: [&str; 4] = ["authorization", "customColors", "portalContent", "theme"];
/// Maximum length of a text that is written out, in bytes. A longer one is read from a file.
const MAX_TEXT: usize = 4096;

impl Call {
    /// The command that does the same. It has no passwords and no private keys.
    pub(crate) fn command(&self) -> String {
        let mut rest = self.input.clone();
        for omitted in self.words().filter_map(|word| word.strip_prefix('-')) {
            take(&mut rest, omitted);
        }
        let mut lines = vec![match self.operation.split_once(" | ") {
            Some((_, start)) => fill(start, &mut |name| {
                take(&mut rest, name);
                quoted(&self.input.text(name))
            }),
            None => format!("aws {} {}", self.service(), kebab(self.name())),
        }];
        if self.operation.ends_with(';') {
            return lines.concat().trim_end_matches(';').to_owned();
        }
        let given = rest.entries("").into_iter().filter(|(_, value)| !value.is_null());
        lines.extend(given.map(|(name, value)| self.argument(name, value)));
        lines.join(" \\\n  ")
    }

    fn argument(&self, name: &str, value: &Value) -> String {
        if let Some((_, argument)) = FILES.iter().find(|(member, _)| *member == name) {
            return (*argument).to_owned();
        }
        let flag = kebab(name);
        let text = match value {
            Value::Bool(true) => return format!("--{flag}"),
            Value::Bool(false) => return format!("--no-{flag}"),
            _ if name.ends_with("Password") => {
                return format!("--{flag} \"${}\"", flag.to_uppercase().replace('-', "_"));
            }
            _ if self.payload() == Some(name) => format!("fileb://{flag}"),
            Value::String(text) if text.len() > MAX_TEXT => format!("file://{flag}"),
            Value::String(text) => text.clone(),
            _ if self.service() == "apigatewayv2" => in_v2(name, value).to_string(),
            _ => value.to_string(),
        };
        format!("--{flag}{}{}", if text.starts_with('-') { '=' } else { ' ' }, quoted(&text))
    }
}

/// The members of version 2's structures begin with a capital in clients; keys of maps stay.
fn in_v2(name: &str, value: &Value) -> Value {
    let members = value.entries("").into_iter();
    match value {
        Value::Array(items) => items.iter().map(|item| in_v2(name, item)).collect(),
        _ if name == "routeSettings" => {
            members.map(|(key, it)| (key, in_v2("Settings", it))).collect()
        }
        Value::Object(_) if PORTAL_STRUCTURES.contains(&name) => {
            members.map(|(name, it)| (capitalized(name), in_v2(name, it))).collect()
        }
        _ if name.contains("Settings") || name.contains("Config") => {
            members.map(|(name, value)| (capitalized(name), value.clone())).collect()
        }
        _ => value.clone(),
    }
}

/// `ClientIDList` as `client-id-list`.
fn kebab(name: &str) -> String {
    let mut out = String::new();
    let acronyms = ["ACL", "ARN", "ID", "IP", "OK"].iter();
    let word = |name: String, it: &&str| name.replace(it, &capitalized(&it.to_lowercase()));
    for char in acronyms.fold(name.to_owned(), word).chars() {
        if char.is_ascii_uppercase() && !out.is_empty() {
            out.push('-');
        }
        out.push(char.to_ascii_lowercase());
    }
    out
}

fn quoted(text: &str) -> String {
    match !text.is_empty() && is_alphanumeric_or(text, "-_./:,@+%") {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
