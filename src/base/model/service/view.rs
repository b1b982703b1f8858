//! A service as the HTTP API that does the same. The data plane compiles this view, and AWS's calls,
//! reference pages and exports read it. It is never stored.

use std::collections::BTreeMap;

use super::{HeaderChanges, Preflights, RouteAction, Service, ServiceRoute, TokenCheck};
use crate::access::RoutePattern;
use crate::cost::COST_TAG;
use crate::http::{
    Api, AuthorizationType, Authorizer, FEATURES_TAG, Integration, JwtConfiguration, Protocol,
    Route, Snapshot, SnapshotIntegration, SnapshotRoute,
};
use crate::id::{AuthorizerId, IntegrationId, RouteId};
use crate::key_sources::KEY_SOURCES_TAG;
use crate::rest::{IntegrationType, Strings};
use crate::tags::{PREFLIGHTS_OPEN, PREFLIGHTS_TAG};
use crate::transparent::{
    ANY_STATUS, BACKEND_HOST_TAG, CREDENTIAL_TAG, MAX_REQUEST_TAG, TIMEOUT_TAG, TRANSPARENT_TAG,
};

/// Where a service's callers send their tokens.
pub(super) const TOKEN_SOURCE: &str = "$request.header.Authorization";

impl Service {
    /// The view of this service as a deployment of an API.
    pub fn view(&self, mut api: Api) -> Snapshot {
        api.tags = self.tags();
        // The stage decides this, so that no rollback changes it.
        api.disable_execute_api_endpoint = false;
        api.cors =
            if let Preflights::Gateway(cors) = &self.cors { Some(cors.clone()) } else { None };
        let (mut routes, mut integrations, mut authorizers) =
            (Vec::new(), Vec::new(), BTreeMap::new());
        for (number, (pattern, route)) in self.routes.iter().enumerate() {
            let integration = integration(number, pattern, route);
            let authorizer = route.auth.token.as_ref().map(|token| {
                let (count, trusted) = (authorizers.len(), (&token.issuer, &token.audience));
                authorizers
                    .entry(trusted)
                    .or_insert_with(|| self.authorizer(count, token))
                    .id
                    .clone()
            });
            let route = Route {
                target: Some(integration.id.clone()),
                authorizer,
                ..of_route(pattern, route)
            };
            routes.push(SnapshotRoute { route, responses: Vec::new() });
            integrations.push(SnapshotIntegration { integration, responses: Vec::new() });
        }
        let authorizers = authorizers.into_values().collect();
        let models = self.document.iter().flat_map(|it| it.models.iter().cloned()).collect();
        Snapshot { api, routes, integrations, authorizers, models, closures: Vec::new() }
    }

    fn tags(&self) -> Strings {
        let validates =
            self.routes.values().flat_map(|it| &it.documentation).any(|it| it.is_validated);
        let sources: Vec<_> = self.key_sources.iter().map(|it| it.as_str()).collect();
        let settings = [
            (TRANSPARENT_TAG, Some("on".to_owned())),
            (FEATURES_TAG, Some(if validates { "api-keys validation" } else { "api-keys" }.into())),
            (PREFLIGHTS_TAG, (self.cors != Preflights::Protected).then(|| PREFLIGHTS_OPEN.into())),
            (KEY_SOURCES_TAG, (!sources.is_empty()).then(|| sources.join(" "))),
            (BACKEND_HOST_TAG, self.host.map(|it| it.to_string())),
            (CREDENTIAL_TAG, self.routes.values().find_map(|it| it.credential_header.clone())),
            (MAX_REQUEST_TAG, self.max_body.map(|it| it.div_ceil(1 << 20).to_string())),
            (TIMEOUT_TAG, self.timeout_seconds.map(|it| it.to_string())),
        ];
        let costs = self.routes.iter().filter_map(|(pattern, route)| {
            Some((format!("{COST_TAG}{pattern}"), route.cost.as_ref()?.to_string()))
        });
        let settings = settings.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it?)));
        settings.chain(costs).collect()
    }

    fn authorizer(&self, number: usize, token: &TokenCheck) -> Authorizer {
        Authorizer {
            id: AuthorizerId::new(format!("jwt{number}")),
            name: format!("gateway_jwt_{number}"),
            uri: String::new(),
            credentials: None,
            identity_source: vec![TOKEN_SOURCE.to_owned()],
            identity_validation_expression: None,
            jwt: Some(JwtConfiguration {
                issuer: token.issuer.clone(),
                audience: token.audience.iter().cloned().collect(),
                jwks_uri: self.issuer_keys.get(&token.issuer).cloned(),
            }),
            payload_format_version: None,
            simple_responses: None,
            result_ttl_seconds: None,
        }
    }
}

fn of_route(pattern: &RoutePattern, route: &ServiceRoute) -> Route {
    let (key, token) = (pattern.to_string(), route.auth.token.as_ref());
    let documentation = route.documentation.clone().unwrap_or_default();
    Route {
        // Annotations name their routes by ID, so it must not depend on the other routes.
        id: RouteId::new(format!("{:08x}", crc32fast::hash(key.as_bytes()))),
        key,
        target: None,
        authorization: token.map_or(AuthorizationType::None, |_| AuthorizationType::Jwt),
        authorizer: None,
        authorization_scopes: token.iter().flat_map(|it| it.scopes.iter().cloned()).collect(),
        api_key_required: route.auth.needs_key,
        operation_name: documentation.name,
        model_selection_expression: None,
        request_models: documentation.models,
        request_parameters: documentation.parameters,
        route_response_selection_expression: None,
        is_managed: false,
    }
}

fn integration(number: usize, pattern: &RoutePattern, route: &ServiceRoute) -> Integration {
    let slash = if route.has_trailing_slash { "/" } else { "" };
    let [request, response] =
        [&route.request, &route.response].map(|it| (!it.is_empty()).then(|| mappings(it)));
    let path = match &route.action {
        None => Some(pattern.backend_path() + slash),
        Some(RouteAction::Rewrite(template)) => Some(template.clone()),
        Some(RouteAction::Redirect(..) | RouteAction::Respond(..)) => None,
    };
    Integration {
        kind: if path.is_some() { IntegrationType::HttpProxy } else { IntegrationType::Mock },
        method: path.as_ref().map(|_| pattern.verb.to_string()),
        uri: path.map(|path| route.backend.clone() + &path),
        request_parameters: request,
        response_parameters: response.map(|it| [(ANY_STATUS.to_owned(), it)].into()),
        ..Integration::new(IntegrationId::new(format!("i{number:05}")), Protocol::Http)
    }
}

/// Changes of headers as an integration's parameter mappings.
pub fn mappings(changes: &HeaderChanges) -> Strings {
    let mapping = |(name, value): (&String, &Option<String>)| match value {
        Some(value) => (format!("overwrite:header.{name}"), value.clone()),
        None => (format!("remove:header.{name}"), "''".to_owned()),
    };
    changes.iter().map(mapping).collect()
}
