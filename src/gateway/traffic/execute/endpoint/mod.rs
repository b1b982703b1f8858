//! Finds the API, the stage and the side of its canary, and refuses requests that are too large or
//! ambiguous.

pub mod address;
pub(crate) mod domain_name;
mod target;

use std::rc::Rc;
use std::sync::Arc;

use http::StatusCode;

use super::ambiguity;
use super::backends::Limits;
use super::function_url;
use super::monitoring::trial;
use super::state::{ApiKind, Context, Entrance, Form, Located, NamedStage, Outcome};
use super::transparent;
use crate::message::{Refusal, Request};
use crate::stage::{BasePaths, CompiledStage, Directory, Side};
use address::Address;
use turnpike_http::Known;
use turnpike_mapping::path::normalized;
use turnpike_model::connection::ConnectionId;
use turnpike_model::http::DEFAULT;
use turnpike_model::id::is_url_id;
use turnpike_model::service::ServiceAddress;
use turnpike_observe::per_thread::Local;

pub(super) use target::is_path;

/// The headers that backends rely on because the gateway sets or checks them. All begin with `x`.
const TRUSTED: [Known; 9] = [
    Known::ApiId,
    Known::ForwardedFor,
    Known::ForwardedHost,
    Known::ForwardedPort,
    Known::ForwardedProto,
    Known::IntegrationTag,
    Known::MethodOverride,
    Known::Mirror,
    Known::TraceId,
];

/// Maximum length of all header fields of a request to a transparent API or a function URL, in bytes.
const MAX_LENIENT_HEADERS: usize = 64 << 10;

/// Finds the API and the stage of a request. What is too long, or could be read in two ways, is
/// refused first, so that nothing else reads it. `connection` is the ID of the WebSocket connection
/// that the request asks for, if it does.
pub(super) fn locate(
    directory: &Directory,
    limits: &Limits,
    mut request: Request,
    connection: Option<&ConnectionId>,
    outcome: &mut Outcome,
) -> Result<Located, Refusal> {
    if let Err(refusal) = check_form(limits, &request) {
        reconsider(refusal, directory, &request, outcome)?;
    }
    let mut base_paths = None;
    let ((stage, mut path), address) = loop {
        let (switches, context) = (directory.switches(), &**outcome.context());
        let address =
            domain_name::find(directory.names(), &request, Some(context), &mut base_paths);
        let found = address.and_then(|it| Ok((find_stage(directory, &it, outcome)?, it)));
        if !directory.has_switched(switches) {
            break found?;
        }
    };
    let form = form_at(&stage, address.form);
    let side = match connection.filter(|_| stage.base.routes.is_some()) {
        Some(id) => stage.side_of_connection(id),
        None => stage.side_of(&request),
    };
    if outcome.context().kind.is_function_url() {
        path = function_url::path_of(request.uri.path(), address.stage, address.path).into();
        function_url::renew_id(&mut request, outcome);
    } else if stage.is_transparent {
        let path_length = length_within(&stage, &address, request.uri.path());
        let named =
            NamedStage { api: stage.api.as_str(), stage: stage.name.as_str(), form, path_length };
        let unchanged = transparent::enter(&mut request, &named, outcome);
        // While a rollout makes an API transparent, the other side routes as it did before.
        if stage.deployed(side).transparency().is_some()
            || stage.needs_caller()
            || form == Form::StageHost
        {
            path = unchanged;
        }
    }
    if let Some(base_paths) = base_paths {
        enter_domain(directory, base_paths, &stage, &mut request, &path, outcome)?;
    }
    remove_any_forged(&mut request);
    if stage.canary.is_some() {
        trial::open(&stage, side, outcome);
        trial::attribute_request(&stage, &request, &path, outcome);
    }
    if let Err(refusal) = check_entrance(&stage, side, form, outcome) {
        trial::record_closed(&stage, side, outcome);
        return Err(refusal.at_stage(stage.api.as_str(), stage.name.as_str()));
    }
    // At AWS the part that names the API is never a part of the caller's path.
    let shown = matches!(form, Form::Other | Form::StageHost).then(|| Rc::clone(&path));
    outcome.context_mut().located(&stage, side, shown);
    limit_body(&mut request, limits, outcome.context())?;
    outcome.entrance = Some(Entrance { stage: stage.clone(), path: Rc::clone(&path), form });
    Ok(Located { request, stage, side, path, form })
}

#[inline(always)]
fn form_at(stage: &CompiledStage, form: Form) -> Form {
    if form == Form::AnyHost && stage.trusts_any_host { Form::DomainName } else { form }
}

