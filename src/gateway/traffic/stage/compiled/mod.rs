//! A compiled stage: everything that requests need, computed once when the stage or its deployment
//! changes.

mod authorizer;
mod binary;
mod call;
mod canary;
mod carried_over;
mod cors;
mod cost;
mod deployed;
mod gateway_responses;
mod guards;
mod http_api;
mod http_route;
mod integration;
mod kept_deployments;
mod lambda;
mod method;
mod monitoring;
mod permission_caches;
mod preflights;
mod resource_policy;
mod response_variables;
mod review;
mod rights;
mod routes;
mod service;
mod service_rules;
mod side_metrics;
mod sides;
mod sources;
mod templates;
mod transparent;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use super::api_tags::ApiTags;
use super::cache::KeyChoice;
use super::canary::Side;
use super::measurement::CompiledTrial;
use super::stage_acl::StageAcl;
use crate::authorizer::Permission;
use crate::message::Head;
use kept_deployments::{Inputs, Settings};
use sources::{compile_methods, compile_routes};
use turnpike_catalog::{Document, EncodedDocument, Error};
use turnpike_http::client::{Identity, Kinds, Upstream};
use turnpike_model::connection::{ConnectionId, PASSTHROUGH_TAG, is_resumable, stream_lifetime};
use turnpike_model::http::{self, RouteSettings, ServiceStage};
use turnpike_model::id::{ApiId, DeploymentId, StageName, is_url_id};
use turnpike_model::rest::{
    self, Canary, History, PastDeployment, Snapshot, Stage, Strings, USAGE_IDENTIFIER_TAG,
    UsageIdentifier,
};
use turnpike_model::service::DeployedApi;
use turnpike_observe::access_log::{AccessLog, needs_details};

pub use authorizer::{CompiledAuthorizer, PermissionCache};
pub use binary::BinaryTypes;
pub use call::{CompiledCall, CompiledResponse, Mapped, Selector, Unmappable};
pub use canary::{CompiledCanary, KEY_HEADER};
pub(super) use carried_over::CarriedOver;
pub use cors::CompiledCors;
pub(crate) use cost::CompiledCost;
pub use deployed::Deployed;
pub use gateway_responses::{CompiledGatewayResponse, GatewayResponses};
pub use http_api::HttpApi;
pub use http_route::{HttpRoute, HttpTarget, Mappings, Payload, TargetKind};
pub(crate) use http_route::{OwnResponse, RouteRules};
pub(crate) use integration::BackendCredential;
pub use integration::{CompiledHttp, CompiledIntegration, CompiledMock, Forwarding, Host};
pub use lambda::CompiledLambda;
pub use method::{BodyModel, CompiledMethod, Required, StageSettings};
pub use monitoring::{Logging, Monitoring};
pub use resource_policy::CompiledPolicy;
pub use review::{review_methods, review_routes};
pub use rights::Rights;
pub use routes::{CONNECT, CompiledRoute, DISCONNECT, MessageModels, Routes};
pub use service::CompiledAws;
pub use side_metrics::SideMetrics;
pub(super) use sides::Sides;
pub(super) use sources::Sources;
pub use templates::{Chosen, TemplateChoice, accepted, media_type};

