//! A base path mapping: the API that a domain name serves under a base path.

use serde::{Deserialize, Serialize};

use crate::id::{ApiId, StageName};

/// A base path mapping.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BasePathMapping {
    /// The ID in V2, if one was assigned.
    pub id: Option<String>,
    /// The domain name that it belongs to, with a private one's id behind `+`.
    pub domain: String,
    /// The base path without slashes around it; empty where AWS prints `(none)`.
    pub base_path: String,
    /// The API.
    pub api: ApiId,
    /// The stage; without one, the path's next segment names it.
    pub stage: Option<StageName>,
}

impl BasePathMapping {
    /// Length of an ID, in characters.
    pub const ID_LENGTH: usize = 6;

    /// The ID in V2; the base path, if no ID was assigned.
    pub fn id(&self) -> &str {
        match &self.id {
            Some(id) => id,
            None if self.base_path.is_empty() => "(none)",
            None => &self.base_path,
        }
    }
}
