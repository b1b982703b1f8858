//! Reads the table of a REST, HTTP or WebSocket API.

use std::collections::HashMap;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::{AccessTable, ApiAccess, AuthorizerCheck, Callers, RouteAccess, RoutePattern, Routing};
use crate::http::{self, DEFAULT, KEY_FROM_AUTHORIZER, Protocol};
use crate::rest::{
    self, ApiKeySource, AuthorizationType, Endpoint, EndpointAccessMode, EndpointType,
    IntegrationType, JwtIssuer, Method, RestApi, Strings, Verb,
};
use crate::tags::TagHolder;
use crate::transparent::Transparency;

/// The route of a WebSocket API that admits connections.
const CONNECT: &str = "$connect";

impl AccessTable {
    /// The table of a REST API's deployment.
    pub fn of_rest(snapshot: &rest::Snapshot) -> Self {
        // Closed routes are not compared, because a deployment is the remedy for them.
        let rest::Snapshot {
            api,
            resources,
            authorizers,
            closures: _,
            models: _,
            request_validators: _,
            gateway_responses: _,
        } = snapshot;
        let methods = resources.iter().flat_map(|resource| {
            resource.methods.iter().map(|method| (resource.path.as_str(), method))
        });
        Self::of_methods(api, methods, |id| authorizers.iter().find(|it| it.id.as_str() == id))
    }

    /// The table of a REST API with these methods, each with its path. `authorizer` finds the
    /// authorizer to which a method refers.
    pub fn of_methods<'a>(
        api: &RestApi,
        methods: impl Iterator<Item = (&'a str, &'a Method)>,
        authorizer: impl Fn(&str) -> Option<&'a rest::Authorizer>,
    ) -> Self {
        let routes = methods.map(|(path, method)| {
            let Method {
                verb,
                authorization_type,
                authorizer_id,
                authorization_scopes,
                api_key_required,
                integration,
                // Validation checks a request's form, and not who has sent it.
                request_validator_id: _,
                request_parameters: _,
                request_models: _,
                operation_name: _,
                responses: _,
            } = method;
            let found = authorizer_id.as_deref().and_then(&authorizer);
            let callers =
                callers(*api_key_required, *authorization_type, found, authorization_scopes);
            let integration =
                integration.as_ref().map(|it| (it.kind, Some(&it.request_parameters)));
            let pattern = RoutePattern { verb: *verb, path: path.to_owned() };
            (pattern, route(format!("{verb} {path}"), callers, integration))
        });
        Self { routing: Routing::BySegment, routes: routes.collect(), api: of_rest_api(api) }
    }

    /// The table of an HTTP or WebSocket API's deployment.
    pub fn of_v2(snapshot: &http::Snapshot) -> Self {
        let http::Snapshot { api, routes, integrations, authorizers, closures: _, models: _ } =
            snapshot;
        let transparency = Transparency::of(&api.tags).filter(|_| api.protocol == Protocol::Http);
        let sends_credential =
            transparency.as_ref().is_some_and(|it| it.credential_header.is_some());
        let integrations: HashMap<_, _> =
            integrations.iter().map(|it| (&it.integration.id, &it.integration)).collect();
        let authorizers: HashMap<_, _> =
            authorizers.iter().map(|it| (&it.id, it.as_rest())).collect();
        let routes = routes.iter().map(|found| {
            let http::Route {
                key,
                target,
                authorization,
                authorizer,
                authorization_scopes,
                api_key_required,
                id: _,
                operation_name: _,
                model_selection_expression: _,
                request_models: _,
                request_parameters: _,
                route_response_selection_expression: _,
                is_managed: _,
            } = &found.route;
            let found = authorizer.as_ref().and_then(|id| authorizers.get(id));
            let callers =
                callers(*api_key_required, authorization.as_rest(), found, authorization_scopes);
            let integration = target.as_ref().and_then(|id| integrations.get(id));
            let integration = integration.map(|it| (it.kind, it.request_parameters.as_ref()));
            RouteAccess { sends_credential, ..route(key.clone(), callers, integration) }
        });
        let routes = match api.protocol {
            Protocol::Http => routes.map(|it| (RoutePattern::of_key(&it.key), it)).collect(),
            Protocol::WebSocket => of_websocket(routes.collect()).collect(),
        };
        let table = Self { routing: Routing::GreedyLast, routes, api: of_v2_api(api) };
        if transparency.is_some() { table.with_head() } else { table }
    }
}