#[inline(always)]
fn remove_any_forged(request: &mut Request) {
    if request.headers.has(Known::Mirror) || request.headers.has_odd_name(b"x") {
        remove_forged(request);
    }
}

/// A gRPC stream gets its limit where it is read or forwarded.
#[inline(always)]
fn limit_body(request: &mut Request, limits: &Limits, context: &Context) -> Result<(), Refusal> {
    if context.grpc.is_none() || request.body.length().is_some() {
        request.body.bound(transparent::body_limit(context, limits.body)).map_err(Refusal::body)?;
    }
    Ok(())
}

/// Applies the rules of the custom domain name through which a request reaches a stage.
#[inline(always)]
fn enter_domain(
    directory: &Directory,
    base_paths: Local<BasePaths>,
    stage: &CompiledStage,
    request: &mut Request,
    path: &str,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    if base_paths.private().is_some() {
        domain_name::check_private(stage)?;
    }
    ambiguity::check_base_path(directory, &base_paths, stage, request, path)
        .map_err(|it| it.at_stage(stage.api.as_str(), stage.name.as_str()))?;
    // As AWS does it (docs/internals/aws/requests.md#headers).
    if base_paths.has_levels() && !stage.is_transparent {
        request.head_mut().headers.spell_small();
    }
    // Verified by the trust store of this very domain name.
    if let Some(client) = request.client.clone().filter(|_| base_paths.needs_certificate()) {
        outcome.context_mut().client = Some(client);
    }
    outcome.context_mut().domain = Some(base_paths);
    Ok(())
}

/// The length of the end of a path that is within the stage, in bytes.
#[inline(never)]
fn length_within(stage: &CompiledStage, address: &Address<'_>, sent: &str) -> usize {
    if stage.name.as_str() == address.stage {
        return address.path.len();
    }
    // The default stage has no segment, so the path begins with what the address took for one.
    let before = &sent[..sent.len().saturating_sub(address.stage.len() + address.path.len())];
    sent.len() - before.trim_end_matches('/').len()
}

/// Backends must be able to trust the header that marks a mirrored request. Nor may a header that the
/// gateway sets or checks reach them in a spelling that only they take for it.
#[cold]
fn remove_forged(request: &mut Request) {
    let headers = &mut request.head_mut().headers;
    headers.remove(Known::Mirror);
    for known in TRUSTED {
        headers.remove_lookalikes(known.spelled());
    }
}

/// The stage of an address, and the path within it.
fn find_stage(
    directory: &Directory,
    address: &Address<'_>,
    outcome: &mut Outcome,
) -> Result<(Local<CompiledStage>, Rc<str>), Refusal> {
    let Address { api, stage: name, path, form } = address;
    let found = match directory.find_locally(api, name) {
        found if *form == Form::StageHost => {
            let missing = || Refusal::forbidden("the host names no stage of a transparent API");
            Some((found.filter(|stage| stage.is_transparent).ok_or_else(missing)?, String::new()))
        }
        Some(stage) if stage.base.http.is_none() => return Ok((stage, Rc::from(*path))),
        Some(stage) => Some((stage, [if path.starts_with('/') { "" } else { "/" }, path].concat())),
        None => {
            let default = directory
                .find_locally(api, DEFAULT)
                .filter(|stage| stage.base.http.is_some() && form.is_default_endpoint());
            default.map(|stage| (stage, ["/", name, path].concat()))
        }
    };
    if found.is_none() && !directory.is_http_api(api) {
        if is_url_id(api) {
            outcome.context_mut().kind = ApiKind::FunctionUrl;
        }
        return Err(Refusal::forbidden("the API or the stage does not exist"));
    }
    outcome.context_mut().kind = found.as_ref().map_or(ApiKind::Http, |(stage, _)| kind_of(stage));
    let (stage, path) =
        found.ok_or_else(|| Refusal::not_found("the stage does not exist or has no deployment"))?;
    // Integrations get the path decoded, so routes and policies must see all its spellings as one.
    Ok((stage, normalized(&path).unwrap_or(path).into()))
}

/// The kind of a stage that has the routes of an HTTP API.
#[inline]
fn kind_of(stage: &CompiledStage) -> ApiKind {
    if stage.is_function_url { ApiKind::FunctionUrl } else { ApiKind::Http }
}

/// The stage that a request names, before any check.
pub(super) fn stage_of(
    directory: &Directory,
    request: &Request,
    context: Option<&Context>,
) -> Option<Arc<CompiledStage>> {
    let mut base_paths = None;
    let address = domain_name::find(directory.names(), request, context, &mut base_paths).ok()?;
    directory.find(&address.api, address.stage).or_else(|| directory.find(&address.api, DEFAULT))
}

