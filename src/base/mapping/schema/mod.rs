//! Validation of bodies with models: JSON Schema draft 4, compiled when a stage is deployed.
//!
//! AWS runs Java's json-schema-validator (`com.github.fge`, 2.2), and callers see its messages in
//! `$context.error.validationErrorString`. So both the messages and the order of validation are
//! reproduced here:
//!
//! - For each value, the keywords that apply to its type are checked first, sorted by name, and then
//!   the values in it. Validation does not descend after an error: for a body that lacks a property,
//!   errors inside the other properties are not reported.
//! - Errors inside `allOf`, `anyOf`, `oneOf` and `not` are counted, not reported.
//! - A number written with a decimal point or an exponent is never an integer, not even `1.0`.
//! - An unknown `format` is reported, but only beside an error.
//! - Identical findings are reported once, in the order of a Java `HashSet`, as in all recorded
//!   responses (`report::java_hash_set_order`).
//!
//! Hostile schemas and bodies can't stall a node: the work per body is limited, whatever the schema
//! says, and nothing is fetched.

mod budget;
mod compile;
mod format;
mod keywords;
mod node;
mod patterns;
mod quick;
mod report;
mod rule;
mod value;
mod walk;

use percent_encoding::percent_decode_str;
use serde_json::Value;

use budget::{Budget, Exhausted};
use node::Node;
pub use patterns::check_patterns;
use report::Report;
pub use rule::check_draft4;

use super::brief;
use super::document::{Document, Unread};

/// Maximum number of findings for a body; validation stops there.
const MAX_FINDINGS: usize = 20;
/// Maximum number of violations, including repeated ones; validation stops there.
const MAX_REPETITIONS: usize = 1000;
/// Maximum length of a finding, in bytes.
const MAX_FINDING: usize = 4096;
/// Maximum nesting depth of schemas applied to values; a body itself has at most 127 levels.
const MAX_DEPTH: usize = 400;
/// Maximum length of a chain of references.
const MAX_REFERENCES: usize = 100;
/// Budget of checks for any body. A check is one schema applied to one value, and counts more for
/// large values.
const CHECKS: u64 = 1_000_000;
/// Additional checks for each byte of the body.
const CHECKS_PER_BYTE: u64 = 20;

/// AWS's message for a body that is not JSON.
const UNKNOWN: &str = "Unknown error parsing request body";
/// The message for a body that exceeds the budget.
const TOO_MUCH: &str = "validation exceeds the work limit for a body of this size";

/// A compiled model of an API.
#[derive(Debug)]
pub struct Schema {
    /// All schemas in the model and in the models that it refers to; the first is the model's own.
    nodes: Vec<Node>,
    /// Whether [`quick`] can accept bodies.
    is_quick: bool,
}

/// Why a model can't be compiled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// There is no model with this name.
    #[error("there is no model {0}")]
    NoModel(String),
    /// Its schema is not JSON.
    #[error("the schema of model {0} is not valid JSON")]
    NotJson(String),
    /// Its schema, or one that it refers to, is not a valid schema of draft 4.
    #[error("the schema of model {model} is not a valid JSON Schema (draft 4), at {place:?}")]
    NotDraft4 {
        /// The model.
        model: String,
        /// Location in the schema; models that it refers to are under `/definitions`.
        place: String,
    },
    /// A `$ref` refers to nothing.
    #[error("the reference {0} can't be resolved")]
    Reference(String),
    /// References form a circle or a chain that is too long.
    #[error("the reference {0} resolves through more than {MAX_REFERENCES} other references")]
    References(String),
    /// A regular expression is invalid or too large.
    #[error("the pattern \"{pattern}\" can't be used: {reason}")]
    Pattern {
        /// The start of the expression.
        pattern: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The regular expressions of a model take too much memory together.
    #[error(
        "the character classes of the model's patterns have more than {} ranges",
        patterns::MAX_RANGES
    )]
    PatternsTooLarge,
    /// A keyword's value can't be used.
    #[error("invalid value for {keyword}: {value}")]
    Keyword {
        /// The keyword.
        keyword: &'static str,
        /// Its value.
        value: String,
    },
}

impl Schema {
    /// Compiles the model `name`. `models` returns the schema of a model by name; it is called only
    /// for models that are needed.
    pub fn compile(name: &str, models: &impl Fn(&str) -> Option<String>) -> Result<Self, Error> {
        let nodes = compile::compile(name, models)?;
        Ok(Self { is_quick: quick::applies(&nodes), nodes })
    }

    /// Validates a body; returns AWS's messages in AWS's order, or nothing if the body is valid.
    pub fn problems(&self, body: &[u8]) -> Vec<String> {
        self.problems_of(Document::read(body).as_ref().map_err(|error| *error))
    }

    /// Validates a parsed body, or says why it could not be parsed.
    pub fn problems_of(&self, body: Result<&Document, Unread>) -> Vec<String> {
        let whole = body.and_then(|body| Ok((body, body.whole()?)));
        let (body, whole) = match whole {
            Ok(whole) => whole,
            Err(Unread::NotJson) => return vec![UNKNOWN.to_owned()],
            Err(error @ Unread::TooDeep(_)) => return vec![error.to_string()],
        };
        if self.is_quick && quick::accepts(&self.nodes, 0, whole) {
            return Vec::new();
        }
        let mut checks = CHECKS + CHECKS_PER_BYTE * body.written().len() as u64;
        let mut report = Report::collecting();
        match brief::within(&mut checks, 2, |left| {
            walk::check(&self.nodes, whole, Budget(*left), &mut report)
        }) {
            Ok(()) => report.into_findings(),
            Err(Exhausted) => vec![TOO_MUCH.to_owned()],
        }
    }
}

/// The part of a document that a `$ref` refers to.
fn referred<'d>(document: &'d Value, reference: &str) -> Option<&'d Value> {
    document.pointer(&percent_decode_str(reference.strip_prefix('#')?).decode_utf8().ok()?)
}

#[cfg(test)]
mod agreement;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
