//! Decides which requests a cached response fits (RFC 9111, section 4.1).
//!
//! The first response for a key is stored under that key, with the request values that selected it.
//! A request with other values uses a key that also contains them.

use std::fmt::Write;
use std::sync::Arc;

use http::{Method, StatusCode};

use super::headers;
use crate::execute::metering;
use crate::execute::state::{Context, Outcome};
use crate::execute::transform::compression;
use crate::execute::transform::sources::Sources;
use crate::stage::{
    CachePolicy, CachedResponse, CompiledIntegration, KeyExtent, Mapped, Variant, cache_key,
};
use turnpike_http::{Known, Name, Reply};
use turnpike_mapping::http_parameters::Piece;
use turnpike_mapping::parameters::{Source, Target};
use turnpike_model::key_sources::{CUSTOMER_HEADER, KEY_ID_HEADER};

/// The request headers that can cause the statuses 206, 304, 412 and 416.
const CONDITIONS: [&str; 6] =
    ["if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "range"];
/// The request headers that identify a caller without an authorizer.
const CREDENTIALS: [&str; 3] = ["authorization", "cookie", "x-api-key"];
/// The `$context` variables that differ for every request, and say nothing about its caller.
const OF_ONE_REQUEST: [&str; 5] =
    ["extendedRequestId", "requestId", "requestTime", "requestTimeEpoch", "xrayTraceId"];

/// The cache key of a request. HTTP APIs cache `GET` alone.
pub(super) fn key(policy: &CachePolicy, context: &Context) -> Option<Arc<str>> {
    let (declared, head) = (values(&policy.parameters, context), context.head());
    // An `ANY` method must not answer `GET` with its response to `HEAD` or `POST`.
    let method = (head.method != Method::GET).then(|| head.method.to_string());
    if method.is_some() && context.kind.is_http() {
        return None;
    }
    let other_headers = match policy.extent {
        KeyExtent::Declared => return Some(policy.key(declared.chain(method))),
        KeyExtent::NamedHeaders => String::new(),
        KeyExtent::AllHeaders => headers::significant(&head.headers),
    };
    let request = [
        method.unwrap_or_default(),
        // The backend of a transparent API makes its links from the public address.
        context.kind.public().map(|public| public.url()).unwrap_or_default(),
        head.uri.query().map(|query| format!("?{query}")).unwrap_or_default(),
        headers::connection_options(&head.headers),
        other_headers,
        // A service's cache keeps the compressed form.
        if compression::is_of_service(context) {
            format!("{:?}", compression::chosen(context))
        } else {
            String::new()
        },
    ];
    Some(policy.key(declared.chain(request).chain(values(&caller_sources(context), context))))
}

/// Where a method's authorizer and its mappings find values that can identify the caller.
fn caller_sources(context: &Context) -> Vec<Source> {
    let Some(method) = context.method() else { return Vec::new() };
    let identity = method.authorizer.iter().flat_map(|it| it.sources.iter().cloned());
    let mappings = method.target().into_iter().flat_map(|target| &target.request.0);
    let of_route = mappings.flat_map(|(_, pieces)| pieces).filter_map(|piece| match piece {
        Piece::Header(name) => Some(Source::HeaderAll(name.clone())),
        Piece::Context(name) => Some(Source::Context(name.clone())),
        Piece::Text(_)
        | Piece::Query(_)
        | Piece::Body(_)
        | Piece::Path
        | Piece::PathParameter(_) => None,
    });
    let of_method = mapped(context).iter().map(|mapping| mapping.source.clone());
    let is_of_one_request = |it: &Source| matches!(it, Source::Context(name) if OF_ONE_REQUEST.contains(&name.as_str()));
    identity.chain(of_route).chain(of_method).filter(|it| !is_of_one_request(it)).collect()
}

/// The parameter mappings that a method has in the form of REST APIs.
fn mapped(context: &Context) -> &[Mapped] {
    match context.method().map(|method| &method.integration) {
        Some(CompiledIntegration::Http(http)) => &http.call.mapped,
        Some(CompiledIntegration::Aws(service)) => &service.call.mapped,
        _ => &[],
    }
}

/// A request's values for a key. Repeated and non-ASCII values count, because a backend sees them.
fn values(sources: &[Source], context: &Context) -> impl Iterator<Item = String> {
    let others = Sources::new(context);
    sources.iter().map(move |source| match source {
        Source::Header(name) | Source::HeaderAll(name) => {
            // Some backends read `X_User` as `X-User` and others ignore it, so it differs from both.
            let lines = context.head().headers.iter().filter(|(sent, _)| sent.resembles(name));
            lines.fold(String::new(), |mut all, (sent, line)| {
                if !sent.is(name) {
                    let _ = write!(all, "{sent}\t");
                }
                let _ = writeln!(all, "{}", line.as_bytes().escape_ascii());
                all
            })
        }
        Source::Query(name) | Source::QueryAll(name) => {
            others.query().all(name).map(|it| it.escape_default().to_string() + "\n").collect()
        }
        source => others.text(source).unwrap_or_default(),
    })
}

/// Whether a request has the values that selected a cached response. A response from before its route
/// had a reported cost fits no request.
pub(super) fn fits(entry: &CachedResponse, context: &Context) -> bool {
    let Variant { sources, values: stored, .. } = &entry.variant;
    let needs_cost = context.method().is_some_and(metering::is_cached_with_cost);
    (entry.cost.is_some() || !needs_cost)
        && values(sources, context).zip(stored).all(|(value, stored)| value == *stored)
}

/// The key for a request that `first`, the response under its ordinary key, does not fit.
pub(super) fn other_key(key: &str, first: &CachedResponse, context: &Context) -> Arc<str> {
    cache_key(&format!("{key}\nvariant"), values(&first.variant.sources, context))
}

/// The request values that selected a response. Returns `None` if the cache cannot compare them.
pub(super) fn of(reply: &Reply, policy: &CachePolicy, outcome: &Outcome) -> Option<Variant> {
    let context = outcome.context();
    let mut names = Vec::new();
    for line in reply.headers.all("vary") {
        names.extend(line.text()?.split(',').map(str::trim).filter(|name| !name.is_empty()));
    }
    let is_in_key = |name: &&str| {
        policy.extent == KeyExtent::AllHeaders
            && !headers::is_harmless(&Name::parsed(name.as_bytes()))
            || policy
                .parameters
                .iter()
                .chain(&caller_sources(context))
                .any(|it| is_header(it, name))
    };
    if names.contains(&"*") || (context.kind.is_http() && !names.iter().all(is_in_key)) {
        return None;
    }
    // Backends and mappings often leave these dependencies out of `Vary`.
    if reply.headers.has(Known::ContentEncoding) {
        names.push("accept-encoding");
    }
    if reply.headers.last_text("access-control-allow-origin").is_some_and(|it| it != "*") {
        names.push("origin");
    }
    if converts_by_accept(context) {
        names.push("accept");
    }
    // A mapping can turn the backend's 304 into a 200 without a body.
    let statuses = [Some(reply.status), outcome.integration_status, outcome.function_status];
    let is_conditional = statuses.into_iter().flatten().any(answers_condition);
    if is_conditional {
        if values(&sources_of(&CONDITIONS, context), context).all(|it| it.is_empty()) {
            return None;
        }
        names.extend(CONDITIONS);
    }
    let sources = sources_of(&names, context);
    let values = values(&sources, context).collect();
    Some(Variant { sources, values, is_conditional })
}

/// Whether the owner has put a credential into the cache key, and the request has that credential.
pub(super) fn is_per_caller(policy: &CachePolicy, context: &Context) -> bool {
    let is_present = |wanted: &Source| {
        let mut key = policy.parameters.iter().zip(values(&policy.parameters, context));
        key.any(|(source, value)| match wanted {
            _ if value.trim().is_empty() => false,
            Source::Header(name) | Source::HeaderAll(name) => is_header(source, name),
            _ => source == wanted,
        })
    };
    if let Some(authorizer) = context.method().and_then(|method| method.authorizer.as_ref()) {
        return !authorizer.sources.is_empty() && authorizer.sources.iter().all(is_present);
    }
    // Users of one application share its API key, so only the most specific credential counts.
    let credential = CREDENTIALS.into_iter().find(|name| context.head().headers.has(*name));
    credential.is_some_and(|name| is_present(&Source::Header(name.to_owned())))
}

/// Where the backend's headers of these names come from: the caller, a mapping or the gateway.
fn sources_of(names: &[&str], context: &Context) -> Vec<Source> {
    let is_named = |name: &str| names.iter().any(|it| it.eq_ignore_ascii_case(name));
    let mapped = mapped(context).iter().filter_map(|mapping| match &mapping.target {
        Target::Header(name) if is_named(name) => Some(mapping.source.clone()),
        _ => None,
    });
    let address = is_named("x-forwarded-for").then(|| Source::Context("identity.sourceIp".into()));
    let sent = names.iter().map(|name| Source::HeaderAll((*name).to_owned()));
    let names_key = is_named(KEY_ID_HEADER) || is_named(CUSTOMER_HEADER);
    let key = names_key.then(|| Source::Context("identity.apiKeyId".into()));
    sent.chain(mapped).chain(address).chain(key).collect()
}

/// Whether `Accept` decides between a binary body and its Base64 form.
fn converts_by_accept(context: &Context) -> bool {
    let integration = context.method().map(|method| &method.integration);
    !matches!(integration, Some(CompiledIntegration::Http(http)) if http.proxy)
        && context.deployed().is_some_and(|deployed| deployed.binary.is_selective())
}

fn answers_condition(status: StatusCode) -> bool {
    matches!(status.as_u16(), 206 | 304 | 412 | 416)
}

fn is_header(source: &Source, name: &str) -> bool {
    matches!(source, Source::Header(it) | Source::HeaderAll(it) if it.eq_ignore_ascii_case(name))
}
