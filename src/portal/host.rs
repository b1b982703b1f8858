//! The work that a site delegates to its node.

/// The services of a node that sites use. Each portal thread has its own host.
pub trait Host {}