/// Gives a WebSocket API's routes patterns: a connection is `GET /`, and a message is `POST /KEY`.
/// A message's sender has also passed the checks of the connection.
fn of_websocket(mut routes: Vec<RouteAccess>) -> impl Iterator<Item = (RoutePattern, RouteAccess)> {
    let connect = routes.iter().find(|it| it.key == CONNECT).map(|it| it.callers.clone());
    if connect.is_none() {
        routes.push(route(CONNECT.to_owned(), Callers::default(), None));
    }
    let connect = connect.unwrap_or_default();
    routes.into_iter().map(move |mut route| {
        let (verb, path) = match route.key.as_str() {
            CONNECT => (Verb::Get, "/".to_owned()),
            DEFAULT => (Verb::Post, "/{key}".to_owned()),
            key => (Verb::Post, format!("/{}", utf8_percent_encode(key, NON_ALPHANUMERIC))),
        };
        let needs_key = route.callers.needs_key || connect.needs_key;
        route.callers = Callers { needs_key, ..connect.clone() };
        (RoutePattern { verb, path }, route)
    })
}

/// `integration` is the type of the route's integration, and its parameter mappings.
fn route(
    key: String,
    callers: Callers,
    integration: Option<(IntegrationType, Option<&Strings>)>,
) -> RouteAccess {
    let is_proxy = integration.is_some_and(|(kind, _)| match kind {
        IntegrationType::HttpProxy | IntegrationType::AwsProxy => true,
        IntegrationType::Http | IntegrationType::Aws | IntegrationType::Mock => false,
    });
    let mappings = integration.and_then(|(_, mappings)| mappings);
    RouteAccess { is_proxy, ..RouteAccess::new(key, callers, mappings.unwrap_or(&Strings::new())) }
}

fn callers(
    needs_key: bool,
    authorization: AuthorizationType,
    authorizer: Option<&rest::Authorizer>,
    scopes: &[String],
) -> Callers {
    let authorizer = match authorization {
        AuthorizationType::None | AuthorizationType::AwsIam => None,
        AuthorizationType::Custom
        | AuthorizationType::CognitoUserPools
        | AuthorizationType::Jwt => authorizer,
    };
    let authorizer = authorizer.map(check).unwrap_or_default();
    Callers { needs_key, authorization, authorizer, scopes: scopes.to_vec() }
}

fn check(authorizer: &rest::Authorizer) -> AuthorizerCheck {
    let rest::Authorizer {
        name,
        kind,
        provider_arns,
        uri,
        identity_source,
        identity_validation_expression,
        jwt,
        id: _,
        auth_type: _,
        credentials: _,
        result_ttl_seconds: _,
    } = authorizer;
    let mut tokens = jwt.clone().unwrap_or_default();
    let pool = |arn: &String| JwtIssuer { url: arn.clone(), ..JwtIssuer::default() };
    tokens.issuers.extend(provider_arns.iter().map(pool));
    // A token that is verified is as good in one place as in another.
    let sources = identity_source.as_deref().filter(|_| kind.has_function()).unwrap_or_default();
    let sources = sources.split(',').map(str::trim).filter(|source| !source.is_empty());
    AuthorizerCheck {
        name: name.clone(),
        function: uri.clone(),
        sources: sources.map(str::to_ascii_lowercase).collect(),
        token_pattern: identity_validation_expression.clone(),
        tokens,
    }
}

fn of_rest_api(api: &RestApi) -> ApiAccess {
    let RestApi {
        api_key_source,
        endpoint,
        policy,
        endpoint_access_mode,
        disable_execute_api_endpoint,
        tags,
        id: _,
        name: _,
        description: _,
        version: _,
        created: _,
        binary_media_types: _,
        minimum_compression_size: _,
        security_policy: _,
        region: _,
        root: _,
    } = api;
    let Endpoint { kind, vpc_endpoint_ids: _, ip_address_type: _ } = endpoint;
    let parsed = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
    ApiAccess {
        policy: policy.as_deref().map(parsed),
        disables_default_endpoint: *disable_execute_api_endpoint,
        is_private: *kind == EndpointType::Private,
        checks_host: *endpoint_access_mode == Some(EndpointAccessMode::Strict),
        takes_key_from_authorizer: *api_key_source == ApiKeySource::Authorizer,
        ..ApiAccess::of_tags(tags, TagHolder::RestApi)
    }
}

fn of_v2_api(api: &http::Api) -> ApiAccess {
    let http::Api {
        protocol,
        api_key_selection_expression,
        disable_execute_api_endpoint,
        tags,
        cors,
        id: _,
        name: _,
        description: _,
        version: _,
        created: _,
        route_selection_expression: _,
        disable_schema_validation: _,
        ip_address_type: _,
        region: _,
        file: _,
    } = api;
    ApiAccess {
        cors: cors.clone().unwrap_or_default(),
        disables_default_endpoint: *disable_execute_api_endpoint,
        takes_key_from_authorizer: api_key_selection_expression == KEY_FROM_AUTHORIZER,
        ..ApiAccess::of_tags(tags, TagHolder::api(*protocol))
    }
}
