//! A deployment, compiled for the variables of a stage.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use super::authorizer::CompiledAuthorizer;
use super::binary::BinaryTypes;
use super::cors::CompiledCors;
use super::gateway_responses::GatewayResponses;
use super::guards::Guards;
use super::http_api::HttpApi;
use super::method::{CompiledMethod, Models, Shared, StageSettings};
use super::preflights::OpenPreflights;
use super::resource_policy::CompiledPolicy;
use super::routes::Routes;
use super::service_rules::ServiceRules;
use crate::stage::router::{Found, Router};
use turnpike_http::client::{Identity, Kinds, Upstream};
use turnpike_http::{Headers, Known};
use turnpike_mapping::guards::MethodGuard;
use turnpike_model::closure::Closure;
use turnpike_model::cost::Costs;
use turnpike_model::http;
use turnpike_model::id::{AuthorizerId, DeploymentId};
use turnpike_model::key_sources::{KeySource, KeySources};
use turnpike_model::rest::{
    ApiKeySource, AuthorizationType, EndpointType, Method, Snapshot, SnapshotResource, Strings,
    Verb,
};
use turnpike_model::tags::CORS_TAG;
use turnpike_model::transparent::Transparency;

/// The selection expression of APIs that take callers' API keys from the authorizer's answer.
const KEY_OF_AUTHORIZER: &str = "$context.authorizer.usageIdentifierKey";

/// A deployment, compiled for the stage's variables.
pub struct Deployed {
    /// Its id.
    pub deployment: DeploymentId,
    /// The routes that reject requests until the API is deployed again.
    pub closures: Vec<Closure>,
    /// The API's name when it was deployed.
    pub api_name: String,
    /// The API's region, unless it follows the cluster's.
    pub region: Option<String>,
    /// Whether the default `execute-api` endpoint is disabled.
    pub endpoint_disabled: bool,
    /// Whether only callers in private networks reach it.
    pub is_private: bool,
    /// The endpoint type of a REST API.
    pub endpoint_type: Option<EndpointType>,
    /// The API's resource policy, if it has one; only REST APIs do.
    pub resource_policy: Option<CompiledPolicy>,
    /// The stage's variables, with the canary's overrides if this is its deployment.
    pub variables: Strings,
    /// Where callers' API keys come from.
    pub key_source: ApiKeySource,
    /// The key sources, if the API names them. Its backends then get a key's ID instead of its value.
    pub(crate) key_sources: Option<KeySources>,
    /// Whether any method requires an API key.
    pub(crate) has_keyed_methods: bool,
    /// Whether a method requires both a token and an API key, so that a usage identifier applies.
    pub(super) has_token_holders: bool,
    /// The names of the headers and query arguments by which authorizers identify callers.
    pub(crate) identity_sources: Vec<String>,
    /// Media types that are binary.
    pub binary: BinaryTypes,
    /// Size in bytes from which responses are compressed. None if neither requests nor responses
    /// may be.
    pub minimum_compression: Option<u32>,
    /// Customized responses for refusals.
    pub gateway_responses: GatewayResponses,
    /// What browsers are told, unless that is left to the integrations.
    pub cors: Option<CompiledCors>,
    /// The methods whose preflight requests need no API key, if the API's tag opens them.
    pub(crate) open_preflights: Option<OpenPreflights>,
    /// Number of methods or routes.
    pub size: usize,
    /// The methods of a REST API.
    pub router: Router<Arc<CompiledMethod>>,
    /// The routes of a WebSocket API, which has no methods.
    pub routes: Option<Routes>,
    /// The routes of an HTTP API, which has no methods either.
    pub http: Option<Box<HttpApi>>,
    /// How its methods or routes are protected.
    pub(crate) guards: Guards,
    /// The rules of a service.
    pub(crate) service: Option<Box<ServiceRules>>,
}

impl Deployed {
    /// `staged` gives the stage's settings for a method.
    pub(super) fn new(
        deployment: DeploymentId,
        snapshot: &Snapshot,
        variables: &Strings,
        (upstream, identity): (&Upstream, Option<&Identity>),
        authorizers: HashMap<AuthorizerId, Arc<CompiledAuthorizer>>,
        mut staged: impl FnMut(&SnapshotResource, &Method) -> StageSettings,
    ) -> Self {
        let (mut router, mut all) = (Router::default(), Vec::new());
        let tls = Kinds::new(upstream, identity);
        let costs = Costs::of(&snapshot.api.tags);
        let mut shared = Shared { models: Models::default(), tls, authorizers, costs, size: 0 };
        for resource in &snapshot.resources {
            for method in &resource.methods {
                let staged = staged(resource, method);
                let compiled =
                    CompiledMethod::new(snapshot, resource, method, variables, &mut shared, staged);
                let compiled = Arc::new(compiled);
                router.insert(&resource.path, method.verb, Arc::clone(&compiled));
                all.push(compiled);
            }
        }
        Self {
            deployment,
            closures: snapshot.closures.clone(),
            api_name: snapshot.api.name.clone(),
            region: snapshot.api.region.clone(),
            endpoint_disabled: snapshot.api.disable_execute_api_endpoint,
            is_private: snapshot.api.endpoint.kind == EndpointType::Private,
            endpoint_type: Some(snapshot.api.endpoint.kind),
            resource_policy: CompiledPolicy::compile(&snapshot.api),
            variables: variables.clone(),
            key_source: snapshot.api.api_key_source,
            key_sources: KeySources::of(&snapshot.api.tags, false),
            has_keyed_methods: all.iter().any(|method| method.api_key_required),
            has_token_holders: snapshot
                .resources
                .iter()
                .flat_map(|resource| &resource.methods)
                .any(|it| it.api_key_required && takes_tokens(it.authorization_type)),
            identity_sources: names(snapshot.authorizers.iter().flat_map(|it| &it.identity_source)),
            binary: BinaryTypes::new(&snapshot.api.binary_media_types),
            minimum_compression: snapshot.api.minimum_compression_size,
            gateway_responses: GatewayResponses::new(&snapshot.gateway_responses, variables),
            cors: snapshot.api.tags.get(CORS_TAG).and_then(|origins| {
                CompiledCors::new(&http::Cors::for_origins(origins.split_whitespace()))
            }),
            open_preflights: OpenPreflights::of_methods(snapshot),
            size: shared.size,
            router,
            guards: Guards::new(&all, MethodGuard::of_methods(snapshot, variables), false),
            service: None,
            routes: None,
            http: None,
        }
    }

