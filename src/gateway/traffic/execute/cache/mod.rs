//! The stage's response cache, between method request and integration request.

mod headers;
mod variants;

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, Method, StatusCode};
use tokio::time::Instant;

use super::access::{policy, resource_policy};
use super::cache_control::{self, StorageRules, is_personal};
use super::failures::broken;
use super::monitoring::access_log::Ending;
use super::monitoring::trial;
use super::state::{Accepted, Context, Outcome, Routed};
use super::transform::compression;
use crate::authorizer::decide;
use crate::message::Refusal;
use crate::stage::{
    CachePolicy, CachedResponse, CompiledIntegration, KeyExtent, Lookup, MAX_CACHED_BODY,
    Reservation, Side,
};
use turnpike_http::{Body, FieldValue, Known, MAX_UNCOUNTED, Name, Reply, memory};
use turnpike_model::rest::UnauthorizedCacheControl;

/// Warning for callers who may not invalidate the cache, and whose `Cache-Control` was ignored.
const IGNORED: HeaderValue = HeaderValue::from_static(
    "199 Cache-control headers were ignored because the caller was unauthorized.",
);

/// The permission to have a cached response computed anew.
const INVALIDATE: &str = "execute-api:InvalidateCache";

/// The right to store a response.
pub(super) struct CacheTicket {
    reservation: Reservation<CachedResponse>,
    /// The ordinary key, if it holds a response such as 304, which a complete response replaces.
    preferred: Option<Reservation<CachedResponse>>,
    /// The key that the caller has invalidated. Its entry ends even if no response replaces it.
    invalidated: Option<Arc<str>>,
}

impl CacheTicket {
    fn new(reservation: Reservation<CachedResponse>) -> Box<Self> {
        Box::new(Self { reservation, preferred: None, invalidated: None })
    }
}

/// Result of a cache look-up.
pub(super) enum Found {
    /// A cached response.
    Answer(Reply),
    /// A miss: the request goes on, and its response may be cached.
    Nothing(Accepted, Option<Box<CacheTicket>>),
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
    // Search servers read a query from the body of a `GET`, which is not a part of the key.
    let has_query_body =
        policy.extent != KeyExtent::Declared && accepted.routed.request.body.length() != Some(0);
    let is_cacheable = !outcome.is_copy && !is_stream && !has_query_body;
    let Some(key) = variants::key(policy, context).filter(|_| is_cacheable) else {
        return Ok(Found::Nothing(accepted, None));
    };
    let (key, is_sampled) = in_rollout(key, context);
    let mut is_ignored = false;
    if wants_fresh(context) {
        match policy.unauthorized.filter(|_| !may_invalidate(&accepted.routed, context)) {
            None => {
                policy.misses.increment(1);
                outcome.was_cached = Some(false);
                let mut ticket = CacheTicket::new(policy.cache.reserve(Arc::clone(&key)));
                ticket.invalidated = Some(key);
                outcome.decided("cache", |_| {
                    "bypassed: the caller requested a fresh response".to_owned()
                });
                return Ok(Found::Nothing(accepted, Some(ticket)));
            }
            Some(UnauthorizedCacheControl::FailWith403) => return Err(unauthorized()),
            Some(UnauthorizedCacheControl::SucceedWithResponseHeader) => is_ignored = true,
            Some(UnauthorizedCacheControl::SucceedWithoutResponseHeader) => {}
        }
    }
    let looked = Box::pin(find(policy, key, is_sampled, context)).await;
    if is_ignored {
        outcome.warning = Some(IGNORED);
    }
    match looked {
        Ok(entry) => {
            policy.hits.increment(1);
            outcome.was_cached = Some(true);
            outcome.decided("cache", |_| "hit: the endpoint was not called".to_owned());
            Ok(Found::Answer(reply_of(&entry, outcome)))
        }
        Err(ticket) => {
            policy.misses.increment(1);
            outcome.was_cached = Some(false);
            let decision =
                if is_sampled { "bypassed: a rollout measures the request" } else { "miss" };
            outcome.decided("cache", |_| decision.to_owned());
            Ok(Found::Nothing(accepted, ticket))
        }
    }
}

/// Returns the entry that fits the request, or else the right to store one. A request that a rollout
/// has sampled neither waits for an entry nor uses one.
async fn find(
    policy: &CachePolicy,
    key: Arc<str>,
    is_sampled: bool,
    context: &Context,
) -> Result<Arc<CachedResponse>, Option<Box<CacheTicket>>> {
    let cache = &policy.cache;
    let look_up = async |key: &Arc<str>| match cache.get(key) {
        Some(entry) => Lookup::Hit(entry),
        None if is_sampled => Lookup::Miss(cache.reserve(Arc::clone(key))),
        None => cache.look_up(Arc::clone(key)).await,
    };
    let entry = match look_up(&key).await {
        Lookup::Miss(reservation) => return Err(Some(CacheTicket::new(reservation))),
        Lookup::Hit(first) if variants::fits(&first, context) => first,
        Lookup::Hit(first) => {
            let other = variants::other_key(&key, &first, context);
            // An invalidation replaces only the first entry, so older variants must not be used.
            let is_usable =
                |it: &CachedResponse| it.stored >= first.stored && variants::fits(it, context);
            if cache.get(&other).is_some_and(|it| !is_usable(&it)) {
                cache.remove(&other);
            }
            let ticket = |reservation| {
                let mut ticket = CacheTicket::new(reservation);
                ticket.preferred = first.variant.is_conditional.then(|| cache.reserve(key));
                Some(ticket)
            };
            match look_up(&other).await {
                Lookup::Hit(entry) if is_usable(&entry) => entry,
                Lookup::Hit(_) => return Err(ticket(cache.reserve(other))),
                Lookup::Miss(reservation) => return Err(ticket(reservation)),
            }
        }
    };
    if let Some(compared) = context.compared.as_ref().filter(|_| is_sampled) {
        // A bypassed entry stays as it is, because an error could replace it.
        compared.bypassed.get_or_init(|| entry);
        return Err(None);
    }
    Ok(entry)
}

