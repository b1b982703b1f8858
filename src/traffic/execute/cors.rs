//! Answers browsers for an HTTP API with a CORS configuration (docs/aws-behaviour/http-apis.md#cors).

use http::StatusCode;

use super::state::{Context, Located, Outcome};
use crate::stage::{CompiledCors, CompiledMethod};
use turnpike_http::{Body, Headers, Reply};
use turnpike_model::rest::{AuthorizationType, Verb};

/// The response to a preflight request, unless a route takes it: one that is for `OPTIONS` itself, or
/// one that wants its callers authorized.
#[inline]
pub(super) fn preflight(located: &Located, outcome: &mut Outcome) -> Option<Reply> {
    let api = located.stage.deployed(located.side).http.as_ref()?;
    api.cors.as_ref().filter(|_| CompiledCors::is_preflight(&located.request))?;
    let takes_it = |route: &CompiledMethod| {
        route.target().is_some()
            && (route.verb == Verb::Options || route.authorization != AuthorizationType::None)
    };
    if api.find(&located.path, "OPTIONS").is_some_and(|found| takes_it(found.method)) {
        return None;
    }
    outcome.decided("CORS", |_| {
        "preflight request, handled by the API's CORS configuration".to_owned()
    });
    Some(Reply { status: StatusCode::NO_CONTENT, headers: Headers::default(), body: Body::Empty })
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
