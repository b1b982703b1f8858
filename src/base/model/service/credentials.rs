//! The credentials of an API's backends. They are no part of a deployment, so that a rollback keeps a
//! rotation, and each belongs to the servers for which it was given.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The value of a secret header. The type has no `Debug`, so that no log can show it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct BackendSecret {
    /// The origins of the servers that may get it; `None` for all backends of an imported API.
    pub origins: Option<BTreeSet<String>>,
    /// The header's name in lowercase; `None` for the header that an imported API's tag names.
    pub header: Option<String>,
    /// The header's value.
    pub value: String,
}

/// The credentials of an API. The first one that fits a backend is used.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct BackendSecrets(pub Vec<BackendSecret>);

impl BackendSecrets {
    /// The credential that all of these servers may get in a header.
    pub fn find(&self, origins: &BTreeSet<String>, header: &str) -> Option<&BackendSecret> {
        self.0.iter().find(|it| {
            it.origins.as_ref().is_none_or(|known| origins.is_subset(known))
                && it.header.as_ref().is_none_or(|known| known == header)
        })
    }
}
