//! The Velocity Template Language, as API Gateway's mapping templates are written in it.
//!
//! A template is parsed once, when its stage is deployed, and rendered per request. The language is
//! that of Apache Velocity 1.7, including whitespace and backslashes, which a corpus of cases
//! verifies. Where API Gateway is known to differ, its behaviour is implemented:
//!
//! - What can't be resolved renders as nothing, and equals `null` and the empty text
//!   (docs/internals/aws/templates.md#missing-values).
//! - `#set` to nothing makes the variable nothing, instead of leaving it as it was.
//! - `#include`, `#parse` and `#evaluate` are plain text.
//! - A macro's arguments are evaluated once, at the call.
//!
//! Nothing here can stop a node: steps, iterations, depth and output are bounded ([`Limits`]).

mod arithmetic;
mod directives;
mod evaluator;
mod expression;
mod methods;
mod number;
mod parser;
mod syntax;
mod value;

use std::collections::HashMap;
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

pub(super) use value::containers::LINEAR_SEARCH_MAX;
pub use value::containers::{Entries, Found, List, Map, Origin};
pub(super) use value::writing::write_json_text;
pub use value::{Object, Style, Value};

use syntax::{Block, Macro, Slot};

/// Maximum size of a template, in bytes: AWS's limit.
pub const MAX_TEMPLATE: usize = 300 * 1024;
/// Maximum nesting depth of directives, parentheses and strings.
const MAX_NESTING: usize = 100;

/// A parsed template.
#[derive(Debug)]
pub struct Template {
    source: String,
    body: Block,
    macros: HashMap<String, Macro>,
    /// The names of the variables, by slot.
    names: Vec<String>,
    /// The slot of `$foreach`, if the template uses it.
    foreach: Option<Slot>,
    /// The slot of `$velocityCount`, if the template uses it.
    velocity_count: Option<Slot>,
    /// See [`Template::may_change_values`].
    may_change_values: bool,
    /// Size of the largest output, as the initial capacity of the next one.
    capacity: AtomicUsize,
}

/// A literal value in a template.
#[derive(Clone, Debug, PartialEq)]
enum Constant {
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Arc<str>),
}

/// Maximum size of any string in a rendering, in bytes, whatever [`Limits::output`] says.
pub const MAX_TEXT: usize = 16 * 1024 * 1024;

/// Limits of a rendering.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Evaluated references, iterations and calls, plus one for every 256 bytes of strings.
    pub steps: u64,
    /// Iterations of one `#foreach`: 1,000 at AWS.
    pub iterations: usize,
    /// Nesting depth of blocks and expressions, including macro calls.
    pub depth: usize,
    /// Size of the output and of any intermediate string, in bytes.
    pub output: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { steps: 1_000_000, iterations: 1000, depth: 200, output: 10 * 1024 * 1024 }
    }
}

/// A step of a rendering, for traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traced<'a> {
    /// Line number, starting at 1.
    pub line: usize,
    /// Column in characters, starting at 1.
    pub column: usize,
    /// The kind of step.
    pub what: What,
    /// The resulting value.
    pub value: &'a str,
}

/// The kind of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum What {
    /// A reference was rendered.
    Shown,
    /// A variable was set.
    Set,
    /// A condition was evaluated.
    Condition,
    /// A `#foreach` started an iteration.
    Item,
}

/// Why a template can't be parsed or rendered, with the position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The description.
    pub message: String,
    /// Line number, starting at 1.
    pub line: usize,
    /// Column in characters, starting at 1.
    pub column: usize,
}

impl std::error::Error for Error {}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (line {}, column {})", self.message, self.line, self.column)
    }
}

impl Error {
    /// Creates an error at a byte offset.
    fn at(source: &str, at: usize, message: impl Into<String>) -> Self {
        let before = &source.as_bytes()[..at.min(source.len())];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        let start = before.iter().rposition(|byte| *byte == b'\n').map_or(0, |newline| newline + 1);
        // Continuation bytes of UTF-8 are not counted.
        let column = before[start..].iter().filter(|byte| **byte & 0xC0 != 0x80).count() + 1;
        Self { message: message.into(), line, column }
    }
}

impl Template {
    /// Parses a template.
    pub fn parse(source: &str) -> Result<Self, Error> {
        if source.len() > MAX_TEMPLATE {
            return Err(Error::at(
                source,
                0,
                format!("the template exceeds the limit of {MAX_TEMPLATE} bytes"),
            ));
        }
        parser::parse(source)
    }

    /// Whether a rendering could change a list or a map, which takes a directive or a call.
    pub fn may_change_values(&self) -> bool {
        self.may_change_values
    }

    /// Renders the template with these variables.
    pub fn render(&self, variables: &[(&str, Value)], limits: &Limits) -> Result<String, Error> {
        self.render_with(|name| find(variables, name), limits)
    }

    /// Renders the template; `variables` is asked once for each variable that the template uses.
    pub fn render_with(
        &self,
        variable: impl FnMut(&str) -> Option<Value>,
        limits: &Limits,
    ) -> Result<String, Error> {
        self.render_pausing(variable, limits, None)
    }

    /// The same; `pause`, if set, is called now and then, so that others get the processor.
    pub fn render_pausing(
        &self,
        variable: impl FnMut(&str) -> Option<Value>,
        limits: &Limits,
        pause: Option<&dyn Fn()>,
    ) -> Result<String, Error> {
        evaluator::render(self, variable, limits, pause, None)
    }

    /// Renders the template with these variables, and calls `trace` for each step until it returns
    /// `Break`.
    pub fn render_traced(
        &self,
        variables: &[(&str, Value)],
        limits: &Limits,
        trace: &mut dyn FnMut(Traced<'_>) -> ControlFlow<()>,
    ) -> Result<String, Error> {
        let mut tell = |at: usize, what: What, value: &str| {
            // Finding the line reads the source up to the step.
            if turnpike_model::work::spend(at / 8).is_err() {
                return ControlFlow::Break(());
            }
            let Error { line, column, .. } = Error::at(&self.source, at, "");
            trace(Traced { line, column, what, value })
        };
        evaluator::render(self, |name| find(variables, name), limits, None, Some(&mut tell))
    }
}

/// The variable with this name; the last one, if there are several.
fn find(variables: &[(&str, Value)], name: &str) -> Option<Value> {
    variables.iter().rev().find(|(known, _)| *known == name).map(|(_, value)| value.clone())
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
