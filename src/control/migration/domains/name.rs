//! The identity of a domain name, and the paths of its parts.

use serde_json::Value;

use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, text};

/// A domain name. Several private ones can have the same host, so each also has an ID.
pub(super) struct Name {
    pub(super) host: String,
    pub(super) id: Option<String>,
}

impl Name {
    pub(super) fn of(domain: &Value) -> Self {
        let id = domain["domainNameId"].as_str().filter(|_| has_endpoint(domain, "PRIVATE"));
        Self { host: text(&domain["domainName"]).to_ascii_lowercase(), id: id.map(str::to_owned) }
    }

    /// The host with the ID, as in an ARN.
    pub(super) fn label(&self) -> String {
        turnpike_model::rest::label(&self.host, self.id.as_deref())
    }

    /// The target of a call. `version` is empty or `/v2`, and `below` is empty or starts with `/`.
    pub(super) fn path(&self, version: &str, below: &str) -> String {
        let query = self.id.as_ref().map(|id| format!("?domainNameId={}", encoded(id)));
        format!("{version}/domainnames/{}{below}{}", encoded(&self.host), query.unwrap_or_default())
    }
}

/// Whether a domain name has an endpoint of this type.
pub(super) fn has_endpoint(domain: &Value, kind: &str) -> bool {
    items(&domain["endpointConfiguration"]["types"]).iter().any(|it| it == kind)
}

/// Adds the ID that a new resource should get to the target of a call.
pub(super) fn with_id(path: &str, id: Option<&str>) -> String {
    let separator = if path.contains('?') { '&' } else { '?' };
    id.map_or_else(|| path.to_owned(), |id| format!("{path}{separator}turnpike-id={}", encoded(id)))
}
