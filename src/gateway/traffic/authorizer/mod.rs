//! Authorizers: how a caller's identity is read from a request, what an authorizer's answer says,
//! and what can be checked without asking one, signatures among it.
//!
//! The phase that authorizes requests asks the authorizers.

mod answer;
mod authorized;
mod claims;
mod conditions;
mod identity;
mod signature;
mod trusted_issuers;
mod user_pool;

pub use answer::{Malformed, Permission};
pub use authorized::Authorized;
pub use claims::Claims;
pub use conditions::condition;
pub use identity::{Expression, Identity, IdentitySources};
pub use signature::{Claim, decide, hash, is_signed};
pub use trusted_issuers::TrustedIssuers;
pub use user_pool::{Candidate, Issuer, UserPools};

/// Why a caller is denied.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Denied {
    /// An identity source has no value.
    #[error("The identity source {0} is missing or empty.")]
    Missing(String),
    /// The token does not match the authorizer's expression.
    #[error("The token does not match the identity validation expression {0}.")]
    Mismatch(String),
    /// The token is not a valid one of the authorizer's user pools.
    #[error("{0}.")]
    Unfit(&'static str),
    /// The token is valid, and does not allow the call.
    #[error("{0}.")]
    Forbidden(&'static str),
    /// The token was one of them, and has expired.
    #[error("The incoming token has expired.")]
    Expired,
    /// The authorizer's function answered `Unauthorized`.
    #[error("The authorizer's function returned Unauthorized.")]
    Unknown,
    /// The authorizer can't be asked, or its answer can't be used.
    #[error("Execution failed due to configuration error: {0}")]
    Configuration(String),
    /// The node has no room for the function's event.
    #[error("The memory limit for callers has been reached.")]
    NoMemory,
}

impl Denied {
    /// What an HTTP API's `JWT` authorizer says in `WWW-Authenticate`, on a route with these scopes.
    pub fn challenge(&self, scopes: &[String]) -> Option<String> {
        let (error, description) = match *self {
            Self::Missing(_) => return Some("Bearer".to_owned()),
            Self::Expired => ("invalid_token", "the token has expired"),
            Self::Unfit(trusted_issuers::OTHER_AUDIENCE) => {
                ("invalid_token", "the token does not have a valid audience")
            }
            Self::Unfit(why) => ("invalid_token", why),
            Self::Forbidden(_) => ("insufficient_scope", "expected scopes"),
            Self::Mismatch(_) | Self::Unknown | Self::Configuration(_) | Self::NoMemory => {
                return None;
            }
        };
        Some(format!(
            "Bearer scope={:?} error={error:?} error_description={description:?}",
            scopes.join(" ")
        ))
    }

    /// The status of the response (docs/internals/aws/authorization.md#rejected-requests).
    pub fn status(&self) -> u16 {
        match self {
            Self::Missing(_)
            | Self::Mismatch(_)
            | Self::Unfit(_)
            | Self::Expired
            | Self::Unknown => 401,
            Self::Forbidden(_) => 403,
            Self::Configuration(_) => 500,
            Self::NoMemory => 503,
        }
    }
}
