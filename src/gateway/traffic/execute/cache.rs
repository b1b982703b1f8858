//! The stage's response cache, between method request and integration request.

use std::sync::Arc;

use http::{HeaderValue, Method, StatusCode};

use super::access::{policy, resource_policy};
use super::failures::broken;
use super::monitoring::access_log::Ending;
use super::monitoring::trial;
use super::state::{Accepted, Context, Outcome, Routed};
use super::transform::sources::Sources;
use crate::authorizer::decide;
use crate::message::Refusal;
use crate::stage::{
    CachePolicy, CachedResponse, CompiledIntegration, Lookup, MAX_CACHED_BODY, Side,
};
use turnpike_http::{Body, FieldValue, Known, MAX_UNCOUNTED, Reply, memory};
use turnpike_mapping::parameters::Source;
use turnpike_model::rest::UnauthorizedCacheControl;

/// Warning for callers who may not invalidate the cache, and whose `Cache-Control` was ignored.
const IGNORED: HeaderValue = HeaderValue::from_static(
    "199 Cache-control headers were ignored because the caller was unauthorized.",
);

/// The permission to have a cached response computed anew.
const INVALIDATE: &str = "execute-api:InvalidateCache";

/// The right to store a response.
pub(super) type Reservation = crate::stage::Reservation<CachedResponse>;

/// Result of a cache look-up.
pub(super) enum Found {
    /// A cached response.
    Answer(Reply),
    /// A miss: the request goes on, and its response may be cached.
    Nothing(Accepted, Option<Reservation>),
}

/// Looks for a cached response. Source: docs/internals/aws/responses.md#caching.
pub(super) async fn look(accepted: Accepted, outcome: &mut Outcome) -> Result<Found, Refusal> {
    let Some(policy) = &accepted.routed.method.staged.cache else {
        return Ok(Found::Nothing(accepted, None));
    };
    let context = outcome.context();
    let is_call = context.grpc.is_some() && context.head().method == Method::POST;
    let is_stream = matches!(&accepted.routed.method.integration, CompiledIntegration::Http(http)
        if http.proxy && (outcome.is_handshake() || is_call && http.via.is_some()));
    let Some(key) = key(policy, context).filter(|_| !outcome.is_copy && !is_stream) else {
        return Ok(Found::Nothing(accepted, None));
    };
    let (key, is_sampled) = in_rollout(key, context);
    let mut is_ignored = false;
    if wants_fresh(context) {
        match policy.unauthorized.filter(|_| !may_invalidate(&accepted.routed, context)) {
            None => {
                policy.misses.increment(1);
                outcome.was_cached = Some(false);
                let reservation = policy.cache.reserve(key);
                outcome.decided("cache", |_| {
                    "bypassed: the caller requested a fresh response".to_owned()
                });
                return Ok(Found::Nothing(accepted, Some(reservation)));
            }
            Some(UnauthorizedCacheControl::FailWith403) => return Err(unauthorized()),
            Some(UnauthorizedCacheControl::SucceedWithResponseHeader) => is_ignored = true,
            Some(UnauthorizedCacheControl::SucceedWithoutResponseHeader) => {}
        }
    }
    let looked = if is_sampled {
        if let Some((compared, entry)) = context.compared.as_ref().zip(policy.cache.get(&key)) {
            compared.bypassed.get_or_init(|| entry);
        }
        Lookup::Miss(policy.cache.reserve(key))
    } else {
        policy.cache.look_up(key).await
    };
    if is_ignored {
        outcome.warning = Some(IGNORED);
    }
    match looked {
        Lookup::Hit(entry) => {
            policy.hits.increment(1);
            outcome.was_cached = Some(true);
            outcome.decided("cache", |_| "hit: the endpoint was not called".to_owned());
            Ok(Found::Answer(reply_of(&entry)))
        }
        Lookup::Miss(reservation) => {
            policy.misses.increment(1);
            outcome.was_cached = Some(false);
            let decision =
                if is_sampled { "bypassed: a rollout measures the request" } else { "miss" };
            outcome.decided("cache", |_| decision.to_owned());
            // A bypassed entry stays as it is, because an error could replace it.
            let compared = outcome.context().compared.as_ref();
            let has_entry = compared.is_some_and(|it| it.bypassed.get().is_some());
            Ok(Found::Nothing(accepted, (!has_entry).then_some(reservation)))
        }
    }
}

fn reply_of(entry: &CachedResponse) -> Reply {
    Reply {
        status: entry.status,
        headers: entry.headers.clone(),
        body: Body::Whole(entry.body.clone()),
    }
}

/// Returns a request's key during a rollout, and whether the rollout measures the request.
fn in_rollout(key: Arc<str>, context: &Context) -> (Arc<str>, bool) {
    let Some((compared, (trial, side))) = context.compared.as_ref().zip(trial::measuring(context))
    else {
        return (key, false);
    };
    // The responses of a canary that was rolled back must not reappear in the next attempt.
    let key = if side == Side::Canary { format!("{}\n{key}", trial.number()).into() } else { key };
    (key, compared.sample(trial, side, true).for_route)
}

