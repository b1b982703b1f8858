//! Compiles and evaluates web ACLs. This crate does no I/O.

mod action;
mod addresses;
mod aggregation;
mod attacks;
mod check;
mod compiler;
mod definition;
mod effort;
mod field;
mod geo;
mod json_body;
mod labels;
mod managed;
mod pattern;
mod rates;
mod request;
mod rule;
mod rules;
mod samples;
mod spellings;
mod statement;
mod tally;
mod text_test;
mod transform;
mod web_acl;

#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use action::{Action, CustomResponse, HeaderList, has_inserted_prefix, is_reserved_header};
pub use attacks::{ATTACK_GROUPS, ManagedGroup, ManagedRule, Version, attack_rules};
pub use check::{Report, address_rate_rule, check, describe};
pub use definition::Invalid;
pub use geo::{Geo, GeoStatus};
pub use managed::{ManagedUse, managed_uses};
pub use rates::{RateKey, RateReport, RateRule, Rates, Window};
pub use request::{MAX_OVERRIDES, Request};
pub use rule::{Rule, Unenforced, Visibility};
pub use samples::{Sample, Samples};
pub use spellings::Spellings;
pub use tally::{Counted, Place, Tally};
pub use web_acl::{Inspection, WebAcl};

/// A node's state for all web ACLs. Clones share their state.
#[derive(Clone, Default)]
pub struct Activity {
    /// Recent requests that matched a rule.
    pub samples: Arc<Samples>,
    /// The request counts of rate-based rules.
    pub rates: Arc<Rates>,
    /// The matches of `Count` rules.
    pub tally: Arc<Tally>,
    /// The database of geo matches.
    pub geo: Arc<Geo>,
}
