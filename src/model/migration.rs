//! The names that `turnpike migrate` and nodes share.

/// The header in which a node's response to GetCallerIdentity names its release, since 0.4.0.
pub const RELEASE_HEADER: &str = "x-turnpike-release";