/// If a request has failed only because a rollout made it bypass the cache, the failure counts for
/// the rollout, and the caller gets the cached response.
#[inline(never)]
pub(super) fn fall_back(result: &mut Result<Reply, Refusal>, outcome: &mut Outcome) {
    let Some(entry) = outcome.context().compared.as_ref().and_then(|it| it.bypassed.get()) else {
        return;
    };
    let status = result.as_ref().map_or_else(|refusal| refusal.status, |reply| reply.status);
    if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
        let cached = reply_of(entry);
        let context = outcome.context();
        if let Some((compared, (trial, Side::Base))) =
            context.compared.as_ref().zip(trial::measuring(context))
        {
            trial.pause_samples(&compared.route, outcome.elapsed());
        }
        trial::record_early(
            outcome,
            &Ending { status, length: None, refusal: result.as_ref().err() },
        );
        *result = Ok(cached);
    }
}

/// The cache key of a request. HTTP APIs cache `GET` alone, by the whole query as well.
fn key(policy: &CachePolicy, context: &Context) -> Option<Arc<str>> {
    let (sources, head) = (Sources::new(context), context.head());
    let values = policy.parameters.iter().map(|source| match source {
        // A cookie that is not ASCII tells callers apart, too.
        Source::HeaderAll(name) if context.kind.is_http() => head
            .headers
            .all(name)
            .map(|value| value.as_bytes().escape_ascii().to_string() + "\n")
            .collect(),
        source => sources.text(source).unwrap_or_default(),
    });
    if !context.kind.is_http() {
        return Some(policy.key(values));
    }
    (head.method == Method::GET)
        .then(|| policy.key(values.chain(head.uri.query().map(str::to_owned))))
}

/// Whether an HTTP API's response is good for all requests with the same key.
fn is_reusable(Reply { status, headers, .. }: &Reply, policy: &CachePolicy) -> bool {
    let is_in_key = |name: &str| {
        let is_it = |source: &Source| matches!(source, Source::HeaderAll(known) if known.eq_ignore_ascii_case(name.trim()));
        policy.parameters.iter().any(is_it)
    };
    *status == StatusCode::OK
        && !headers.has("set-cookie")
        && !["no-store", "no-cache", "private"]
            .iter()
            .any(|word| headers.lists(Known::CacheControl, word))
        && headers
            .all("vary")
            .all(|names| names.text().is_some_and(|names| names.split(',').all(is_in_key)))
}

/// Caches a response, unless it is too long.
pub(super) async fn keep(
    reply: &mut Reply,
    reservation: Reservation,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let policy: Option<&CachePolicy> =
        outcome.context().method().and_then(|method| method.staged.cache.as_ref());
    let Some(policy) = policy else { return Ok(()) };
    let context = outcome.context();
    if context.forwarded_grpc().is_some() || context.kind.is_http() && !is_reusable(reply, policy) {
        return Ok(());
    }
    // A rollout does not see hits, so it would not notice that callers keep getting the failure.
    if reply.status.as_u16() >= 400
        && matches!(trial::measuring(outcome.context()), Some((_, Side::Canary)))
    {
        return Ok(());
    }
    // Without room to gather it, the response is streamed.
    let longest = reply.body.length().unwrap_or(MAX_CACHED_BODY).min(MAX_CACHED_BODY) as usize;
    let holder = outcome.context().head().holder();
    let Some(_charge) = memory::take(holder, longest.saturating_sub(MAX_UNCOUNTED)) else {
        return Ok(());
    };
    reply.body = reply.body.take().gathered(MAX_CACHED_BODY).await.map_err(broken)?;
    let body = match &reply.body {
        Body::Empty => bytes::Bytes::new(),
        // A copy, because a large body stays charged to its caller for as long as it exists.
        Body::Whole(bytes) if bytes.len() as u64 <= MAX_CACHED_BODY => bytes.to_vec().into(),
        Body::Whole(_) | Body::Stream { .. } => return Ok(()),
    };
    let answer = CachedResponse { status: reply.status, headers: reply.headers.clone(), body };
    reservation.insert(Arc::new(answer), policy.ttl);
    Ok(())
}

/// Whether the caller asks for a response that is not from the cache.
fn wants_fresh(context: &Context) -> bool {
    let mut values = context.head().headers.all(Known::CacheControl).filter_map(FieldValue::text);
    values.any(|value| {
        value.split(',').any(|directive| directive.trim().eq_ignore_ascii_case("max-age=0"))
    })
}

/// Whether the caller has signed the request and may invalidate what is cached for it
/// (docs/internals/aws/responses.md#caching).
fn may_invalidate(routed: &Routed, context: &Context) -> bool {
    let Some(caller) = context.caller.as_ref() else { return false };
    let arn = policy::method_arn(context, &routed.path);
    let Ok(policy) = resource_policy::of_api(routed, context) else { return false };
    let asked = (INVALIDATE, arn.as_str(), context.cluster_region());
    decide(caller, &|key| context.condition(key), asked, policy).is_allowed()
}

/// Refuses to invalidate a cache entry: that takes a permission.
fn unauthorized() -> Refusal {
    super::access::denied(
        "User is not authorized to access this resource",
        "the caller is not allowed to invalidate the cached response",
    )
}
