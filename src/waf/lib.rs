//! Compiles and evaluates web ACLs. This crate does no I/O.

mod rates;
mod samples;

use std::sync::Arc;

pub use rates::{RateKey, RateReport, RateRule, Rates};
pub use samples::{Sample, Samples};

/// What a node has seen of the requests that web ACLs inspect. Clones share their state.
#[derive(Clone, Default)]
pub struct Activity {
    /// Recent requests that matched a rule.
    pub samples: Arc<Samples>,
    /// The request counts of rate-based rules.
    pub rates: Arc<Rates>,
}