/// A stage as requests see it. Never changed, only replaced.
pub struct CompiledStage {
    /// The API.
    pub api: ApiId,
    /// The stage's name.
    pub name: StageName,
    /// The stage's own deployment.
    pub base: Arc<Deployed>,
    /// When and by whom that deployment was set, if the stage remembers it.
    pub latest_deployment: Option<PastDeployment>,
    /// Whether requests of some methods are traced.
    pub is_traced: bool,
    /// Its execution log and its tracing.
    pub monitoring: Monitoring,
    /// The access log, if there is one.
    pub access_log: Option<AccessLog>,
    /// Whether the access log or the trial reads a variable that needs additional measurements.
    pub needs_details: bool,
    /// The canary, if there is one.
    pub canary: Option<CompiledCanary>,
    /// The claims that identify the API keys of token holders, if the stage's tag names any.
    pub(crate) usage_identifier: Option<UsageIdentifier>,
    /// Whether its WebSocket clients may ask for resumable connections.
    pub(crate) is_resumable: bool,
    /// Whether its HTTP proxy integrations pass WebSocket connections through.
    pub(crate) has_tunnels: bool,
    /// Whether either side is a deployment of a transparent API.
    pub(crate) is_transparent: bool,
    /// Whether it serves a function URL.
    pub(crate) is_function_url: bool,
    /// Whether either side names its key sources, as every transparent API does.
    pub(crate) names_key_sources: bool,
    /// The maximum duration of a stream or a connection.
    pub(crate) stream_lifetime: Option<Duration>,
    /// A service's firewall, and then the web ACL that is associated. A request has to pass both.
    pub(crate) web_acls: Vec<StageAcl>,
    /// The only domain names that serve a service; empty if all addresses do.
    pub(crate) only_hosts: BTreeSet<String>,
    /// Whether any host that leads to the stage counts as its domain name.
    pub(crate) trusts_any_host: bool,
    /// The settings in the API's current tags.
    pub(crate) api_tags: ApiTags,
    /// The metrics of requests to the stage's own deployment.
    metrics: SideMetrics,
}

/// Compiles the deployment of one side.
type Compiler<'a, T> =
    &'a dyn Fn(Side, &EncodedDocument<T>, &Inputs, &mut CarriedOver) -> Result<Deployed, Error>;

/// What stages of both versions have in common.
struct Common<'a> {
    api: &'a ApiId,
    name: &'a StageName,
    deployment: &'a DeploymentId,
    history: &'a History,
    variables: &'a Strings,
    settings: Settings,
    is_traced: bool,
    monitoring: &'a Monitoring,
    access_log: Option<&'a rest::AccessLog>,
    canary: Option<&'a Canary>,
    tags: &'a Strings,
    is_service: bool,
}

impl<'a> Common<'a> {
    fn of_routes(
        (api, stage): (&'a ApiId, &'a http::Stage),
        deployment: &'a DeploymentId,
        monitoring: &'a Monitoring,
    ) -> Self {
        let settings = stage.route_settings.values().chain([&stage.default_route_settings]);
        Self {
            api,
            name: &stage.name,
            deployment,
            history: &stage.history,
            variables: &stage.variables,
            settings: Settings::Routes(
                stage.default_route_settings.clone(),
                stage.route_settings.clone(),
                stage.cache(),
            ),
            is_traced: settings.into_iter().any(RouteSettings::is_traced),
            monitoring,
            access_log: stage.access_log.as_ref(),
            canary: stage.canary.as_ref(),
            tags: &stage.tags,
            is_service: stage.service.is_some(),
        }
    }
}

impl CompiledStage {
    /// Takes the rules for hosts from the stage's settings, if it is a service's.
    pub(super) fn set_hosts(&mut self, service: Option<&ServiceStage>) {
        self.trusts_any_host = service.is_some_and(|it| it.trusts_any_host);
        self.only_hosts.extend(service.iter().flat_map(|it| it.only_hosts.clone()));
    }

    /// Compiles a stage of a REST API with its deployment, and the canary's if it has one. Whatever
    /// was compiled before and has not changed is used again.
    pub(super) fn new(
        sources: &Sources<'_, Stage, Snapshot>,
        carried_over: &mut CarriedOver,
    ) -> Result<Self, Error> {
        let Sources { api, stage, .. } = *sources;
        let common = Common {
            api,
            name: &stage.name,
            deployment: &stage.deployment,
            history: &stage.history,
            variables: &stage.variables,
            settings: Settings::Methods(stage.method_settings.clone(), KeyChoice::of(stage)),
            is_traced: stage.method_settings.values().any(|setting| setting.data_trace_enabled),
            monitoring: &Monitoring::of_methods(api, stage),
            access_log: stage.access_log.as_ref(),
            canary: stage.canary.as_ref(),
            tags: &stage.tags,
            is_service: false,
        };
        let compile =
            |_, snapshot: &EncodedDocument<Snapshot>, inputs: &Inputs, kept: &mut CarriedOver| {
                Ok(compile_methods(&snapshot.read()?, sources, inputs, kept))
            };
        Self::compile(sources, &common, &compile, carried_over)
    }

