//! Operations become routes.

use serde_json::{Map, Value, json};

use super::super::paths::BESIDE_VERBS;
use super::{DescribedRoute, HttpReader, Node, as_flag, ignored_without};
use crate::openapi::dialect::verb_of;
use crate::openapi::extensions::{ANY_METHOD, AUTH, INTEGRATION};
use turnpike_model::http::{DEFAULT, RestFeature, RouteKey};
use turnpike_model::rest::{Method, Verb};

impl<'a> HttpReader<'a> {
    pub(super) fn read_routes(&mut self) {
        let base: String = self.common.base_path().iter().flat_map(|part| ["/", part]).collect();
        for (path, item) in self.common.path_items() {
            if !path.starts_with('/') {
                self.common.report.warn_as_aws(format!(
                    "Parse issue: attribute paths. Resource {path} should start with /"
                ));
            }
            let Some(item) = self.common.resolve(item) else { continue };
            self.common.expect(&item, item.object().is_some(), "expected an object");
            self.warn_of_unknown(&item, &[ANY_METHOD]);
            let path = path.trim_matches('/');
            for (name, operation) in item.members() {
                match verb_of(name) {
                    Some(verb) => self.read_route(verb, (&base, path), &item, &operation),
                    None if name.starts_with("x-") || BESIDE_VERBS.contains(&name) => {}
                    None => self.warn_of_unsupported(&operation),
                }
            }
        }
    }

    /// `base` is empty or begins with a slash; `path` is without slashes at its ends.
    fn read_route(
        &mut self,
        verb: Verb,
        (base, path): (&str, &str),
        item: &Node<'a>,
        operation: &Node<'a>,
    ) {
        self.common.expect(
            operation,
            operation.object().is_some(),
            "an operation must be an object",
        );
        self.warn_of_unknown(operation, &[AUTH, INTEGRATION]);
        let is_default = (verb, path) == (Verb::Any, DEFAULT)
            || operation.get("isDefaultRoute").is_some_and(|flag| as_flag(&flag) == true);
        let path = match path {
            "" if !base.is_empty() => base.to_owned(),
            _ => format!("{base}/{path}"),
        };
        let key = if is_default { DEFAULT.to_owned() } else { format!("{verb} {path}") };
        if let Some((verb, path)) = RouteKey::parse(&key).map(RouteKey::as_method) {
            self.common.note(path, verb, item, operation);
        }
        let mut route = DescribedRoute {
            body: json!({
                "routeKey": key,
                "operationName": operation.text_of("operationId"),
                "authorizationType": "NONE",
                "apiKeyRequired": false,
            }),
            integration: operation.get(INTEGRATION).and_then(|node| self.read_integration(node)),
            authorizer: None,
        };
        self.secure(&mut route, operation);
        if let Some(responses) = operation.get("responses") {
            self.warn_of_missing_targets(&responses);
        }
        if self.has(RestFeature::Validation) {
            let mut method = Method::new(verb);
            self.common.read_parameters(&mut method, &path, item, operation);
            self.common.read_request_body(&mut method, &path, operation);
            validate_like(&mut route.body, &method);
        } else {
            self.inform_of_validation(item, operation);
        }
        if self.described.routes.contains_key(&key) {
            self.common
                .report
                .refuse(operation, format!("the route {key} is defined more than once"));
        }
        self.described.routes.insert(key, route);
    }

    fn inform_of_validation(&mut self, item: &Node<'a>, operation: &Node<'a>) {
        let lists = [item.get("parameters"), operation.get("parameters")];
        let parameters = lists.iter().flatten().flat_map(Node::items);
        let parameters = parameters.filter(|parameter| parameter.value["in"] != "path");
        for ignored in parameters.chain(operation.get("requestBody")) {
            self.warn_of_missing_targets(&ignored);
            self.common.report.inform(ignored, ignored_without(RestFeature::Validation));
        }
    }
}

/// Gives a route the models, headers and query parameters of a method.
fn validate_like(route: &mut Value, method: &Method) {
    let parameters: Map<_, _> = method
        .request_parameters
        .iter()
        .filter(|(name, _)| !name.starts_with("method.request.path."))
        .map(|(name, required)| {
            (name.replacen("method.", "route.", 1), json!({"required": required}))
        })
        .collect();
    if !parameters.is_empty() {
        route["requestParameters"] = parameters.into();
    }
    if !method.request_models.is_empty() {
        route["requestModels"] = json!(method.request_models);
    }
}