fn reply_of(entry: &CachedResponse, outcome: &mut Outcome) -> Reply {
    if let Some(meter) = &mut outcome.meter {
        (meter.statement, meter.body) = (Some(entry.cost.unwrap_or_default()), None);
    }
    let mut headers = entry.headers.clone();
    let age = cache_control::age(&headers).saturating_add(entry.stored.elapsed()).as_secs();
    headers.set(Name::parsed(b"Age"), FieldValue::trusted(itoa::Buffer::new().format(age)));
    Reply { status: entry.status, headers, body: Body::Whole(entry.body.clone()) }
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
#[inline]
pub(super) fn fall_back(
    mut result: Result<Reply, Refusal>,
    outcome: &mut Outcome,
) -> Result<Reply, Refusal> {
    if outcome.was_cached.is_some() {
        use_bypassed(&mut result, outcome);
    }
    result
}

#[inline(never)]
fn use_bypassed(result: &mut Result<Reply, Refusal>, outcome: &mut Outcome) {
    let Some(entry) = outcome.context().compared.as_ref().and_then(|it| it.bypassed.get().cloned())
    else {
        return;
    };
    let status = result.as_ref().map_or_else(|refusal| refusal.status, |reply| reply.status);
    if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
        let cached = reply_of(&entry, outcome);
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

/// How long a response may be reused. Returns `None` if it must not be stored.
fn lifetime(reply: &Reply, policy: &CachePolicy, outcome: &Outcome) -> Option<Duration> {
    let context = outcome.context();
    let is_declared = policy.extent == KeyExtent::Declared;
    let rules = StorageRules {
        ttl: policy.ttl,
        now: context.head().arrived,
        is_http_api: context.kind.is_http(),
        is_per_caller: is_declared && variants::is_per_caller(policy, context),
    };
    let is_personal = !is_declared && (outcome.is_personal || is_personal(&reply.headers));
    // A rollout does not see hits, so it would not notice that callers keep getting the failure.
    let is_canary_error = reply.status.as_u16() >= 400
        && matches!(trial::measuring(context), Some((_, Side::Canary)));
    // A default integration response passes the backend's error on as 200.
    let hides_error = !outcome.has_matched_pattern
        && outcome.integration_status.is_some_and(|status| {
            cache_control::is_about_the_caller(status)
                || (status.is_server_error() && status != reply.status)
        });
    let is_declined = context.head().headers.lists(Known::CacheControl, "no-store");
    if is_canary_error
        || hides_error
        || is_declined
        || is_personal
        || context.forwarded_grpc().is_some()
    {
        return None;
    }
    rules.lifetime(reply.status, &reply.headers)
}

/// Caches a response, if it can be reused and is not too long.
pub(super) async fn keep(
    reply: &mut Reply,
    ticket: Box<CacheTicket>,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let policy: Option<&CachePolicy> =
        outcome.context().method().and_then(|method| method.staged.cache.as_ref());
    let Some(policy) = policy else { return Ok(()) };
    if let Some(key) = &ticket.invalidated {
        policy.cache.remove(key);
    }
    let Some(ttl) = lifetime(reply, policy, outcome) else { return Ok(()) };
    let Some(variant) = variants::of(reply, policy, outcome) else { return Ok(()) };
    // A transparent API must not hold back the pieces of a stream.
    if outcome.context().kind.public().is_some() && reply.body.length().is_none() {
        return Ok(());
    }
    // Without room to gather it, the response is streamed.
    let longest = reply.body.length().unwrap_or(MAX_CACHED_BODY).min(MAX_CACHED_BODY) as usize;
    let holder = outcome.context().head().holder();
    let Some(_charge) = memory::take(holder, longest.saturating_sub(MAX_UNCOUNTED)) else {
        return Ok(());
    };
    reply.body = reply.body.take().gathered(MAX_CACHED_BODY).await.map_err(broken)?;
    if matches!(reply.body, Body::Whole(_)) && compression::is_of_service(outcome.context()) {
        Box::pin(compression::deflate(reply, outcome)).await?;
        reply.body = reply.body.take().gathered(MAX_CACHED_BODY).await.map_err(broken)?;
    }
    let body = match &reply.body {
        Body::Empty => bytes::Bytes::new(),
        // A copy, because a large body stays charged to its caller for as long as it exists.
        Body::Whole(bytes) if bytes.len() as u64 <= MAX_CACHED_BODY => bytes.to_vec().into(),
        Body::Whole(_) | Body::Stream { .. } => return Ok(()),
    };
    let mut headers = reply.headers.clone();
    headers.remove("set-cookie");
    let (status, stored) = (reply.status, Instant::now());
    let meter = outcome.meter.as_ref().filter(|meter| meter.cost().source().is_some());
    let cost = meter.and_then(|meter| meter.statement());
    let entry = Arc::new(CachedResponse { status, headers, body, variant, stored, cost });
    if let Some(preferred) = ticket.preferred.filter(|_| !entry.variant.is_conditional) {
        preferred.insert(Arc::clone(&entry), ttl);
    }
    ticket.reservation.insert(entry, ttl);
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
