//! Answers browsers for an HTTP API with a CORS configuration (docs/internals/aws/http-apis.md#cors).

use http::StatusCode;

use super::state::{Context, Located, Outcome};
use crate::stage::{CompiledCors, CompiledMethod, TargetKind};
use turnpike_http::{Body, Headers, Reply};
use turnpike_model::rest::behavior::{BehaviorVersion, Difference};
use turnpike_model::rest::{AuthorizationType, Verb};

/// The response to a preflight request that no route takes.
#[inline]
pub(super) fn preflight(located: &Located, outcome: &mut Outcome) -> Option<Reply> {
    let deployed = located.stage.deployed(located.side);
    let api = deployed.http.as_ref()?;
    api.cors.as_ref().filter(|_| CompiledCors::is_preflight(&located.request))?;
    let found = api.find(&located.path, "OPTIONS");
    if found.is_some_and(|found| takes_preflights(found.method, deployed.behavior)) {
        return None;
    }
    outcome.decided("CORS", |_| {
        "preflight request, handled by the API's CORS configuration".to_owned()
    });
    Some(Reply { status: StatusCode::NO_CONTENT, headers: Headers::default(), body: Body::Empty })
}

/// Returns `true` if a matching route handles preflight requests, as every route does on AWS. The
/// exception is a public `ANY` or `$default` route that uses features of REST APIs: a preflight
/// request has no API key, parameters or body, so the route would reject it.
fn takes_preflights(route: &CompiledMethod, behavior: BehaviorVersion) -> bool {
    let Some(target) = route.target() else { return false };
    let has_rest_features = route.api_key_required
        || !route.required.is_empty()
        || !route.models.is_empty()
        || matches!(target.kind, TargetKind::Templates);
    route.verb == Verb::Options
        || route.authorization != AuthorizationType::None
        || behavior.has(Difference::Preflights) && !has_rest_features
}

/// Gives any response of the API its CORS headers, in place of the integration's.
#[inline]
pub(super) fn mark(reply: &mut Reply, context: &Context) {
    if let Some(cors) =
        context.deployed().and_then(|deployed| deployed.http.as_ref()?.cors.as_ref())
    {
        cors.apply(context.head(), &mut reply.headers);
    }
}
