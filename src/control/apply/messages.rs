//! The requests and responses of the operations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use turnpike_api_file::SettingDifference;

/// The error code of an apply that has to wait until all members are upgraded.
pub const MISSING_FEATURE: &str = "UpgradeInProgressException";

/// A file, with everything that it names.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct ApplyRequest {
    /// The file's name, for messages.
    pub file_name: String,
    /// The file's text.
    pub file: String,
    /// The environment to apply.
    pub environment: Option<String>,
    /// The text of the OpenAPI document.
    pub document: Option<String>,
    /// The certificate of the domain name.
    pub certificate: Option<CertificateChain>,
    /// The audit trail hides a member with this name.
    pub secrets: Secrets,
    /// Whether any change is confirmed.
    pub yes: bool,
    /// The [`Review::token`] of the changes that are confirmed.
    pub confirms: Option<String>,
    /// Whether the apply may have openings that the file does not state.
    pub allow_unprotected: bool,
    /// Whether the apply may remove plans that have keys.
    pub remove_plans_with_keys: bool,
}

/// A certificate and its chain, in PEM.
#[derive(Clone, Serialize, Deserialize)]
pub struct CertificateChain {
    /// The server's certificate.
    pub certificate: String,
    /// The certificates of its issuers; empty if it is self-signed.
    pub chain: String,
}

/// The secrets that a file names. A diff does not need them.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Secrets {
    /// The value of each `backend-credential` by its route's key, which is empty at the top level.
    pub credentials: BTreeMap<String, String>,
    /// The private key of the certificate, in PEM.
    pub certificate_key: Option<String>,
}

/// The comparison of a file with the cluster, and the result of its apply.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Review {
    /// The API's ID, unless the API is new.
    pub api: Option<String>,
    /// The differences, with those that may let someone in first.
    pub differences: Vec<SettingDifference>,
    /// Whether some changes go through a rollout.
    pub is_gradual: bool,
    /// Whether anyone may call every route.
    pub is_open: bool,
    /// What else the reader of a preview should know.
    pub notes: Vec<String>,
    /// The file's settings that may not do what their author expects.
    pub warnings: Vec<String>,
    /// Why an apply changes nothing, whether or not it is confirmed.
    pub refusal: Option<String>,
    /// Identifies the changes.
    pub token: String,
    /// The service after the apply. `None` if the apply was refused or needs a confirmation.
    pub applied: Option<Applied>,
    /// Whether an apply has anything to commit.
    #[serde(skip)]
    pub(crate) has_writes: bool,
}

/// The state of a service.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Applied {
    /// The API's ID.
    pub api: String,
    /// The stage's name.
    pub stage: String,
    /// The IDs of the file's plans, by their names.
    pub plans: BTreeMap<String, String>,
    /// The domain name.
    pub domain: Option<String>,
    /// The URL of the portal, if it shows the service.
    pub portal_url: Option<String>,
    /// The newest deployment that the stage serves.
    pub deployment_id: String,
    /// Whether that deployment serves all requests.
    pub is_live: bool,
    /// The pending step, such as a certificate or a rollout.
    pub awaits: Option<String>,
    /// Why the cluster has failed to complete the apply, if it has.
    pub problem: Option<String>,
}
