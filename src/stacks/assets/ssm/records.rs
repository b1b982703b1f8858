//! What the catalog has of parameters.

use serde::{Deserialize, Serialize};

use turnpike_catalog::Document;
use turnpike_model::rest::Strings;

/// A parameter as of its latest version, without the value.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Parameter {
    pub(super) name: String,
    /// `String`, `StringList` or `SecureString`.
    pub(super) kind: String,
    pub(super) version: u64,
    /// Seconds since 1970.
    pub(super) modified: i64,
    /// The ARN of who has written it.
    pub(super) user: String,
    pub(super) description: Option<String>,
    pub(super) allowed_pattern: Option<String>,
    pub(super) is_advanced: bool,
    pub(super) tags: Strings,
    /// The region that it was created in; absent if it follows the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) region: Option<String>,
    /// Absent for `text`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) data_type: Option<String>,
}

impl Document for Parameter {}

impl Parameter {
    pub(super) fn tier(&self) -> &'static str {
        if self.is_advanced { "Advanced" } else { "Standard" }
    }
}

/// A version, whose JSON is sealed whatever its kind.
#[derive(Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) value: String,
    pub(super) kind: String,
    /// Seconds since 1970.
    pub(super) modified: i64,
    /// The parameter's description at that time, which limits where a backend's credential is sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) data_type: Option<String>,
}
