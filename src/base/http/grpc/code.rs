//! Status codes, and their counterparts in HTTP.

use http::StatusCode;

/// The name of each code, and the HTTP status that it counts as.
const KNOWN: [(&str, u16); 17] = [
    ("OK", 200),
    ("CANCELLED", 499),
    ("UNKNOWN", 500),
    ("INVALID_ARGUMENT", 400),
    ("DEADLINE_EXCEEDED", 504),
    ("NOT_FOUND", 404),
    ("ALREADY_EXISTS", 409),
    ("PERMISSION_DENIED", 403),
    ("RESOURCE_EXHAUSTED", 429),
    ("FAILED_PRECONDITION", 400),
    ("ABORTED", 409),
    ("OUT_OF_RANGE", 400),
    // Any caller can name a method that does not exist.
    ("UNIMPLEMENTED", 404),
    ("INTERNAL", 500),
    ("UNAVAILABLE", 503),
    ("DATA_LOSS", 500),
    ("UNAUTHENTICATED", 401),
];

/// A value of `grpc-status`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Code(pub u8);

impl Code {
    /// The call succeeded.
    pub const OK: Self = Self(0);
    /// The call was canceled.
    pub const CANCELLED: Self = Self(1);
    /// The server reported no usable status.
    pub const UNKNOWN: Self = Self(2);
    /// The request is invalid.
    pub const INVALID_ARGUMENT: Self = Self(3);
    /// The call took too long.
    pub const DEADLINE_EXCEEDED: Self = Self(4);
    /// The caller may not make the call.
    pub const PERMISSION_DENIED: Self = Self(7);
    /// A limit was reached.
    pub const RESOURCE_EXHAUSTED: Self = Self(8);
    /// The method does not exist.
    pub const UNIMPLEMENTED: Self = Self(12);
    /// Something is broken.
    pub const INTERNAL: Self = Self(13);
    /// The call may succeed later.
    pub const UNAVAILABLE: Self = Self(14);
    /// The caller has no valid credentials.
    pub const UNAUTHENTICATED: Self = Self(16);

    /// The code, or `UNKNOWN` if gRPC does not define it.
    pub fn defined(self) -> Self {
        if usize::from(self.0) < KNOWN.len() { self } else { Self::UNKNOWN }
    }

    /// The name, such as `NOT_FOUND`.
    pub fn name(self) -> &'static str {
        KNOWN[usize::from(self.defined().0)].0
    }

    /// The HTTP status that the code counts as.
    pub fn counts_as(self) -> StatusCode {
        let (_, status) = KNOWN[usize::from(self.defined().0)];
        StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// The code for a call that a proxy rejects with this status. Unlike the mapping of gRPC's
    /// clients, it does not invite a retry of a throttled call.
    pub fn of_rejection(status: StatusCode) -> Self {
        match status.as_u16() {
            401 => Self::UNAUTHENTICATED,
            403 => Self::PERMISSION_DENIED,
            404 | 405 | 426 => Self::UNIMPLEMENTED,
            408 => Self::DEADLINE_EXCEEDED,
            413 | 414 | 429 | 431 => Self::RESOURCE_EXHAUSTED,
            499 => Self::CANCELLED,
            421 | 502..=504 => Self::UNAVAILABLE,
            400..500 => Self::INVALID_ARGUMENT,
            _ => Self::INTERNAL,
        }
    }
}
