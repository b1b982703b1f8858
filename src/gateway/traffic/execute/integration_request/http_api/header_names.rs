//! The capitalization of header names in events of payload format 1.0
//! (docs/internals/aws/http-apis.md#header-names).

use std::collections::BTreeMap;

use turnpike_http::{Headers, Known};

/// The headers that are always capitalized.
const CAPITALIZED: [Known; 9] = [
    Known::ContentLength,
    Known::ContentType,
    Known::Cookie,
    Known::ForwardedFor,
    Known::ForwardedPort,
    Known::ForwardedProto,
    Known::Host,
    Known::TraceId,
    Known::UserAgent,
];
/// The other standard request headers, which are always lowercase.
const LOWERCASE: [&str; 21] = [
    "accept",
    "accept-charset",
    "accept-encoding",
    "accept-language",
    "authorization",
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "date",
    "from",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "origin",
    "pragma",
    "range",
    "referer",
    "via",
];

/// Changes the lowercase keys of `values` to the names that the event has for these headers.
pub(super) fn capitalize<T>(
    headers: &Headers,
    mut values: BTreeMap<String, T>,
) -> BTreeMap<String, T> {
    let names: Vec<&str> = headers.by_text().map(|(name, _)| name).collect();
    // The last field decides, so a caller cannot rename a header that a mapping appends to.
    let renamed = names.into_iter().rev().filter_map(|given| {
        let (lowercase, value) = values.remove_entry(&given.to_ascii_lowercase())?;
        let name = match Known::of(given.as_bytes()).filter(|it| CAPITALIZED.contains(it)) {
            Some(known) => known.spelled().to_owned(),
            None if LOWERCASE.contains(&lowercase.as_str()) => lowercase,
            None => given.to_owned(),
        };
        Some((name, value))
    });
    renamed.collect()
}
