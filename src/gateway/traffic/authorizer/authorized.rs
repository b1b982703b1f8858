//! An authorizer's result, as `$context.authorizer` and the events of functions show it.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::answer::Permission;

/// The result for a caller who was authorized.
#[derive(Clone)]
pub struct Authorized {
    /// What the authorizer said of the caller.
    pub permission: Arc<Permission>,
    /// Duration of the authorizer's call; zero for a cached result.
    pub latency: Duration,
}

impl Authorized {
    /// The latency in milliseconds.
    pub fn latency_millis(&self) -> u64 {
        u64::try_from(self.latency.as_millis()).unwrap_or(u64::MAX)
    }

    /// The value of a `$context.authorizer` variable.
    pub fn value(&self, name: &str) -> Option<Cow<'_, str>> {
        match name {
            "integrationLatency" if self.permission.claims.is_empty() => {
                Some(Cow::Owned(self.latency_millis().to_string()))
            }
            name => self.permission.value(name).map(Cow::Borrowed),
        }
    }

    /// The names of the `$context.authorizer` variables, if a function authorized the caller.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let context = self.permission.context.iter().map(|(name, _)| name.as_str());
        ["principalId", "integrationLatency"].into_iter().chain(context)
    }
}

impl Serialize for Authorized {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        if !self.permission.claims.is_empty() {
            map.serialize_entry("claims", &self.permission.claims)?;
            return map.end();
        }
        map.serialize_entry("principalId", &self.permission.principal)?;
        map.serialize_entry("integrationLatency", &self.latency_millis())?;
        for (name, value) in &self.permission.context {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}
