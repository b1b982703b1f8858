//! Evaluation of expressions and references, and assignments.

use std::cmp::Ordering;

use super::super::methods::Allowance;
use super::super::syntax::{At, Binary, Call, Expression, Reference, Slot, Step};
use super::super::value::containers::{List, Map};
use super::super::value::{Style, Value};
use super::super::{Constant, arithmetic, methods};
use super::costs::{COMPARISON, MADE_ITEMS_PER_STEP, MATCHING_PER_STEP};
use super::{Failure, Rendering};

/// Renders a property without creating its value, if the receiver can. Returns the bytes that count
/// as a new string: objects make theirs, maps have them.
#[inline(always)]
pub(super) fn write_property(receiver: &Value, name: &str, out: &mut String) -> Option<usize> {
    let before = out.len();
    match receiver {
        Value::Map(map) => map.write(name, out).then_some(0),
        Value::Object(object) => object.write_property(name, out).then(|| out.len() - before),
        _ => None,
    }
}

impl<'t> Rendering<'t> {
    pub(super) fn value(&mut self, expression: &'t Expression) -> Result<Value, Failure> {
        match expression {
            Expression::Literal(constant) => Ok(match constant {
                Constant::Bool(flag) => Value::Bool(*flag),
                Constant::Int(number) => Value::Int(*number),
                Constant::Double(number) => Value::Double(*number),
                Constant::Text(text) => Value::Text(text.clone()),
            }),
            Expression::Reference(reference) => {
                self.deeper(|rendering| rendering.reference(reference))
            }
            composed => self.deeper(|rendering| rendering.composed(composed)),
        }
    }

    #[inline(never)]
    fn composed(&mut self, expression: &'t Expression) -> Result<Value, Failure> {
        Ok(match expression {
            // Both are evaluated by `value`.
            Expression::Literal(_) | Expression::Reference(_) => Value::Null,
            Expression::Interpolated(block) => {
                let mut text = String::new();
                self.block(block, &mut text)?;
                text.into()
            }
            Expression::List(items) => Value::List(List::new(self.values(items)?, Style::Java)),
            Expression::Range(at, ends) => self.range(*at, ends)?,
            Expression::Map(entries) => {
                let map = Map::default();
                for (key, value) in entries {
                    let key = self.value(key)?;
                    self.charge_text(&key)?;
                    let key = key.text();
                    map.put(key, self.value(value)?);
                }
                Value::Map(map)
            }
            Expression::Not(inner) => Value::Bool(!self.truth(inner)?),
            Expression::Chain(first, others) => self.chain(first, others)?,
        })
    }

    fn values(&mut self, expressions: &'t [Expression]) -> Result<Vec<Value>, Failure> {
        expressions.iter().map(|expression| self.value(expression)).collect()
    }

    fn range(&mut self, at: At, ends: &'t (Expression, Expression)) -> Result<Value, Failure> {
        let (Value::Int(first), Value::Int(last)) = (self.value(&ends.0)?, self.value(&ends.1)?)
        else {
            return Ok(Value::Null);
        };
        if first.abs_diff(last) >= self.limits.iterations as u64 {
            return Err(self.error(
                at,
                format!("the range exceeds the limit of {} numbers", self.limits.iterations),
            ));
        }
        let up = first.min(last)..=first.max(last);
        let numbers: Vec<Value> = if first <= last {
            up.map(Value::Int).collect()
        } else {
            up.rev().map(Value::Int).collect()
        };
        Ok(Value::List(List::new(numbers, Style::Java)))
    }

    /// Evaluates a condition. Velocity evaluates only references, booleans and comparisons; any
    /// other literal is false.
    pub(super) fn truth(&mut self, expression: &'t Expression) -> Result<bool, Failure> {
        Ok(match expression {
            Expression::Literal(Constant::Bool(flag)) => *flag,
            Expression::Reference(reference) => self.is_true(reference)?,
            Expression::Not(inner) => !self.deeper(|rendering| rendering.truth(inner))?,
            Expression::Chain(first, others) => {
                matches!(
                    self.deeper(|rendering| rendering.chain(first, others))?,
                    Value::Bool(true)
                )
            }
            Expression::Literal(_)
            | Expression::Interpolated(_)
            | Expression::List(_)
            | Expression::Range(..)
            | Expression::Map(_) => false,
        })
    }

    /// Evaluates a reference as a condition; mostly it is `$foreach.hasNext`.
    fn is_true(&mut self, reference: &'t Reference) -> Result<bool, Failure> {
        self.step(reference.at)?;
        if let (Value::Object(object), [Step::Property(name)]) =
            (&self.slots[reference.slot], &*reference.steps)
        {
            let found = object.property(name);
            self.weigh(&found)?;
            return Ok(found.is_true());
        }
        Ok(self.walk_from(reference.at, reference.slot, &reference.steps)?.is_true())
    }

