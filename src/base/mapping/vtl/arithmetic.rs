//! Arithmetic and comparison of two values, as in Velocity on Java's numbers.

use std::cmp::Ordering;

use super::syntax::Binary;
use super::value::Value;

/// Maximum number of bytes of their text by which lists and maps are compared.
const MAX_COMPARED: usize = 64 * 1024;

/// Adds numbers, and concatenates if either operand is a string.
pub(super) fn add(left: &Value, right: &Value) -> Value {
    match (left, right) {
        (Value::Text(_), _) | (_, Value::Text(_)) => {
            let mut text = String::from(&*left.text());
            right.write(&mut text);
            text.into()
        }
        _ => compute(Binary::Add, left, right),
    }
}

/// Computes with two numbers; other operands and division by zero yield null.
pub(super) fn compute(operator: Binary, left: &Value, right: &Value) -> Value {
    match (left, right) {
        (Value::Int(left), Value::Int(right)) => whole(operator, *left, *right),
        _ => match (number(left), number(right)) {
            (Some(left), Some(right)) => floating(operator, left, right),
            _ => Value::Null,
        },
    }
}

/// Integers stay integers and divide as Java's do; a result that exceeds 64 bits becomes a
/// floating-point number.
fn whole(operator: Binary, left: i64, right: i64) -> Value {
    let exact = match operator {
        Binary::Add => left.checked_add(right),
        Binary::Subtract => left.checked_sub(right),
        Binary::Multiply => left.checked_mul(right),
        Binary::Divide if right == 0 => return Value::Null,
        Binary::Divide => left.checked_div(right),
        Binary::Remainder if right == 0 => return Value::Null,
        Binary::Remainder => Some(left.checked_rem(right).unwrap_or(0)),
        _ => return Value::Null,
    };
    exact.map_or_else(|| floating(operator, left as f64, right as f64), Value::Int)
}

fn floating(operator: Binary, left: f64, right: f64) -> Value {
    match operator {
        Binary::Add => Value::Double(left + right),
        Binary::Subtract => Value::Double(left - right),
        Binary::Multiply => Value::Double(left * right),
        Binary::Divide | Binary::Remainder if right == 0.0 => Value::Null,
        Binary::Divide => Value::Double(left / right),
        Binary::Remainder => Value::Double(left % right),
        _ => Value::Null,
    }
}

fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        _ => None,
    }
}

/// Compares two numbers; other operands have no order.
pub(super) fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::Int(left), Value::Int(right)) => Some(left.cmp(right)),
        _ => number(left)?.partial_cmp(&number(right)?),
    }
}

/// Numbers are compared by value, values of one type by content, and everything else as text. Null
/// equals the empty string (docs/internals/aws/templates.md#missing-values).
pub(super) fn equal(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Text(left), Value::Text(right)) => left == right,
        (Value::Bool(left), Value::Bool(right)) => left == right,
        (Value::Int(_) | Value::Double(_), Value::Int(_) | Value::Double(_)) => {
            order(left, right) == Some(Ordering::Equal)
        }
        _ if left.is_nothing() || right.is_nothing() => left.is_nothing() && right.is_nothing(),
        _ => left.beginning(MAX_COMPARED) == right.beginning(MAX_COMPARED),
    }
}
