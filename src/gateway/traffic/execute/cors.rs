//! Answers browsers for an API with a CORS configuration (docs/internals/aws/http-apis.md#cors), and
//! lets their preflight requests pass without an API key (docs/openapi.md#browsers).

use http::StatusCode;

use super::function_url;
use super::method_override::may_be_named;
use super::state::{Context, Located, Outcome, Routed};
use super::transform::http_mapping;
use crate::stage::{CompiledCors, CompiledMethod, TargetKind};
use turnpike_http::{Body, Headers, Reply};
use turnpike_mapping::query::Query;
use turnpike_model::rest::{AuthorizationType, Verb};

/// The response to a preflight request that no route takes.
#[inline]
pub(super) fn preflight(located: &Located, outcome: &mut Outcome) -> Option<Reply> {
    let deployed = located.stage.deployed(located.side);
    deployed.cors.as_ref().filter(|_| CompiledCors::is_preflight(&located.request))?;
    if outcome.context().kind.is_function_url() {
        return Some(function_url::preflight(outcome));
    }
    // Only an HTTP API without Turnpike's tag follows AWS, where a route takes precedence.
    if let Some(api) = deployed.http.as_ref().filter(|_| deployed.open_preflights.is_none())
        && let Some(found) = api.find(&located.path, "OPTIONS")
        && takes_preflights(found.method)
    {
        return None;
    }
    outcome.decided("CORS", |_| {
        "preflight request, handled by the API's CORS configuration".to_owned()
    });
    let mut headers = Headers::default();
    http_mapping::change_own_response(&mut headers, outcome.context());
    Some(Reply { status: StatusCode::NO_CONTENT, headers, body: Body::Empty })
}

/// Returns `true` if a matching route handles preflight requests, as every route does on AWS. The
/// exception is a public `ANY` or `$default` route that uses features of REST APIs: a preflight
/// request has no API key, parameters or body, so the route would reject it.
fn takes_preflights(route: &CompiledMethod) -> bool {
    let Some(target) = route.target() else { return false };
    let has_rest_features = route.api_key_required
        || !route.required.is_empty()
        || !route.models.is_empty()
        || matches!(target.kind, TargetKind::Templates);
    route.verb == Verb::Options
        || route.authorization != AuthorizationType::None
        || !has_rest_features
}

/// Whether a request is a preflight that needs no API key. Anyone can imitate a preflight, so it must
/// not be able to do more than ask for headers: it has no body, and no other method in disguise.
#[cold]
pub(super) fn needs_no_key(routed: &Routed, context: &Context) -> bool {
    let (request, method) = (&routed.request, &routed.method);
    let query = Query::parse(request.uri.query().unwrap_or_default());
    let open = context.deployed().and_then(|deployed| deployed.open_preflights.as_ref());
    open.is_some_and(|open| open.include(&method.resource_path, method.verb))
        && CompiledCors::is_preflight(request)
        && CompiledCors::is_preflight(context.head())
        && request.body.length() == Some(0)
        && !request.headers.iter().any(|(name, _)| may_be_named(name.as_bytes()))
        && !query.iter().any(|(name, _)| may_be_named(name.as_bytes()))
}

/// Whether a request is a preflight that needs no token.
pub(super) fn needs_no_token(routed: &Routed, context: &Context) -> bool {
    let open = context.deployed().and_then(|deployed| deployed.open_preflights.as_ref());
    open.is_some_and(|open| open.need_no_token)
        && routed.request.method == "OPTIONS"
        && needs_no_key(routed, context)
}

/// Gives any response of the API its CORS headers, in place of the integration's.
#[inline]
pub(super) fn mark(reply: &mut Reply, outcome: &Outcome) {
    let context = outcome.context();
    let Some(deployed) = context.deployed() else { return };
    if let Some(cors) = &deployed.cors {
        cors.apply(context.head(), &mut reply.headers);
    }
    // A backend that ignores the method would send its data to a caller without a key.
    if deployed.open_preflights.is_some()
        && (outcome.is_integrated || reply.status.is_success())
        && context.is_unchecked()
        && CompiledCors::is_preflight(context.head())
    {
        reply.body = Body::Empty;
        reply.headers.remove("content-length");
    }
}
