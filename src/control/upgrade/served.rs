//! The deployments that stages serve, in one form for all three kinds of API.

use std::collections::{HashMap, HashSet};
use std::io;

use crate::findings::Subject;
use crate::inventory::Inventory;
use turnpike_catalog::keys;
use turnpike_mapping::guards::MethodGuard;
use turnpike_mapping::uri::Uri;
use turnpike_model::http::{self, AuthorizationType, Protocol, RouteKey};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::readings::PathReading;
use turnpike_model::rest::behavior::BehaviorVersion;
use turnpike_model::rest::{
    self, Authorizer, DomainName, EndpointType, Integration, IntegrationType, Strings, Verb,
};
use turnpike_model::tags::{Tagged, acting};

/// The base or the canary of a stage.
pub(crate) struct Served {
    pub(crate) api: ApiId,
    pub(crate) name: String,
    pub(crate) stage: StageName,
    /// The behavior version, if the deployment states one.
    pub(crate) behavior: Option<BehaviorVersion>,
    pub(crate) is_http_api: bool,
    pub(crate) is_private: bool,
    pub(crate) has_cache: bool,
    pub(crate) compresses: bool,
    pub(crate) is_websocket_api: bool,
    pub(crate) stage_tags: Strings,
    /// The stored size of the deployment.
    pub(crate) snapshot_bytes: usize,
    /// Whether guards consult the other readings of a path.
    pub(crate) has_path_readings: bool,
    /// The protection of the routes, for each of the `variable_sets`.
    pub(crate) guards: Vec<Vec<MethodGuard>>,
    /// The resource policy.
    pub(crate) policy: Option<String>,
    /// Whether a route has the authorization `AWS_IAM`.
    pub(crate) has_signed_routes: bool,
    /// Whether a greedy or `$default` route has authorization.
    pub(crate) has_protected_proxy: bool,
    pub(crate) has_default_route: bool,
    /// The keys of the routes that require an API key, with or without an integration.
    pub(crate) keyed_routes: HashSet<String>,
    /// The stage's variables, followed by the canary's.
    pub(crate) variable_sets: Vec<Strings>,
    pub(crate) routes: Vec<Route>,
    /// Each authorizer, and whether it gets an HTTP API's events of payload format 1.0.
    pub(crate) authorizers: Vec<(Authorizer, bool)>,
    /// The name and the schema of each model.
    pub(crate) models: Vec<(String, String)>,
}

/// A method or a route that has an integration.
pub(crate) struct Route {
    /// Such as `GET /pets`.
    pub(crate) key: String,
    pub(crate) integration: Integration,
    /// Whether its function gets an HTTP API's events of payload format 1.0.
    pub(crate) has_v1_events: bool,
    /// Whether it is a public `ANY` or `$default` route of an HTTP API with CORS.
    pub(crate) matches_preflights: bool,
}

impl Route {
    fn of_http(api: &http::Api, route: &http::Route, target: &http::Integration) -> Self {
        let is_function = target.kind == IntegrationType::AwsProxy && target.subtype.is_none();
        let is_for_any =
            RouteKey::parse(&route.key).is_some_and(|it| it.as_method().0 == Verb::Any);
        Self {
            integration: Integration {
                transfer_mode: api.transfer_mode_of(target),
                ..target.as_rest()
            },
            has_v1_events: api.protocol == Protocol::Http
                && is_function
                && target.payload_format_version == "1.0",
            matches_preflights: api.cors.is_some()
                && is_for_any
                && route.authorization == AuthorizationType::None,
            key: route.key.clone(),
        }
    }

    /// Whether the route has an HTTP backend.
    pub(crate) fn is_http(&self) -> bool {
        matches!(self.integration.kind, IntegrationType::Http | IntegrationType::HttpProxy)
    }
}

impl Served {
    /// The constant start of the URI of a route's HTTP backend, for each of the `variable_sets`.
    pub(crate) fn uris(&self, route: &Route) -> Vec<String> {
        let Some(uri) = route.integration.uri.as_deref().filter(|_| route.is_http()) else {
            return Vec::new();
        };
        let start = |variables| Uri::compile(uri, variables).constant_start().to_owned();
        self.variable_sets.iter().map(start).collect()
    }

    /// The API, as the subject of a finding.
    pub(crate) fn subject(&self) -> Subject {
        Subject { name: Some(self.name.clone()), ..Subject::new("api", &self.api) }
    }

    /// Names a part of the deployment for a finding.
    pub(crate) fn place(&self, part: impl std::fmt::Display) -> String {
        format!("stage {}: {part}", self.stage)
    }

