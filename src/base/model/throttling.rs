//! The cluster's settings for throttles, which the operator changes.

use serde::{Deserialize, Serialize};

/// How throttles are counted, and the account's limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Throttling {
    /// The scope of all throttles.
    pub scope: ThrottleScope,
    /// The limit for the requests to all APIs together; `None` if there is no limit.
    pub account: Option<AccountThrottle>,
}

/// The nodes that share a throttle's rate and burst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ThrottleScope {
    /// All nodes together allow the limit.
    Cluster,
    /// Each node allows the whole limit. This applies until the settings are stored.
    #[default]
    Node,
}

/// The token bucket of the account.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountThrottle {
    /// Requests per second.
    pub rate_limit: f64,
    /// Requests that may arrive at once.
    pub burst_limit: u32,
}

impl AccountThrottle {
    /// The default of an account at AWS.
    pub const AWS: Self = Self { rate_limit: 10_000.0, burst_limit: 5_000 };
}