    /// The settings of a transparent API.
    #[inline]
    pub(crate) fn transparency(&self) -> Option<&Transparency> {
        self.http.as_ref()?.transparency.as_ref()
    }

    /// The API key in a request's headers. If the request has `x-api-key`, its `Authorization` is the
    /// backend's.
    #[inline]
    pub(crate) fn key_in<'h>(&self, headers: &'h Headers) -> Option<Cow<'h, str>> {
        match &self.key_sources {
            Some(sources) if !(sources.has(KeySource::Header) && headers.has(Known::ApiKey)) => {
                sources.in_authorization(headers.last_text(Known::Authorization)?).map(Cow::Owned)
            }
            _ => headers.last_text(Known::ApiKey).map(Cow::Borrowed),
        }
    }

    /// The method or route that serves a request to a REST or an HTTP API.
    pub fn matching(&self, path: &str, verb: &str) -> Option<&CompiledMethod> {
        Some(self.find(path, verb)?.method)
    }

    /// Like [`matching`](Self::matching), with the path parameters.
    pub(crate) fn find(&self, path: &str, verb: &str) -> Option<Found<'_, Arc<CompiledMethod>>> {
        match &self.http {
            Some(api) => api.find(path, verb).filter(|it| it.method.target().is_some()),
            None => self.router.find(path, verb),
        }
    }

    /// The method or route that is declared with this path and verb. The names of path variables
    /// are ignored. The path of a WebSocket route is its key.
    pub fn declared(&self, path: &str, verb: Verb) -> Option<&CompiledMethod> {
        let method = match (&self.http, &self.routes) {
            (Some(api), _) => api
                .get(path, verb)
                .filter(|it| !it.is_default_route() || it.resource_path == path)?,
            (None, Some(routes)) => &routes.of_connection(path)?.method,
            (None, None) => self.router.get(path, verb)?,
        };
        Some(method)
    }

    /// All methods or routes.
    pub(in crate::stage) fn methods(&self) -> impl Iterator<Item = &Arc<CompiledMethod>> {
        let of_http = self.http.iter().flat_map(|api| api.methods());
        let of_sockets = self.routes.iter().flat_map(Routes::methods);
        self.router.methods().into_iter().chain(of_http).chain(of_sockets)
    }

    /// What HTTP and WebSocket APIs have in common.
    pub(super) fn without_routes(
        deployment: &DeploymentId,
        snapshot: &http::Snapshot,
        variables: &Strings,
    ) -> Self {
        Self {
            deployment: deployment.clone(),
            closures: snapshot.closures.clone(),
            api_name: snapshot.api.name.clone(),
            region: snapshot.api.region.clone(),
            endpoint_disabled: snapshot.api.disable_execute_api_endpoint,
            is_private: false,
            endpoint_type: None,
            resource_policy: None,
            variables: variables.clone(),
            key_source: match snapshot.api.api_key_selection_expression.as_str() {
                KEY_OF_AUTHORIZER => ApiKeySource::Authorizer,
                _ => ApiKeySource::Header,
            },
            key_sources: KeySources::of(
                &snapshot.api.tags,
                snapshot.api.protocol == http::Protocol::Http,
            ),
            has_keyed_methods: snapshot.routes.iter().any(|it| it.route.api_key_required),
            has_token_holders: snapshot.routes.iter().any(|it| {
                it.route.api_key_required && it.route.authorization == http::AuthorizationType::Jwt
            }),
            identity_sources: names(snapshot.authorizers.iter().flat_map(|it| &it.identity_source)),
            binary: BinaryTypes::default(),
            minimum_compression: None,
            gateway_responses: GatewayResponses::default(),
            cors: snapshot.api.cors.as_ref().and_then(CompiledCors::new),
            open_preflights: OpenPreflights::of_routes(snapshot),
            size: snapshot.routes.len(),
            router: Router::default(),
            guards: Guards::default(),
            service: None,
            routes: None,
            http: None,
        }
    }
}

fn takes_tokens(authorization: AuthorizationType) -> bool {
    matches!(authorization, AuthorizationType::Jwt | AuthorizationType::CognitoUserPools)
}

/// The names in identity sources such as `method.request.header.A,$request.querystring.b`.
fn names<'s>(sources: impl Iterator<Item = &'s String>) -> Vec<String> {
    let name = |source: &'s str| {
        let parts = source.split_once("header.").or_else(|| source.split_once("querystring."));
        parts.map_or(source, |(_, name)| name).trim().trim_end_matches('}').to_owned()
    };
    sources.flat_map(|list| list.split(',')).map(name).collect()
}
