//! Rollouts as documents: what begins one, and what is shown of them.

use serde_json::{Map, Value, json};
use turnpike_observe::side_figures::SideFigures;

use crate::error::Error;
use crate::plan::{Plan, PlanError};
use crate::rollout::{Decision, Rollout};
use crate::rollouts::{Standing, Start};

/// Reads the document that begins a rollout: `deploymentId`, `stageVariableOverrides` and the
/// plan's settings in camel case, such as `maxErrorRate`.
pub fn read_start(document: &Map<String, Value>, by: String) -> Result<Start, Error> {
    let mut start = Start { by, ..Start::default() };
    let mut settings = Vec::new();
    for (name, value) in document {
        match (name.as_str(), value) {
            ("deploymentId", Value::String(id)) => start.deployment = id.clone(),
            ("stageVariableOverrides", Value::Object(variables)) => {
                for (name, value) in variables {
                    let value = value.as_str().ok_or_else(|| wrong(name, value))?;
                    start.variables.insert(name.clone(), value.to_owned());
                }
            }
            ("watch", Value::Array(fields)) => {
                for field in fields {
                    settings.push(("watch".to_owned(), text(name, field)?));
                }
            }
            _ => settings.push((in_kebab_case(name), text(name, value)?)),
        }
    }
    if start.deployment.is_empty() {
        return Err(Error::Missing("deploymentId"));
    }
    start.plan = Plan::of(settings.iter().map(|(name, value)| (name.as_str(), value.as_str())))?;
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

/// What is shown of a stage's rollouts: the latest one, how it compares now, and earlier ones.
pub fn shown(standing: &Standing) -> Value {
    let mut rollouts = standing.rollouts.rollouts.iter().rev().map(rollout);
    let latest = rollouts.next();
    let now = standing.now.as_ref().map(|now| {
        json!({
            "heldSeconds": now.held.as_secs(),
            "heldBy": now.held_by,
            "base": side(&now.figures.base),
            "canary": side(&now.figures.canary),
            "comparison": now.judgement,
        })
    });
    json!({ "rollout": latest, "now": now, "earlier": rollouts.collect::<Vec<_>>() })
}

/// What was counted of one side; latencies in milliseconds.
fn side(figures: &SideFigures) -> Value {
    let latency = |q| figures.latencies.quantile(q).as_secs_f64() * 1e3;
    json!({
        "requests": figures.requests,
        "serverErrors": figures.server_errors,
        "clientErrors": figures.client_errors,
        "integrationErrors": figures.integration_errors,
        "p50": latency(0.5),
        "p90": latency(0.9),
        "p99": latency(0.99),
    })
}

fn rollout(rollout: &Rollout) -> Value {
    let plan = &rollout.plan;
    json!({
        "number": rollout.number,
        "state": rollout.state,
        "deploymentId": rollout.canary.deployment,
        "baseDeploymentId": rollout.base,
        "percentTraffic": rollout.decisions.last().map(|last| last.percent),
        "stageVariableOverrides": rollout.canary.stage_variable_overrides,
        "plan": {
            "steps": plan.steps,
            "holdSeconds": plan.hold_seconds,
            "intervalSeconds": plan.interval_seconds,
            "criteria": plan.criteria,
            "watch": plan.failure_fields,
            "onFailure": plan.on_failure,
            "hasWebhook": plan.webhook.is_some(),
        },
        "decisions": rollout.decisions.iter().map(decision).collect::<Vec<_>>(),
    })
}

fn decision(decision: &Decision) -> Value {
    json!({
        "at": decision.at,
        "action": decision.action,
        "percentTraffic": decision.percent,
        "reason": decision.reason,
        "comparison": decision.judgement,
    })
}

#[cfg(test)]
mod tests {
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
    fn what_is_wrong_with_a_document_is_told() {
        for (document, expected) in [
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
