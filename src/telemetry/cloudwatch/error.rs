//! Why a query or a change of an alarm fails.

/// Why a query or a change of an alarm fails. The texts are for the caller.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// What was asked makes no sense, or is too much.
    #[error("{0}")]
    Invalid(String),
    /// This node can't take more at the moment.
    #[error("{0}")]
    Unavailable(&'static str),
    /// The catalog can't be read or changed.
    #[error(transparent)]
    Catalog(#[from] turnpike_catalog::Error),
}

/// Refuses with a message unless a condition holds.
pub(crate) fn ensure(holds: bool, message: impl std::fmt::Display) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(Error::Invalid(message.to_string())) }
}