    /// Compiles a stage of an API of V2 in the same way. `deployment` is what it serves.
    pub(super) fn of_routes(
        sources: &Sources<'_, http::Stage, DeployedApi>,
        sides: &Sides<'_>,
        deployment: &DeploymentId,
        carried_over: &mut CarriedOver,
    ) -> Result<Self, Error> {
        let Sources { api, stage, .. } = *sources;
        let monitoring = Monitoring::of_routes(api, stage);
        let common = Common::of_routes((api, stage), deployment, &monitoring);
        let compile =
            |side, _: &EncodedDocument<DeployedApi>, inputs: &Inputs, kept: &mut CarriedOver| {
                let tls = Kinds::new(sources.upstream, sources.identity.as_ref());
                Ok(compile_routes(sides.get(side)?, (api, stage, tls), inputs, kept))
            };
        Self::compile(sources, &common, &compile, carried_over)
    }

    /// Compiles a service that is not stored, without secrets and web ACLs.
    pub(super) fn unstored(
        service: &DeployedApi,
        stage: &http::Stage,
        upstream: &Upstream,
    ) -> Self {
        let (api, deployment) = (&service.snapshot.api.id, DeploymentId::new(""));
        let (monitoring, mut kept) = (Monitoring::default(), CarriedOver::default());
        let common = Common::of_routes((api, stage), &deployment, &monitoring);
        let (revision, variables, certificate, secrets, restriction, cache) = Default::default();
        let (deployment, settings) = (deployment.clone(), common.settings.clone());
        let inputs = Inputs {
            deployment,
            revision,
            variables,
            settings,
            certificate,
            secrets,
            restriction,
            cache,
        };
        let base =
            compile_routes(service, (api, stage, Kinds::new(upstream, None)), &inputs, &mut kept);
        Self::of(&common, Arc::new(base), None, &mut kept)
    }

    /// Compiles each side of a stage whose inputs have changed.
    fn compile<S, T: Document>(
        sources: &Sources<'_, S, T>,
        common: &Common<'_>,
        compile: Compiler<'_, T>,
        carried_over: &mut CarriedOver,
    ) -> Result<Self, Error> {
        let mut deploy = |side, id: &DeploymentId, snapshot: &EncodedDocument<T>, variables| {
            let inputs = Inputs {
                deployment: id.clone(),
                revision: snapshot.revision(),
                variables,
                settings: common.settings.clone(),
                certificate: sources.certificate,
                secrets: sources.secrets.clone(),
                restriction: common
                    .canary
                    .filter(|_| common.is_service)
                    .map(|canary| (side, [common.deployment.clone(), canary.deployment.clone()])),
                cache: carried_over.cache_size(common.canary, side).map(|size| (size, side)),
            };
            carried_over.deployed(inputs, |kept, inputs| compile(side, snapshot, inputs, kept))
        };
        let canary = common.canary.zip(sources.canary.as_ref()).map(|(canary, snapshot)| {
            deploy(Side::Canary, &canary.deployment, snapshot, overridden(common.variables, canary))
        });
        let canary = canary.transpose()?;
        let base = deploy(Side::Base, common.deployment, &sources.base, common.variables.clone())?;
        Ok(Self::of(common, base, canary, carried_over))
    }

