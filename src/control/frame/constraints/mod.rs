//! Validates the input of a call against the constraints of AWS's service model: required members,
//! lengths, ranges, patterns and enumerations. Operations check only what a model cannot express.
//!
//! A value of the wrong JSON type is skipped here, because the operation rejects it when it reads it.

mod input;
mod table;
mod wording;

use serde_json::{Number, Value};

use crate::Context;
use crate::wire::query::Form;
use crate::wire::{Error, Violations};
use table::{Kind, Member, Shape};
use turnpike_model::work;
use wording::Rule;

/// Maximum number of violations that an error lists.
const MAX_VIOLATIONS: usize = 25;
/// The factor by which a value may exceed a tolerated maximum.
const TOLERATED_FACTOR: f64 = 10.0;
/// A region that the patterns of all ARNs accept.
const USUAL_REGION: &str = ":us-east-1:";

/// Rejects a call that violates a constraint, or that sets a member that is not supported.
pub(crate) fn check(context: &Context) -> Result<(), Error> {
    let (service, operation) = (context.service.prefix, context.route.operation);
    let key = format!("{service}:{}{}", operation.name, operation.path);
    let Some(shape) = Shape::of_input(&key) else { return Ok(()) };
    let regions =
        [context.control.settings.region.clone(), context.control.region_for(&context.call)];
    let account = &context.control.settings.account;
    let is_lenient = !context.control.aws_rejections;
    let mut walk = Walk { service, regions: &regions, account, is_lenient, ..Walk::default() };
    for member in &shape.members {
        let given = input::read(context, member);
        walk.is_textual = given.as_ref().is_some_and(|(_, is_textual)| *is_textual);
        walk.member(member, given.as_ref().map_or(&Value::Null, |(value, _)| value.as_ref()), "");
    }
    for at in std::mem::take(&mut walk.tolerated) {
        context.tolerate(&format!("the value at '{at}'"), Error::internal)?;
    }
    walk.result(operation.name)
}

/// Validates parameters that did not come with the call, such as the claims of a token, against the
/// members with these `names` of another operation.
pub fn check_parameters(
    form: &Form,
    (service, operation): (&str, &str),
    names: &[&str],
) -> Result<(), Error> {
    let shape = Shape::of_input(&format!("{service}:{operation}")).ok_or_else(Error::internal)?;
    let mut walk = Walk { service, is_textual: true, ..Walk::default() };
    for member in shape.members.iter().filter(|member| names.contains(&member.name.as_str())) {
        let value = input::of_form(form, &member.name, member.shape.get());
        walk.member(member, &value.unwrap_or_default(), "");
    }
    walk.result(operation)
}

/// The state of one validation.
#[derive(Default)]
struct Walk<'a> {
    /// The service's action prefix.
    service: &'a str,
    /// The regions of the cluster and of the call.
    regions: &'a [String],
    /// The cluster's account, which a member for other accounts may name.
    account: &'a str,
    /// Whether the current member is from a part of the request that has numbers as strings.
    is_textual: bool,
    /// Whether harmless violations are accepted.
    is_lenient: bool,
    /// The positions of the accepted violations.
    tolerated: Vec<String>,
    found: Vec<String>,
    /// The name of the first member that is set and not supported.
    unsupported: Option<&'static str>,
}

