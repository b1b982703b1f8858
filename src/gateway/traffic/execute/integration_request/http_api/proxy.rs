//! The call of an `HTTP_PROXY` integration (docs/internals/aws/http-apis.md#http-backends).

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;

use http::StatusCode;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::execute::Backends;
use crate::execute::endpoint::is_path;
use crate::execute::headers::{earlier_hops, is_of_hop, is_replaced, write_address};
use crate::execute::integration_request::values::split_uri;
use crate::execute::state::{Context, Routed};
use crate::execute::transform::body_search;
use crate::execute::transform::http_mapping::{self, Changed, Message};
use crate::message::{Head, Peer, Refusal};
use crate::stage::{CompiledHttp, HttpTarget, Mappings, TargetKind};
use turnpike_http::client::{Origin, http1};
use turnpike_http::{Body, FieldValue, Headers, Known};
use turnpike_mapping::path;
use turnpike_mapping::uri::Uri;

/// Makes the call. Its body is read only if a mapping needs it.
pub(in crate::execute) async fn called(
    routed: &mut Routed,
    (http, integration): (&CompiledHttp, &HttpTarget),
    backends: &Backends,
    context: &Context,
    trace: &str,
) -> Result<Box<http1::Call>, Refusal> {
    let mut body = routed.request.take_body();
    if integration.request.read_body() {
        body = Body::Whole(backends.request_body(body, context.head()).await?);
    }
    let request = context.head();
    let mut headers = headers(request, &integration.request, trace);
    let (origin, mut target, query) = match &integration.kind {
        TargetKind::Private(private) => {
            let server = match backends.balancers.listener(private.arn()) {
                Some(listener) => Ok(listener),
                None => {
                    let pools = backends.balancers.pools();
                    Box::pin(private.server(&backends.aws, &backends.client, pools)).await
                }
            };
            // Load balancers choose their targets by the host that the caller asked for.
            headers.append_text(Known::Host, &request.host);
            let query = request.uri.query().unwrap_or_default().into();
            (server.map_err(Refusal::network)?, context.with_stage(&routed.path), query)
        }
        _ => address(routed, http, context)?,
    };
    let mut changed = Changed { headers, query, path: None, status: None };
    let message = Message { context, path: &routed.path, headers: &request.headers, body: &body };
    let mut apply = || message.apply(&integration.request, &mut changed);
    match body_search::is_long(&body) {
        true => {
            let paths = http_mapping::paths(&integration.request.0);
            Box::pin(body_search::with_paths(&body, paths, context, apply)).await?;
        }
        false => apply()?,
    }
    if let Some(path) = &changed.path {
        target = format!("/{}", path::encoded(path.trim_start_matches('/')));
        if !is_path(&target) {
            return Err(Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request"));
        }
    }
    if !changed.query.is_empty() {
        target.extend(["?", &changed.query]);
    }
    let method = http.call.verb.clone().unwrap_or_else(|| request.method.clone());
    let (tls, timeout) = (http.tls.clone(), http.call.timeout);
    Ok(Box::new(http1::Call {
        origin,
        tls,
        method,
        target,
        headers: changed.headers,
        body,
        timeout,
    }))
}

/// Origin, path and query by the integration's URL. The default route adds the request's path.
fn address<'c>(
    routed: &Routed,
    http: &CompiledHttp,
    context: &'c Context,
) -> Result<(Arc<Origin>, String, Cow<'c, str>), Refusal> {
    let url = http
        .uri
        .constant()
        .map_or_else(|| Cow::Owned(filled_in(&http.uri, context)), Cow::Borrowed);
    let (origin, mut path, own) = split_uri(&url, &http.host)?;
    if routed.method.is_default_route() {
        path.truncate(path.trim_end_matches('/').len());
        path.push_str(&routed.path);
    }
    let query = match (own, context.head().uri.query().unwrap_or_default()) {
        ("", callers) => Cow::Borrowed(callers),
        (own, "") => Cow::Owned(own.to_owned()),
        (own, callers) => Cow::Owned([own, callers].join("&")),
    };
    Ok((origin, path, query))
}

/// A URL with the values of the route's variables. Those in its query can't add parameters.
fn filled_in(uri: &Uri, context: &Context) -> String {
    let value = |name: &str| context.path_parameter(name.trim_end_matches('+'));
    let Some((start, query)) = uri.split("?") else { return uri.render(value) };
    let encoded = |name| {
        Some((
            name,
            utf8_percent_encode(&path::decoded(value(name)?), NON_ALPHANUMERIC).to_string(),
        ))
    };
    let values: Vec<(&str, String)> = query.placeholders().filter_map(encoded).collect();
    let query = query.render(|name| Some(&values.iter().find(|(known, _)| *known == name)?.1));
    [start.render(value), query].join("?")
}

fn headers(request: &Head, mappings: &Mappings, trace: &str) -> Headers {
    let mut headers = Headers::default();
    headers.append_from(&request.headers, |name| {
        !is_of_hop(name)
            && !is_replaced(name)
            && !matches!(name.known(), Some(Known::Host | Known::Forwarded))
    });
    http_mapping::remove_lookalikes(mappings, &mut headers);
    headers.append_with(Known::Forwarded, |chain| write_forwarded(request, chain));
    headers.append(Known::Via, FieldValue::trusted("HTTP/1.1 AmazonAPIGateway"));
    headers.append_text(Known::TraceId, trace);
    headers
}

/// The addresses in `X-Forwarded-For`, and then what the gateway has seen itself (RFC 7239).
fn write_forwarded(request: &Head, chain: &mut Vec<u8>) {
    earlier_hops(request, |hops| {
        for address in hops.split(',').filter_map(|text| text.trim().parse().ok()) {
            write_client(address, chain);
            chain.push(b',');
        }
    });
    if let Peer::Address(address) = request.peer {
        write_client(address, chain);
    }
    let is_token = request
        .host
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'));
    let quote = if is_token { "" } else { "\"" };
    for text in [
        ";host=",
        quote,
        &request.host,
        quote,
        if request.secure { ";proto=https" } else { ";proto=http" },
    ] {
        chain.extend_from_slice(text.as_bytes());
    }
}

fn write_client(address: IpAddr, chain: &mut Vec<u8>) {
    let (start, end) = if address.is_ipv4() { ("for=", "") } else { ("for=\"[", "]\"") };
    chain.extend_from_slice(start.as_bytes());
    write_address(address, chain);
    chain.extend_from_slice(end.as_bytes());
}
