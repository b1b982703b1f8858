//! Random policies and requests are judged as an evaluator judges them that follows the reference
//! word by word, and slowly.

use proptest::prelude::*;
use serde_json::{Value, json};

use crate::policy::{AccessRequest, Decision, Policy};

/// Condition keys with their values.
const KEYS: &[(&str, &[&str])] = &[("one", &["a"]), ("two", &["a", "b"]), ("none", &[])];

fn texts(pattern: &'static str) -> impl Strategy<Value = Vec<String>> {
    prop::collection::vec(pattern, 0..3)
}

fn condition() -> impl Strategy<Value = Value> {
    let name =
        prop_oneof!["StringEquals", "StringNotEquals", "StringLike", "StringNotLike", "Null"];
    let quantifier = prop_oneof!["", "", "ForAllValues:", "ForAnyValue:"];
    let suffix = prop_oneof!["", "", "IfExists"];
    let key = prop_oneof!["One", "two", "none"];
    let values = prop_oneof![texts("[ab*?]{0,2}"), texts("true|false")];
    (quantifier, name, suffix, key, values).prop_map(|(quantifier, name, suffix, key, values)| {
        let operator = match name.as_str() {
            "Null" => name,
            _ => format!("{quantifier}{name}{suffix}"),
        };
        json!({operator: {key: values}})
    })
}

fn statement() -> impl Strategy<Value = Value> {
    let actions = prop_oneof!["Action", "Action", "NotAction"];
    let resources = prop_oneof!["Resource", "Resource", "NotResource"];
    let effect = prop_oneof!["Allow", "Allow", "Deny"];
    let patterns = "[ab:*?]{0,6}|\\*";
    let condition = prop::option::of(condition());
    (effect, actions, texts("[abAB*?]{0,3}|\\*"), resources, texts(patterns), condition).prop_map(
        |(effect, actions, action, resources, resource, condition)| {
            let condition = condition.unwrap_or_else(|| json!({}));
            json!({"Effect": effect, actions: action, resources: resource, "Condition": condition})
        },
    )
}

fn matches(pattern: &[char], text: &[char]) -> bool {
    match (pattern, text) {
        ([], []) => true,
        (['*', rest @ ..], _) => (0..=text.len()).any(|taken| matches(rest, &text[taken..])),
        (['?', rest @ ..], [_, text @ ..]) => matches(rest, text),
        ([letter, rest @ ..], [same, text @ ..]) => letter == same && matches(rest, text),
        _ => false,
    }
}

fn like(pattern: &str, text: &str) -> bool {
    let letters = |text: &str| text.chars().collect::<Vec<_>>();
    matches(&letters(pattern), &letters(text))
}

fn is_resource(pattern: &str, arn: &str) -> bool {
    let mut parts = arn.splitn(6, ':');
    pattern.splitn(6, ':').all(|pattern| like(pattern, parts.next().unwrap_or_default()))
}

/// Whether one of two alternative lists is about a text.
fn concerns(statement: &Value, element: &str, is: impl Fn(&str) -> bool) -> bool {
    let any =
        |list: &Value| list.as_array().into_iter().flatten().filter_map(Value::as_str).any(&is);
    match statement.get(element) {
        Some(list) => any(list),
        None => !any(&statement[format!("Not{element}")]),
    }
}

fn holds(operator: &str, key: &str, expected: &Value) -> bool {
    let given = KEYS.iter().find(|(known, _)| known.eq_ignore_ascii_case(key));
    let given = given.map_or(&[][..], |(_, values)| values);
    let mut expected = expected.as_array().into_iter().flatten().filter_map(Value::as_str);
    if operator == "Null" {
        return expected.any(|value| value == "true") == given.is_empty();
    }
    let is_negated = operator.contains("Not");
    let passes = |value: &&str| {
        let is = |expected: &str| match operator.contains("Like") {
            true => like(expected, value),
            false => expected == *value,
        };
        expected.clone().any(is) != is_negated
    };
    match operator.split_once(':') {
        Some(("ForAllValues", _)) => given.iter().all(passes),
        Some(_) => given.iter().any(passes),
        None if given.is_empty() => is_negated || operator.ends_with("IfExists"),
        None if is_negated => given.iter().all(passes),
        None => given.iter().any(passes),
    }
}

fn judge(statements: &[Value], action: &str, resource: &str) -> Decision {
    let applies = |statement: &&Value| {
        let conditions = statement["Condition"].as_object().into_iter().flatten();
        concerns(statement, "Action", |it| like(&it.to_lowercase(), &action.to_lowercase()))
            && concerns(statement, "Resource", |pattern| is_resource(pattern, resource))
            && conditions.into_iter().all(|(operator, keys)| {
                let keys = keys.as_object().into_iter().flatten();
                keys.into_iter().all(|(key, values)| holds(operator, key, values))
            })
    };
    let applying: Vec<&Value> = statements.iter().filter(applies).collect();
    match applying.iter().any(|statement| statement["Effect"] == "Deny") {
        true => Decision::ExplicitDeny,
        false if applying.is_empty() => Decision::ImplicitDeny,
        false => Decision::Allowed,
    }
}

fn context(key: &str) -> Vec<String> {
    let found = KEYS.iter().find(|(known, _)| *known == key);
    found.into_iter().flat_map(|(_, values)| *values).map(|value| (*value).to_owned()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn policies_are_evaluated_as_the_reference_says(
        statements in prop::collection::vec(statement(), 0..4),
        action in "[abAB]{0,3}",
        resource in "[ab:]{0,8}",
    ) {
        let policy = Policy::parse(&json!({"Version": "2012-10-17", "Statement": statements}));
        let request = AccessRequest { action: &action, resource: &resource, also_in: None, context: &context };
        let found = policy.expect("a policy").decide(&request);
        prop_assert_eq!(found, judge(&statements, &action, &resource));
    }
}
