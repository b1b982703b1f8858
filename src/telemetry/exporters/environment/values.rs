//! Parses the values of `OTEL_*` variables. No error contains a value, which can be a secret.

use std::time::Duration;

use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;

use crate::otlp::{Collector, Transport, header};
use turnpike_http::client::Origin;

/// Maximum timeout or delay. Longer values are reduced to it.
const MAX_DURATION: Duration = Duration::from_secs(5 * 60);
/// Maximum length of the resource attributes, in bytes. A request repeats them for each stage.
const MAX_ATTRIBUTES: usize = 8 << 10;
/// Headers that the protocols define, and that would corrupt a request.
const RESERVED: [&str; 9] = [
    "connection",
    "content-encoding",
    "content-length",
    "content-type",
    "grpc-encoding",
    "keep-alive",
    "te",
    "transfer-encoding",
    "upgrade",
];

/// A parsed value, or a description of the expected one.
pub(super) type Parsed<T> = Result<T, &'static str>;

/// Looks up a word, ignoring case.
pub(super) fn choice<T: Copy>(text: &str, choices: &[(&str, T)]) -> Option<T> {
    choices.iter().find(|(word, _)| text.eq_ignore_ascii_case(word)).map(|(_, value)| *value)
}

pub(super) fn boolean(text: &str) -> Parsed<bool> {
    choice(text, &[("true", true), ("false", false)]).ok_or("expected true or false")
}

/// Returns `true` for gRPC.
pub(super) fn protocol(text: &str) -> Parsed<bool> {
    choice(text, &[("grpc", true), ("http/protobuf", false)])
        .ok_or("expected grpc or http/protobuf; using http/protobuf")
}

/// Returns `true` for gzip.
pub(super) fn compression(text: &str) -> Parsed<bool> {
    choice(text, &[("gzip", true), ("none", false)]).ok_or("expected gzip or none")
}

pub(super) fn delay(text: &str) -> Parsed<Duration> {
    let millis = text.parse().map_err(|_| "expected a whole number of milliseconds")?;
    Ok(Duration::from_millis(millis).min(MAX_DURATION))
}

/// In the specification, zero means no limit.
pub(super) fn timeout(text: &str) -> Parsed<Duration> {
    delay(text).map(|timeout| if timeout.is_zero() { MAX_DURATION } else { timeout })
}

pub(super) fn count(text: &str) -> Parsed<usize> {
    text.parse().ok().filter(|count| *count > 0).ok_or("expected a positive whole number")
}

pub(super) fn ratio(text: &str) -> Parsed<f64> {
    let ratio = text.parse().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
    ratio.ok_or("expected a number from 0 to 1")
}

/// Parses `key=value,key=value` with percent-encoding.
fn pairs(text: &str) -> Parsed<Vec<(String, String)>> {
    let decode = |part: &str| Some(percent_decode_str(part.trim()).decode_utf8().ok()?.to_string());
    let pair = |pair: &str| {
        let (key, value) = pair.split_once('=').filter(|(key, _)| !key.trim().is_empty())?;
        decode(key).zip(decode(value))
    };
    let pairs: Option<_> = text.split(',').filter(|it| !it.trim().is_empty()).map(pair).collect();
    pairs.ok_or("expected key=value pairs, separated by commas and percent-encoded as UTF-8")
}

pub(super) fn attributes(text: &str) -> Parsed<Vec<(String, String)>> {
    pairs(name(text)?.as_str())
}

pub(super) fn name(text: &str) -> Parsed<String> {
    (text.len() <= MAX_ATTRIBUTES).then(|| text.to_owned()).ok_or("expected at most 8 KiB")
}

pub(super) fn headers(text: &str) -> Parsed<Vec<(HeaderName, HeaderValue)>> {
    let parse = |(name, value): &(String, String)| match header(name, value) {
        None => Err("a header name or value contains an invalid character"),
        Some((name, _)) if RESERVED.contains(&name.as_str()) => {
            Err("headers that the protocol defines, such as Content-Type, cannot be set")
        }
        Some(header) => Ok(header),
    };
    pairs(text)?.iter().map(parse).collect()
}

/// Parses an endpoint for HTTP. `suffix` is appended to the path of a shared endpoint.
pub(super) fn http_endpoint(url: &str, suffix: Option<&str>) -> Parsed<Collector> {
    const EXPECTED: &str = "expected a URL without credentials, such as http://collector:4318";
    let (origin, rest) = Origin::parse(url).ok_or(EXPECTED)?;
    let rest = rest.split('#').next().unwrap_or_default();
    let (path, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    let target = match suffix {
        Some(suffix) => format!("{}{suffix}{query}", path.trim_end_matches('/')),
        None if path.is_empty() => format!("/{query}"),
        None => rest.to_owned(),
    };
    target.parse::<PathAndQuery>().map_err(|_| EXPECTED)?;
    Ok(Collector::new(origin, Transport::HttpTarget(target)))
}

/// Returns the `HOST:PORT` of a gRPC endpoint that has no HTTP scheme.
pub(super) fn bare_target(endpoint: &str) -> Option<&str> {
    let target = endpoint.strip_prefix("dns:///").unwrap_or(endpoint);
    (!target.contains("://")).then_some(target)
}

/// Parses an endpoint for gRPC. `is_insecure` applies only if the endpoint has no HTTP scheme.
pub(super) fn grpc_endpoint(endpoint: &str, is_insecure: bool) -> Parsed<Collector> {
    let scheme = if is_insecure { "http" } else { "https" };
    let url = bare_target(endpoint).map(|target| format!("{scheme}://{target}"));
    let (origin, _) = Origin::parse(url.as_deref().unwrap_or(endpoint))
        .ok_or("expected HOST:PORT or a URL without credentials, such as http://collector:4317")?;
    Ok(Collector::new(origin, Transport::Grpc))
}
