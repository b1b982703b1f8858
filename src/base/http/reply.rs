//! A response that a server sends.

use http::StatusCode;

use crate::{Body, Headers};

/// The response to a request.
pub struct Reply {
    /// The status.
    pub status: StatusCode,
    /// Header fields, without those of the framing.
    pub headers: Headers,
    /// The body.
    pub body: Body,
}

impl Reply {
    /// Whether a response of its status is sent with a body (RFC 9110, 6.4.1).
    #[inline]
    pub fn allows_body(&self) -> bool {
        !matches!(self.status.as_u16(), 100..=199 | 204 | 304)
    }
}
