//! Reads the JSON document that starts a rollout.

use serde_json::{Map, Value};

use crate::error::Error;
use crate::plan::{Plan, PlanError};
use crate::rollouts::Start;

/// The read-only fields of a plan, each with the setting that must accompany it in a plan that is
/// sent back.
const READ_ONLY: [(&str, &str); 4] = [
    ("holdSeconds", "hold"),
    ("intervalSeconds", "interval"),
    ("criteria", "minRequests"),
    ("watchTolerances", "watch"),
];

/// Reads the document that begins a rollout: `deploymentId`, `stageVariableOverrides` and the
/// plan's settings in camel case, such as `maxErrorRate`.
pub fn read_start(document: &Map<String, Value>, by: String) -> Result<Start, Error> {
    let mut start = Start { by, ..Start::default() };
    let mut settings = Vec::new();
    for (name, value) in document {
        match (name.as_str(), value) {
            (_, Value::Null) | ("hasWebhook" | "mirrorValues", Value::Bool(false)) => {}
            ("mirrorValues", Value::Bool(true)) => {
                settings.push((in_kebab_case(name), value.to_string()))
            }
            _ if READ_ONLY.iter().any(|(it, with)| it == name && document.contains_key(*with)) => {}
            ("hasWebhook", _) if document.get("webhook").is_some_and(Value::is_string) => {}
            ("hasWebhook", _) => return Err(Error::Missing("webhook")),
            ("dryRun", Value::Bool(is_dry_run)) => start.is_dry_run = *is_dry_run,
            ("deploymentId", Value::String(id)) => start.deployment = id.clone(),
            ("stageVariableOverrides", Value::Object(variables)) => {
                for (name, value) in variables {
                    let value = value.as_str().ok_or_else(|| wrong(name, value))?;
                    start.variables.insert(name.clone(), value.to_owned());
                }
            }
            ("watch", Value::Array(fields)) => {
                for (at, field) in fields.iter().enumerate() {
                    let mut watched = text(name, field)?;
                    if let Some(margin) = document.get("watchTolerances").and_then(|it| it.get(at))
                    {
                        watched = format!("{watched}:{}", text("watchTolerances", margin)?);
                    }
                    settings.push(("watch".to_owned(), watched));
                }
            }
            ("mirrorMethods" | "mirrorHeaders" | "mirrorIgnore", Value::Array(entries)) => {
                for entry in entries {
                    settings.push((in_kebab_case(name), text(name, entry)?));
                }
            }
            _ => settings.push((in_kebab_case(name), text(name, value)?)),
        }
    }
    if start.deployment.is_empty() {
        return Err(Error::Missing("deploymentId"));
    }
    let settings = settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    start.plan = Plan::of(settings)?;
    Ok(start)
}

/// The text of a setting's value. Lists of numbers are texts with commas.
fn text(name: &str, value: &Value) -> Result<String, PlanError> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        Value::Array(numbers) if numbers.iter().all(Value::is_number) => {
            Ok(numbers.iter().map(Value::to_string).collect::<Vec<_>>().join(","))
        }
        _ => Err(wrong(name, value)),
    }
}

fn wrong(name: &str, value: &Value) -> PlanError {
    PlanError::Value { name: name.to_owned(), value: value.to_string(), why: "expected a string" }
}

/// `maxErrorRate` as `max-error-rate`.
fn in_kebab_case(name: &str) -> String {
    let mut out = String::with_capacity(name.len() + 4);
    for char in name.chars() {
        if char.is_ascii_uppercase() {
            out.push('-');
        }
        out.push(char.to_ascii_lowercase());
    }
    out
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(document: Value) -> Result<Start, Error> {
        read_start(document.as_object().expect("an object"), "somebody".to_owned())
    }

    #[test]
    fn a_document_begins_a_rollout() {
        let start = read(json!({
            "deploymentId": "abc",
            "stageVariableOverrides": {"host": "new.example"},
            "steps": [1, 5.5, 50],
            "hold": "2m",
            "maxErrorRate": "+0.5%",
            "minRequests": 50,
            "watch": ["$context.authorizer.failed:+1%", "$context.authorizer.late"],
        }));
        let start = start.expect("a rollout");
        assert_eq!((start.deployment.as_str(), start.by.as_str()), ("abc", "somebody"));
        assert_eq!(start.variables["host"], "new.example");
        assert_eq!((&*start.plan.steps, start.plan.hold_seconds), (&[1.0, 5.5, 50.0][..], 120));
        assert_eq!(start.plan.criteria.max_error_rate, Some(0.5));
        assert_eq!(start.plan.criteria.min_requests, 50);
        assert_eq!(start.plan.failure_fields.len(), 2);
    }

    #[test]
    fn a_plan_that_is_shown_can_be_sent_back() {
        for tag in [
            "",
            "mirror=5m mirror-sample=2.5 mirror-methods=post mirror-headers=ETag mirror-ignore=a.b/c",
            "max-outcome-shift=off",
            "max-outcome-shift=25 mirror=1m mirror-values=true",
            "steps=0.5/7 hold=1h max-p99=20 watch=context.a:1.5 watch=context.b min-requests=9",
            "max-client-error-rate=100 max-slowdown=off on-failure=pause interval=3s",
        ] {
            let plan = Plan::of_tag(tag).expect("a plan");
            let mut document = crate::view::plan(&plan);
            document["deploymentId"] = json!("abc");
            assert_eq!(read(document).expect("a rollout").plan, plan, "{tag}");
        }
    }

    #[test]
    fn what_is_wrong_with_a_document_is_told() {
        for (document, expected) in [
            (json!({"deploymentId": "a", "hasWebhook": true}), "webhook is missing"),
            (
                json!({"deploymentId": "a", "holdSeconds": 5}),
                "unknown rollout setting hold-seconds",
            ),
            (json!({}), "deploymentId is missing"),
            (json!({"deploymentId": "a", "speed": 1}), "unknown rollout setting speed"),
            (
                json!({"deploymentId": "a", "hold": {}}),
                "invalid value \"{}\" for hold: expected a string",
            ),
            (json!({"deploymentId": 5}), "deploymentId is missing"),
            (
                json!({"deploymentId": "a", "stageVariableOverrides": {"x": 1}}),
                "invalid value \"1\" for x",
            ),
        ] {
            let told = read(document.clone()).expect_err("refused").to_string();
            assert!(told.starts_with(expected), "{document}: {told}");
        }
    }
}
