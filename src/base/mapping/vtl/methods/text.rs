//! The methods of Java's strings. Java counts positions in UTF-16 code units; here they are
//! characters, which differ only outside the basic multilingual plane.

use std::sync::Arc;

use super::super::value::Value;
use super::patterns::{matches, replace, replace_plain, split};
use super::{Allowance, list, too_long};
use turnpike_model::java::hash_code;

/// Calls a method of a string.
pub(super) fn call(
    text: &Arc<str>,
    name: &str,
    arguments: &[Value],
    allowance: &mut Allowance,
) -> Result<Value, String> {
    let flag = |flag: bool| Ok(Value::Bool(flag));
    let limit = allowance.text;
    match (name, arguments) {
        ("length", []) => Ok(Value::Int(length(text))),
        ("isEmpty", []) => flag(text.is_empty()),
        ("isBlank", []) => flag(text.trim().is_empty()),
        ("toLowerCase", []) => Ok(text.to_lowercase().into()),
        ("toUpperCase", []) => Ok(text.to_uppercase().into()),
        ("trim" | "strip", []) => Ok(text.trim().into()),
        ("hashCode", []) => Ok(Value::Int(i64::from(hash_code(text)))),
        ("concat", [other]) => Ok(format!("{text}{}", other.to_text()).into()),
        ("contains", [part]) => flag(text.contains(&*part.to_text())),
        ("startsWith", [start]) => flag(text.starts_with(&*start.to_text())),
        ("endsWith", [end]) => flag(text.ends_with(&*end.to_text())),
        ("equalsIgnoreCase", [other]) => flag(text.to_lowercase() == other.text().to_lowercase()),
        ("compareTo", [other]) => Ok(Value::Int(text.as_ref().cmp(&*other.to_text()) as i64)),
        ("indexOf", [part]) => Ok(position(text, text.find(&*part.to_text()))),
        ("indexOf", [part, Value::Int(from)]) => {
            let start = offset(text, (*from).max(0)).unwrap_or(text.len());
            Ok(position(text, text[start..].find(&*part.to_text()).map(|at| at + start)))
        }
        ("lastIndexOf", [part]) => Ok(position(text, text.rfind(&*part.to_text()))),
        ("charAt", [Value::Int(at)]) => substring(text, *at, at.saturating_add(1)),
        ("substring", [Value::Int(from)]) => substring(text, *from, length(text)),
        ("substring", [Value::Int(from), Value::Int(to)]) => substring(text, *from, *to),
        ("replace", [from, to]) => replace_plain(text, &from.text(), &to.text(), usize::MAX, limit),
        ("replaceAll", [pattern, to]) => {
            replace(text, (&pattern.text(), &to.text()), usize::MAX, allowance)
        }
        ("replaceFirst", [pattern, to]) => {
            replace(text, (&pattern.text(), &to.text()), 1, allowance)
        }
        ("repeat", [Value::Int(count)]) => {
            let count = usize::try_from(*count)
                .map_err(|_| "the repeat count must not be negative".to_owned())?;
            if text.len().saturating_mul(count) > limit {
                return Err(too_long(limit));
            }
            Ok(text.repeat(count).into())
        }
        ("matches", [pattern]) => flag(matches(text, &pattern.text(), allowance)?),
        ("split", [pattern]) => split(text, &pattern.text(), 0, allowance),
        ("split", [pattern, Value::Int(limit)]) => split(text, &pattern.text(), *limit, allowance),
        ("toCharArray", []) => list(text.chars().map(|character| character.to_string().into())),
        _ => Ok(Value::Null),
    }
}

fn length(text: &str) -> i64 {
    text.chars().count() as i64
}

fn position(text: &str, found: Option<usize>) -> Value {
    Value::Int(found.map_or(-1, |at| length(&text[..at])))
}

/// Byte offset of a character; the end is a valid position as well.
fn offset(text: &str, at: i64) -> Option<usize> {
    let at = usize::try_from(at).ok()?;
    text.char_indices().map(|(offset, _)| offset).chain([text.len()]).nth(at)
}

fn substring(text: &str, from: i64, to: i64) -> Result<Value, String> {
    match (offset(text, from), offset(text, to)) {
        (Some(start), Some(end)) if start <= end => Ok(text[start..end].into()),
        _ => Err(format!(
            "the range {from} to {to} is out of bounds for a string of {} characters",
            length(text)
        )),
    }
}
