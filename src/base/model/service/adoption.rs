//! Reads a transparent API that AWS's calls have made as the service that is closest to it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::view::TOKEN_SOURCE;
use super::{
    HeaderChanges, Preflights, RouteAuth, RouteDocumentation, RouteRate, Service, ServiceRoute,
    TokenCheck, TokenRate,
};
use crate::access::{ApiAccess, RateLimit, RoutePattern};
use crate::connection::{PASSTHROUGH_TAG, STREAM_LIFETIME_TAG};
use crate::cost::{Cost, Costs};
use crate::http::{
    AuthorizationType, CACHE_TAG, DEFAULT, Integration, KEY_FROM_HEADER, Protocol, RestFeature,
    Route, RouteKey, RouteSettings, Snapshot, Stage,
};
use crate::key_sources::{KEY_SOURCES_TAG, KeySource};
use crate::readings::PATHS_TAG;
use crate::rest::{IntegrationType, ROLLOUT_TAG, STICKY_TAG, Strings};
use crate::tags::{Tag, TagHolder};
use crate::transparent::{ANY_STATUS, MAX_REQUEST_TAG, TIMEOUT_TAG, Transparency};

/// A transparent API as a service.
pub struct AdoptedService {
    /// The service. It has no pools, document or firewall, because those are other resources.
    pub service: Service,
    /// The settings for which a file has no words. Each can follow "remove".
    pub losses: BTreeSet<String>,
}