    fn of(
        common: &Common<'_>,
        base: Arc<Deployed>,
        canary: Option<Arc<Deployed>>,
        carried_over: &mut CarriedOver,
    ) -> Self {
        let Common { api, name, is_traced, monitoring, access_log, canary: settings, tags, .. } =
            *common;
        let usage_identifier = usage_identifier(common, &base, canary.as_deref());
        let sides = || canary.iter().chain([&base]);
        let is_transparent = sides().any(|side| side.transparency().is_some());
        let names_key_sources = sides().any(|side| side.key_sources.is_some());
        let trial = settings.and_then(|canary| canary.trial.as_ref());
        let measurement = carried_over.measurement(trial);
        let canary = settings.zip(canary).map(|(canary, deployed)| {
            let trial = trial.zip(measurement);
            let sizes = [base.size, deployed.size];
            let trial = trial.map(|(trial, counters)| {
                let mut trial = CompiledTrial::new(trial, counters, sizes);
                let mut methods = base.methods().chain(deployed.methods());
                trial.has_cache = methods.any(|method| method.staged.cache.is_some());
                trial.is_alone = canary.percent_traffic >= 100.0;
                trial
            });
            CompiledCanary::new(canary, deployed, (api, name), tags, trial)
        });
        let access_log = AccessLog::compile(access_log);
        let trial = canary.as_ref().and_then(|canary| canary.trial.as_ref());
        let needs_details = access_log.as_ref().is_some_and(AccessLog::needs_details)
            || trial.is_some_and(|it| it.failure_fields.iter().any(|name| needs_details(name)));
        Self {
            api: api.clone(),
            name: name.clone(),
            metrics: SideMetrics::new(&base),
            is_resumable: base.routes.is_some() && is_resumable(tags),
            has_tunnels: base.routes.is_none()
                && tags.get(PASSTHROUGH_TAG).map_or(is_transparent, |it| it == "on"),
            is_transparent,
            is_function_url: is_url_id(api.as_str()),
            names_key_sources,
            base,
            latest_deployment: common.history.iter().next_back().cloned(),
            is_traced,
            monitoring: monitoring.clone(),
            access_log,
            needs_details,
            canary,
            usage_identifier,
            stream_lifetime: stream_lifetime(tags),
            only_hosts: BTreeSet::new(),
            trusts_any_host: false,
            web_acls: Vec::new(),
            api_tags: ApiTags::default(),
        }
    }

    /// Compiles an API that is not deployed, for test invocations. Their requests are not counted.
    pub fn undeployed(
        snapshot: &Snapshot,
        variables: &Strings,
        tls: (&Upstream, Option<&Identity>),
    ) -> Self {
        // Test invocations skip authorizers.
        let authorizers = HashMap::new();
        let staged = |_: &_, _: &_| StageSettings::default();
        let id = DeploymentId::new("");
        let base = Deployed::new(id, snapshot, variables, tls, authorizers, staged);
        Self {
            api: snapshot.api.id.clone(),
            name: StageName::new("test-invoke-stage"),
            metrics: SideMetrics::new(&base),
            base: Arc::new(base),
            latest_deployment: None,
            is_traced: false,
            monitoring: Monitoring::default(),
            access_log: None,
            needs_details: false,
            canary: None,
            usage_identifier: None,
            is_resumable: false,
            has_tunnels: false,
            is_transparent: false,
            is_function_url: false,
            names_key_sources: false,
            stream_lifetime: None,
            only_hosts: BTreeSet::new(),
            trusts_any_host: false,
            web_acls: Vec::new(),
            api_tags: ApiTags::default(),
        }
    }

    /// The side that serves a request by its head. If it [needs to know the
    /// caller](Self::needs_caller), that is the base until an authorizer has answered.
    pub fn side_of(&self, head: &Head) -> Side {
        let canary = self.canary.as_ref().filter(|_| !self.needs_caller());
        canary.map_or(Side::Base, |canary| canary.side_of(head))
    }

