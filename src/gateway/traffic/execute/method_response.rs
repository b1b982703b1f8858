//! Finishes the headers that the caller sees: some are renamed, some dropped, some added.
//!
//! Source: the table of remapped headers in "Amazon API Gateway important notes", corrected by
//! recordings (docs/internals/aws/responses.md#headers).

use futures_util::stream;
use http::{Method, StatusCode};

use super::ambiguity;
use super::function_url;
use super::headers::is_of_hop;
use super::monitoring::log_lines;
use super::state::{Author, Context, Mapped, Outcome};
use crate::message::Refusal;
use turnpike_http::{Body, FieldValue, Headers, Known, Reply};

/// What renamed headers begin with; their own names follow as they were spelled.
const REMAPPED: &str = "x-amzn-Remapped-";
/// Maximum number of names that are read in a `Connection` header. Each costs a pass over the headers.
const MAX_CONNECTION_OPTIONS: usize = 16;

/// The last changes of a response, which may come from the cache.
#[inline]
pub(super) fn complete(reply: &mut Reply, outcome: &Outcome) -> Result<(), Refusal> {
    if outcome.has_readings {
        ambiguity::hide_headers(reply, outcome)?;
    }
    declare_length(reply, outcome.context());
    Ok(())
}

/// Renames and drops headers as AWS does, and adds a content type if a mapping gave none.
pub(super) fn finish(mapped: Mapped, outcome: &mut Outcome) -> Reply {
    let mut headers = Headers::default();
    if outcome.context().kind.is_function_url() {
        headers.append_prefixed_from(&mapped.headers, |name| {
            match function_url::is_renamed(name) {
                true => Some(REMAPPED),
                false => (!is_of_hop(name)).then_some(""),
            }
        });
    } else if outcome.context().kind.is_http() {
        headers.append_from(&mapped.headers, |name| !is_of_hop(name) && !name.is(Known::Date));
        if outcome.context().kind.public().is_some() {
            headers.append_from(&mapped.headers, |name| name.is(Known::Date));
        }
    } else {
        headers.append_prefixed_from(&mapped.headers, |name| {
            match fate(name.known(), mapped.author) {
                Fate::Passes => Some(""),
                Fate::Renamed => Some(REMAPPED),
                Fate::Dropped => None,
            }
        });
    }
    if mapped.author == Author::Backend
        && mapped.headers.all(Known::Connection).any(|it| it.as_bytes() != b"keep-alive")
    {
        remove_connection_options(&mapped.headers, &mut headers);
    }
    // AWS sends a content type even without a body. In a 304, it would replace the stored type.
    if mapped.author == Author::Mapping
        && !headers.has(Known::ContentType)
        && mapped.status != StatusCode::NOT_MODIFIED
    {
        headers.append(Known::ContentType, FieldValue::JSON);
    }
    let mut reply = Reply { status: mapped.status, headers, body: mapped.body };
    // The servers omit the bodies of 204 and 304, but a 205 has a length (RFC 9110, 15.3.6).
    if reply.status == StatusCode::RESET_CONTENT {
        reply.body = Body::Empty;
    }
    log_lines::reply(outcome, &reply);
    reply
}

/// Removes the headers that the backend has declared to be about its connection (RFC 9110, 7.6.1).
#[cold]
fn remove_connection_options(received: &Headers, headers: &mut Headers) {
    let lines = received.all(Known::Connection).filter_map(FieldValue::text);
    for name in lines.flat_map(|line| line.split(',')).take(MAX_CONNECTION_OPTIONS) {
        headers.remove(name.trim());
    }
}

/// Gives a response to `HEAD` the length that its backend has stated for `GET`, or no length, instead
/// of 0 (RFC 9110, 8.6). This step follows the cache, which stores only the header.
#[inline]
fn declare_length(reply: &mut Reply, context: &Context) {
    if context.head().method != Method::HEAD
        || reply.body.length() != Some(0)
        || matches!(reply.body, Body::Stream { .. })
    {
        return;
    }
    let length = reply.headers.last("x-amzn-remapped-content-length").and_then(FieldValue::number);
    let is_proxy = context.method().is_some_and(|it| it.integration.responses().is_none());
    if reply.allows_body()
        && reply.status != StatusCode::RESET_CONTENT
        && (length.is_some() || is_proxy)
    {
        reply.body = Body::Stream { length, bytes: Box::pin(stream::empty()) };
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fate {
    Passes,
    Renamed,
    Dropped,
}

fn fate(name: Option<Known>, author: Author) -> Fate {
    let Some(name) = name else { return Fate::Passes };
    let proxied = author != Author::Mapping;
    match name {
        Known::Connection
        | Known::ContentLength
        | Known::Date
        | Known::Server
        | Known::WwwAuthenticate
        | Known::Authorization
        | Known::UserAgent
        | Known::ContentMd5
        | Known::MaxForwards => Fate::Renamed,
        Known::TransferEncoding | Known::KeepAlive | Known::ProxyConnection => Fate::Dropped,
        Known::Via if author == Author::Backend => Fate::Dropped,
        Known::Expect
        | Known::Host
        | Known::ProxyAuthenticate
        | Known::Trailer
        | Known::Upgrade => {
            if proxied {
                Fate::Dropped
            } else {
                Fate::Renamed
            }
        }
        Known::RequestId if proxied => Fate::Renamed,
        Known::RequestId | Known::ExtendedRequestId => Fate::Dropped,
        _ => Fate::Passes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_renamed_dropped_and_passed_as_the_table_has_it() {
        let (passes, renamed, dropped) = (Fate::Passes, Fate::Renamed, Fate::Dropped);
        let rows = [
            ("connection", renamed, renamed),
            ("content-length", renamed, renamed),
            ("date", renamed, renamed),
            ("server", renamed, renamed),
            ("www-authenticate", renamed, renamed),
            ("transfer-encoding", dropped, dropped),
            ("via", passes, dropped),
            ("host", renamed, dropped),
            ("content-encoding", passes, passes),
            ("content-type", passes, passes),
            ("x-custom", passes, passes),
            ("x-amzn-requestid", dropped, renamed),
        ];
        for (name, mapped, proxied) in rows {
            let header = Known::of(name.as_bytes());
            assert_eq!(fate(header, Author::Mapping), mapped, "{name} mapped");
            assert_eq!(fate(header, Author::Backend), proxied, "{name} proxied");
            // `Via` is the one header that functions may set and backends may not.
            let of_function = if name == "via" { Fate::Passes } else { proxied };
            assert_eq!(fate(header, Author::Function), of_function, "{name} of a function");
        }
    }
}