impl Walk<'_> {
    fn result(self, operation: &str) -> Result<(), Error> {
        work::check()?;
        Violations::from(self.found).check()?;
        self.unsupported.map_or(Ok(()), |member| {
            Err(Error::validation(format!(
                "Turnpike does not support {member} in {operation}. Remove it from the request."
            )))
        })
    }

    /// Returns `true` unless a value is empty, is among the `harmless` ones, or is the cluster's own
    /// account.
    fn is_set(&self, value: &Value, harmless: &[String]) -> bool {
        match value {
            Value::Array(items) => items.iter().any(|item| item.as_str() != Some(self.account)),
            Value::String(text) => {
                !text.is_empty() && text != self.account && !harmless.contains(text)
            }
            Value::Object(_) => true,
            other => !harmless.contains(&other.to_string()),
        }
    }

    /// Validates a member of the structure whose position, with its dot, is `parent`.
    fn member(&mut self, member: &'static Member, value: &Value, parent: &str) {
        if value.is_null() && !member.required {
            return;
        }
        let mut at = format!("{parent}{}", member.at.as_ref().unwrap_or(&member.name));
        at[parent.len()..=parent.len()].make_ascii_lowercase();
        let is_tolerated = |shape: &Shape| shape.tolerated.iter().any(|it| it == "required");
        if value.is_null() && self.is_lenient && member.shape.get().is_some_and(is_tolerated) {
            self.tolerated.push(at);
        } else if value.is_null() {
            self.report(value, None, &at, "Member must not be null");
        } else if let Some(shape) = member.shape.get().filter(|it| !(it.blank && *value == "")) {
            let is_set = shape.unsupported.as_ref().is_some_and(|it| self.is_set(value, it));
            if is_set {
                self.unsupported.get_or_insert(member.name.as_str());
            }
            self.value(shape, value, &at);
        }
    }

    /// Validates a value and everything in it. The table has no cycles, which bounds the recursion.
    fn value(&mut self, shape: &'static Shape, value: &Value, at: &str) {
        if self.found.len() >= MAX_VIOLATIONS {
            return;
        }
        let is_number = matches!(shape.kind, Kind::Integer | Kind::Double);
        if is_number && self.is_textual && measure(shape, value).is_none() {
            self.report(value, Some(shape), at, "Member must be a number");
        }
        for rule in Rule::OF_MEMBER {
            if !self.passes(rule, shape, value, at) {
                let words = rule.describe(self.service, shape).unwrap_or_default();
                let cause = matches!(rule, Rule::Pattern).then(|| wording::cause(shape, value));
                let cause = cause.flatten().unwrap_or_default();
                self.report(value, Some(shape), at, &format!("{words}{cause}"));
            }
        }
        match value {
            Value::Array(items) => match shape.member.get() {
                Some(item) if item.kind == Kind::Structure => {
                    for (value, number) in items.iter().zip(1_usize..) {
                        self.value(item, value, &format!("{at}.{number}.member"));
                    }
                }
                item => self.items("Member", item, items.iter(), (value, shape, at)),
            },
            Value::Object(members) if shape.kind == Kind::Structure => {
                let parent = format!("{at}.");
                for member in &shape.members {
                    self.member(member, members.get(&member.name).unwrap_or(&Value::Null), &parent);
                }
            }
            Value::Object(entries) => {
                let keys: Vec<Value> = entries.keys().map(|key| key.as_str().into()).collect();
                self.items("Map keys", shape.key.get(), keys.iter(), (value, shape, at));
                self.items("Map value", shape.value.get(), entries.values(), (value, shape, at));
            }
            _ => {}
        }
    }

    /// Validates the items of a list or map. AWS reports the collection once, with all constraints.
    fn items<'v>(
        &mut self,
        noun: &str,
        item: Option<&Shape>,
        mut values: impl Iterator<Item = &'v Value>,
        (collection, shape, at): (&Value, &Shape, &str),
    ) {
        let Some(item) = item else { return };
        let mut is_valid =
            |value: &Value| Rule::OF_ITEM.iter().all(|it| self.passes(*it, item, value, at));
        if let Some(wrong) = values.find(|value| !is_valid(value)) {
            let rules: Vec<_> =
                Rule::OF_ITEM.iter().filter_map(|rule| rule.describe(self.service, item)).collect();
            let cause = wording::cause(item, wrong).unwrap_or_default();
            let words = format!("{noun} must satisfy constraint: [{}]{cause}", rules.join(", "));
            self.report(collection, Some(shape), at, &words);
        }
    }

    /// Returns `true` if a value satisfies a rule, or if its violation is tolerated.
    fn passes(&mut self, rule: Rule, shape: &Shape, value: &Value, at: &str) -> bool {
        if self.holds(rule, shape, value) {
            return true;
        }
        let bound = shape.max.as_ref().and_then(Number::as_f64).map(|max| max * TOLERATED_FACTOR);
        let name = match rule {
            Rule::Max if measure(shape, value) <= bound => "max",
            Rule::Min => "min",
            Rule::Pattern => "pattern",
            Rule::Enum => "enum",
            Rule::Max | Rule::NotNull => return false,
        };
        let is_tolerated = self.is_lenient && shape.tolerated.iter().any(|it| it == name);
        if is_tolerated && self.tolerated.len() < MAX_VIOLATIONS {
            self.tolerated.push(at.to_owned());
        }
        is_tolerated
    }

    fn holds(&self, rule: Rule, shape: &Shape, value: &Value) -> bool {
        let both = |bound: Option<&Number>| Some((bound?.as_f64()?, measure(shape, value)?));
        match rule {
            Rule::Max => both(shape.max.as_ref()).is_none_or(|(max, size)| size <= max),
            Rule::Min => both(shape.min.as_ref()).is_none_or(|(min, size)| size >= min),
            Rule::Pattern => value.as_str().is_none_or(|text| self.matches(shape, text)),
            Rule::Enum => {
                let is_listed = |text: &str| shape.allowed.iter().any(|allowed| allowed == text);
                shape.allowed.is_empty() || value.as_str().is_none_or(is_listed)
            }
            Rule::NotNull => !shape.not_null || !value.is_null(),
        }
    }

    /// The patterns of ARNs know only the form of AWS's regions, but a cluster can have another.
    fn matches(&self, shape: &Shape, text: &str) -> bool {
        let matches_in = |region: &String| {
            let region = format!(":{region}:");
            text.starts_with("arn:") && shape.matches(&text.replacen(&region, USUAL_REGION, 1))
        };
        shape.matches(text) || self.regions.iter().any(matches_in)
    }

    fn report(&mut self, value: &Value, shape: Option<&Shape>, at: &str, constraint: &str) {
        if self.found.len() < MAX_VIOLATIONS {
            let subject = wording::subject(self.service, value, shape);
            self.found
                .push(format!("{subject} at '{at}' failed to satisfy constraint: {constraint}"));
        }
    }
}

/// The quantity that a shape's minimum and maximum apply to. `None` for a value of the wrong type.
fn measure(shape: &Shape, value: &Value) -> Option<f64> {
    let length = match (shape.kind, value) {
        (Kind::Integer | Kind::Double, Value::Number(number)) => return number.as_f64(),
        (Kind::Integer, Value::String(text)) => return Some(text.parse::<i64>().ok()? as f64),
        (Kind::Double, Value::String(text)) => return text.parse().ok(),
        (Kind::Blob, Value::String(base64)) => base64.trim_end_matches('=').len() * 3 / 4,
        (Kind::List, Value::Array(items)) => items.len(),
        (Kind::Other, Value::String(text)) => text.chars().count(),
        (Kind::Other, Value::Object(entries)) => entries.len(),
        _ => return None,
    };
    Some(length as f64)
}
