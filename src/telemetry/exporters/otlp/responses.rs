//! Interprets a collector's responses: partial successes, errors, and which errors are temporary.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use percent_encoding::percent_decode_str;

use super::protobuf::Reader;
use crate::delivery::{Failure, Receipt};

/// The HTTP statuses after which OTLP retries.
const RETRYABLE_HTTP: [u16; 4] = [429, 502, 503, 504];
/// The gRPC statuses after which OTLP retries: `CANCELLED`, `DEADLINE_EXCEEDED`, `ABORTED`,
/// `OUT_OF_RANGE`, `UNAVAILABLE` and `DATA_LOSS`.
const RETRYABLE_GRPC: [u8; 6] = [1, 4, 10, 11, 14, 15];
/// Temporary only with `RetryInfo`: servers also use it for a message that is too large.
const RESOURCE_EXHAUSTED: u8 = 8;

/// Reads the `partial_success` of an `ExportTraceServiceResponse` or `ExportLogsServiceResponse`.
pub(super) fn receipt(response: &[u8]) -> Receipt {
    let partial = Reader(response).messages(1).last().unwrap_or_default();
    // The field is signed.
    let rejected = usize::try_from(partial.integer(1).cast_signed()).unwrap_or(0);
    Receipt { rejected, throttled: Vec::new(), message: partial.string(2) }
}

/// The failure for an HTTP status. `body` is a `google.rpc.Status`, unless a proxy wrote it.
pub(super) fn http_failure(status: u16, retry_after: Option<Duration>, body: &[u8]) -> Failure {
    let why = describe(format!("status {status}"), &Reader(body).string(2));
    if RETRYABLE_HTTP.contains(&status) {
        return Failure::Transient(why, retry_after);
    }
    Failure::Permanent(why)
}

/// The failure for a gRPC status other than `OK`. `trailer` looks up a field of the trailers.
pub(super) fn grpc_failure<'t>(status: u8, trailer: impl Fn(&str) -> Option<&'t str>) -> Failure {
    let message = percent_decode_str(trailer("grpc-message").unwrap_or_default());
    let why = describe(format!("gRPC status {status}"), &message.decode_utf8_lossy());
    let delay = trailer("grpc-status-details-bin").and_then(retry_delay);
    if RETRYABLE_GRPC.contains(&status) || (status == RESOURCE_EXHAUSTED && delay.is_some()) {
        return Failure::Transient(why, delay);
    }
    Failure::Permanent(why)
}

/// The delay in the `RetryInfo` of a `google.rpc.Status` in base64.
fn retry_delay(details: &str) -> Option<Duration> {
    let status = BASE64.decode(details.trim_end_matches('=')).ok()?;
    let is_retry_info = |any: &Reader<'_>| any.string(1).ends_with("/google.rpc.RetryInfo");
    let info = Reader(&status).messages(3).find(is_retry_info)?.messages(2).last();
    let delay = info.unwrap_or_default().messages(1).last().unwrap_or_default();
    let part = |field| delay.integer(field).cast_signed().max(0).unsigned_abs();
    Some(Duration::from_secs(part(1)).saturating_add(Duration::from_nanos(part(2))))
}

fn describe(status: String, message: &str) -> String {
    if message.is_empty() { status } else { format!("{status}: {message}") }
}

#[cfg(test)]
mod tests {
    use super::super::protobuf::Writer;
    use super::*;

    fn details(kind: &str, seconds: i64) -> Vec<u8> {
        let mut out = Writer::default();
        out.integer(1, 8);
        out.message(3, |any| {
            any.bytes(1, format!("type.googleapis.com/google.rpc.{kind}"));
            any.message(2, |info| info.message(1, |it| it.integer(1, seconds.cast_unsigned())));
        });
        out.0
    }

    /// `None` for a permanent failure, and otherwise the delay in seconds.
    fn retry(failure: Failure) -> Option<u64> {
        match failure {
            Failure::Transient(_, delay) => Some(delay.unwrap_or_default().as_secs()),
            Failure::Permanent(_) => None,
        }
    }

    #[test]
    fn only_the_statuses_in_the_specification_are_retried() {
        let http = (300..600).filter(|status| retry(http_failure(*status, None, b"")).is_some());
        assert_eq!(http.collect::<Vec<_>>(), [429, 502, 503, 504]);
        let grpc = (1..=16).filter(|status| retry(grpc_failure(*status, |_| None)).is_some());
        assert_eq!(grpc.collect::<Vec<_>>(), [1, 4, 10, 11, 14, 15]);
        for (status, kind, seconds, expected) in [
            (8, "RetryInfo", 300, Some(300)),
            (8, "RetryInfo", -1, Some(0)),
            (8, "QuotaFailure", 7, None),
            (14, "RetryInfo", 7, Some(7)),
            (3, "RetryInfo", 7, None),
        ] {
            let encoded = BASE64.encode(details(kind, seconds));
            let failure = grpc_failure(status, |name| name.ends_with("-bin").then_some(&*encoded));
            assert_eq!(retry(failure), expected, "{status} {kind}");
        }
    }

    #[test]
    fn damaged_responses_do_not_panic() {
        let valid = details("RetryInfo", -1);
        for at in 0..valid.len() {
            for byte in [0, 1, 5, 0x0a, 0x7f, 0x80, 0xff] {
                let mut damaged = valid.clone();
                damaged[at] = byte;
                for bytes in [&damaged[..], &damaged[..=at]] {
                    retry_delay(&BASE64.encode(bytes));
                    assert!(receipt(bytes).throttled.is_empty());
                }
            }
        }
    }
}