    /// The side that serves the events of a WebSocket connection. A connection never goes back to
    /// the base when the canary's share is raised.
    pub fn side_of_connection(&self, id: &ConnectionId) -> Side {
        self.canary.as_ref().map_or(Side::Base, |canary| canary.side_of_connection(id))
    }

    /// Whether the side of a request depends on what an authorizer says of its caller.
    pub fn needs_caller(&self) -> bool {
        self.canary.as_ref().is_some_and(|canary| canary.needs_caller(self.base.key_source))
    }

    /// The side that serves a request by what an authorizer says of its caller.
    pub fn side_of_caller(&self, caller: Option<&Permission>) -> Side {
        self.canary.as_ref().map_or(Side::Base, |canary| canary.side_of_caller(caller))
    }

    /// A path within the stage as AWS's addresses have it: the default stage has no segment.
    pub fn path_of(&self, within: &str) -> String {
        match self.name.as_str() {
            http::DEFAULT if self.base.http.is_some() => within.to_owned(),
            name => String::with_capacity(1 + name.len() + within.len()) + "/" + name + within,
        }
    }

    /// The deployment of a side.
    pub fn deployed(&self, side: Side) -> &Deployed {
        match (side, &self.canary) {
            (Side::Canary, Some(canary)) => &canary.deployed,
            _ => &self.base,
        }
    }

    /// The metrics of a side.
    pub fn metrics(&self, side: Side) -> &SideMetrics {
        match (side, &self.canary) {
            (Side::Canary, Some(canary)) => &canary.metrics,
            _ => &self.metrics,
        }
    }

    /// The trial of the canary, if one is being measured.
    pub fn trial(&self) -> Option<&CompiledTrial> {
        self.canary.as_ref()?.trial.as_ref()
    }

    /// Whether either side sends a stored credential to its backends.
    pub(crate) fn needs_backend_credential(&self) -> bool {
        let sides = [Side::Base, Side::Canary].map(|side| self.deployed(side).transparency());
        sides.into_iter().flatten().any(|settings| settings.credential_header.is_some())
    }

    /// Whether a connection needs its key to connect, to join a group or to send some message.
    pub(crate) fn needs_key_of(&self, id: &ConnectionId) -> bool {
        let routes = self.deployed(self.side_of_connection(id)).routes.iter();
        let guards = routes.flat_map(|routes| [routes.of_connection(CONNECT), routes.of_groups()]);
        guards.flatten().any(|route| route.method.api_key_required)
            || self.wants_keys_of_connections()
    }

    /// Whether a route for messages requires an API key, on either side: an open connection may
    /// come to the other one.
    pub fn wants_keys_of_connections(&self) -> bool {
        let sides = [Side::Base, Side::Canary].map(|side| self.deployed(side));
        sides.iter().any(|side| side.routes.as_ref().is_some_and(|routes| routes.wants_keys))
    }
}

/// The stage's usage identifier. A tag without effect is logged, not rejected, because tools may
/// create a stage before its routes.
fn usage_identifier(
    common: &Common<'_>,
    base: &Deployed,
    canary: Option<&Deployed>,
) -> Option<UsageIdentifier> {
    let Common { api, name: stage, tags, .. } = *common;
    let identifier = UsageIdentifier::of_tags(tags)
        .inspect_err(|error| tracing::warn!(%api, %stage, "{error}; the tag is ignored"))
        .ok()??;
    if !base.has_token_holders && !canary.is_some_and(|canary| canary.has_token_holders) {
        tracing::warn!(
            %api,
            %stage,
            "the tag {USAGE_IDENTIFIER_TAG} has no effect; set apiKeyRequired on a method or route \
             with a JWT or Cognito authorizer, and deploy the API"
        );
    }
    Some(identifier)
}

/// The stage's variables with the canary's overrides.
fn overridden(variables: &Strings, canary: &Canary) -> Strings {
    let mut variables = variables.clone();
    variables.extend(canary.stage_variable_overrides.clone().unwrap_or_default());
    variables
}
