//! Patterns for messages in JSON: `{ $.status >= 500 && $.path = "/pets*" }`.

use serde_json::Value;

use super::condition::{Condition, OPERATORS, Test};
use super::scanner::{InvalidPattern, Scanner};

/// The way from a document to some of its values.
pub(super) type Selector = Vec<Step>;

/// A step from an object or an array to what is in it.
pub(super) enum Step {
    Member(String),
    Index(usize),
    Each,
}

/// Reads a selector such as `$.users[0].*` or `$.['a.b']`.
pub(super) fn selector(scanner: &mut Scanner<'_>) -> Result<Selector, InvalidPattern> {
    scanner.require("$")?;
    let mut steps = Vec::new();
    loop {
        if scanner.eat("[") || scanner.eat(".[") {
            steps.push(subscript(scanner)?);
            scanner.require("]")?;
        } else if scanner.eat(".*") {
            steps.push(Step::Each);
        } else if scanner.eat(".") {
            steps.push(Step::Member(scanner.word("a name", &format!(".{OPERATORS}"))?.to_owned()));
        } else if steps.is_empty() {
            return Err(scanner.expected("a property"));
        } else {
            return Ok(steps);
        }
    }
}

fn subscript(scanner: &mut Scanner<'_>) -> Result<Step, InvalidPattern> {
    if let Some(name) = scanner.quoted('\'')? {
        return Ok(Step::Member(name));
    }
    let error = scanner.expected("an index");
    match scanner.word("an index", "")? {
        "*" => Ok(Step::Each),
        index => index.parse().map(Step::Index).map_err(|_| error),
    }
}

/// Whether a message is a document for which the condition holds. Text may stand before an object,
/// as the runtimes of functions put it there.
pub(super) fn matches(condition: &Condition<Selector>, message: &str) -> bool {
    let read = |text: &str| serde_json::from_str::<Value>(text).ok();
    let document = read(message).or_else(|| read(&message[message.find('{')?..]));
    let Some(document) = document.filter(|it| it.is_object() || it.is_array()) else {
        return false;
    };
    condition.holds(&|selector, test| match test {
        Test::NotExists => !any(&document, selector, &|_| true),
        _ => any(&document, selector, &|value| passes(value, test)),
    })
}

/// Whether one of the selected values is wanted. The JSON reader has limited the depth.
fn any(value: &Value, steps: &[Step], is_wanted: &dyn Fn(&Value) -> bool) -> bool {
    let Some((step, rest)) = steps.split_first() else { return is_wanted(value) };
    let below = |value| any(value, rest, is_wanted);
    match (step, value) {
        (Step::Member(name), _) => value.get(name).is_some_and(below),
        (Step::Index(index), _) => value.get(index).is_some_and(below),
        (Step::Each, Value::Array(items)) => items.iter().any(below),
        (Step::Each, Value::Object(members)) => members.values().any(below),
        (Step::Each, _) => false,
    }
}

fn passes(value: &Value, test: &Test) -> bool {
    match (value, test) {
        (_, Test::Is(wanted)) => *value == Value::from(*wanted),
        (Value::String(text), _) => test.passes(text),
        (Value::Number(_) | Value::Bool(_), _) => test.passes(&value.to_string()),
        _ => false,
    }
}