/// Accepts a request that only API Gateway's rules reject, if it is for a transparent API or a function
/// URL. Otherwise, attributes the refusal to its stage. An HTTP API rejects the request in its own format.
#[cold]
fn reconsider(
    refusal: Refusal,
    directory: &Directory,
    request: &Request,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    let mut base_paths = None;
    let context: &Context = outcome.context();
    let Ok(address) = domain_name::find(directory.names(), request, Some(context), &mut base_paths)
    else {
        return Err(refusal);
    };
    if directory.is_http_api(&address.api) {
        outcome.context_mut().kind = ApiKind::Http;
    }
    // A second call of `find_stage` would keep it from being inlined in the path of all requests.
    let Some(stage) = stage_of(directory, request, Some(outcome.context())) else {
        return Err(refusal);
    };
    let result = if stage.is_function_url {
        outcome.context_mut().kind = kind_of(&stage);
        check_leniently(request, &function_url::with_escaped_percents(request.uri.path()))
    } else if stage.is_transparent {
        check_leniently(request, request.uri.path())
    } else {
        Err(refusal)
    };
    result.map_err(|it| it.at_stage(stage.api.as_str(), stage.name.as_str()))
}

/// Refuses callers who come by an address, or from a network, that a side of the stage is closed
/// to: each side has the settings of its own deployment.
#[inline(always)]
pub(super) fn check_entrance(
    stage: &CompiledStage,
    side: Side,
    form: Form,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let deployed = stage.deployed(side);
    if deployed.endpoint_disabled && form.is_default_endpoint() {
        return Err(Refusal::forbidden("the API's execute-api endpoint is disabled"));
    }
    let is_own = |host: &String| {
        host == ServiceAddress::ANY_HOST
            || host.eq_ignore_ascii_case(outcome.context().head().host.trim_end_matches('.'))
    };
    if !stage.only_hosts.is_empty()
        && (form.is_default_endpoint() || !stage.only_hosts.iter().any(is_own))
    {
        return Err(Refusal::forbidden("only the domain names in the service's file serve it"));
    }
    if !deployed.is_private {
        return Ok(());
    }
    if outcome.context().private_network().is_none() {
        return Err(Refusal::forbidden(
            "the API is private, and the caller's address is not in any of the private networks, or \
             a proxy that is not in --trusted-proxies has forwarded the request",
        ));
    }
    if outcome.context().is_excluded() {
        return Err(Refusal::forbidden(
            "this cluster's integrations can't call private APIs; to allow them, set \
             --integrations-reach-private-apis",
        ));
    }
    Ok(())
}

/// Refuses what is too long, or could be read in two ways.
fn check_form(limits: &Limits, request: &Request) -> Result<(), Refusal> {
    if request.uri.as_str().len() > limits.url {
        return Err(Refusal::url_too_long());
    }
    if request.headers.wire_size() > limits.headers {
        return Err(headers_too_large());
    }
    let has_one_reading = request.uri.has_plain_path() || is_path(request.uri.path());
    if !has_one_reading || !request.uri.query().is_none_or(target::is_query) {
        return Err(Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request"));
    }
    Ok(())
}

/// Like [`check_form`], for a transparent API or a function URL. The server's own limit applies to
/// the URL.
fn check_leniently(request: &Request, path: &str) -> Result<(), Refusal> {
    if request.headers.wire_size() > MAX_LENIENT_HEADERS {
        return Err(headers_too_large());
    }
    check_lenient_path(path)
}

/// Rejects a path that a transparent API must not pass on, such as one with dot segments.
pub(super) fn check_lenient_path(path: &str) -> Result<(), Refusal> {
    // Browsers send these characters unescaped, and none of them separates segments.
    match is_path(&path.replace(['|', '^', '{', '}'], "_")) {
        true => Ok(()),
        false => Err(Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request")),
    }
}

fn headers_too_large() -> Refusal {
    let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
    Refusal::bad_request(status, "Request header fields too large")
}

/// Refuses requests to WebSocket APIs that don't ask for a connection
/// (docs/internals/aws/websocket.md#handshakes).
pub(super) fn of_methods(located: &Located) -> Result<(), Refusal> {
    match located.stage.base.routes {
        None => Ok(()),
        Some(_) => Err(Refusal::bad_request(StatusCode::UPGRADE_REQUIRED, "Upgrade Required")
            .of_type(None)
            .because("the API is a WebSocket API, but the request is not a WebSocket handshake")),
    }
}
