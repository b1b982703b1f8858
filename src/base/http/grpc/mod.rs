//! The parts of gRPC that a proxy needs: status codes, deadlines, and the state of a call.
//! Messages stay opaque.
//!
//! Source: `doc/PROTOCOL-HTTP2.md` in gRPC's repository.

mod call;
mod code;
pub(crate) mod timeout;

pub use call::Call;
pub use code::Code;
pub use timeout::NAME as TIMEOUT;

use crate::{Headers, Known};

/// The content type of calls. A suffix such as `+proto` may follow.
pub const CONTENT_TYPE: &str = "application/grpc";
/// Length of the prefix of each message: a flag for compression, and four bytes for the length.
pub const PREFIX: usize = 5;

/// Whether the fields have gRPC's content type. gRPC-Web is ordinary HTTP.
#[inline]
pub fn has_content_type(headers: &Headers) -> bool {
    let mut rests = headers
        .all(Known::ContentType)
        .map(|it| it.as_bytes().strip_prefix(CONTENT_TYPE.as_bytes()));
    rests.any(|rest| matches!(rest, Some([] | [b'+' | b';', ..])))
}

/// Whether the start of a body contains a whole message.
pub fn has_message(start: &[u8]) -> bool {
    start
        .split_first_chunk::<PREFIX>()
        .is_some_and(|([_, length @ ..], rest)| rest.len() >= u32::from_be_bytes(*length) as usize)
}
