//! The template language. Nothing here calls anybody or reads the catalog.

mod conditions;
mod evaluate;
pub(crate) mod extensions;
mod functions;
#[cfg(test)]
mod fuzz;
pub(crate) mod parameters;
mod parse;
pub(crate) mod references;
mod secrets;
pub(crate) mod structure;

use serde_json::Value;

use turnpike_control::wire::Error;
use turnpike_model::json::children;
use turnpike_model::work;

pub(crate) use conditions::reads_account;
pub(crate) use evaluate::{Lookup, Scope, Target};
pub(crate) use parse::{check_size, parse};
pub(crate) use secrets::{MASK, Secrets};
pub(crate) use turnpike_model::json::{items, members, scalar, text};

/// What stands for a value that is known only once a resource has been made; AWS's text.
pub(crate) const UNKNOWN: &str = "{{changeSet:KNOWN_AFTER_APPLY}}";
/// Maximum size of a template as it was written, in bytes.
pub(crate) const MAX_TEMPLATE: usize = 1_000_000;
/// Maximum [`weight`] of a template with its aliases, loops and included files written out.
const MAX_WEIGHT: usize = 8 << 20;
/// Maximum nesting of a template; serde_json reads 128 levels.
const MAX_DEPTH: usize = 100;
/// What a value weighs without its text.
const VALUE_WEIGHT: usize = 16;
/// The weight that is copied or visited in one step of the work budget.
const WEIGHT_PER_STEP: usize = 8;

/// An error in the structure of a template.
pub(crate) fn format_error(what: impl std::fmt::Display) -> Error {
    Error::validation(format!("Template format error: {what}"))
}

/// An error in the use of a function.
pub(crate) fn template_error(what: impl std::fmt::Display) -> Error {
    Error::validation(format!("Template error: {what}"))
}

/// Names as AWS's messages list them: `[A, B]`.
pub(crate) fn listed(names: impl IntoIterator<Item = impl ToString>) -> String {
    let names: Vec<_> = names.into_iter().map(|name| name.to_string()).collect();
    format!("[{}]", names.join(", "))
}

/// Whether any part of a value is [`UNKNOWN`].
pub(crate) fn has_unknown(value: &Value) -> bool {
    value == UNKNOWN || children(value).any(has_unknown)
}

/// The name and the argument of an intrinsic function.
pub(crate) fn function(value: &Value) -> Option<(&str, &Value)> {
    let (name, argument) = value.as_object().filter(|all| all.len() == 1)?.iter().next()?;
    (name == "Ref" || name.starts_with("Fn::")).then_some((name, argument))
}

/// Roughly the bytes of a value.
fn weight(value: &Value) -> usize {
    turnpike_model::json::weight(value, VALUE_WEIGHT)
}

/// What a few lines may still grow to; `None` once they have grown beyond it.
struct Budget(std::cell::Cell<Option<usize>>);

impl Budget {
    fn new(weight: usize) -> Self {
        Self(Some(weight).into())
    }

    /// Also charges the work budget of the call. After one failure it always fails.
    fn spend(&self, weight: usize) -> Result<(), Error> {
        self.0.set(self.0.get().and_then(|left| left.checked_sub(weight)));
        self.0.get().ok_or_else(|| {
            format_error(
                "the template is too large after its aliases, loops and functions are expanded.",
            )
        })?;
        Ok(work::spend(weight / WEIGHT_PER_STEP)?)
    }
}