    fn of_rest(
        snapshot: rest::Snapshot,
        stage: &rest::Stage,
        api_tags: &Strings,
        snapshot_bytes: usize,
    ) -> Self {
        let variable_sets = stage.served().variable_sets();
        let guards =
            variable_sets.iter().map(|it| MethodGuard::of_methods(&snapshot, it)).collect();
        let rest::Snapshot { api, resources, models, authorizers, .. } = snapshot;
        let mut routes = Vec::new();
        let mut keyed_routes = HashSet::new();
        let mut has_signed_routes = false;
        let proxies = resources.iter().filter(|it| it.path.ends_with("+}"));
        let has_protected_proxy = proxies
            .flat_map(|it| &it.methods)
            .any(|it| it.authorization_type != rest::AuthorizationType::None);
        for resource in resources {
            routes.extend(resource.methods.into_iter().filter_map(|method| {
                let key = format!("{} {}", method.verb, resource.path);
                keyed_routes.extend(method.api_key_required.then(|| key.clone()));
                has_signed_routes |= method.authorization_type == rest::AuthorizationType::AwsIam;
                let integration = method.integration?;
                Some(Route { key, integration, has_v1_events: false, matches_preflights: false })
            }));
        }
        Self {
            behavior: BehaviorVersion::stated(api.behavior, &api.tags),
            is_http_api: false,
            is_private: api.endpoint.kind == EndpointType::Private,
            has_cache: stage.cache_cluster_enabled
                && stage.method_settings.values().any(|it| it.caching_enabled),
            compresses: api.minimum_compression_size.is_some(),
            api: api.id,
            name: api.name,
            stage: stage.name.clone(),
            stage_tags: acting(stage),
            is_websocket_api: false,
            snapshot_bytes,
            has_path_readings: PathReading::of_tags(api_tags) != PathReading::Literal,
            guards,
            policy: api.policy,
            has_signed_routes,
            has_protected_proxy,
            has_default_route: false,
            keyed_routes,
            variable_sets,
            routes,
            authorizers: authorizers.into_iter().map(|it| (it, false)).collect(),
            models: models.into_iter().filter_map(|it| Some((it.name, it.schema?))).collect(),
        }
    }

    fn of_http(
        snapshot: http::Snapshot,
        stage: &http::Stage,
        api_tags: &Strings,
        snapshot_bytes: usize,
    ) -> Self {
        let variable_sets = stage.served().variable_sets();
        let guards = variable_sets.iter().map(|it| MethodGuard::of_routes(&snapshot, it)).collect();
        let http::Snapshot { api, routes, integrations, authorizers, models } = snapshot;
        let is_http_api = api.protocol == Protocol::Http;
        let integrations: HashMap<_, _> =
            integrations.iter().map(|it| (&it.integration.id, &it.integration)).collect();
        let all = || routes.iter().map(|it| &it.route);
        let routes = all().filter_map(|route| {
            Some(Route::of_http(&api, route, integrations.get(route.target.as_ref()?)?))
        });
        let authorizer = |it: &http::Authorizer| {
            (it.as_rest(), is_http_api && it.payload_format_version.as_deref() == Some("1.0"))
        };
        Self {
            behavior: BehaviorVersion::stated(api.behavior, &api.tags),
            is_http_api,
            is_private: false,
            has_cache: is_http_api && stage.tag(http::CACHE_TAG).is_some(),
            compresses: false,
            stage: stage.name.clone(),
            stage_tags: acting(stage),
            is_websocket_api: !is_http_api,
            snapshot_bytes,
            has_path_readings: is_http_api
                && PathReading::of_tags(api_tags) != PathReading::Literal,
            guards,
            policy: None,
            has_signed_routes: all().any(|it| it.authorization == AuthorizationType::AwsIam),
            has_protected_proxy: all()
                .filter(|it| it.key == http::DEFAULT || it.key.ends_with("+}"))
                .any(|it| it.authorization != AuthorizationType::None),
            has_default_route: all().any(|it| it.key == http::DEFAULT),
            keyed_routes: all().filter(|it| it.api_key_required).map(|it| it.key.clone()).collect(),
            variable_sets,
            routes: routes.collect(),
            authorizers: authorizers.iter().map(authorizer).collect(),
            models: models.into_iter().map(|it| (it.name, it.schema)).collect(),
            api: api.id,
            name: api.name,
        }
    }
}

impl Inventory {
    /// Visits each served deployment. Only one is decoded at a time.
    pub(crate) fn each_served(&self, mut visit: impl FnMut(&Served)) -> io::Result<()> {
        for api in self.list(&keys::rest_apis())? {
            for stage in self.list(&keys::stages(&api.id))? {
                for id in stage.served().deployments() {
                    let key = keys::snapshot(&api.id, id);
                    if let Some(snapshot) = self.get(&key)? {
                        visit(&Served::of_rest(snapshot, &stage, &api.tags, self.size(&key)));
                    }
                }
            }
        }
        for api in self.list(&keys::apis())? {
            for stage in self.list(&keys::api_stages(&api.id))? {
                for id in stage.served().deployments() {
                    let key = keys::api_snapshot(&api.id, id);
                    if let Some(snapshot) = self.get(&key)? {
                        visit(&Served::of_http(snapshot, &stage, &api.tags, self.size(&key)));
                    }
                }
            }
        }
        Ok(())
    }

    /// The IDs and the domain names of some deployed APIs.
    pub(crate) fn names(&self, is_wanted: fn(&Served) -> bool) -> io::Result<HashSet<String>> {
        let domains = self.domains()?;
        let mut names = HashSet::new();
        self.each_served(|served| {
            if is_wanted(served) {
                names.insert(served.api.to_string());
                names.extend(
                    domains.get(&served.api).into_iter().flatten().map(|it| it.name.clone()),
                );
            }
        })?;
        Ok(names)
    }

    /// The domain names that lead to each API.
    pub(crate) fn domains(&self) -> io::Result<HashMap<ApiId, Vec<DomainName>>> {
        let mut all: HashMap<_, Vec<_>> = HashMap::new();
        for domain in self.list(&keys::domain_names())? {
            let label = domain.label();
            let mapped = self.list(&keys::base_path_mappings(&label))?.into_iter().map(|it| it.api);
            let routed = self.list(&keys::routing_rules(&label))?.into_iter().map(|it| it.api);
            for api in mapped.chain(routed) {
                all.entry(api).or_default().push(domain.clone());
            }
        }
        Ok(all)
    }
}
