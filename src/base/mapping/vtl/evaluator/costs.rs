//! The steps that strings, insertions and calls count as.

use std::rc::Rc;

use super::super::Constant;
use super::super::methods::{self, patterns};
use super::super::syntax::{Call, Expression};
use super::super::value::{Object, Value};
use super::{Failure, Rendering};

/// Bytes of a string that count as one step.
pub(super) const BYTES_PER_STEP: usize = 256;
/// Items of a list or map that count as one step.
const ITEMS_PER_STEP: usize = 64;
/// Items of a newly created list or map that count as one step: steps limit memory as well.
pub(super) const MADE_ITEMS_PER_STEP: usize = 4;
/// Steps of the matcher of regular expressions that count as one step.
pub(super) const MATCHING_PER_STEP: u64 = 64;
/// Steps that the comparison of a list or map counts as.
pub(super) const COMPARISON: u64 = 256;
/// Steps that a list or map counts as when `$util.parseJson` creates it.
const PARSED_CONTAINER: u64 = 6;

/// The steps of parsing JSON, which are charged beforehand: a few bytes can become hundreds.
fn parsing_steps(json: &str) -> u64 {
    let (mut steps, mut is_quoted, mut bytes) = (0, false, json.bytes());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' => _ = bytes.next(),
            b'{' | b'[' if !is_quoted => steps += PARSED_CONTAINER,
            b',' | b':' if !is_quoted => steps += 1,
            _ => {}
        }
    }
    steps
}

impl Rendering<'_> {
    /// Counts the steps of a new string, and refuses one that is too long.
    #[inline]
    pub(super) fn weigh(&mut self, made: &Value) -> Result<(), Failure> {
        let Value::Text(text) = made else { return Ok(()) };
        self.weigh_text(text.len())
    }

    #[inline]
    pub(super) fn weigh_text(&mut self, bytes: usize) -> Result<(), Failure> {
        if bytes > self.limits.output {
            return Err(self.too_long(self.here, "a string"));
        }
        self.charge((bytes / BYTES_PER_STEP) as u64)
    }

    /// Refuses to insert a list or map into itself: the reference cycle would never be freed.
    pub(super) fn keep_apart(&mut self, holder: &Value, value: &Value) -> Result<(), Failure> {
        if !holder.is_container() || !(value.is_container() || matches!(value, Value::Object(_))) {
            return Ok(());
        }
        let most = (self.limits.steps - self.meter.steps).saturating_mul(ITEMS_PER_STEP as u64);
        let mut budget = most;
        match value.holds(holder, &mut budget) {
            Some(true) => Err(self.error(self.here, "a list or map can't contain itself")),
            Some(false) => self.charge((most - budget) / ITEMS_PER_STEP as u64),
            None => self.charge(self.limits.steps),
        }
    }

    /// Counts the steps of converting a list or map to text, as map keys and concatenations
    /// require.
    #[inline(always)]
    pub(super) fn charge_text(&mut self, value: &Value) -> Result<(), Failure> {
        match value {
            Value::List(_) | Value::Map(_) | Value::Object(_) => {
                self.weigh_text(value.beginning(self.limits.output).len())
            }
            _ => Ok(()),
        }
    }

    /// Counts the steps of a call by its arguments; its result is counted afterwards.
    #[inline(always)]
    pub(super) fn charge_call(
        &mut self,
        receiver: &Value,
        name: &str,
        arguments: &[Value],
    ) -> Result<(), Failure> {
        let own = match receiver {
            Value::Text(text) => text.len() / BYTES_PER_STEP,
            Value::List(list) => list.size() / ITEMS_PER_STEP,
            Value::Map(map) => map.size() / ITEMS_PER_STEP,
            Value::Object(object) => object.cost(name) / BYTES_PER_STEP,
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Double(_) | Value::Block(_) => 0,
        };
        let steps = 1
            + own as u64
            + (methods::copied(receiver, name, arguments) / MADE_ITEMS_PER_STEP) as u64;
        match (receiver, arguments) {
            (_, []) => self.charge(steps),
            (Value::Object(_), [json]) if name == "parseJson" => {
                self.charge_arguments(receiver, name, arguments, steps)?;
                self.charge(parsing_steps(&json.to_text()))
            }
            (Value::Map(_) | Value::Object(_), [Value::Text(text)]) => {
                self.charge(steps + (text.len() / BYTES_PER_STEP) as u64)
            }
            _ => self.charge_arguments(receiver, name, arguments, steps),
        }
    }

    /// Counts the steps of any arguments, together with those of the call itself.
    fn charge_arguments(
        &mut self,
        receiver: &Value,
        name: &str,
        arguments: &[Value],
        mut steps: u64,
    ) -> Result<(), Failure> {
        let as_texts = match receiver {
            Value::Text(_) | Value::Object(_) => arguments.len(),
            Value::Map(_) if !matches!(name, "putAll" | "containsValue") => 1,
            _ => 0,
        };
        for argument in arguments.iter().take(as_texts) {
            self.charge_text(argument)?;
        }
        if let (
            Value::Text(text),
            "matches" | "replaceAll" | "replaceFirst" | "split",
            [Value::Text(pattern), ..],
        ) = (receiver, name, arguments)
        {
            steps = steps
                .saturating_add(patterns::looked_at(text.len(), pattern) / BYTES_PER_STEP as u64);
        }
        for argument in arguments {
            match argument {
                Value::Text(text) => steps += (text.len() / BYTES_PER_STEP) as u64,
                other if other.is_container() && methods::compares(name) => {
                    let items =
                        if let Value::List(list) = receiver { list.items().len() } else { 1 };
                    steps = steps.saturating_add(COMPARISON.saturating_mul(items as u64));
                }
                _ => {}
            }
        }
        self.charge(steps)
    }

    /// Counts the steps of a call with a parsed JSONPath like those of any other call.
    pub(super) fn charge_path(
        &mut self,
        object: &Rc<dyn Object>,
        call: &Call,
    ) -> Result<(), Failure> {
        let path = match call.arguments.first() {
            Some(Expression::Literal(Constant::Text(path))) => path.len(),
            _ => 0,
        };
        self.charge(1 + (object.cost(&call.name) / BYTES_PER_STEP + path / BYTES_PER_STEP) as u64)
    }
}
