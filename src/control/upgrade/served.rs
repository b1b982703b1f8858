//! The deployments that stages serve, in one form for all three kinds of API.

use std::collections::HashMap;
use std::io;

use crate::findings::Subject;
use crate::inventory::Inventory;
use turnpike_catalog::keys;
use turnpike_model::http::{self, AuthorizationType, Protocol, RouteKey};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::behavior::BehaviorVersion;
use turnpike_model::rest::{
    self, Authorizer, DomainName, EndpointType, Integration, IntegrationType, Strings, Verb,
};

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

impl Served {
    /// The API, as the subject of a finding.
    pub(crate) fn subject(&self) -> Subject {
        Subject { name: Some(self.name.clone()), ..Subject::new("api", &self.api) }
    }

    /// Names a part of the deployment for a finding.
    pub(crate) fn place(&self, part: impl std::fmt::Display) -> String {
        format!("stage {}: {part}", self.stage)
    }

    fn of_rest(snapshot: rest::Snapshot, stage: &rest::Stage) -> Self {
        let rest::Snapshot { api, resources, models, authorizers, .. } = snapshot;
        let mut routes = Vec::new();
        for resource in resources {
            routes.extend(resource.methods.into_iter().filter_map(|method| {
                let key = format!("{} {}", method.verb, resource.path);
                let integration = method.integration?;
                Some(Route { key, integration, has_v1_events: false, matches_preflights: false })
            }));
        }
        Self {
            behavior: BehaviorVersion::stated(api.behavior, &api.tags),
            is_http_api: false,
            is_private: api.endpoint.kind == EndpointType::Private,
            has_cache: stage.cache_cluster_enabled,
            compresses: api.minimum_compression_size.is_some(),
            api: api.id,
            name: api.name,
            stage: stage.name.clone(),
            variable_sets: stage.served().variable_sets(),
            routes,
            authorizers: authorizers.into_iter().map(|it| (it, false)).collect(),
            models: models.into_iter().filter_map(|it| Some((it.name, it.schema?))).collect(),
        }
    }

    fn of_http(snapshot: http::Snapshot, stage: &http::Stage) -> Self {
        let http::Snapshot { api, routes, integrations, authorizers, models } = snapshot;
        let is_http_api = api.protocol == Protocol::Http;
        let integrations: HashMap<_, _> =
            integrations.iter().map(|it| (&it.integration.id, &it.integration)).collect();
        let routes = routes.into_iter().filter_map(|http::SnapshotRoute { route, .. }| {
            let target = *integrations.get(route.target.as_ref()?)?;
            let is_function = target.kind == IntegrationType::AwsProxy && target.subtype.is_none();
            let is_for_any =
                RouteKey::parse(&route.key).is_some_and(|it| it.as_method().0 == Verb::Any);
            Some(Route {
                integration: Integration {
                    transfer_mode: api.transfer_mode_of(target),
                    ..target.as_rest()
                },
                has_v1_events: is_http_api && is_function && target.payload_format_version == "1.0",
                matches_preflights: api.cors.is_some()
                    && is_for_any
                    && route.authorization == AuthorizationType::None,
                key: route.key,
            })
        });
        let authorizer = |it: &http::Authorizer| {
            (it.as_rest(), is_http_api && it.payload_format_version.as_deref() == Some("1.0"))
        };
        Self {
            behavior: BehaviorVersion::stated(api.behavior, &api.tags),
            is_http_api,
            is_private: false,
            has_cache: is_http_api && stage.tags.contains_key(http::CACHE_TAG),
            compresses: false,
            stage: stage.name.clone(),
            variable_sets: stage.served().variable_sets(),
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
                    if let Some(snapshot) = self.get(&keys::snapshot(&api.id, id))? {
                        visit(&Served::of_rest(snapshot, &stage));
                    }
                }
            }
        }
        for api in self.list(&keys::apis())? {
            for stage in self.list(&keys::api_stages(&api.id))? {
                for id in stage.served().deployments() {
                    if let Some(snapshot) = self.get(&keys::api_snapshot(&api.id, id))? {
                        visit(&Served::of_http(snapshot, &stage));
                    }
                }
            }
        }
        Ok(())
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
