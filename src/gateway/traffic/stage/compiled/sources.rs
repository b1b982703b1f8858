//! Compiles one side of a stage from its documents.

use super::authorizer::{self, CompiledAuthorizer};
use super::carried_over::{CarriedOver, SideContext};
use super::deployed::Deployed;
use super::http_api::HttpApi;
use super::kept_deployments::Inputs;
use super::method::{Models, Shared};
use super::routes::Routes;
use super::service_rules::RuleCompiler;
use super::transparent::Credentials;
use crate::stage::cache::KeyChoice;
use turnpike_catalog::{Document, EncodedDocument};
use turnpike_http::client::{Identity, Kinds, Upstream};
use turnpike_model::access::RoutePattern;
use turnpike_model::cost::Costs;
use turnpike_model::http;
use turnpike_model::id::ApiId;
use turnpike_model::rest::{Method, Snapshot, SnapshotResource, Stage};
use turnpike_model::service::{BackendSecrets, DeployedApi};

/// The length from which a service compresses a response, in bytes. A shorter one fits a packet anyway.
const MIN_COMPRESSED: u32 = 512;

/// What a stage is compiled from: stage and snapshots of an API of either version, all as of one
/// commit.
pub(in crate::stage) struct Sources<'a, S, T> {
    pub(in crate::stage) api: &'a ApiId,
    pub(in crate::stage) stage: &'a S,
    /// The snapshots are decoded only if they have to be compiled.
    pub(in crate::stage) base: EncodedDocument<T>,
    pub(in crate::stage) canary: Option<EncodedDocument<T>>,
    /// The credentials for the backends of a transparent API.
    pub(in crate::stage) secrets: BackendSecrets,
    /// The settings of connections to backends.
    pub(in crate::stage) upstream: &'a Upstream,
    /// The client certificate for backends.
    pub(in crate::stage) identity: Option<Identity>,
    /// The commits that wrote it and its key.
    pub(in crate::stage) certificate: Option<[u64; 2]>,
}

impl<S, T: Document> Sources<'_, S, T> {
    /// The size of the snapshots, in bytes.
    pub(in crate::stage) fn size(&self) -> usize {
        self.base.size() + self.canary.as_ref().map_or(0, EncodedDocument::size)
    }
}

/// Compiles a deployment of a REST API for one side of a stage.
pub(super) fn compile_methods(
    snapshot: &Snapshot,
    sources: &Sources<'_, Stage, Snapshot>,
    inputs: &Inputs,
    carried_over: &mut CarriedOver,
) -> Deployed {
    let Sources { api, stage, .. } = *sources;
    let Inputs { deployment, variables, .. } = inputs;
    let tls = (sources.upstream, sources.identity.as_ref());
    let context = SideContext {
        api,
        stage: &stage.name,
        settings: &stage.method_settings,
        cached_as: inputs.cache.map(|(_, side)| side),
        cache_key: KeyChoice::of(stage),
        deployment,
        variables,
    };
    let cache = |authorizer: &CompiledAuthorizer| {
        Some(carried_over.permission_cache(deployment, authorizer))
    };
    let authorizers = authorizer::compile(snapshot, variables, cache);
    let staged = |resource: &SnapshotResource, method: &Method| {
        carried_over.method_settings(&context, resource, method)
    };
    Deployed::new(deployment.clone(), snapshot, variables, tls, authorizers, staged)
}

/// Compiles a deployment of an HTTP or a WebSocket API for one side of a stage.
pub(super) fn compile_routes(
    DeployedApi { snapshot, service }: &DeployedApi,
    (api, stage, mut tls): (&ApiId, &http::Stage, Kinds<'_>),
    inputs: &Inputs,
    carried_over: &mut CarriedOver,
) -> Deployed {
    let Inputs { deployment, variables, secrets, .. } = inputs;
    let mut deployed = Deployed::without_routes(deployment, snapshot, variables);
    if snapshot.api.protocol == http::Protocol::WebSocket {
        let staged = |route: &http::Route| carried_over.route_settings(stage, &route.key);
        deployed.routes = Some(Routes::new(snapshot, variables, &mut tls, staged));
        return deployed;
    }
    let cache =
        |authorizer: &CompiledAuthorizer| carried_over.permission_cache(deployment, authorizer);
    let authorizers = authorizer::of_http_api(snapshot, variables, cache);
    let costs = Costs::of(&snapshot.api.tags);
    let mut shared = Shared { models: Models::default(), tls, authorizers, costs, size: 0 };
    let rules = service.as_ref().map(|it| RuleCompiler::new(it, api, carried_over.address_rates()));
    let cache = service.as_ref().map_or_else(|| stage.cache(), |it| it.cache.clone());
    let staged = |route: &http::Route, authorizer: Option<&CompiledAuthorizer>| {
        let mut staged = carried_over.route_settings(stage, &route.key).0;
        staged.cache = cache.as_ref().and_then(|cache| {
            carried_over.route_cache((api, &stage.name), (inputs, cache), &route.key, authorizer)
        });
        let own = service
            .as_ref()
            .and_then(|it| it.rate_of(it.routes.get(&RoutePattern::of_key(&route.key))?));
        if let Some(rate) = own {
            staged.throttle = carried_over.service_bucket(&rate);
        }
        staged
    };
    let credentials = Credentials { secrets, service: rules.as_ref() };
    let (api, guards) = HttpApi::new(snapshot, variables, &credentials, &mut shared, staged);
    if let Some(open) = &mut deployed.open_preflights {
        open.need_no_token = service.is_some();
    }
    deployed.service = rules.map(|it| Box::new(it.of_service()));
    deployed.minimum_compression =
        service.as_ref().filter(|it| it.compresses).map(|_| MIN_COMPRESSED);
    (deployed.http, deployed.guards) = (Some(Box::new(api)), guards);
    deployed
}
