//! Checks the names and types of a policy's elements. Errors name the element.

use serde_json::{Map, Value};

use super::condition;

/// Elements of a document.
const ELEMENTS: &[&str] = &["Version", "Id", "Statement"];
/// Elements of a statement.
const STATEMENT: &[&str] = &[
    "Sid",
    "Effect",
    "Principal",
    "NotPrincipal",
    "Action",
    "NotAction",
    "Resource",
    "NotResource",
    "Condition",
];

type Members = Map<String, Value>;

/// The statements of a document whose elements are known and have values of the right types.
pub(super) fn statements(document: &Value) -> Result<Vec<&Members>, String> {
    let members = object("the policy", document)?;
    check_names(members, ELEMENTS)?;
    let is_version = |it: &Value| *it == "2012-10-17" || *it == "2008-10-17";
    check(members, "Version", "\"2012-10-17\" or \"2008-10-17\"", is_version)?;
    check(members, "Id", "a string", Value::is_string)?;
    let statements = members.get("Statement").map(listed).unwrap_or_default();
    if statements.is_empty() {
        return Err("Statement is missing or empty".to_owned());
    }
    let checked = statements.iter().zip(1..).map(|(statement, number)| {
        let members = object(&format!("statement {number}"), statement)?;
        check_statement(members).map_err(|why| format!("statement {number}: {why}"))?;
        Ok(members)
    });
    checked.collect()
}

fn check_statement(statement: &Members) -> Result<(), String> {
    check_names(statement, STATEMENT)?;
    if !statement.contains_key("Effect") {
        return Err("Effect is missing".to_owned());
    }
    check(statement, "Effect", "\"Allow\" or \"Deny\"", |effect| {
        let effect = effect.as_str().unwrap_or_default();
        ["Allow", "Deny"].iter().any(|known| known.eq_ignore_ascii_case(effect))
    })?;
    for name in ["Action", "Resource", "Principal"] {
        if statement.contains_key(name) && statement.contains_key(&format!("Not{name}")) {
            return Err(format!("{name} and Not{name} cannot be used together"));
        }
    }
    for name in ["Action", "NotAction", "Resource", "NotResource"] {
        let values = statement.get(name).map(listed).unwrap_or_default();
        if let Some(value) = values.iter().find(|value| !value.is_string()) {
            return Err(mismatch(name, "a string or a list of strings", value));
        }
    }
    check(statement, "Sid", "a string", Value::is_string)?;
    statement.get("Condition").map_or(Ok(()), check_condition)
}

/// Operators must be known, unless they are empty. Values must be strings, numbers or booleans.
fn check_condition(condition: &Value) -> Result<(), String> {
    let is_wrong = |it: &&Value| matches!(it, Value::Null | Value::Array(_) | Value::Object(_));
    for (operator, keys) in object("Condition", condition)? {
        for (key, values) in object(&format!("Condition.{operator:.60}"), keys)? {
            if !condition::is_operator(operator) {
                return Err(format!("unknown condition operator \"{operator:.60}\""));
            }
            if let Some(value) = listed(values).iter().find(is_wrong) {
                let name = format!("Condition.{operator}.{key:.60}");
                return Err(mismatch(&name, "a string, a number or a boolean", value));
            }
        }
    }
    Ok(())
}

fn check_names(members: &Members, known: &[&str]) -> Result<(), String> {
    let Some(name) = members.keys().find(|name| !known.contains(&name.as_str())) else {
        return Ok(());
    };
    Err(format!("unknown element \"{name:.60}\"; expected one of {}", known.join(", ")))
}

/// Checks an element if it is present.
fn check(
    members: &Members,
    name: &str,
    expected: &str,
    is_valid: impl Fn(&Value) -> bool,
) -> Result<(), String> {
    let wrong = members.get(name).filter(|value| !is_valid(value));
    wrong.map_or(Ok(()), |value| Err(mismatch(name, expected, value)))
}

fn object<'a>(name: &str, value: &'a Value) -> Result<&'a Members, String> {
    value.as_object().ok_or_else(|| mismatch(name, "an object", value))
}

/// The values of an element that has either one value or a list.
pub(super) fn listed(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Describes an element with a wrong value.
pub(super) fn mismatch(name: &str, expected: &str, found: &Value) -> String {
    format!("{name} must be {expected}, not {:.60}", found.to_string())
}
