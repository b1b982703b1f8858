//! Why frames are refused.

use super::status::{INVALID_PAYLOAD, PROTOCOL_ERROR};

/// Why a client's frames are refused. The connection is closed with this status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameError {
    /// The status code.
    pub code: u16,
    /// The close reason.
    pub reason: &'static str,
}

impl FrameError {
    pub(super) const fn protocol(reason: &'static str) -> Self {
        Self { code: PROTOCOL_ERROR, reason }
    }

    pub(super) const INVALID_UTF8: Self =
        Self { code: INVALID_PAYLOAD, reason: "Text is not valid UTF-8" };
}
