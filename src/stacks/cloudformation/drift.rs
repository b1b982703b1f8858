//! Drift: where a resource differs from the properties that its template has set, and from those
//! that its attribute `ExactProperties` names.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::handler::{Context, Step};
use crate::resource_type;
use crate::resources::tags;
use crate::stack::{Instance, Resource};
use crate::template::structure::EXACT;
use crate::template::{MASK, Secrets, items, members, scalar, text};
use turnpike_control::system_tags;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::json::children;
use turnpike_model::tags::Tag;
use turnpike_model::work;
use turnpike_observe::clock::rfc3339_millis;

/// A resource's properties beside those of its template.
struct Comparison {
    expected: Value,
    /// `None` if the resource has been deleted.
    actual: Option<Value>,
    secrets: Secrets,
    /// The `PropertyDifference`s.
    differences: Vec<Value>,
}

/// A resource's `StackResourceDrift`. Returns `None` if the resource's type is not checked.
pub(crate) async fn drift(
    context: &Context<'_>,
    resource: &Resource,
) -> Result<Option<Value>, Error> {
    let Some(found) = Comparison::of(context, resource).await? else { return Ok(None) };
    let Comparison { expected, actual, secrets, differences, .. } = found;
    let status = match &actual {
        None => "DELETED",
        Some(_) if differences.is_empty() => "IN_SYNC",
        Some(_) => "MODIFIED",
    };
    Ok(Some(json!({
        "StackId": context.stack.arn,
        "LogicalResourceId": resource.name,
        "PhysicalResourceId": resource.current.as_ref().map(|current| &current.id),
        "ResourceType": resource.kind,
        "ExpectedProperties": shown(&expected, &secrets),
        "ActualProperties": actual.as_ref().map(|actual| shown(actual, &secrets)),
        "PropertyDifferences": differences,
        "StackResourceDriftStatus": status,
        "Timestamp": rfc3339_millis(context.stacks.store.clock.millis()),
    })))
}

impl Comparison {
    async fn of(context: &Context<'_>, resource: &Resource) -> Result<Option<Self>, Error> {
        let Some(current) = &resource.current else { return Ok(None) };
        let step = Step::new(context, resource, current.clone());
        // The names of properties are never secret.
        let declared = members(&current.properties).map(|(name, _)| name);
        let each = declared.map(|name| (name.clone(), current.secrets.of(name).clone()));
        let secrets = Secrets::Members(each.filter(|(_, secrets)| secrets.any()).collect());
        let read = if_found((resource_type(&resource.kind)?.read)(&step).await);
        let read = secrets.withhold(&format!("Reading resource {}", resource.name), read)?;
        let mut this = Self { expected: json!({}), actual: None, secrets, differences: Vec::new() };
        match read {
            Some(None) => return Ok(None),
            Some(Some(actual)) => this.add_properties(current, actual),
            None => {}
        }
        work::check()?;
        Ok(Some(this))
    }

    fn add_properties(&mut self, current: &Instance, mut found: Value) {
        let exact: BTreeSet<_> = items(&current.policies[EXACT]).iter().map(text).collect();
        let declared_tags = tags::of(&current.properties);
        // Even exact tags may have other people's labels.
        let is_setting = |key: &str| Tag::named(key).is_some();
        let is_meant = |key: &str| match exact.contains("Tags") {
            true => declared_tags.contains_key(key) || is_setting(key),
            false => !key.starts_with(system_tags::PREFIX),
        };
        match found.get_mut("Tags") {
            Some(Value::Array(all)) => all.retain(|tag| is_meant(text(&tag["Key"]))),
            Some(Value::Object(all)) if exact.contains("Tags") => {
                all.retain(|key, _| is_meant(key))
            }
            _ => {}
        }
        let declared = members(&current.properties).map(|(name, _)| name.as_str());
        let undeclared = exact.iter().copied().filter(|it| current.properties.get(it).is_none());
        let mut compared = json!({});
        for name in declared.chain(undeclared) {
            let Some(actual) = found.get(name) else { continue };
            let (expected, secrets) = (&current.properties[name], self.secrets.of(name));
            let path = format!("/{name}");
            if !expected.is_null() {
                compare(&path, expected, actual, secrets, &mut self.differences);
                self.expected[name] = expected.clone();
            }
            if exact.contains(name) && !secrets.any() {
                find_additions(&path, expected, actual, &mut self.differences);
            }
            compared[name] = actual.clone();
        }
        self.actual = Some(compared);
    }
}

/// Notes a `PropertyDifference` for each value that only the actual resource has.
fn find_additions(path: &str, expected: &Value, actual: &Value, found: &mut Vec<Value>) {
    match (expected, actual) {
        _ if work::spend(path.len()).is_err() => {}
        (Value::Null, _) if is_blank(actual) => {}
        (Value::Null, _) => found.push(json!({
            "PropertyPath": path,
            "ExpectedValue": "null",
            "ActualValue": shown(actual, &Secrets::NONE),
            "DifferenceType": "ADD",
        })),
        (Value::Object(_), Value::Object(all)) => all.iter().for_each(|(name, member)| {
            find_additions(&format!("{path}/{name}"), &expected[name], member, found)
        }),
        (Value::Array(declared), Value::Array(all)) => {
            for (index, item) in all.iter().enumerate() {
                // An item without a counterpart is already a difference of the list.
                if let Some(own) = declared.iter().find(|own| agrees(own, item)) {
                    find_additions(&format!("{path}/{index}"), own, item, found);
                }
            }
        }
        _ => {}
    }
}

/// Whether a value is what a service shows for a property that is not set.
fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) | Value::Number(_) => false,
        Value::String(text) => text.is_empty(),
        Value::Array(_) | Value::Object(_) => children(value).all(is_blank),
    }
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
