//! Forwards a request unchanged, except for the headers that docs/services.md#headers lists.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use super::{limits, own_host};
use crate::execute::headers::{is_of_hop, is_replaced, source_ip, write_forwarded_hop};
use crate::execute::state::{ApiKind, Context, NamedStage, Outcome, PublicAddress};
use crate::message::{Head, Refusal, Request};
use crate::stage::BackendCredential;
use turnpike_http::client::Origin;
use turnpike_http::client::backend::{Call, Exchange, TargetNaming};
use turnpike_http::{Body, FieldValue, Headers, Known, Name};
use turnpike_mapping::path::normalized_within_segments;
use turnpike_model::transparent::BackendHost;

/// The headers from which frameworks take the caller's address or their own public URL.
const ABOUT_THE_ADDRESS: [&str; 11] = [
    "forwarded",
    "script-name",
    "x-forwarded-host",
    "x-forwarded-prefix",
    "x-forwarded-protocol",
    "x-forwarded-scheme",
    "x-forwarded-server",
    "x-forwarded-ssl",
    "x-real-ip",
    "x-scheme",
    "x-script-name",
];
/// Maximum number of names that are read in a `Connection` header.
const MAX_CONNECTION_OPTIONS: usize = 16;

/// Notes the public address of a request, and returns the path by which it is routed.
#[inline(never)]
pub(in crate::execute) fn enter(
    request: &mut Request,
    named: &NamedStage<'_>,
    outcome: &mut Outcome,
) -> Rc<str> {
    let public = PublicAddress::of(request, named, outcome.context().owner());
    // The backend gets an escaped slash as it is, so routes must not take it for a separator.
    let path = normalized_within_segments(&public.path).unwrap_or_else(|| public.path.clone());
    outcome.context_mut().kind = ApiKind::Transparent(Rc::new(public));
    remove_connection_options(request);
    path.into()
}

/// Removes the headers that the caller has declared to be about its connection (RFC 9110, 7.6.1). This
/// precedes all checks, so that a caller cannot remove a header that a check has read or added.
fn remove_connection_options(request: &mut Request) {
    let lines = request.headers.all(Known::Connection).filter_map(FieldValue::text);
    let options =
        lines.flat_map(|line| line.split(',')).take(MAX_CONNECTION_OPTIONS).map(str::trim);
    // The gateway itself needs these headers, and the last two stop request loops.
    let is_needed = |name: Name<'_>| {
        is_of_hop(&name) || matches!(name.known(), Some(Known::Host | Known::Via | Known::TraceId))
    };
    let listed =
        options.filter(|it| request.headers.has(*it) && !is_needed(Name::parsed(it.as_bytes())));
    for name in listed.map(str::to_owned).collect::<Vec<_>>() {
        request.head_mut().headers.remove(name.as_str());
    }
}

/// The caller's end-to-end headers, followed by the caller's address and the public address.
#[inline(never)]
pub(in crate::execute) fn request_headers(
    request: &Head,
    public: &PublicAddress,
    host: BackendHost,
) -> Headers {
    let mut headers = Headers::default();
    let authority = if public.is_known { public.authority() } else { String::new() };
    // A request of HTTP/1.0 may have no host.
    if host == BackendHost::Public && public.is_known && !public.host.is_empty() {
        headers.append_text(Known::Host, &authority);
    }
    headers.append_from(&request.headers, |name| {
        !(is_of_hop(name)
            || is_replaced(name)
            || name.is(Known::Host)
            || ABOUT_THE_ADDRESS.iter().any(|known| name.resembles(known)))
    });
    let caller = source_ip(&request.peer);
    for (name, value) in [
        ("X-Forwarded-For", caller.as_str()),
        ("X-Forwarded-Host", &authority),
        ("X-Forwarded-Port", &public.port.to_string()),
        ("X-Forwarded-Prefix", &public.prefix),
        ("X-Forwarded-Proto", public.scheme()),
        ("X-Real-IP", &caller),
    ] {
        if !value.is_empty() {
            headers.append_text(Name::parsed(name.as_bytes()), value);
        }
    }
    headers.append_with(Known::Forwarded, |element| {
        write_forwarded_hop(&request.peer, authority.as_bytes(), public.secure, element);
    });
    headers
}

/// Gives a call its timeout, its host, and the empty parts of the request that other APIs omit.
#[inline(never)]
pub(in crate::execute) fn complete(call: &mut Call, context: &Context) {
    let request = context.head();
    if request.uri.query() == Some("") && !call.target.contains('?') {
        call.target.push('?');
    }
    if matches!(call.body, Body::Empty) && request.headers.has(Known::ContentLength) {
        call.body = Body::Whole(Bytes::new());
    }
    if let Some(forwarding) = context.method().and_then(|method| method.integration.forwarding()) {
        call.timeout = limits::timeout(forwarding, context);
        own_host::choose(call, forwarding, context);
    }
}

/// Prepares an exchange whose call may be made again, and adds the backend's credential. This step
/// follows the logs and traces of the call, so that none of them has the credential.
#[inline(never)]
pub(in crate::execute) fn begin_exchange(
    call: &mut Call,
    exchange: &mut Exchange,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let context = outcome.context();
    exchange.caller.clone_from(&outcome.caller);
    let Some(method) = context.method().filter(|it| it.integration.forwarding().is_some()) else {
        return Ok(());
    };
    exchange.is_live = !exchange.is_buffered;
    // The extension records the target that responds, whose address a `Location` may name.
    let extension = exchange.extension.get_or_insert_default();
    let credential = method.integration.forwarding().and_then(|it| it.credential.as_ref());
    let Some((header, credential)) = credential else { return Ok(()) };
    call.headers.retain(|name| !name.resembles(header));
    let value = match credential {
        // Anyone can send a preflight request.
        _ if call.method == "OPTIONS" && context.is_unchecked() => return Ok(()),
        BackendCredential::Withheld => return Ok(()),
        BackendCredential::ByTarget(values) => {
            let (header, values) = (header.clone(), Arc::clone(values));
            extension.naming = Some(TargetNaming::after(extension.naming.take(), move |call| {
                let Origin { host, port, .. } = &*call.origin;
                if let Some((_, value)) =
                    values.iter().find(|(it, _)| it.host == *host && it.port == *port)
                {
                    call.headers.append_text(Name::parsed(header.as_bytes()), value);
                }
            }));
            return Ok(());
        }
        BackendCredential::Missing => None,
        BackendCredential::Value(value) => FieldValue::new(value),
    };
    let value = value.ok_or_else(|| {
        Refusal::configuration(format_args!(
            "the backend's credential is missing or is not a header's value; store it with `turnpike \
             apply`, or with `turnpike import --backend-credential-file`"
        ))
    })?;
    call.headers.append(Name::parsed(header.as_bytes()), value);
    Ok(())
}
