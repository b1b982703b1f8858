//! The comparison operators of event patterns.

use std::cmp::Ordering::{self, Equal, Greater, Less};
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

const IGNORE_CASE: &str = "equals-ignore-case";

/// One item of a pattern's array.
#[derive(Debug)]
pub(super) enum Condition {
    Equals(Value),
    Exists(bool),
    /// The parts of a string between wildcards, and whether case is ignored.
    Glob(Vec<String>, bool),
    /// Bounds, each with the results of the comparison that satisfy it.
    Numeric(Vec<(&'static [Ordering], f64)>),
    Network(IpNet),
    AnythingBut(Vec<Condition>),
}

impl Condition {
    pub(super) fn parse(value: &Value) -> Result<Self, String> {
        let (operator, operand) = match value {
            Value::Array(_) => return Err("arrays must not be nested".to_owned()),
            Value::Object(_) => only_member(value).ok_or("expected exactly one operator")?,
            scalar => return Ok(Self::Equals(scalar.clone())),
        };
        let condition = match operator {
            "exists" => operand.as_bool().map(Self::Exists),
            "numeric" => operand.as_array().and_then(|items| numeric(items)),
            "cidr" => operand.as_str().and_then(|it| it.parse().ok()).map(Self::Network),
            "anything-but" => exclusions(operand).map(Self::AnythingBut),
            "prefix" | "suffix" | "wildcard" | IGNORE_CASE => glob(operator, operand),
            _ => return Err(format!("unknown operator {operator}")),
        };
        condition.ok_or_else(|| format!("invalid operand {operand} of {operator}"))
    }

    /// Whether the condition holds for a member with these values.
    pub(super) fn holds(&self, values: &[&Value]) -> bool {
        match self {
            Self::Exists(expected) => values.is_empty() != *expected,
            _ => values.iter().any(|value| self.accepts(value)),
        }
    }

    fn accepts(&self, value: &Value) -> bool {
        match (self, value) {
            (Self::Equals(Value::Number(own)), Value::Number(other)) => {
                own == other || (own.is_f64() || other.is_f64()) && own.as_f64() == other.as_f64()
            }
            (Self::Equals(own), _) => own == value,
            (Self::Glob(parts, false), Value::String(text)) => fits(parts, text),
            (Self::Glob(parts, true), Value::String(text)) => fits(parts, &text.to_lowercase()),
            (Self::Numeric(bounds), Value::Number(number)) => {
                bounds.iter().all(|(allowed, bound)| {
                    let order = number.as_f64().and_then(|number| number.partial_cmp(bound));
                    order.is_some_and(|order| allowed.contains(&order))
                })
            }
            (Self::Network(network), Value::String(text)) => {
                text.parse::<IpAddr>().is_ok_and(|address| network.contains(&address))
            }
            (Self::AnythingBut(excluded), _) => !excluded.iter().any(|it| it.accepts(value)),
            _ => false,
        }
    }
}

fn only_member(value: &Value) -> Option<(&str, &Value)> {
    let members = value.as_object().filter(|members| members.len() == 1)?;
    members.iter().next().map(|(name, value)| (name.as_str(), value))
}

/// One comparison, or a lower bound followed by a greater upper bound.
fn numeric(items: &[Value]) -> Option<Condition> {
    let bound = |pair: &[Value]| {
        let allowed: &'static [Ordering] = match pair[0].as_str()? {
            "=" => &[Equal],
            "<" => &[Less],
            "<=" => &[Less, Equal],
            ">" => &[Greater],
            ">=" => &[Greater, Equal],
            _ => return None,
        };
        Some((allowed, pair.get(1)?.as_f64()?))
    };
    let bounds: Vec<_> = items.chunks(2).map(bound).collect::<Option<_>>()?;
    let is_valid = match bounds[..] {
        [_] => true,
        [(first, low), (second, high)] => first[0] == Greater && second[0] == Less && low < high,
        _ => false,
    };
    is_valid.then_some(Condition::Numeric(bounds))
}

/// The operand of `anything-but`: values, or a string operator with one or more strings.
fn exclusions(operand: &Value) -> Option<Vec<Condition>> {
    let (operator, operand) = only_member(operand).map_or((None, operand), |(a, b)| (Some(a), b));
    let items = operand.as_array().map_or(std::slice::from_ref(operand), Vec::as_slice);
    let condition = |item: &Value| match (operator, item) {
        (_, Value::Array(_) | Value::Object(_)) => None,
        (Some(operator), _) => glob(operator, item),
        (None, _) => Some(Condition::Equals(item.clone())),
    };
    items.iter().map(condition).collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
}

/// An operator on strings.
fn glob(operator: &str, operand: &Value) -> Option<Condition> {
    let (text, ignores_case) = match (operator, only_member(operand)) {
        ("prefix" | "suffix", Some((IGNORE_CASE, text))) => (text.as_str()?, true),
        _ => (operand.as_str()?, operator == IGNORE_CASE),
    };
    let text = if ignores_case { text.to_lowercase() } else { text.to_owned() };
    let parts = match operator {
        IGNORE_CASE => vec![text],
        "prefix" => vec![text, String::new()],
        "suffix" => vec![String::new(), text],
        "wildcard" => split_at_wildcards(&text)?,
        _ => return None,
    };
    Some(Condition::Glob(parts, ignores_case))
}

/// Returns `None` for consecutive wildcards and unknown escapes.
fn split_at_wildcards(text: &str) -> Option<Vec<String>> {
    let (mut parts, mut part, mut characters) = (Vec::new(), String::new(), text.chars());
    while let Some(character) = characters.next() {
        match character {
            '*' if part.is_empty() && !parts.is_empty() => return None,
            '*' => parts.push(std::mem::take(&mut part)),
            '\\' => part.push(characters.next().filter(|it| matches!(it, '*' | '\\'))?),
            other => part.push(other),
        }
    }
    parts.push(part);
    Some(parts)
}

/// Whether a string consists of these parts with anything between them. Takes linear time.
fn fits(parts: &[String], text: &str) -> bool {
    let [first, middle @ .., last] = parts else { return parts == [text] };
    let inner = text.strip_prefix(first.as_str()).and_then(|it| it.strip_suffix(last.as_str()));
    let rest = inner.and_then(|inner| {
        middle.iter().try_fold(inner, |rest, part| Some(rest.split_once(part.as_str())?.1))
    });
    rest.is_some()
}
