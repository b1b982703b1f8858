//! The evaluator, which renders a parsed template within limits.

mod costs;
mod expressions;
mod iteration;

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::sync::atomic::Ordering;

use self::costs::BYTES_PER_STEP;
use self::expressions::write_property;
use self::iteration::{Items, Iteration};
use super::syntax::{At, Block, Expression, Node, Reference, Shown, Slot, Step};
use super::value::{Defined, Value};
use super::{Error, Limits, Template, What};

/// Maximum size of a value in a trace, in bytes. A longer value is cut off and ends with `…`.
const MAX_TRACED: usize = 1024;
/// Steps after which a rendering pauses: a few milliseconds.
const STEPS_BETWEEN_PAUSES: u64 = 10_000;
/// Maximum initial capacity of an output, in bytes.
const MAX_CAPACITY: usize = 64 * 1024;

/// Called for each step with its position, its kind and its result, until it returns `Break`.
pub(super) type Trace<'t> = &'t mut dyn FnMut(At, What, &str) -> ControlFlow<()>;

/// Renders a template with these variables; `trace`, if set, is called for each step.
pub(super) fn render<'t>(
    template: &'t Template,
    mut variable: impl FnMut(&str) -> Option<Value>,
    limits: &'t Limits,
    pause: Option<&'t dyn Fn()>,
    trace: Option<Trace<'t>>,
) -> Result<String, Error> {
    let slots = template.names.iter().map(|name| variable(name).unwrap_or(Value::Null)).collect();
    let meter = Meter { steps: 0, bound: if pause.is_some() { 0 } else { limits.steps } };
    let mut rendering =
        Rendering { template, limits, slots, meter, depth: 0, here: 0, pause, trace };
    let capacity = template.capacity.load(Ordering::Relaxed);
    let mut out = String::with_capacity(capacity.min(MAX_CAPACITY));
    rendering.block(&template.body, &mut out).map_err(|error| *error)?;
    // Written only if the output grew, because all workers share the value.
    if out.len() > capacity {
        template.capacity.store(out.len(), Ordering::Relaxed);
    }
    Ok(out)
}

/// The error of a rendering. It is boxed because every step returns a result, which should be
/// small.
type Failure = Box<Error>;

/// How a rendering continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flow {
    Next,
    Break,
    Stop,
}

/// The steps of a rendering.
#[derive(Clone, Copy)]
struct Meter {
    steps: u64,
    /// The number of steps after which there is something to do: a pause, or the end.
    bound: u64,
}

struct Rendering<'t> {
    template: &'t Template,
    limits: &'t Limits,
    /// The values of the variables.
    slots: Vec<Value>,
    meter: Meter,
    depth: usize,
    /// The position of the latest step.
    here: At,
    pause: Option<&'t dyn Fn()>,
    trace: Option<Trace<'t>>,
}

impl<'t> Rendering<'t> {
    /// Traces a step, if tracing is on.
    #[inline(always)]
    fn trace(&mut self, at: At, what: What, value: &Value) {
        if self.trace.is_some() {
            self.trace_text(at, what, &value.beginning(MAX_TRACED));
        }
    }

    #[cold]
    fn trace_text(&mut self, at: At, what: What, text: &str) {
        let Some(trace) = &mut self.trace else { return };
        let start = &text[..text.floor_char_boundary(MAX_TRACED)];
        let mark = if start.len() < text.len() { "…" } else { "" };
        if trace(at, what, &format!("{start}{mark}")).is_break() {
            self.trace = None;
        }
    }

    #[cold]
    fn error(&self, at: At, message: impl Into<String>) -> Failure {
        Box::new(Error::at(&self.template.source, at, message))
    }

    fn step(&mut self, at: At) -> Result<(), Failure> {
        self.here = at;
        self.charge(1)
    }

    /// Counts steps; one operation may take as long as many steps.
    fn charge(&mut self, steps: u64) -> Result<(), Failure> {
        self.meter.steps = self.meter.steps.saturating_add(steps);
        if self.meter.steps > self.meter.bound { self.pause() } else { Ok(()) }
    }

    /// Pauses, unless the limit of steps is reached.
    #[cold]
    fn pause(&mut self) -> Result<(), Failure> {
        let most = self.limits.steps;
        if self.meter.steps > most {
            let message = format!("the template takes more than {most} steps");
            return Err(self.error(self.here, message));
        }
        if let Some(pause) = self.pause {
            pause();
        }
        self.meter.bound = most.min(self.meter.steps + STEPS_BETWEEN_PAUSES);
        Ok(())
    }

