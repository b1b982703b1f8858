//! An HTTP API as a document of OpenAPI 3.0 (docs/internals/aws/openapi.md#exports-of-http-apis).
//!
//! What callers see is written as for a REST API; this adds what only HTTP APIs have.

use serde_json::{Map, Value, json};

use super::{Dialect, Documentation, Extensions, Options, Problem, Subject};
use crate::openapi::dialect::operation_key;
use crate::openapi::extensions::{
    AUTHORIZER, AUTHTYPE, CORS, IMPORT_EXPORT_VERSION, INTEGRATION, INTEGRATIONS, TAG_VALUE,
};
use turnpike_control::ApiAddress;
use turnpike_control::wire::Members;
use turnpike_model::http::{
    Authorizer, DEFAULT, IntegrationResponse, Route, RouteKey, Snapshot, SnapshotIntegration,
};
use turnpike_model::id::StageName;
use turnpike_model::rest::{DEFAULT_HTTP_TIMEOUT, Passthrough};

/// The document of an API that callers reach at `endpoint`, with all extensions or without them.
pub(crate) fn document(
    snapshot: &Snapshot,
    stage: Option<&str>,
    endpoint: &ApiAddress,
    with_extensions: bool,
) -> Result<Value, Problem> {
    let mut view = snapshot.rest_view();
    // They are written once for each path.
    for method in view.resources.iter_mut().flat_map(|resource| &mut resource.methods) {
        method.request_parameters.retain(|name, _| !name.starts_with("method.request.path."));
    }
    let subject = Subject {
        snapshot: &view,
        stage: &StageName::new(stage.filter(|stage| *stage != DEFAULT).unwrap_or_default()),
        documentation: &Documentation::default(),
        endpoint,
    };
    let extensions = Extensions { apigateway: with_extensions, ..Extensions::default() };
    let mut document =
        super::document(&subject, Options { dialect: Dialect::OpenApi, extensions })?;
    for found in &snapshot.routes {
        let Some(operation) = operation(&mut document, &found.route) else { continue };
        let description = format!("Default response for {}", found.route.key);
        operation["responses"] = json!({"default": {"description": description}});
        if found.route.key == DEFAULT {
            operation["isDefaultRoute"] = true.into();
        }
    }
    for resource in view.resources.iter().filter(|resource| resource.path.contains('{')) {
        document["paths"][&resource.path]["parameters"] = path_parameters(&resource.path);
    }
    for authorizer in &snapshot.authorizers {
        let schemes = document["components"].get_mut("securitySchemes");
        let Some(scheme) = schemes.and_then(|all| all.get_mut(&authorizer.name)) else { continue };
        if authorizer.jwt.is_some() {
            *scheme = json!({"type": "oauth2", "flows": {}});
        } else if let Value::Object(members) = scheme {
            members.shift_remove(AUTHTYPE);
        }
        if with_extensions {
            scheme[AUTHORIZER] = self::authorizer(authorizer);
        }
    }
    if with_extensions {
        add_integrations(&mut document, snapshot);
        add_settings(&mut document, snapshot);
    }
    Ok(document)
}

fn operation<'a>(document: &'a mut Value, route: &Route) -> Option<&'a mut Value> {
    let (verb, path) = RouteKey::parse(&route.key)?.as_method();
    document["paths"].get_mut(path)?.get_mut(operation_key(verb))
}

fn path_parameters(path: &str) -> Value {
    let names = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let parameters = names.map(|name| {
        Members::new()
            .set("name", name)
            .set("in", "path")
            .set("description", format!("Generated path parameter for {name}"))
            .set("required", true)
            .set("schema", json!({"type": "string"}))
    });
    parameters.collect()
}

fn add_settings(document: &mut Value, snapshot: &Snapshot) {
    let api = &snapshot.api;
    if !api.tags.is_empty() {
        let tags = api.tags.iter().map(|(name, value)| json!({"name": name, TAG_VALUE: value}));
        document["tags"] = tags.collect();
    }
    if let Some(cors) = &api.cors {
        document[CORS] = crate::definition::cors::members(cors).into();
    }
    document[IMPORT_EXPORT_VERSION] = "1.0".into();
}

