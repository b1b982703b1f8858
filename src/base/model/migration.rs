//! The names that `turnpike migrate` and nodes share.

/// The header in which a node's response to GetCallerIdentity names its release, since 0.4.0.
pub const RELEASE_HEADER: &str = "x-turnpike-release";
/// The status for a call whose rehearsal is on another node.
pub const REHEARSAL_ELSEWHERE: u16 = 421;
/// The status for a call whose rehearsal has ended.
pub const REHEARSAL_ENDED: u16 = 410;
/// The header of a call whose changes to keys the source has already reported to a portal's webhook.
pub const REPORTED_HEADER: &str = "x-amz-turnpike-reported";
