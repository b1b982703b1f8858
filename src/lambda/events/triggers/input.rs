//! The input of a rule's target: `Input`, `InputPath` and `InputTransformer`.
//!
//! Source: "Amazon EventBridge input transformation" in EventBridge's user guide.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use turnpike_mapping::jsonpath::Path;
use turnpike_model::rest::Strings;

/// Maximum size of a transformed event, in bytes: the limit of asynchronous invocations.
const MAX_OUTPUT: usize = 1024 * 1024;
/// Maximum number of a transformer's paths: AWS's limit.
const MAX_PATHS: usize = 100;
/// Maximum length of a constant input or a template, in characters: AWS's limit.
const MAX_TEMPLATE: usize = 8192;

/// How an event becomes a function's input.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub enum Input {
    /// The event itself.
    #[default]
    Event,
    /// This JSON text.
    Constant(String),
    /// The part of the event at this JSON path.
    Path(String),
    /// A template with placeholders such as `<name>`, and the JSON path for each name.
    Template(String, Strings),
}

impl Input {
    /// Checks the paths, and the syntax of a constant.
    pub fn check(&self) -> Result<(), String> {
        match self {
            Self::Event => Ok(()),
            Self::Constant(text) => serde_json::from_str::<Value>(text)
                .map(drop)
                .map_err(|_| "Input must be valid JSON".to_owned()),
            Self::Path(path) => select(path, &Value::Null).map(drop),
            Self::Template(text, paths)
                if text.chars().count() > MAX_TEMPLATE || paths.len() > MAX_PATHS =>
            {
                Err(format!(
                    "InputTransformer may have at most {MAX_PATHS} paths and a template of \
                     {MAX_TEMPLATE} characters"
                ))
            }
            Self::Template(_, paths) => {
                paths.values().try_for_each(|path| select(path, &Value::Null).map(drop))
            }
        }
    }

    /// The input for an event of the rule with this ARN.
    pub(super) fn apply(&self, rule: &str, event: &Value) -> Result<String, String> {
        let (template, paths) = match self {
            Self::Event => return Ok(event.to_string()),
            Self::Constant(text) => return Ok(text.clone()),
            Self::Path(path) => return Ok(select(path, event)?.to_string()),
            Self::Template(template, paths) => (template, paths),
        };
        let envelope = event.as_object().into_iter().flatten().filter(|it| it.0 != "detail");
        let mut values = HashMap::from([
            ("aws.events.rule-arn", Value::from(rule)),
            ("aws.events.rule-name", rule.rsplit('/').next().into()),
            ("aws.events.event.ingestion-time", event["time"].clone()),
            ("aws.events.event", envelope.map(|(name, value)| (name, value.clone())).collect()),
            ("aws.events.event.json", event.clone()),
        ]);
        for (name, path) in paths {
            values.insert(name, select(path, event)?);
        }
        render(template, &values)
    }
}

/// The value at a path, or null.
fn select(path: &str, event: &Value) -> Result<Value, String> {
    let parsed = Path::parse(path).map_err(|_| format!("{path} is not a valid JSON path"))?;
    let found = parsed.find(event).map_err(|_| format!("{path} exceeds the limits of paths"))?;
    Ok(found.map(|found| found.into_owned()).unwrap_or_default())
}

/// Replaces the placeholders. Inside a string, a value loses its quotes.
fn render(template: &str, values: &HashMap<&str, Value>) -> Result<String, String> {
    let (mut output, mut rest) = (String::new(), template);
    let (mut is_in_string, mut is_escaped) = (false, false);
    while let Some(letter) = rest.chars().next() {
        let placeholder = rest.strip_prefix('<').and_then(|rest| rest.split_once('>'));
        let Some((value, after)) = placeholder.and_then(|it| Some((values.get(it.0)?, it.1)))
        else {
            is_in_string ^= letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            output.push(letter);
            rest = &rest[letter.len_utf8()..];
            continue;
        };
        let text = value.to_string();
        match value {
            _ if !is_in_string => output.push_str(&text),
            Value::Null => {}
            Value::String(_) => output.push_str(&text[1..text.len() - 1]),
            _ => output.push_str(&text.replace("\\\"", "\\u0022").replace('"', "")),
        }
        if output.len() > MAX_OUTPUT {
            return Err(format!("the transformed input exceeds {MAX_OUTPUT} bytes"));
        }
        rest = after;
    }
    Ok(output)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn templates_are_filled_from_the_event() {
        let event = json!({"detail-type": "t", "detail": {"text": "a \"b\" <n>", "n": 1}});
        let paths = [
            ("text", "$.detail.text"),
            ("n", "$.detail.n"),
            ("type", "$.detail-type"),
            ("detail", "$.detail"),
            ("none", "$.missing"),
        ];
        let paths: Strings = paths.into_iter().map(|(a, b)| (a.to_owned(), b.to_owned())).collect();
        for (template, expected) in [
            (r#"{"a": <text>, "b": <n>}"#, json!({"a": "a \"b\" <n>", "b": 1})),
            (r#""<type> \"<n>\" <text><none> <b>""#, json!("t \"1\" a \"b\" <n> <b>")),
            (r#""<detail>""#, json!("{text:a \"b\" <n>,n:1}")),
            ("[<none>, <aws.events.rule-name>]", json!([null, "r"])),
            ("[<aws.events.event>]", json!([{"detail-type": "t"}])),
            ("<aws.events.event.json>", event.clone()),
        ] {
            let input = Input::Template(template.to_owned(), paths.clone());
            let output = input.apply("arn:aws:events:us-east-1:1:rule/r", &event).unwrap();
            assert_eq!(serde_json::from_str::<Value>(&output).unwrap(), expected, "{template}");
        }
    }

    #[test]
    fn the_output_is_limited() {
        let input = Input::Template("<aws.events.event.json>".repeat(20), Strings::new());
        assert!(input.apply("", &json!({"detail": "x".repeat(100_000)})).is_err());
    }
}
