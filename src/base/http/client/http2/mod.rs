//! HTTP/2 connections to backends, and their streams. Targets, retries and timeouts are the same for
//! both versions of HTTP, and belong to [`http1::Client`](super::http1::Client).

mod channel;
mod socket;
mod stream;

pub(super) use channel::{Channel, Channels};
pub(super) use stream::{Broken, Stream, Upload};
