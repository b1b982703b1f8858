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
        // Draft 4 cannot have an empty `enum`, or one that repeats a value.
        let draft = if keyword == "enum" { Draft::Draft201909 } else { Draft::Draft4 };
        build(jsonschema::options().with_draft(draft), keyword, value)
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

/// Checks a schema against the meta-schema of draft 4, and returns the place of the first error. As in
/// later drafts, an `enum` may be empty or repeat a value: generated documents and stored models do that.
pub fn check_draft4(schema: &Value) -> Result<(), String> {
    let mut relaxed = schema.clone();
    let mut rest = vec![&mut relaxed];
    while let Some(value) = rest.pop() {
        match value {
            Value::Array(items) => rest.extend(items),
            Value::Object(members) => {
                if let Some(values) = members.get_mut("enum").filter(|it| it.is_array()) {
                    *values = json!(["any"]);
                }
                rest.extend(members.values_mut());
            }
            _ => {}
        }
    }
    jsonschema::draft4::meta::validate(&relaxed).map_err(|error| error.instance_path().to_string())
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
