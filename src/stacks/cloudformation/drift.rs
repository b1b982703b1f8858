//! Drift: where a resource differs from the properties that its template has set.

use serde_json::{Value, json};

use crate::definition::Definition;
use crate::handler::{Context, Step};
use crate::resource_type;
use crate::stack::Resource;
use crate::template::{MASK, Secrets, members, scalar, text};
use turnpike_control::system_tags;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::work;
use turnpike_observe::clock::rfc3339_millis;

/// `None` if the resource's type is not checked.
pub(crate) async fn drift(
    context: &Context<'_>,
    definition: &Definition,
    resource: &Resource,
) -> Result<Option<Value>, Error> {
    let Some(current) = &resource.current else { return Ok(None) };
    let step = Step::new(context, resource, current.clone());
    // The names of properties are never secret.
    let all = definition.secrets_of(current);
    let each = members(&current.properties).map(|(name, _)| (name.clone(), all.of(name).clone()));
    let secrets = Secrets::Members(each.filter(|(_, secrets)| secrets.any()).collect());
    let read = if_found((resource_type(&resource.kind)?.read)(&step).await);
    let actual = match secrets.withhold(&format!("Reading resource {}", resource.name), read)? {
        Some(None) => return Ok(None),
        found => found.flatten().map(without_system_tags),
    };
    let is_compared =
        |name: &String| actual.as_ref().is_some_and(|actual| actual.get(name).is_some());
    let compared = |all: &Value| -> Value {
        members(&current.properties)
            .filter(|(name, _)| is_compared(name))
            .map(|(name, _)| (name, all[name].clone()))
            .collect()
    };
    let (expected, actual, mut found) =
        (compared(&current.properties), actual.as_ref().map(compared), Vec::new());
    actual.iter().for_each(|actual| compare("", &expected, actual, &secrets, &mut found));
    work::check()?;
    Ok(Some(json!({
        "StackId": context.stack.arn,
        "LogicalResourceId": resource.name,
        "PhysicalResourceId": current.id,
        "ResourceType": resource.kind,
        "ExpectedProperties": shown(&expected, &secrets),
        "ActualProperties": actual.as_ref().map(|actual| shown(actual, &secrets)),
        "PropertyDifferences": found,
        "StackResourceDriftStatus": if actual.is_none() { "DELETED" } else if found.is_empty() { "IN_SYNC" } else { "MODIFIED" },
        "Timestamp": rfc3339_millis(context.stacks.store.clock.millis()),
    })))
}

/// No template declares these tags. In a map they are ignored anyway, like all extra members.
fn without_system_tags(mut actual: Value) -> Value {
    if let Some(Value::Array(tags)) = actual.get_mut("Tags") {
        tags.retain(|tag| !text(&tag["Key"]).starts_with(system_tags::PREFIX));
    }
    actual
}

/// A value as text. Where the template has a secret, the actual value is masked too.
fn shown(value: &Value, secrets: &Secrets) -> String {
    let value = secrets.replace(value, MASK);
    scalar(&value).unwrap_or_else(|| value.to_string())
}

/// Notes a `PropertyDifference` for each path at which values differ. Members that only the actual
/// one has are defaults, the order of lists means nothing, and services leave out what is empty or
/// false.
fn compare(
    path: &str,
    expected: &Value,
    actual: &Value,
    secrets: &Secrets,
    found: &mut Vec<Value>,
) {
    match expected {
        _ if work::spend(path.len()).is_err() => {}
        Value::Object(all) if *secrets != Secrets::Whole(true) => {
            all.iter().for_each(|(name, member)| {
                compare(&format!("{path}/{name}"), member, &actual[name], secrets.of(name), found)
            })
        }
        _ if agrees(expected, actual) => {}
        _ => found.push(json!({
            "PropertyPath": path,
            "ExpectedValue": shown(expected, secrets),
            "ActualValue": shown(actual, secrets),
            "DifferenceType": if actual.is_null() { "REMOVE" } else { "NOT_EQUAL" },
        })),
    }
}

fn agrees(expected: &Value, actual: &Value) -> bool {
    match (expected, actual) {
        // Comparing lists is quadratic. The caller checks the budget before it uses the result.
        _ if work::spend(8 + text(expected).len() / 8).is_err() || expected == actual => true,
        (Value::Object(all), _) => all.iter().all(|(name, member)| agrees(member, &actual[name])),
        (Value::Array(all), Value::Array(others)) => {
            all.len() == others.len()
                && all.iter().all(|item| others.iter().any(|other| agrees(item, other)))
        }
        (Value::Array(all), _) => all.is_empty() && actual.is_null(),
        (Value::Number(number), Value::Number(other)) => number.as_f64() == other.as_f64(),
        (Value::String(_), Value::Null) => text(expected).is_empty(),
        (Value::Bool(false), Value::Null) => true,
        _ => scalar(expected) == scalar(actual),
    }
}