/// An integration of one route stands in its operation. Others are components, so that an import
/// makes as many as there were.
fn add_integrations(document: &mut Value, snapshot: &Snapshot) {
    let with_routes = snapshot.integrations.iter().map(|found| {
        let routes = snapshot.routes.iter().map(|found| &found.route);
        let routes = routes.filter(|route| route.target.as_ref() == Some(&found.integration.id));
        (integration(found), routes.collect::<Vec<_>>())
    });
    let mut all: Vec<_> = with_routes.collect();
    // Not by their ids, which are random.
    all.sort_by_cached_key(|(written, routes)| {
        (routes.iter().map(|route| route.key.clone()).min(), written.to_string())
    });
    let mut components = Map::new();
    for (mut written, routes) in all {
        if routes.len() != 1 {
            let name = format!("integration{}", components.len() + 1);
            let reference = json!({"$ref": format!("#/components/{INTEGRATIONS}/{name}")});
            components.insert(name, std::mem::replace(&mut written, reference));
        }
        for route in routes {
            if let Some(operation) = operation(document, route) {
                operation[INTEGRATION] = written.clone();
            }
        }
    }
    if !components.is_empty() {
        document["components"][INTEGRATIONS] = components.into();
    }
}

fn integration(found: &SnapshotIntegration) -> Value {
    let integration = &found.integration;
    let mut responses: Map<_, _> = found.responses.iter().map(response).collect();
    responses.sort_keys();
    let passthrough = Some(integration.passthrough).filter(|it| *it != Passthrough::WhenNoMatch);
    let server_name = integration.server_name_to_verify.as_ref();
    Members::new()
        .set("type", integration.kind.as_str().to_ascii_lowercase())
        .some("integrationSubtype", integration.subtype.map(|subtype| subtype.as_str()))
        .some("description", integration.description.clone())
        .set("payloadFormatVersion", integration.payload_format_version.as_str())
        .some("httpMethod", integration.method.clone())
        .some(
            "responseTransferMode",
            integration
                .transfer_mode
                .filter(|_| integration.can_stream())
                .map(|mode| mode.as_str()),
        )
        .some("uri", integration.uri.clone())
        .some("credentials", integration.credentials.clone())
        .set("connectionType", integration.connection_type.as_str())
        .some("connectionId", integration.connection_id.clone())
        .unless_empty("requestParameters", json!(integration.request_parameters))
        .unless_empty("responseParameters", json!(integration.response_parameters))
        .unless_empty("requestTemplates", json!(integration.request_templates))
        .some("passthroughBehavior", passthrough.map(|it| it.as_str().to_ascii_lowercase()))
        .some("contentHandling", integration.content_handling.map(|it| it.as_str()))
        .unless_empty("responses", responses)
        .some(
            "timeoutInMillis",
            Some(integration.timeout_millis).filter(|it| *it != DEFAULT_HTTP_TIMEOUT),
        )
        .some("tlsConfig", server_name.map(|name| json!({"serverNameToVerify": name})))
        .into()
}

/// An integration response under its pattern, as documents of REST APIs have it.
fn response(response: &IntegrationResponse) -> (String, Value) {
    let pattern = response.key.strip_prefix('/').and_then(|key| key.strip_suffix('/'));
    let mut parameters = response.response_parameters.clone().unwrap_or_default();
    let members = Members::new()
        .some("statusCode", parameters.remove("overwrite:statuscode"))
        .unless_empty("responseParameters", json!(parameters))
        .unless_empty("responseTemplates", json!(response.response_templates))
        .some("contentHandling", response.content_handling.map(|it| it.as_str()));
    (pattern.unwrap_or("default").to_owned(), members.into())
}

fn authorizer(authorizer: &Authorizer) -> Value {
    let jwt = authorizer.jwt.as_ref();
    let jwt = jwt.map(|jwt| json!({"audience": jwt.audience, "issuer": jwt.issuer}));
    Members::new()
        .set("type", if jwt.is_some() { "jwt" } else { "request" })
        .unless_empty("identitySource", authorizer.identity_source.join(","))
        .some("jwtConfiguration", jwt)
        .unless_empty("authorizerUri", authorizer.uri.as_str())
        .some("authorizerCredentials", authorizer.credentials.clone())
        .some("authorizerPayloadFormatVersion", authorizer.payload_format_version.clone())
        .some("authorizerResultTtlInSeconds", authorizer.result_ttl_seconds)
        .some("enableSimpleResponses", authorizer.simple_responses)
        .into()
}
