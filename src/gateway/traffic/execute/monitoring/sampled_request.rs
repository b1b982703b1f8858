//! Describes a request for `GetSampledRequests`, without its credentials.

use super::redaction::truncated;
use crate::execute::state::PROTOCOL;
use crate::stage::{CompiledStage, Side};
use turnpike_mapping::query::{self, Query};
use turnpike_observe::execution_log::{is_secret, mask};
use turnpike_waf::{Action, Request, Rule, Sample};

/// Maximum length of the URI, and of a header's name or value, in bytes.
const MAX_TEXT: usize = 512;
/// Each list in a sample ends when it has reached about this number of bytes.
const MAX_LIST: usize = 2048;
/// The memory of an entry in a list, apart from its text, in bytes.
const ENTRY: usize = 48;
/// Headers and query arguments that hold credentials, besides those that all logs mask.
const CREDENTIALS: [&str; 4] =
    ["cookie", "access_token", "sec-websocket-protocol", "x-amz-signature"];

/// A sample of a request that matched `rule`. `matched` are all rules that it matched.
#[cold]
pub(in crate::execute) fn new<'r>(
    stage: &CompiledStage,
    request: &Request<'_>,
    rule: &Rule,
    matched: impl Iterator<Item = &'r Rule> + Clone,
    weight: u64,
) -> Sample {
    // The request has no method yet, so the identity sources of all authorizers are masked.
    let sources = [Side::Base, Side::Canary].map(|side| &stage.deployed(side).identity_sources);
    let shown = |name: &str, value: &str| {
        let mut names = sources.into_iter().flatten().map(String::as_str).chain(CREDENTIALS);
        let is_masked = is_secret(name) || names.any(|it| it.eq_ignore_ascii_case(name));
        let value = if is_masked { &mask(value) } else { value };
        (truncated(name, MAX_TEXT), truncated(value, MAX_TEXT))
    };
    let mut arguments = String::new();
    for (name, value) in Query::parse(request.query).iter() {
        let (name, value) = shown(name, value);
        query::append(&mut arguments, &name, &value);
    }
    // Path parameters may hold a session ID.
    let segments = request.path.split('/').map(|it| it.split(';').next().unwrap_or_default());
    let path = segments.collect::<Vec<_>>().join("/");
    let uri = [path.as_str(), if arguments.is_empty() { "" } else { "?" }, &arguments].concat();
    let headers = request.headers.by_text();
    let headers = headers.map(|(name, it)| shown(name, &String::from_utf8_lossy(it.as_bytes())));
    let inserted = matched.clone().flat_map(|rule| rule.action.inserted());
    let inserted = inserted.map(|(name, value)| (name.to_string(), value.clone()));
    let pair_size = |(name, value): &(String, String)| name.len() + value.len();
    Sample {
        millis: u64::try_from(request.now.as_millis()).unwrap_or(u64::MAX),
        weight,
        action: rule.action.name().to_owned(),
        rule_within_group: rule.name_within_group.clone(),
        client_ip: request.address.to_canonical().to_string(),
        country: None,
        method: truncated(&String::from_utf8_lossy(request.method), MAX_TEXT),
        uri: truncated(&uri, MAX_TEXT),
        version: PROTOCOL.to_owned(),
        headers: bounded(headers, pair_size),
        inserted_headers: bounded(inserted, pair_size),
        labels: bounded(matched.flat_map(|rule| rule.labels.iter().cloned()), String::len),
        response_code: match &rule.action {
            Action::Block(Some(response)) => Some(response.status.as_u16()),
            _ => None,
        },
    }
}

fn bounded<T>(entries: impl Iterator<Item = T>, size: impl Fn(&T) -> usize) -> Vec<T> {
    let mut total = 0;
    let has_room = |entry: &T| {
        let has_room = total < MAX_LIST;
        total += ENTRY + size(entry);
        has_room
    };
    entries.take_while(has_room).collect()
}
