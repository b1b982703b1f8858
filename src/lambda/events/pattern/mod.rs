//! Event patterns in the syntax of EventBridge, which Lambda's filters use too.

mod condition;
#[cfg(test)]
mod tests;

use serde_json::{Map, Value};

use condition::Condition;

/// A parsed pattern. An event matches if it satisfies all clauses.
#[derive(Debug)]
pub struct Pattern(Vec<Clause>);

#[derive(Debug)]
enum Clause {
    /// A member whose value must satisfy one of the conditions.
    Leaf(String, Vec<Condition>),
    /// A member that must match a pattern of its own.
    Nested(String, Pattern),
    /// `$or`.
    Any(Vec<Pattern>),
}

impl Pattern {
    /// Parses a pattern, or explains why it is invalid. The JSON parser limits the nesting.
    pub fn parse(text: &str) -> Result<Self, String> {
        match serde_json::from_str(text) {
            Ok(Value::Object(members)) => Self::of(&members),
            Ok(_) => Err("expected a JSON object".to_owned()),
            Err(error) => Err(format!("invalid JSON: {error}")),
        }
    }

    fn of(members: &Map<String, Value>) -> Result<Self, String> {
        members
            .iter()
            .map(|(name, value)| Clause::parse(name, value))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Whether an event matches.
    pub fn matches(&self, event: &Value) -> bool {
        match event {
            // All clauses must hold for the same item.
            Value::Array(items) if !items.is_empty() => items.iter().any(|it| self.matches(it)),
            _ => self.0.iter().all(|clause| clause.matches(event)),
        }
    }

    /// Whether the pattern expects the member with this name to be a JSON object.
    pub(crate) fn expects_object(&self, member: &str) -> bool {
        self.0.iter().any(|clause| matches!(clause, Clause::Nested(name, _) if name == member))
    }
}

impl Clause {
    fn parse(name: &str, value: &Value) -> Result<Self, String> {
        let within = |reason: String| format!("{name}: {reason}");
        match value {
            Value::Array(items) if name == "$or" && items.iter().all(Value::is_object) => {
                if items.len() < 2 {
                    return Err(within("expected at least two patterns".to_owned()));
                }
                let patterns = items.iter().filter_map(Value::as_object).map(Pattern::of);
                patterns.collect::<Result<_, _>>().map(Self::Any).map_err(within)
            }
            Value::Array(items) if !items.is_empty() => {
                let conditions = items.iter().map(Condition::parse).collect::<Result<_, _>>();
                Ok(Self::Leaf(name.to_owned(), conditions.map_err(within)?))
            }
            Value::Object(members) if !members.is_empty() => {
                Ok(Self::Nested(name.to_owned(), Pattern::of(members).map_err(within)?))
            }
            _ => Err(within("expected an object or an array that is not empty".to_owned())),
        }
    }

    fn matches(&self, object: &Value) -> bool {
        match self {
            Self::Leaf(name, conditions) => {
                let mut values = Vec::new();
                members(object, name).into_iter().for_each(|it| leaves(it, &mut values));
                conditions.iter().any(|condition| condition.holds(&values))
            }
            Self::Nested(name, pattern) => match &members(object, name)[..] {
                [] => pattern.matches(&Value::Null),
                found => found.iter().any(|value| pattern.matches(value)),
            },
            Self::Any(patterns) => patterns.iter().any(|pattern| pattern.matches(object)),
        }
    }
}

/// The values that a name selects. Dots in the name may stand for nesting.
fn members<'a>(value: &'a Value, name: &str) -> Vec<&'a Value> {
    match (value, value.get(name), name.split_once('.')) {
        (Value::Array(items), ..) => items.iter().flat_map(|item| members(item, name)).collect(),
        (_, Some(found), _) => vec![found],
        (_, None, Some((first, rest))) => {
            value.get(first).map_or_else(Vec::new, |it| members(it, rest))
        }
        (_, None, None) => Vec::new(),
    }
}

/// Collects the scalars of a value. An object has none, so it does not count as existing.
fn leaves<'a>(value: &'a Value, found: &mut Vec<&'a Value>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| leaves(item, found)),
        Value::Object(_) => {}
        scalar => found.push(scalar),
    }
}
