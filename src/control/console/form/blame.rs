//! Finds the field that an error refers to. AWS's errors have no member for that, so the message
//! is compared with each field's label, value and name.

use serde_json::Value;

use super::Form;
use super::field::{Field, Kind};
use crate::failure::Failure;
use crate::text::{Json, clipped};

/// Maximum length of the part of a message that is searched, in characters.
const MAX_SEARCHED: usize = 1000;
/// Minimum length of a value that identifies its field, in bytes.
const MIN_VALUE: usize = 3;

/// How a message refers to a field, from the weakest evidence to the strongest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// The message has the field's name or label, which has this length.
    Name(usize),
    /// The message has the field's value, which has this length.
    Value(usize),
    /// The message quotes the label, as the console's own checks do.
    Label,
}

impl Form {
    /// The name of the field that caused a failure, if the message identifies exactly one.
    pub(crate) fn blame(&self, failure: &Failure, values: &Value) -> Option<&'static str> {
        if !matches!(failure.status, 400 | 404 | 409) {
            return None;
        }
        // Further lines list the calls that completed.
        let message = clipped(failure.message.lines().next()?, MAX_SEARCHED);
        if self.confirmation.is_some() && message.ends_with("” to confirm.") {
            return Some("confirmation");
        }
        let shown = self.fields.iter().filter(|field| field.applies(values));
        let mut found: Vec<_> =
            shown.filter_map(|it| Some((it.evidence(&message, values)?, it.name))).collect();
        found.sort();
        let (best, name) = found.pop()?;
        found.last().is_none_or(|(second, _)| *second < best).then_some(name)
    }
}

impl Field {
    fn evidence(&self, message: &str, values: &Value) -> Option<Evidence> {
        let value = values[self.name].str("").trim();
        if message.starts_with(&format!("“{}” ", self.label)) {
            return Some(Evidence::Label);
        }
        if self.kind == Kind::Line && value.len() >= MIN_VALUE && mentions(message, value) {
            return Some(Evidence::Value(value.len()));
        }
        let member = self.name.rsplit('/').next().unwrap_or_default();
        let label = self.label.split(" (").next().unwrap_or_default();
        let (message, names) = (words(message), [words(member), words(label)]);
        let found = names.iter().filter(|name| mentions(&message, name));
        found.map(|name| Evidence::Name(name.len())).max()
    }
}

/// Whether `part` occurs in `message`, other than inside a longer word.
fn mentions(message: &str, part: &str) -> bool {
    message.match_indices(part).any(|(at, _)| {
        !message[..at].ends_with(char::is_alphanumeric)
            && !message[at + part.len()..].starts_with(char::is_alphanumeric)
    })
}

/// Splits camel case into lowercase words: `stageName` becomes `stage name`.
fn words(text: &str) -> String {
    let (mut words, mut previous) = (String::new(), ' ');
    for char in text.chars() {
        if char.is_ascii_uppercase() && previous.is_ascii_lowercase() {
            words.push(' ');
        }
        words.push(char.to_ascii_lowercase());
        previous = char;
    }
    words
}
