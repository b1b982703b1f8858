//! The names of the protections that are no part of a deployment.

use turnpike_model::access::ApiOpening;

/// One of the guards outside a deployment.
#[derive(Clone, Debug, PartialEq)]
pub enum StageGuard {
    /// A setting of the file's web ACL.
    Firewall(ApiOpening),
    /// The file's web ACL as a whole.
    WebAcl,
    /// A web ACL that the stack does not own.
    ForeignWebAcl,
    /// A disabled default endpoint, or mutual TLS. A file has neither.
    Endpoint,
    /// The throttle of the route with this key, or of all routes without their own.
    Rate(Option<String>),
}

impl StageGuard {
    /// The guard that a file's setting is, if any.
    pub(crate) fn of_setting(setting: &str) -> Option<Self> {
        Some(match setting {
            "allow" => Self::Firewall(ApiOpening::Allow),
            "deny" => Self::Firewall(ApiOpening::Deny),
            "limits.per-address" => Self::Firewall(ApiOpening::PerAddress),
            "attacks" => Self::Firewall(ApiOpening::Attacks),
            "web ACL" => Self::WebAcl,
            "limits.rate" => Self::Rate(None),
            _ => {
                Self::Rate(Some(setting.strip_prefix("routes.")?.strip_suffix(".rate")?.to_owned()))
            }
        })
    }
}
