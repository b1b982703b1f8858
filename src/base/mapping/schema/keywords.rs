//! Checks of keywords that involve neither other schemas nor patterns.

use std::cmp::Ordering;

use serde_json::Number;

use super::node::{Bound, Keyword, Type};
use super::report::{Names, Report};
use super::value::Value;
use crate::document::Shape;

/// Checks a value with a keyword that involves neither other schemas nor patterns. All but `enum`
/// and `type` apply to values of one type only.
pub(super) fn check(keyword: &Keyword, value: &Value<'_>, report: &mut Report) {
    match (keyword, &value.shape) {
        (Keyword::Enum(values, rule), _) => {
            let value = value.json();
            // Most values are found as they are. The rule also knows that 1.0 equals 1.
            let is_listed = values.as_array().is_some_and(|all| all.contains(&value));
            if !is_listed && !rule.allows(&value) {
                report.wrong(format_args!(
                    "instance value ({value}) not found in enum (possible values: {values})"
                ));
            }
        }
        (Keyword::Type(types), shape) => {
            if !types.contain(Type::of(shape)) {
                let (found, names) = (Type::of(shape).name(), types.names());
                let allowed = Names(&names);
                report.wrong(format_args!(
                    "instance type ({found}) does not match any allowed primitive type \
                     (allowed: {allowed})"
                ));
            }
        }
        (_, Shape::Array) => check_array(keyword, value, report),
        (_, Shape::Object) => check_object(keyword, value, report),
        (_, Shape::Text(text)) => check_text(keyword, text, report),
        (_, Shape::Number(number)) => check_number(keyword, number, value, report),
        (_, Shape::Null | Shape::Bool) => {}
    }
}

fn check_array(keyword: &Keyword, value: &Value<'_>, report: &mut Report) {
    let size = value.part.size();
    match keyword {
        Keyword::NoOtherItems(listed) if size > *listed => report.wrong(format_args!(
            "schema only allows {listed} elements in array but instance has {size} elements"
        )),
        Keyword::MaxItems(most) if size as u64 > *most => report.wrong(format_args!(
            "array is too long: must have at most {most} elements but instance has {size} elements"
        )),
        Keyword::MinItems(least) if (size as u64) < *least => report.wrong(format_args!(
            "array is too short: must have at least {least} elements but instance has {size} \
             elements"
        )),
        Keyword::UniqueItems(rule) if !rule.allows(&value.json()) => {
            report.wrong(format_args!("array must not contain duplicate elements"));
        }
        _ => {}
    }
}

fn check_object(keyword: &Keyword, value: &Value<'_>, report: &mut Report) {
    let size = value.part.size();
    match keyword {
        Keyword::MaxProperties(most) if size as u64 > *most => report.wrong(format_args!(
            "object has too many properties (found {size} but schema requires at most {most})"
        )),
        Keyword::MinProperties(least) if (size as u64) < *least => report.wrong(format_args!(
            "object has too few properties (found {size} but schema requires at least {least})"
        )),
        Keyword::Required(names) => {
            let missing = value.missing(names);
            if !missing.is_empty() {
                let missing = Names(&missing);
                report.wrong(format_args!("object has missing required properties ({missing})"));
            }
        }
        _ => {}
    }
}

fn check_text(keyword: &Keyword, text: &str, report: &mut Report) {
    match keyword {
        Keyword::MaxLength(most) => {
            let length = text.chars().count();
            if length as u64 > *most {
                report.wrong(format_args!(
                    "string \"{text}\" is too long (length: {length}, maximum allowed: {most})"
                ));
            }
        }
        Keyword::MinLength(least) => {
            let length = text.chars().count();
            if (length as u64) < *least {
                report.wrong(format_args!(
                    "string \"{text}\" is too short (length: {length}, required minimum: {least})"
                ));
            }
        }
        Keyword::Format(format) => format.check(text, report),
        _ => {}
    }
}

fn check_number(keyword: &Keyword, number: &Number, value: &Value<'_>, report: &mut Report) {
    match keyword {
        Keyword::Maximum(Bound { limit, exclusive }) => match compare(number, limit) {
            Ordering::Greater => report.wrong(format_args!(
                "numeric instance is greater than the required maximum \
                 (maximum: {limit}, found: {number})"
            )),
            Ordering::Equal if *exclusive => report.wrong(format_args!(
                "numeric instance is not strictly lower than the required maximum {limit}"
            )),
            Ordering::Equal | Ordering::Less => {}
        },
        Keyword::Minimum(Bound { limit, exclusive }) => match compare(number, limit) {
            Ordering::Less => report.wrong(format_args!(
                "numeric instance is lower than the required minimum \
                 (minimum: {limit}, found: {number})"
            )),
            Ordering::Equal if *exclusive => report.wrong(format_args!(
                "numeric instance is not strictly greater than the required minimum {limit}"
            )),
            Ordering::Equal | Ordering::Greater => {}
        },
        Keyword::MultipleOf(divisor, rule) if !rule.allows(&value.json()) => {
            report.wrong(format_args!("remainder of division is not zero ({number} / {divisor})"));
        }
        _ => {}
    }
}

/// Integers are compared exactly, other numbers as doubles.
#[inline]
pub(super) fn compare(one: &Number, other: &Number) -> Ordering {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => one.cmp(&other),
        _ => one.as_f64().partial_cmp(&other.as_f64()).unwrap_or(Ordering::Equal),
    }
}
