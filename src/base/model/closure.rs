//! Routes of a deployment that reject requests until their API is deployed again.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Routes that are closed for one reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Closure {
    /// The keys of the routes, or methods in the form `GET /pets`.
    pub routes: BTreeSet<String>,
    /// The requests that the routes reject.
    pub requests: ClosedRequests,
    /// Why the routes are closed, in sentences.
    pub reason: String,
    /// How to open the routes again, in sentences.
    pub remedy: String,
}

/// The requests that a closed route rejects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClosedRequests {
    /// Every request.
    All,
    /// The requests to a domain name with mutual TLS.
    WithCertificate,
    /// Browsers' preflight requests.
    Preflights,
}

impl ClosedRequests {
    /// The requests in words, as they follow "reject".
    pub fn as_str(self) -> &'static str {
        match self {
            Self::All => "all requests",
            Self::WithCertificate => "requests with a client certificate",
            Self::Preflights => "preflight requests",
        }
    }
}
