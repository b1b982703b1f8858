//! The errors of sales operations.

/// The result of a sales operation.
pub type Result<T> = std::result::Result<T, Error>;

/// The reason why an operation failed. Except for `Catalog`, the message is a complete sentence that
/// can be shown to the customer or the seller who made the call.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An input is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The customer is suspended, or may not sign up.
    #[error("{0}")]
    Denied(String),
    /// The portal, customer, invitation, plan, subscription or key does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The current state does not allow the operation.
    #[error("{0}")]
    Conflict(String),
    /// The operation would exceed a limit.
    #[error("{0}")]
    Limit(String),
    /// A node did not respond.
    #[error("{0}")]
    Unavailable(String),
    /// The catalog could not be read or changed.
    #[error(transparent)]
    Catalog(#[from] turnpike_catalog::Error),
}

impl Error {
    /// The HTTP status for a response that reports this error.
    pub fn status(&self) -> u16 {
        match self {
            Self::Invalid(_) => 400,
            Self::Denied(_) => 403,
            Self::NotFound(_) => 404,
            Self::Conflict(_) => 409,
            Self::Limit(_) => 429,
            Self::Unavailable(_) | Self::Catalog(_) => 503,
        }
    }
}
