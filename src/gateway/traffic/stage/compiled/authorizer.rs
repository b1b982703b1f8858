//! Authorizers, compiled: where the caller's identity is, which function decides, and where its
//! answers are cached.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::http_route::Payload;
use super::rights::Rights;
use crate::authorizer::{IdentitySources, Permission, TrustedIssuers, UserPools};
use crate::integration::lambda::Function;
use crate::stage::coalescing_cache::{CoalescingCache, Weighed};
use turnpike_mapping::uri::Uri;
use turnpike_model::http;
use turnpike_model::id::AuthorizerId;
use turnpike_model::rest::{Authorizer, Snapshot, Strings};

/// Maximum time for which a verified token is remembered, if it does not expire before. An issuer's
/// keys are used for an hour as well, so a withdrawn key ends its tokens within two.
const MAX_TOKEN_TTL: Duration = Duration::from_secs(3600);

/// Answers of an authorizer, by the caller's identity.
pub type PermissionCache = CoalescingCache<Permission>;

impl Weighed for Permission {
    fn weight(&self) -> u64 {
        self.size()
    }
}

/// An authorizer, ready to be asked.
pub struct CompiledAuthorizer {
    /// The authorizer as the catalog has it.
    pub model: Authorizer,
    /// Where the caller's identity is in a request.
    pub sources: IdentitySources,
    /// The user pools whose tokens are accepted, in authorizers that have some.
    pub pools: UserPools,
    /// The issuers whose tokens are accepted, in `JWT` authorizers.
    pub issuers: Option<TrustedIssuers>,
    /// The function that decides, or the URI if it names none.
    pub function: Result<Function, String>,
    /// By whose rights the function is invoked.
    pub rights: Rights,
    /// The cache for its answers, and how long they stay there. None if it is asked each time. Verified
    /// tokens are kept in one cache for the whole node, on behalf of this one.
    pub cache: Option<(Arc<PermissionCache>, Duration)>,
    /// The format of its events, if it is an HTTP API's.
    pub payload: Option<Payload>,
    /// Whether its function answers with `isAuthorized` instead of a policy.
    pub is_simple: bool,
}

impl CompiledAuthorizer {
    /// Compiles an authorizer for a stage's variables, without a cache.
    pub fn new(authorizer: &Authorizer, variables: &Strings) -> Self {
        let uri = authorizer.uri.as_deref().unwrap_or_default();
        let filled_in = || Uri::compile(uri, variables).render(|_| None);
        Self {
            model: authorizer.clone(),
            sources: IdentitySources::new(authorizer, variables),
            pools: UserPools::new(authorizer),
            issuers: authorizer.jwt.as_ref().map(TrustedIssuers::new),
            function: Function::read(uri, variables)
                .filter(|function| !function.streams)
                .ok_or_else(filled_in),
            rights: Rights::of(authorizer.credentials.as_deref().unwrap_or_default(), variables),
            cache: None,
            payload: None,
            is_simple: false,
        }
    }

    /// The maximum time for which answers are cached; zero if they are not. Without identity
    /// sources all callers would share one answer, so nothing is cached.
    fn ttl(&self) -> Duration {
        if !self.model.kind.has_function() {
            return MAX_TOKEN_TTL;
        }
        let seconds = self.model.result_ttl_seconds.unwrap_or(Authorizer::DEFAULT_TTL);
        Duration::from_secs(if self.sources.is_empty() { 0 } else { u64::from(seconds) })
    }
}

/// The authorizers of a WebSocket API, by id. Their answers are not cached: each connection keeps
/// its own.
pub(super) fn of_routes(
    snapshot: &http::Snapshot,
    variables: &Strings,
) -> HashMap<AuthorizerId, Arc<CompiledAuthorizer>> {
    let compile = |authorizer: &http::Authorizer| {
        (authorizer.id.clone(), Arc::new(CompiledAuthorizer::new(&authorizer.as_rest(), variables)))
    };
    snapshot.authorizers.iter().map(compile).collect()
}

/// The authorizers of an HTTP API, by id. `cache` gives the cache of each.
pub(super) fn of_http_api(
    snapshot: &http::Snapshot,
    variables: &Strings,
    mut cache: impl FnMut(&CompiledAuthorizer) -> Arc<PermissionCache>,
) -> HashMap<AuthorizerId, Arc<CompiledAuthorizer>> {
    let compile = |authorizer: &http::Authorizer| {
        let mut compiled = CompiledAuthorizer::new(&authorizer.as_rest(), variables);
        compiled.sources.join_repeated();
        compiled.issuers = compiled.model.jwt.as_ref().map(TrustedIssuers::of_http_api);
        compiled.payload =
            Some(Payload::of(authorizer.payload_format_version.as_deref().unwrap_or_default()));
        compiled.is_simple = authorizer.simple_responses == Some(true);
        let ttl = compiled.ttl();
        compiled.cache = (!ttl.is_zero()).then(|| (cache(&compiled), ttl));
        (authorizer.id.clone(), Arc::new(compiled))
    };
    snapshot.authorizers.iter().map(compile).collect()
}

/// The authorizers of a REST API's deployment, by id. `cache` gives the cache of each.
pub(super) fn compile(
    snapshot: &Snapshot,
    variables: &Strings,
    mut cache: impl FnMut(&CompiledAuthorizer) -> Option<Arc<PermissionCache>>,
) -> HashMap<AuthorizerId, Arc<CompiledAuthorizer>> {
    let compile = |authorizer: &Authorizer| {
        let mut compiled = CompiledAuthorizer::new(authorizer, variables);
        let ttl = compiled.ttl();
        compiled.cache = cache(&compiled).filter(|_| !ttl.is_zero()).map(|cache| (cache, ttl));
        (authorizer.id.clone(), Arc::new(compiled))
    };
    snapshot.authorizers.iter().map(compile).collect()
}
