//! Checks that are delegated to the crate `jsonschema`: equality, division, formats.

use jsonschema::{Draft, ValidationOptions, Validator};
use serde_json::{Value, json};

use super::Error;

/// One compiled keyword with its value.
#[derive(Debug)]
pub(super) struct Rule(Validator);

impl Rule {
    /// Compiles a keyword of draft 4.
    pub(super) fn keyword(keyword: &'static str, value: &Value) -> Result<Self, Error> {
        build(jsonschema::options().with_draft(Draft::Draft4), keyword, value)
    }

    /// Compiles a format that the crate knows in draft 7.
    pub(super) fn format(name: &'static str) -> Result<Self, Error> {
        let options = jsonschema::options().with_draft(Draft::Draft7).should_validate_formats(true);
        build(options, "format", &Value::from(name))
    }

    /// Whether a value is valid.
    pub(super) fn allows(&self, value: &Value) -> bool {
        self.0.is_valid(value)
    }
}

fn build(
    options: ValidationOptions<'_>,
    keyword: &'static str,
    value: &Value,
) -> Result<Rule, Error> {
    let built = options.offline().build(&json!({ keyword: value }));
    built.map(Rule).map_err(|_| Error::Keyword {
        keyword,
        value: value.to_string().chars().take(200).collect(),
    })
}
