//! A routing rule: the stage that a domain name serves to requests with certain headers and paths.

use serde::{Deserialize, Serialize};

use crate::id::{ApiId, StageName};

/// A routing rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutingRule {
    /// Its ID.
    pub id: String,
    /// The domain name that it belongs to, with a private one's id behind `+`.
    pub domain: String,
    /// Its place among the domain name's rules: the lowest is tried first.
    pub priority: u32,
    /// What must all be so of a request. Without any, the rule matches every request.
    pub conditions: Vec<RoutingCondition>,
    /// The REST API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// Whether the base path of its condition is taken off before a resource is looked for.
    pub strips_base_path: bool,
}

/// A condition of a rule: a header, a base path, or both.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutingCondition {
    /// A header that the request must have.
    pub header: Option<HeaderMatch>,
    /// The segments that the path must begin with, without slashes around them.
    pub base_path: Option<String>,
}

/// A header that a request must have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HeaderMatch {
    /// Its name, in any case.
    pub name: String,
    /// Its value; `*` at the start or the end stands for any text.
    pub glob: String,
}

impl RoutingRule {
    /// Length of an ID, in characters.
    pub const ID_LENGTH: usize = 6;
}

impl HeaderMatch {
    /// Whether the glob begins with `*`, the text between its wildcards, and whether it ends with
    /// one.
    pub fn parts(&self) -> (bool, &str, bool) {
        let rest = self.glob.strip_prefix('*');
        let text = rest.unwrap_or(&self.glob);
        let start = text.strip_suffix('*');
        (rest.is_some(), start.unwrap_or(text), start.is_some())
    }
}
