//! Turning properties into the members of calls, and back.

use serde_json::{Value, json};

use crate::handler::{Declared, Step};
use crate::template::{members, scalar};
use turnpike_control::wire::Error;

pub(super) use turnpike_model::json::written;

/// Those of these members, separated by blanks, that are set.
pub(super) fn pick(all: &Value, names: &str) -> Value {
    names.split_whitespace().filter_map(|name| Some((name, all.get(name)?.clone()))).collect()
}

/// All of these members, with null for those that are not set.
pub(super) fn shown(all: &Value, names: &str) -> Value {
    names.split_whitespace().map(|name| (name, all[name].clone())).collect()
}

/// The members of both objects. Those of the second win.
pub(super) fn merged(mut first: Value, second: &Value) -> Value {
    members(second).for_each(|(name, value)| first[name] = value.clone());
    first
}

/// The members that `defaults` has, with the values of the properties that are set.
pub(super) fn or_defaults(properties: &Value, defaults: &Value) -> Value {
    members(defaults)
        .map(|(name, default)| (name, properties.get(name).unwrap_or(default).clone()))
        .collect()
}

/// What was [`written`], in the form that the `declared` value has.
pub(super) fn parsed(text: &str, declared: &Value) -> Value {
    serde_json::from_str(text).ok().filter(|_| !declared.is_string()).unwrap_or_else(|| text.into())
}

/// The name in a property, or else a generated one of at most `limit` characters.
pub(super) fn name(step: &Step<'_>, property: &str, limit: usize) -> String {
    scalar(&step.properties[property]).unwrap_or_else(|| step.generated_name(limit))
}

/// The same for a queue or a topic, whose name tells whether it is first in, first out.
pub(super) fn fifo_name(step: &Step<'_>, kind: &str, limit: usize) -> String {
    let end = if step.properties[format!("Fifo{kind}")] == true { ".fifo" } else { "" };
    scalar(&step.properties[format!("{kind}Name")])
        .unwrap_or_else(|| step.generated_name(limit - end.len()) + end)
}

/// The attributes of a queue or a topic that differ, as texts. Those that are gone get their defaults.
pub(super) fn changed_attributes(old: &Value, new: &Value, defaults: &[(&str, &str)]) -> Value {
    let changed = defaults.iter().filter(|(name, _)| old[name] != new[name]);
    changed
        .map(|&(name, default)| (name, new.get(name).map_or_else(|| default.to_owned(), written)))
        .collect()
}

/// Makes the settings of a queue or a topic available to `Fn::GetAtt`, as AWS does for these types.
pub(super) fn repeat_as_attributes(step: &Step<'_>, fifo: &str, defaults: &[(&str, &str)]) {
    for &(name, default) in defaults.iter().chain(&[(fifo, "false")]) {
        step.set(name, step.properties.get(name).map_or_else(|| default.to_owned(), written));
    }
}

/// The properties that the `Attributes` of an answer stand for.
pub(super) fn from_attributes(step: &Step<'_>, found: &Value, defaults: &[(&str, &str)]) -> Value {
    let value = |name: &str, default| {
        parsed(found["Attributes"][name].as_str().unwrap_or(default), &step.properties[name])
    };
    defaults.iter().map(|&(name, default)| (name, value(name, default))).collect()
}

/// The input by which most services add a tag.
pub(super) fn tag(key: &str, value: &str) -> Value {
    json!({"Tags": [{"Key": key, "Value": value}]})
}

/// Sets these attributes to the members of the same names.
pub(super) fn set_attributes(step: &Step<'_>, found: &Value, names: &str) {
    members(&pick(found, names)).for_each(|(name, value)| step.set(name, value.clone()));
}

/// Refuses properties that can't have their effect, unless they are empty or off. Each is written
/// `Name`, `Name/Member`, or `Name=value` if that one value is taken.
pub(super) fn refuse(declared: &Declared<'_>, unsupported: &str) -> Result<(), Error> {
    let Some((name, taken)) = in_use(declared, unsupported).into_iter().next() else {
        return Ok(());
    };
    let but = if taken.is_empty() { String::new() } else { format!(" other than {taken}") };
    Err(refusal(declared, &format!("Turnpike does not support {name}{but}")))
}

/// The warning about properties that have no effect, written as for [`refuse`]. Use it only for
/// properties that neither protect anything nor change a response.
pub(super) fn ignored(declared: &Declared<'_>, properties: &str, why: &str) -> Vec<String> {
    let names: Vec<_> = in_use(declared, properties).into_iter().map(|(name, _)| name).collect();
    let warning = || format!("Turnpike ignores {}: {why}.", names.join(", "));
    (!names.is_empty()).then(warning).into_iter().collect()
}

/// The names of the properties that match these rules, each with the one value that is accepted.
fn in_use<'a>(declared: &Declared<'_>, rules: &'a str) -> Vec<(String, &'a str)> {
    let rules = rules.split_whitespace().map(|rule| rule.split_once('=').unwrap_or((rule, "")));
    let is_set = |(path, taken): &(&str, &str)| {
        let value = declared.properties.pointer(&format!("/{path}"));
        value.is_some_and(|value| !is_off(value) && value != *taken)
    };
    rules.filter(is_set).map(|(path, taken)| (path.replace('/', "."), taken)).collect()
}

fn is_off(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.is_empty(),
        Value::Object(all) => all.values().all(is_off),
        other => other == false || other == "false" || other == "",
    }
}

/// The error for a resource that this cluster can't make.
pub(super) fn refusal(declared: &Declared<'_>, why: &str) -> Error {
    Error::validation(format!(
        "Resource {} of type {} cannot be created: {why}.",
        declared.name, declared.kind
    ))
}

/// The error for a name that is taken.
pub(super) fn exists_already(step: &Step<'_>, name: &str) -> Error {
    Error::conflict(format!(
        "Resource of type '{}' with identifier '{name}' already exists.",
        step.kind
    ))
}

/// Fails if a resource with this name existed when the step was first run.
pub(super) async fn require_new(
    step: &Step<'_>,
    name: &str,
    exists: impl AsyncFnOnce() -> Result<bool, Error>,
) -> Result<(), Error> {
    let existed = step.remember("existed", async || exists().await.map(Value::from)).await?;
    if existed == true { Err(exists_already(step, name)) } else { Ok(()) }
}

/// The item of a list that has this value as a member, or the error that there is no such thing.
pub(super) fn item_with(list: &Value, member: &str, value: &str) -> Result<Value, Error> {
    let found = list.as_array().into_iter().flatten().find(|item| item[member] == value);
    found.cloned().ok_or_else(|| Error::not_found(format!("{value} does not exist.")))
}
