//! The call of an `HTTP_PROXY` integration (docs/internals/aws/http-apis.md#http-backends).

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::execute::Backends;
use crate::execute::endpoint::{check_lenient_path, is_path};
use crate::execute::headers::{
    earlier_hops, is_of_hop, is_replaced, write_client, write_forwarded_hop,
};
use crate::execute::integration_request::values::split_uri;
use crate::execute::state::{Context, Routed};
use crate::execute::transform::body_search;
use crate::execute::transform::http_mapping::{self, Changed, Message};
use crate::execute::transparent;
use crate::message::{Head, Refusal};
use crate::stage::{CompiledHttp, HttpTarget, TargetKind};
use turnpike_aws::client::PrivateTarget;
use turnpike_http::client::{Origin, backend};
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
) -> Result<Box<backend::Call>, Refusal> {
    let mut body = routed.request.take_body();
    if integration.request.read_body() {
        body = Body::Whole(backends.request_body(body, context.head()).await?);
    }
    let request = context.head();
    let public = http.forwarding.as_deref().zip(context.kind.public());
    let mut headers = match public {
        None => headers(request),
        Some((forwarding, public)) => {
            transparent::request_headers(request, public, forwarding.host)
        }
    };
    http_mapping::remove_lookalikes(&integration.request, &mut headers);
    headers.append(Known::Via, FieldValue::trusted("HTTP/1.1 AmazonAPIGateway"));
    headers.append_text(Known::TraceId, trace);
    let (origin, mut target, query) = match &integration.kind {
        TargetKind::Private(private) => {
            // Load balancers choose their targets by the host that the caller asked for.
            if !headers.has(Known::Host) {
                headers.append_text(Known::Host, &request.host);
            }
            let path =
                public.map_or_else(|| context.with_stage(&routed.path), |it| it.1.path.clone());
            let query = request.uri.query().unwrap_or_default().into();
            (private_server(private, backends).await?, path, query)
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
        target = mapped_path(path)?;
    }
    if !changed.query.is_empty() {
        target.extend(["?", &changed.query]);
    }
    let method = http.call.verb.clone().unwrap_or_else(|| request.method.clone());
    let (tls, timeout) = (http.tls.clone(), http.call.timeout);
    let headers = changed.headers;
    let mut call = Box::new(backend::Call { origin, tls, method, target, headers, body, timeout });
    if public.is_some() {
        transparent::complete(&mut call, context);
    }
    Ok(call)
}

/// The server behind a private integration.
async fn private_server(
    private: &PrivateTarget,
    backends: &Backends,
) -> Result<Arc<Origin>, Refusal> {
    if let Some(listener) = backends.balancers.listener(private.arn()) {
        return Ok(listener);
    }
    let pools = backends.balancers.pools();
    Box::pin(private.server(&backends.aws, &backends.client, pools)).await.map_err(Refusal::network)
}

/// The target for a path that a mapping has set.
fn mapped_path(path: &str) -> Result<String, Refusal> {
    let target = format!("/{}", path::encoded(path.trim_start_matches('/')));
    match is_path(&target) {
        true => Ok(target),
        false => Err(Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request")),
    }
}

/// Origin, path and query by the integration's URL. The default route and the routes of a
/// transparent API add the request's path.
pub(in crate::execute) fn address<'c>(
    routed: &Routed,
    http: &CompiledHttp,
    context: &'c Context,
) -> Result<(Arc<Origin>, String, Cow<'c, str>), Refusal> {
    let url = http
        .uri
        .constant()
        .map_or_else(|| Cow::Owned(filled_in(&http.uri, context)), Cow::Borrowed);
    let (origin, mut path, mut own) = split_uri(&url, &http.host)?;
    let rewritten;
    let is_rewritten = http.forwarding.as_ref().is_some_and(|it| it.rewrite.is_some());
    let appended = match http.forwarding.as_ref().zip(context.kind.public()) {
        Some((forwarding, public)) if let Some(template) = &forwarding.rewrite => {
            rewritten = template.render(&public.path);
            // A variable next to other text can form a dot segment that the request did not have.
            check_lenient_path(&rewritten.0)?;
            own = &rewritten.1;
            Some(&*rewritten.0)
        }
        // A prefix without a trailing slash is the backend's base path without one.
        Some((_, public))
            if public.path == "/"
                && context.domain.is_some()
                && path.len() > 1
                && !context.head().uri.path().ends_with('/') =>
        {
            None
        }
        Some((forwarding, public)) => forwarding.appends_path.then_some(&*public.path),
        None => routed.method.is_default_route().then_some(&*routed.path),
    };
    if let Some(appended) = appended {
        path.truncate(path.trim_end_matches('/').len());
        path.push_str(appended);
    }
    let query = match (own, context.head().uri.query().unwrap_or_default()) {
        ("", callers) => Cow::Borrowed(callers),
        (own, "") => Cow::Owned(own.to_owned()),
        (own, callers) if is_rewritten => Cow::Owned(with_others(own, callers)),
        (own, callers) => Cow::Owned([own, callers].join("&")),
    };
    Ok((origin, path, query))
}

/// A rewrite's query, and those parameters of the caller that cannot take the place of one of its own.
fn with_others(own: &str, callers: &str) -> String {
    // PHP reads `a[]` as `a`, and a dot or a space as `_`. Other servers ignore the case.
    let name = |pair: &str| {
        let name = path::decoded(pair.split('=').next().unwrap_or(pair)).to_ascii_lowercase();
        name.split('[')
            .next()
            .unwrap_or_default()
            .trim_start_matches([' ', '+'])
            .replace(['.', ' ', '+'], "_")
    };
    let fixed = Vec::from_iter(own.split('&').map(name));
    let others = callers.split('&').filter(|it| it.split(';').all(|it| !fixed.contains(&name(it))));
    others.fold(own.to_owned(), |all, it| all + "&" + it)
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

fn headers(request: &Head) -> Headers {
    let mut headers = Headers::default();
    headers.append_from(&request.headers, |name| {
        !is_of_hop(name)
            && !is_replaced(name)
            && !matches!(name.known(), Some(Known::Host | Known::Forwarded))
    });
    headers.append_with(Known::Forwarded, |chain| write_forwarded(request, chain));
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
    let host = request.headers.last(Known::Host).map_or(&[][..], FieldValue::as_bytes);
    write_forwarded_hop(&request.peer, host, request.secure, chain);
}
