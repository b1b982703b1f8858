//! Finishes the headers that the caller sees: some are renamed, some dropped, some added.
//!
//! Source: the table of remapped headers in "Amazon API Gateway important notes", corrected by
//! recordings (docs/internals/aws/responses.md#headers).

use super::headers::is_of_hop;
use super::monitoring::log_lines;
use super::state::{Author, Mapped, Outcome};
use turnpike_http::{FieldValue, Headers, Known, Reply};

/// What renamed headers begin with; their own names follow as they were spelled.
const REMAPPED: &str = "x-amzn-Remapped-";

/// Renames and drops headers as AWS does, and adds a content type if a mapping gave none.
pub(super) fn finish(mapped: Mapped, outcome: &mut Outcome) -> Reply {
    let mut headers = Headers::default();
    if outcome.context().kind.is_http() {
        headers.append_from(&mapped.headers, |name| !is_of_hop(name) && !name.is(Known::Date));
    } else {
        headers.append_prefixed_from(&mapped.headers, |name| {
            match fate(name.known(), mapped.author) {
                Fate::Passes => Some(""),
                Fate::Renamed => Some(REMAPPED),
                Fate::Dropped => None,
            }
        });
    }
    // AWS sends a content type even without a body.
    if mapped.author == Author::Mapping && !headers.has(Known::ContentType) {
        headers.append(Known::ContentType, FieldValue::JSON);
    }
    let reply = Reply { status: mapped.status, headers, body: mapped.body };
    log_lines::reply(outcome, &reply);
    reply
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
