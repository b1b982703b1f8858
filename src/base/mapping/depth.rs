//! The limit of how deep JSON is read (docs/internals/aws/requests.md#bodies).

/// Maximum number of arrays and objects in each other that are read: serde_json's limit. What is
/// nested deeper is passed over.
pub(crate) const MAX_DEPTH: usize = 127;

/// A value that was asked for has arrays and objects that are nested too deep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the body is nested more than {MAX_DEPTH} levels deep")]
pub struct TooDeep;
