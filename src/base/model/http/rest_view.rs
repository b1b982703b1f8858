//! What an HTTP API offers its callers, in the form of a REST API: documents, pages and clients are
//! written from it.

use std::collections::BTreeMap;

use super::{Api, Authorizer, Route, RouteKey, Snapshot};
use crate::id::ResourceId;
use crate::rest::{self, ApiKeySource, Endpoint, EndpointType, Method, PathPart};

/// The `apiKeySelectionExpression` that REST APIs call `HEADER`.
pub const KEY_FROM_HEADER: &str = "$request.header.x-api-key";
/// The `apiKeySelectionExpression` that REST APIs call `AUTHORIZER`.
pub const KEY_FROM_AUTHORIZER: &str = "$context.authorizer.usageIdentifierKey";

impl Snapshot {
    /// Its routes as methods without integrations, with its models and authorizers.
    pub fn rest_view(&self) -> rest::Snapshot {
        let methods = self.routes.iter().filter_map(|found| found.route.rest_view());
        self.rest_view_of(methods.collect())
    }

    /// The same with these methods, each with its path, in the place of its routes.
    pub fn rest_view_of(&self, mut methods: Vec<(&str, Method)>) -> rest::Snapshot {
        methods.sort_by_key(|(_, method)| method.verb);
        let mut paths: BTreeMap<&str, Vec<Method>> = BTreeMap::new();
        for (path, method) in methods {
            paths.entry(path).or_default().push(method);
        }
        let resources = paths.into_iter().map(|(path, methods)| rest::SnapshotResource {
            id: ResourceId::new(path),
            path: path.to_owned(),
            methods,
        });
        let models = self.models.iter().map(|model| rest::Model {
            id: model.id.to_string(),
            name: model.name.clone(),
            content_type: model.content_type.clone(),
            description: model.description.clone(),
            schema: Some(model.schema.clone()),
        });
        rest::Snapshot {
            closures: Vec::new(),
            api: settings(&self.api),
            resources: resources.collect(),
            models: models.collect(),
            authorizers: self.authorizers.iter().map(Authorizer::as_rest).collect(),
            request_validators: Vec::new(),
            gateway_responses: Vec::new(),
        }
    }
}

impl Route {
    /// Its path, and a method without an integration that declares the path's variables. Nothing if
    /// its key is not that of an HTTP API's route.
    pub fn rest_view(&self) -> Option<(&str, Method)> {
        let (verb, path) = RouteKey::parse(&self.key)?.as_method();
        let declared = self.request_parameters.iter().flatten();
        let declared =
            declared.map(|(name, required)| (name.replacen("route.", "method.", 1), *required));
        let variables = path.split('/').filter_map(|part| match PathPart::parse(part) {
            PathPart::Variable(name) | PathPart::Greedy(name) => {
                Some((format!("method.request.path.{name}"), true))
            }
            PathPart::Literal(_) => None,
        });
        let method = Method {
            authorization_type: self.authorization.as_rest(),
            authorizer_id: self.authorizer.as_ref().map(ToString::to_string),
            authorization_scopes: self.authorization_scopes.clone(),
            api_key_required: self.api_key_required,
            operation_name: self.operation_name.clone(),
            request_parameters: declared.chain(variables).collect(),
            request_models: self.request_models.clone().unwrap_or_default(),
            ..Method::new(verb)
        };
        Some((path, method))
    }
}

fn settings(api: &Api) -> rest::RestApi {
    rest::RestApi {
        id: api.id.clone(),
        name: api.name.clone(),
        description: api.description.clone(),
        version: api.version.clone(),
        created: api.created,
        api_key_source: match api.api_key_selection_expression.as_str() {
            KEY_FROM_AUTHORIZER => ApiKeySource::Authorizer,
            _ => ApiKeySource::Header,
        },
        binary_media_types: Vec::new(),
        minimum_compression_size: None,
        endpoint: Endpoint {
            kind: EndpointType::Regional,
            ip_address_type: api.ip_address_type,
            vpc_endpoint_ids: Vec::new(),
        },
        policy: None,
        security_policy: None,
        endpoint_access_mode: None,
        disable_execute_api_endpoint: api.disable_execute_api_endpoint,
        tags: api.tags.clone(),
        region: api.region.clone(),
        root: ResourceId::new("/"),
    }
}