    fn deeper<T>(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        if self.depth == self.limits.depth {
            return Err(self.too_deep());
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    #[cold]
    fn too_deep(&self) -> Failure {
        self.error(
            self.here,
            format!("the template is nested more than {} levels deep", self.limits.depth),
        )
    }

    #[cold]
    fn too_long(&self, at: At, what: &str) -> Failure {
        self.error(at, format!("{what} has more than {} bytes", self.limits.output))
    }

    #[inline]
    fn check_output(&self, at: At, out: &str) -> Result<(), Failure> {
        if out.len() > self.limits.output { Err(self.too_long(at, "the output")) } else { Ok(()) }
    }

    fn block(&mut self, block: &'t Block, out: &mut String) -> Result<Flow, Failure> {
        self.deeper(|rendering| rendering.nodes(block, out))
    }

    fn nodes(&mut self, block: &'t Block, out: &mut String) -> Result<Flow, Failure> {
        for node in block {
            let flow = match node {
                Node::Text(text) => {
                    out.push_str(text);
                    self.check_output(self.here, out)?;
                    Flow::Next
                }
                Node::Reference(shown) => {
                    let before = out.len();
                    if shown.escapes == 0 {
                        self.show(&shown.reference, out)?;
                    } else {
                        self.show_escaped(shown, out)?;
                    }
                    if self.trace.is_some() {
                        self.trace_text(shown.reference.at, What::Shown, &out[before..]);
                    }
                    Flow::Next
                }
                Node::Set { target, value } => {
                    let value = self.value(value)?;
                    self.trace(target.at, What::Set, &value);
                    self.assign(target, value)?;
                    Flow::Next
                }
                Node::If { branches, otherwise } => self.conditional(branches, otherwise, out)?,
                Node::Foreach { at, variable, list, body } => {
                    self.foreach(*at, *variable, list, body, out)?
                }
                Node::Break => Flow::Break,
                Node::Stop => Flow::Stop,
                Node::Define { slot, body } => {
                    self.slots[*slot] = Value::Block(Defined(body.clone()));
                    Flow::Next
                }
                Node::Call { at, name, arguments } => self.call_macro(*at, name, arguments, out)?,
            };
            if flow != Flow::Next {
                return Ok(flow);
            }
        }
        Ok(Flow::Next)
    }

    fn conditional(
        &mut self,
        branches: &'t [(Expression, Block)],
        otherwise: &'t Block,
        out: &mut String,
    ) -> Result<Flow, Failure> {
        for (condition, body) in branches {
            let holds = self.truth(condition)?;
            self.trace(self.here, What::Condition, &Value::Bool(holds));
            if holds {
                return self.block(body, out);
            }
        }
        self.block(otherwise, out)
    }

    #[inline(never)]
    fn foreach(
        &mut self,
        at: At,
        variable: Slot,
        list: &'t Expression,
        body: &'t Block,
        out: &mut String,
    ) -> Result<Flow, Failure> {
        let mut items = Items::of(self.value(list)?);
        if items.len() > self.limits.iterations {
            return Err(self.error(
                at,
                format!("`#foreach` exceeds the limit of {} iterations", self.limits.iterations),
            ));
        }
        let places = [Some(variable), self.template.foreach, self.template.velocity_count];
        let before = places.map(|place| place.map(|slot| self.slots[slot].clone()));
        let parent = before[1].clone().unwrap_or(Value::Null);
        let length = items.len();
        let mut last: Option<Rc<Iteration>> = None;
        let mut flow = Flow::Next;
        for index in 0..length {
            self.step(at)?;
            if let Some(slot) = self.template.foreach {
                self.advance(slot, &mut last, index, length, &parent);
            }
            if let Some(slot) = self.template.velocity_count {
                self.slots[slot] = Value::Int(index as i64 + 1);
            }
            items.take(index, &mut self.slots[variable]);
            if self.trace.is_some() {
                self.trace_text(at, What::Item, &self.slots[variable].beginning(MAX_TRACED));
            }
            flow = self.block(body, out)?;
            self.check_output(at, out)?;
            if flow != Flow::Next {
                break;
            }
        }
        for (place, value) in places.into_iter().zip(before) {
            if let (Some(slot), Some(value)) = (place, value) {
                self.slots[slot] = value;
            }
        }
        Ok(if flow == Flow::Stop { Flow::Stop } else { Flow::Next })
    }

    /// Sets `$foreach` for an iteration. One that the template has stored stays unchanged; otherwise
    /// the last one serves again.
    fn advance(
        &mut self,
        slot: Slot,
        last: &mut Option<Rc<Iteration>>,
        index: usize,
        length: usize,
        parent: &Value,
    ) {
        if let (Some(last), Value::Object(current)) = (&*last, &self.slots[slot])
            && std::ptr::addr_eq(Rc::as_ptr(last), Rc::as_ptr(current))
            && Rc::strong_count(last) == 2
        {
            return last.index.set(index);
        }
        let now = Rc::new(Iteration { index: Cell::new(index), length, parent: parent.clone() });
        self.slots[slot] = Value::Object(now.clone());
        *last = Some(now);
    }

    #[inline(never)]
    fn call_macro(
        &mut self,
        at: At,
        name: &str,
        arguments: &'t [Expression],
        out: &mut String,
    ) -> Result<Flow, Failure> {
        self.step(at)?;
        let Some(called) = self.template.macros.get(name) else { return Ok(Flow::Next) };
        let mut values = Vec::with_capacity(called.parameters.len());
        for argument in arguments.iter().take(called.parameters.len()) {
            values.push(self.value(argument)?);
        }
        values.resize(called.parameters.len(), Value::Null);
        let before: Vec<Value> =
            called.parameters.iter().map(|slot| self.slots[*slot].clone()).collect();
        for (slot, value) in called.parameters.iter().zip(values) {
            self.slots[*slot] = value;
        }
        let flow = self.block(&called.body, out)?;
        self.check_output(at, out)?;
        for (slot, value) in called.parameters.iter().zip(before) {
            self.slots[*slot] = value;
        }
        Ok(if flow == Flow::Stop { Flow::Stop } else { Flow::Next })
    }

    /// Renders a reference. Most are a variable or one of its properties, for which no value is made.
    #[inline(always)]
    fn show(&mut self, reference: &'t Reference, out: &mut String) -> Result<(), Failure> {
        let before = out.len();
        let written = match (&self.slots[reference.slot], &*reference.steps) {
            (Value::Text(text), []) => {
                out.push_str(text);
                Some(0)
            }
            (receiver, [Step::Property(name)]) => write_property(receiver, name, out),
            _ => None,
        };
        if let Some(made) = written {
            self.step(reference.at)?;
            if made > 0 {
                self.weigh_text(made)?;
            }
        } else if let Some(value) = self.reference_or_write(reference, out)? {
            self.write(&value, out)?;
        }
        let steps = (out.len() - before) / BYTES_PER_STEP;
        if steps > 0 {
            self.charge(steps as u64)?;
        }
        self.check_output(reference.at, out)
    }

    /// Renders a reference behind backslashes. An escaped one is written literally: without the
    /// backslash if it has a value, with it otherwise.
    #[cold]
    fn show_escaped(&mut self, shown: &'t Shown, out: &mut String) -> Result<(), Failure> {
        let at = shown.reference.at;
        let value = self.reference(&shown.reference)?;
        let nothing = matches!(value, Value::Null);
        let prefix = "\\".repeat(shown.escapes / 2);
        out.push_str(&prefix);
        if shown.escapes % 2 == 1 {
            out.push_str(if nothing { "\\" } else { "" });
            out.push_str(&shown.literal);
        } else if nothing {
            out.push_str(&prefix);
        } else {
            self.write(&value, out)?;
        }
        self.check_output(at, out)
    }

    /// Renders a value; blocks of `#define` are rendered at this point.
    fn write(&mut self, value: &Value, out: &mut String) -> Result<(), Failure> {
        match value {
            Value::Block(Defined(body)) => {
                let body = body.clone();
                let text = self.defined(&body)?;
                out.push_str(&text);
            }
            Value::Text(text) => out.push_str(text),
            other => other.write_within(out, 0, self.limits.output),
        }
        Ok(())
    }

    /// Renders a block of `#define`. It is borrowed from the value rather than from the template.
    fn defined(&mut self, body: &Block) -> Result<String, Failure> {
        let template = self.template;
        let slots = std::mem::take(&mut self.slots);
        let Self { limits, meter, depth, here, pause, .. } = *self;
        let trace: Option<Trace<'_>> = match &mut self.trace {
            Some(trace) => Some(&mut **trace),
            None => None,
        };
        let mut inner = Rendering { template, limits, slots, meter, depth, here, pause, trace };
        let mut out = String::new();
        let result = inner.block(body, &mut out);
        let (is_traced, Rendering { meter, slots, .. }) = (inner.trace.is_some(), inner);
        if !is_traced {
            self.trace = None;
        }
        self.meter = meter;
        self.slots = slots;
        result.map(|_| out)
    }
}
