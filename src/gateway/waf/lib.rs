//! Compiles and evaluates web ACLs. This crate does no I/O.

mod action;
mod addresses;
mod aggregation;
mod check;
mod compiler;
mod definition;
mod effort;
mod field;
mod json_body;
mod labels;
mod pattern;
mod rates;
mod request;
mod rules;
mod samples;
mod spellings;
mod statement;
mod text_test;
mod transform;
mod web_acl;

#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use action::{Action, CustomResponse, HeaderList, has_inserted_prefix, is_reserved_header};
pub use check::{Report, address_rate_rule, check, describe};
pub use definition::Invalid;
pub use rates::{RateKey, RateReport, RateRule, Rates};
pub use request::Request;
pub use rules::{Rule, Unenforced, Visibility};
pub use samples::{Sample, Samples};
pub use spellings::Spellings;
pub use web_acl::{Inspection, WebAcl};

/// A node's samples and counts of inspected requests. Clones share their state.
#[derive(Clone, Default)]
pub struct Activity {
    /// Recent requests that matched a rule.
    pub samples: Arc<Samples>,
    /// The request counts of rate-based rules.
    pub rates: Arc<Rates>,
}