    /// Evaluates a chain from left to right. `and` and `or` stop when the result is certain.
    fn chain(
        &mut self,
        first: &'t Expression,
        others: &'t [(Binary, Expression)],
    ) -> Result<Value, Failure> {
        if let Some((operator @ (Binary::Or | Binary::And), _)) = others.first() {
            let decided = *operator == Binary::Or;
            if self.truth(first)? == decided {
                return Ok(Value::Bool(decided));
            }
            for (_, other) in others {
                if self.truth(other)? == decided {
                    return Ok(Value::Bool(decided));
                }
            }
            return Ok(Value::Bool(!decided));
        }
        let mut left = self.value(first)?;
        for (operator, right) in others {
            let right = self.value(right)?;
            left = self.combine(*operator, &left, &right)?;
        }
        Ok(left)
    }

    fn combine(&mut self, operator: Binary, left: &Value, right: &Value) -> Result<Value, Failure> {
        if matches!(operator, Binary::Equal | Binary::NotEqual)
            && (left.is_container() || right.is_container())
        {
            self.charge(COMPARISON)?;
        }
        let ordered = |accept: fn(Ordering) -> bool| {
            Value::Bool(arithmetic::order(left, right).is_some_and(accept))
        };
        let result = match operator {
            Binary::Equal => Value::Bool(arithmetic::equal(left, right)),
            Binary::NotEqual => Value::Bool(!arithmetic::equal(left, right)),
            Binary::Less => ordered(Ordering::is_lt),
            Binary::Greater => ordered(Ordering::is_gt),
            Binary::LessOrEqual => ordered(Ordering::is_le),
            Binary::GreaterOrEqual => ordered(Ordering::is_ge),
            Binary::Add => arithmetic::add(left, right),
            Binary::Or
            | Binary::And
            | Binary::Subtract
            | Binary::Multiply
            | Binary::Divide
            | Binary::Remainder => arithmetic::compute(operator, left, right),
        };
        self.weigh(&result)?;
        Ok(result)
    }

    pub(super) fn reference(&mut self, reference: &'t Reference) -> Result<Value, Failure> {
        self.step(reference.at)?;
        self.walk_from(reference.at, reference.slot, &reference.steps)
    }

    /// Follows the steps from a variable's value; if the first is a property, only that is fetched.
    fn walk_from(&mut self, at: At, slot: Slot, steps: &'t [Step]) -> Result<Value, Failure> {
        let found = match (&self.slots[slot], steps) {
            (Value::Map(map), [Step::Property(name), ..]) => map.get(name),
            (Value::Object(object), [Step::Property(name), ..]) => {
                let found = object.property(name);
                self.weigh(&found)?;
                found
            }
            (value, []) => return Ok(value.clone()),
            (value, steps) => {
                let value = value.clone();
                return self.walk(at, value, steps);
            }
        };
        if steps.len() == 1 || matches!(found, Value::Null) {
            Ok(found)
        } else {
            self.walk(at, found, &steps[1..])
        }
    }

    #[inline(always)]
    fn walk(&mut self, at: At, mut value: Value, steps: &'t [Step]) -> Result<Value, Failure> {
        let Some((last, way)) = steps.split_last() else { return Ok(value) };
        for step in way {
            value = self.take(at, &value, step)?;
            if matches!(value, Value::Null) {
                // The rest resolves to null as well, and its arguments are not evaluated.
                return Ok(Value::Null);
            }
        }
        self.take(at, &value, last)
    }

    /// Follows one step from a value.
    fn take(&mut self, at: At, value: &Value, step: &'t Step) -> Result<Value, Failure> {
        match step {
            Step::Property(name) => {
                let found = methods::property(value, name);
                if matches!(value, Value::Object(_)) {
                    self.weigh(&found)?;
                }
                Ok(found)
            }
            Step::Index(index) => {
                let index = self.value(index)?;
                self.charge_text(&index)?;
                methods::index(value, &index).map_err(|message| self.error(at, message))
            }
            Step::Call(call) => self.call(at, value, call),
        }
    }

