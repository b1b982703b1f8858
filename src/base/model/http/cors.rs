//! What an HTTP API tells browsers about calls from other origins.

use serde::{Deserialize, Serialize};

/// The CORS configuration of an HTTP API; absent members were never set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Cors {
    /// Origins, `*`, `https://*` or `http://*`.
    pub allow_origins: Option<Vec<String>>,
    /// Verbs, or `*`.
    pub allow_methods: Option<Vec<String>>,
    /// Headers of requests, or `*`.
    pub allow_headers: Option<Vec<String>>,
    /// Headers of responses that pages may read, or `*`.
    pub expose_headers: Option<Vec<String>>,
    /// How long a browser keeps the answer to a preflight request, in seconds from -1 on.
    pub max_age: Option<i64>,
    /// Whether requests may have cookies.
    pub allow_credentials: Option<bool>,
}
