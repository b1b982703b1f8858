//! The three results of a comparison, and the format of compared values.

use serde::{Deserialize, Serialize};

/// What the figures say of the canary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Its share can grow.
    NotWorse,
    /// Neither is shown: its share stays as it is.
    NotEnoughYet,
    /// It has to be rolled back.
    Worse,
}

/// Formats a latency in milliseconds, or a rate in percent.
pub(super) fn formatted(value: f64, is_latency: bool) -> String {
    if is_latency { format!("{value:.1} ms") } else { format!("{value:.2} %") }
}