    /// The value of a reference for output; returns nothing if it was written to `out` directly,
    /// which avoids creating a value.
    #[inline(never)]
    pub(super) fn reference_or_write(
        &mut self,
        reference: &'t Reference,
        out: &mut String,
    ) -> Result<Option<Value>, Failure> {
        let (call, way) = match reference.steps.split_last() {
            Some((Step::Call(call), way)) => (call, way),
            Some((last @ Step::Property(name), way)) if !way.is_empty() => {
                return self.property_or_write(reference, way, last, name, out);
            }
            _ => return self.reference(reference).map(Some),
        };
        self.step(reference.at)?;
        let receiver = self.walk_from(reference.at, reference.slot, way)?;
        if matches!(receiver, Value::Null) && !way.is_empty() {
            return Ok(Some(Value::Null));
        }
        let Value::Object(object) = &receiver else {
            return self.call(reference.at, &receiver, call).map(Some);
        };
        let before = out.len();
        if let Some(path) = &call.path {
            self.charge_path(object, call)?;
            if let Some(written) = object.write_found(&call.name, path, out) {
                written.map_err(|message| self.error(reference.at, message))?;
                self.weigh_text(out.len() - before)?;
                return Ok(None);
            }
            return self.found(reference.at, &receiver, call).map(Some);
        }
        self.call_with(call, |rendering, arguments| {
            rendering.charge_call(&receiver, &call.name, arguments)?;
            match object.write_call(&call.name, arguments, out) {
                Some(written) => {
                    written.map_err(|message| rendering.error(reference.at, message))?;
                    rendering.weigh_text(out.len() - before)?;
                    Ok(None)
                }
                None => rendering.apply(reference.at, &receiver, call, arguments).map(Some),
            }
        })
    }

    /// The same for a reference that ends with a property.
    fn property_or_write(
        &mut self,
        reference: &'t Reference,
        way: &'t [Step],
        last: &'t Step,
        name: &str,
        out: &mut String,
    ) -> Result<Option<Value>, Failure> {
        self.step(reference.at)?;
        let receiver = self.walk_from(reference.at, reference.slot, way)?;
        if let Some(made) = write_property(&receiver, name, out) {
            return self.weigh_text(made).map(|()| None);
        }
        self.take(reference.at, &receiver, last).map(Some)
    }

    /// Calls a method of a value.
    fn call(&mut self, at: At, receiver: &Value, call: &'t Call) -> Result<Value, Failure> {
        if let (Some(_), Value::Object(object)) = (&call.path, receiver) {
            self.charge_path(object, call)?;
            return self.found(at, receiver, call);
        }
        self.call_with(call, |rendering, arguments| {
            rendering.charge_call(receiver, &call.name, arguments)?;
            rendering.apply(at, receiver, call, arguments)
        })
    }

    /// Calls a method with a JSONPath that was parsed with the template.
    fn found(&mut self, at: At, receiver: &Value, call: &'t Call) -> Result<Value, Failure> {
        if let (Some(path), Value::Object(object)) = (&call.path, receiver)
            && let Some(found) = object.find(&call.name, path)
        {
            let found = found.map_err(|message| self.error(at, message))?;
            self.weigh(&found)?;
            return Ok(found);
        }
        self.call_with(call, |rendering, arguments| rendering.apply(at, receiver, call, arguments))
    }

    /// Evaluates a call's arguments for `run`, without an allocation if there are few.
    #[inline(always)]
    fn call_with<T>(
        &mut self,
        call: &'t Call,
        run: impl FnOnce(&mut Self, &[Value]) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        match call.arguments.as_slice() {
            [] => run(self, &[]),
            [one] => {
                let one = self.value(one)?;
                run(self, &[one])
            }
            more => {
                let values = self.values(more)?;
                run(self, &values)
            }
        }
    }

    fn apply(
        &mut self,
        at: At,
        receiver: &Value,
        call: &Call,
        arguments: &[Value],
    ) -> Result<Value, Failure> {
        if arguments.iter().any(|value| value.is_container() || matches!(value, Value::Object(_))) {
            for inserted in methods::inserted(receiver, &call.name, arguments) {
                self.keep_apart(receiver, &inserted)?;
            }
        }
        let matching = (self.limits.steps - self.meter.steps).saturating_mul(MATCHING_PER_STEP);
        let mut allowance = Allowance { text: self.limits.output, matching };
        let called = methods::call(receiver, &call.name, arguments, &mut allowance);
        self.charge((matching - allowance.matching) / MATCHING_PER_STEP)?;
        let made = called.map_err(|message| self.error(at, message))?;
        self.weigh(&made)?;
        if let (Value::Text(_), Value::List(list)) = (receiver, &made) {
            self.charge((list.size() / MADE_ITEMS_PER_STEP) as u64)?;
        }
        Ok(made)
    }

    /// Assigns to a variable, or to a property or key of its value. Does nothing if that value is
    /// null.
    pub(super) fn assign(&mut self, target: &'t Reference, value: Value) -> Result<(), Failure> {
        let Some((last, way)) = target.steps.split_last() else {
            self.slots[target.slot] = value;
            return Ok(());
        };
        let holder = self.walk_from(target.at, target.slot, way)?;
        self.keep_apart(&holder, &value)?;
        let assigned = match last {
            Step::Property(name) => methods::set(&holder, &Value::Text(name.clone()), value),
            Step::Index(index) => {
                let index = self.value(index)?;
                self.charge_text(&index)?;
                methods::set(&holder, &index, value)
            }
            Step::Call(..) => Err("can't assign to the result of a method call".to_owned()),
        };
        assigned.map_err(|message| self.error(target.at, message))
    }
}
