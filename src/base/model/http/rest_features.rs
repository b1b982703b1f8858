//! What REST APIs have at AWS and HTTP APIs don't, and the tags that ask for it.

use serde::{Deserialize, Serialize};

use crate::rest::{Strings, spelled};

/// The tag of an HTTP API that names its [`RestFeature`]s, with spaces between them.
pub const FEATURES_TAG: &str = "turnpike:rest-features";
/// The tag of an HTTP API's stage that gives it a [`ResponseCache`].
pub const CACHE_TAG: &str = "turnpike:response-cache";
/// Maximum time for which a response is cached, in seconds, as in REST APIs.
const MAX_TTL: u32 = 3600;
/// Maximum size of a cache in gigabytes, as in REST APIs.
const MAX_SIZE: f64 = 237.0;

spelled!(
    /// Settings that the control plane accepts for an HTTP API only if its tag asks for them.
    RestFeature {
        /// `apiKeyRequired` of routes, and stages in usage plans.
        ApiKeys = "api-keys",
        /// Models, and `requestModels` and `requestParameters` of routes.
        Validation = "validation",
        /// Integrations of the types `HTTP`, `AWS` and `MOCK`, with templates and responses.
        Templates = "templates",
    }
);

impl RestFeature {
    /// Whether an API with these tags has it.
    pub fn is_on(self, tags: &Strings) -> bool {
        tags.get(FEATURES_TAG)
            .is_some_and(|names| names.split(' ').any(|name| name == self.as_str()))
    }
}

/// How a stage caches responses to `GET`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResponseCache {
    /// For how long, in seconds.
    pub ttl: u32,
    /// Size on each node, in gigabytes.
    pub size: f64,
    /// Headers that tell requests apart, besides their address and their caller. Without any, all
    /// headers do, except for the harmless ones.
    pub headers: Vec<String>,
}

impl ResponseCache {
    /// Reads the tag's value, such as `ttl=60 size=0.5 headers=accept+x-tenant`. The error is a
    /// message for the operator.
    pub fn parse(value: &str) -> Result<Self, String> {
        let mut cache = Self { ttl: 300, size: 0.5, headers: Vec::new() };
        for word in value.split_whitespace() {
            cache.set(word).ok_or_else(|| {
                format!(
                    "Invalid setting {word:?} in the tag {CACHE_TAG}. Expected ttl=SECONDS (1 to \
                     {MAX_TTL}), size=GIGABYTES (up to {MAX_SIZE}) or headers=NAME+NAME."
                )
            })?;
        }
        Ok(cache)
    }

    fn set(&mut self, word: &str) -> Option<()> {
        match word.split_once('=')? {
            ("ttl", ttl) => {
                self.ttl = ttl.parse().ok().filter(|ttl| (1..=MAX_TTL).contains(ttl))?
            }
            ("size", size) => {
                self.size = size.parse().ok().filter(|size| *size > 0.0 && *size <= MAX_SIZE)?;
            }
            ("headers", names) => self.headers = names.split('+').map(str::to_owned).collect(),
            _ => return None,
        }
        Some(())
    }
}