impl AdoptedService {
    /// Reads what a stage serves. Returns `None` if the API is not transparent.
    pub fn new(snapshot: &Snapshot, stage: &Stage) -> Option<Self> {
        let (api, tags) = (&snapshot.api, &snapshot.api.tags);
        let transparency = Transparency::of(tags).filter(|_| api.protocol == Protocol::Http)?;
        let access = ApiAccess::of_tags(tags, TagHolder::HttpApi);
        let sources = tags.get(KEY_SOURCES_TAG).into_iter().flat_map(|it| it.split(' '));
        let issuers = snapshot.authorizers.iter().flat_map(|it| &it.jwt);
        let service = Service {
            host: transparency.host,
            key_sources: sources.filter_map(KeySource::parse).collect(),
            cors: match api.cors.clone().filter(|it| it.allow_origins.is_some()) {
                Some(cors) => Preflights::Gateway(cors),
                None if access.has_open_preflights => Preflights::Backend,
                None => Preflights::Protected,
            },
            rate: rate(&stage.default_route_settings),
            max_body: tags.get(MAX_REQUEST_TAG).map(|_| transparency.max_request),
            timeout_seconds: tags.get(TIMEOUT_TAG).and_then(|it| it.parse().ok()),
            cache: stage.cache(),
            issuer_keys: issuers
                .filter_map(|it| Some((it.issuer.clone(), it.jwks_uri.clone()?)))
                .collect(),
            ..Service::default()
        };
        let has_words = |name: &&String| {
            [CACHE_TAG, ROLLOUT_TAG, STICKY_TAG].contains(&name.as_str())
                || (*name == PASSTHROUGH_TAG && stage.tags[*name] == "on")
        };
        let of_stage = stage.tags.keys().filter(|it| Tag::named(it).is_some() && !has_words(it));
        let others = access.other_tags.keys().chain(of_stage).map(|name| format!("the tag {name}"));
        let losses = [
            (api.disable_execute_api_endpoint, "the restriction to domain names"),
            (
                api.api_key_selection_expression != KEY_FROM_HEADER,
                "the authorizer as the source of keys",
            ),
            (!stage.variables.is_empty(), "the stage variables"),
        ];
        let losses = losses.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()).chain(others);
        let mut adopted = Self { service, losses: losses.collect() };
        adopted.add_routes(snapshot, stage, &transparency);
        Some(adopted)
    }

    /// Whether a file has no words for an API's tag that applies without a deployment.
    pub fn lacks_tag(name: &str) -> bool {
        [PATHS_TAG, STREAM_LIFETIME_TAG].contains(&name)
    }

    fn add_routes(&mut self, snapshot: &Snapshot, stage: &Stage, transparency: &Transparency) {
        let integrations: HashMap<_, _> =
            snapshot.integrations.iter().map(|it| (&it.integration.id, &it.integration)).collect();
        let (costs, mut routes) = (Costs::of(&snapshot.api.tags), BTreeMap::new());
        // The route `$default` comes last, and gets only the paths that no other route has.
        let mut all: Vec<_> = snapshot.routes.iter().map(|it| &it.route).collect();
        all.sort_by_key(|it| it.key == DEFAULT);
        for route in all {
            let Some(integration) = route.target.as_ref().and_then(|it| integrations.get(it))
            else {
                continue;
            };
            let pattern = RoutePattern::of_key(&route.key);
            let own_rate =
                rate(&stage.settings_of(&route.key)).filter(|it| Some(*it) != self.service.rate);
            let adopted = ServiceRoute {
                auth: self.auth(snapshot, route),
                credential_header: transparency
                    .credential_header
                    .as_ref()
                    .map(|it| it.to_ascii_lowercase()),
                cost: costs
                    .get(pattern.verb, &pattern.path)
                    .filter(|it| *it != Cost::DEFAULT)
                    .cloned(),
                documentation: Some(RouteDocumentation {
                    name: route.operation_name.clone(),
                    is_validated: RestFeature::Validation.is_on(&snapshot.api.tags),
                    parameters: route.request_parameters.clone(),
                    models: route.request_models.clone(),
                }),
                ..self.forwarding(route, integration)
            };
            let patterns =
                if route.key == DEFAULT { RoutePattern::all_paths().into() } else { vec![pattern] };
            for pattern in patterns {
                let rate = own_rate.map(|limit| RouteRate { bucket: pattern.to_string(), limit });
                let has_trailing_slash =
                    adopted.has_trailing_slash && pattern.path != "/" && !pattern.is_greedy();
                let route = ServiceRoute { rate, has_trailing_slash, ..adopted.clone() };
                routes.entry(pattern.shape()).or_insert((pattern, route));
            }
        }
        let mut responses = routes.values().map(|(_, route)| &route.response);
        let mut usual = responses.next().cloned().unwrap_or_default();
        responses.for_each(|own| usual.retain(|name, value| own.get(name) == Some(value)));
        (self.service.routes, self.service.response) = (routes.into_values().collect(), usual);
    }

    /// A check for which a file has no words becomes a key, so that no export is open.
    fn auth(&mut self, snapshot: &Snapshot, route: &Route) -> RouteAuth {
        let authorizer =
            snapshot.authorizers.iter().find(|it| Some(&it.id) == route.authorizer.as_ref());
        let is_usual = |source: &String| source.eq_ignore_ascii_case(TOKEN_SOURCE);
        let jwt = authorizer
            .filter(|it| it.identity_source.iter().all(is_usual))
            .and_then(|it| it.jwt.as_ref());
        let token = match (route.authorization, jwt) {
            (AuthorizationType::None, _) => None,
            (AuthorizationType::Jwt, Some(jwt)) => Some(TokenCheck {
                issuer: jwt.issuer.clone(),
                audience: jwt.audience.iter().cloned().collect(),
                scopes: route.authorization_scopes.iter().cloned().collect(),
            }),
            (kind, _) => {
                self.losses.insert(format!("the {kind} authorization of {}", route.key));
                return RouteAuth { needs_key: true, token: None };
            }
        };
        RouteAuth { needs_key: route.api_key_required, token }
    }

    /// A route with an integration's backend and headers.
    fn forwarding(&mut self, route: &Route, integration: &Integration) -> ServiceRoute {
        let (key, uri) =
            (RouteKey::parse(&route.key), integration.uri.as_deref().unwrap_or_default());
        let base = key.and_then(|key| key.base_in(uri)).filter(|it| !it.contains('{'));
        let verb = RoutePattern::of_key(&route.key).verb;
        let responses = integration.response_parameters.as_ref();
        let (request, has_other_requests) = headers(integration.request_parameters.as_ref());
        let (response, has_other_responses) = headers(responses.and_then(|it| it.get(ANY_STATUS)));
        let plain = Integration {
            kind: IntegrationType::HttpProxy,
            description: integration.description.clone(),
            method: integration.method.clone().filter(|it| it == "ANY" || it == verb.as_str()),
            uri: base.map(|_| uri.to_owned()),
            request_parameters: integration.request_parameters.clone(),
            response_parameters: responses
                .filter(|it| it.keys().all(|it| it == ANY_STATUS))
                .cloned(),
            is_managed: integration.is_managed,
            ..Integration::new(integration.id.clone(), Protocol::Http)
        };
        if *integration != plain || has_other_requests || has_other_responses {
            self.losses.insert(format!("the settings of the integration of {}", route.key));
        }
        ServiceRoute {
            backend: base.unwrap_or(super::origin_of(uri)).trim_end_matches('/').to_owned(),
            has_trailing_slash: uri.ends_with('/'),
            request,
            response,
            ..ServiceRoute::default()
        }
    }
}

fn rate(settings: &RouteSettings) -> Option<TokenRate> {
    RateLimit::of_stage(settings.throttling_rate_limit, settings.throttling_burst_limit)
        .map(TokenRate::of_limit)
}

/// The mappings that set or remove headers, and whether there are others.
fn headers(mappings: Option<&Strings>) -> (HeaderChanges, bool) {
    let changes = mappings.into_iter().flatten().filter_map(|(key, value)| {
        Some(match key.split_once(":header.")? {
            ("overwrite", name) => (name.to_ascii_lowercase(), Some(value.clone())),
            ("remove", name) => (name.to_ascii_lowercase(), None),
            _ => return None,
        })
    });
    let changes: HeaderChanges = changes.collect();
    let has_others = changes.len() < mappings.map_or(0, Strings::len);
    (changes, has_others)
}
