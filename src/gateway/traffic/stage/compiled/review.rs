//! Finds the settings of a deployment that AWS accepts but that cannot work
//! (docs/internals/aws/control-plane.md#settings-that-cannot-work).
//!
//! A value that contains a stage variable is not judged, because any stage may serve the deployment.
//! Findings never quote a URI, a mapping's value or a template: these may contain secrets.

use std::collections::BTreeSet;

use ::http::HeaderValue;

use super::call::breaks_every_call;
use super::integration::Host;
use super::method::Models;
use super::rights::Rights;
use super::routes::{model_text, target_of};
use crate::integration::lambda::Function;
use crate::integration::status_code;
use turnpike_aws::client::AwsUri;
use turnpike_mapping::parameters::{ResponseSource, Source, Target};
use turnpike_mapping::template::Template;
use turnpike_mapping::uri::{Uri, is_out_of_place};
use turnpike_model::http::{self, Protocol, SnapshotIntegration, SnapshotRoute};
use turnpike_model::rest::{
    self, AuthorizationType, Authorizer, Integration, IntegrationType, Method, PathPart, Strings,
    Templates, TransferMode,
};
use turnpike_model::work;

/// Steps of the work budget for parsing one byte of a template or a model.
const STEPS_PER_BYTE: usize = 4;
const NO_RESPONSE: &str = "the integration has no integration response";
const NO_FUNCTION: &str = "the URI does not name a function, or does not match the transfer mode";

/// What cannot work in a REST API, each as `GET /pets: cause`. The review ends early if the work
/// budget is exhausted.
pub fn review_methods(snapshot: &rest::Snapshot) -> Vec<String> {
    let mut review = Review::default();
    let schema = |name: &str| snapshot.models.iter().find(|it| it.name == name)?.schema.clone();
    for resource in &snapshot.resources {
        for method in resource.methods.iter().take_while(|_| work::check().is_ok()) {
            review.place = format!("{} {}", method.verb, resource.path);
            let validates = snapshot.request_validators.iter().any(|it| {
                it.validate_body && method.request_validator_id.as_deref() == Some(it.id.as_str())
            });
            review.models(method.request_models.values().filter(|_| validates), &schema);
            if let Some(integration) = &method.integration {
                review.method(method, integration);
            }
        }
    }
    snapshot.authorizers.iter().for_each(|authorizer| review.authorizer(authorizer));
    review.findings
}

/// What cannot work in an HTTP or a WebSocket API, in the same form.
pub fn review_routes(snapshot: &http::Snapshot) -> Vec<String> {
    let mut review = Review::default();
    for route in snapshot.routes.iter().take_while(|_| work::check().is_ok()) {
        review.place.clone_from(&route.route.key);
        let models = route.route.request_models.iter().flat_map(Strings::values);
        review.models(models, &|name: &str| model_text(snapshot, name));
        if let Some(target) = target_of(&route.route, snapshot) {
            review.route(snapshot.api.protocol, route, target);
        }
    }
    snapshot.authorizers.iter().for_each(|authorizer| review.authorizer(&authorizer.as_rest()));
    review.findings
}

#[derive(Default)]
struct Review {
    /// The method, route or authorizer that is being reviewed.
    place: String,
    models: Models,
    findings: Vec<String>,
}

impl Review {
    fn report(&mut self, cause: impl std::fmt::Display) {
        self.findings.push(format!("{}: {cause}", self.place));
    }

    fn models<'n>(
        &mut self,
        names: impl Iterator<Item = &'n String>,
        schema: &impl Fn(&str) -> Option<String>,
    ) {
        let charged =
            |name: &str| schema(name).inspect(|text| work::charge(STEPS_PER_BYTE * text.len()));
        for name in names {
            if self.models.get(name, &charged).is_err() {
                self.report(format_args!(
                    "the model {name} is not a JSON schema whose references can be resolved"
                ));
            }
        }
    }

    fn authorizer(&mut self, authorizer: &Authorizer) {
        let Some(uri) = authorizer.uri.as_deref().filter(|_| authorizer.kind.has_function()) else {
            return;
        };
        self.place = format!("authorizer {}", authorizer.name);
        self.function(uri, false);
        self.credentials(authorizer.credentials.as_deref(), true);
    }

    fn method(&mut self, method: &Method, integration: &Integration) {
        self.integration(integration, method.authorization_type, &[]);
        for key in &integration.cache_key_parameters {
            if !integration.request_parameters.contains_key(key) && !is_request_source(key) {
                self.report(format_args!("the cache key {key} does not name a request parameter"));
            }
        }
        if is_proxy(integration.kind) {
            return;
        }
        if integration.responses.is_empty() {
            self.report(NO_RESPONSE);
        }
        for (status, response) in &integration.responses {
            if !method.responses.contains_key(status) {
                self.report(format_args!(
                    "the integration response {status} has no method response"
                ));
            }
            self.response(status, response.parameters.as_ref(), texts(response.templates.as_ref()));
        }
    }

    fn route(&mut self, protocol: Protocol, route: &SnapshotRoute, target: &SnapshotIntegration) {
        let SnapshotIntegration { integration, responses } = target;
        let authorization = route.route.authorization.as_rest();
        if integration.subtype.is_some() {
            return self.credentials(
                integration.credentials.as_deref(),
                authorization == AuthorizationType::AwsIam,
            );
        }
        let mut as_rest = integration.as_rest();
        let templates = integration.request_templates.clone().into_iter().flatten();
        as_rest.request_templates = Some(templates.map(|(key, text)| (key, Some(text))).collect());
        let is_http_api = protocol == Protocol::Http;
        if is_http_api && as_rest.kind == IntegrationType::AwsProxy {
            as_rest.http_method = Some("POST".to_owned());
        }
        // The proxy of an HTTP API fills its placeholders from the route's path.
        let parts = route.route.key.split('/').filter(|_| is_http_api && is_proxy(as_rest.kind));
        let variables = parts.filter_map(|part| match PathPart::parse(part) {
            PathPart::Variable(name) | PathPart::Greedy(name) => Some(name),
            PathPart::Literal(_) => None,
        });
        self.integration(&as_rest, authorization, &Vec::from_iter(variables));
        if is_proxy(as_rest.kind) {
            return;
        }
        if responses.is_empty() && (is_http_api || !route.responses.is_empty()) {
            self.report(NO_RESPONSE);
        }
        for response in responses {
            let templates = response.response_templates.iter().flatten();
            let templates = templates.map(|(key, text)| (key.as_str(), text.as_str()));
            self.response(&response.key, response.response_parameters.as_ref(), templates);
        }
    }

    /// `filled` names the placeholders that have a value without a mapping.
    fn integration(&mut self, integration: &Integration, by: AuthorizationType, filled: &[&str]) {
        let (kind, none) = (integration.kind, Strings::new());
        let uri = integration.uri.as_deref().unwrap_or_default();
        match kind {
            IntegrationType::Mock => {}
            // The ARN of a listener or of a Cloud Map service is resolved for each request.
            IntegrationType::Http | IntegrationType::HttpProxy if uri.starts_with("arn:") => {}
            IntegrationType::Http | IntegrationType::HttpProxy => {
                let compiled = Uri::compile(uri.split('#').next().unwrap_or_default(), &none);
                if !varies(uri) && Host::of(&compiled) == Host::Invalid {
                    self.report("the URI does not have a valid host and port");
                }
                self.placeholders(&compiled, integration, filled);
            }
            IntegrationType::Aws => match AwsUri::compile(uri, &none) {
                Some(compiled) => self.placeholders(&compiled.rest, integration, filled),
                None if varies(uri) => {}
                None => self.report("the URI does not name a service and a region"),
            },
            IntegrationType::AwsProxy => {
                self.function(uri, integration.transfer_mode == Some(TransferMode::Stream));
                if integration.http_method.as_deref() != Some("POST") {
                    self.report("the integration's HTTP method must be POST to invoke a function");
                }
            }
        }
        if matches!(kind, IntegrationType::Aws | IntegrationType::AwsProxy) {
            self.credentials(integration.credentials.as_deref(), by == AuthorizationType::AwsIam);
        }
        if kind != IntegrationType::Mock {
            self.request_mappings(integration);
        }
        for (key, text) in texts(integration.request_templates.as_ref()).filter(|_| !is_proxy(kind))
        {
            let literal = self.template(format_args!("the request template {key}"), text);
            let lacks_status = |text: String| !text.is_empty() && status_code(&text).is_none();
            if kind == IntegrationType::Mock && literal.is_some_and(lacks_status) {
                self.report(format_args!("the request template {key} has no integer statusCode"));
            }
        }
    }

    fn request_mappings(&mut self, integration: &Integration) {
        for (target, source) in &integration.request_parameters {
            let header = match Target::parse(target) {
                Some(Target::Header(name)) => Some(name),
                _ => None,
            };
            if header.as_ref().is_some_and(|name| breaks_every_call(name, integration.kind)) {
                self.report(format_args!("{target} cannot be mapped"));
            }
            let is_valid = is_request_source(source)
                && (header.is_none() || HeaderValue::from_str(source).is_ok());
            self.mapping(target, is_valid);
        }
    }

    fn response<'t>(
        &mut self,
        name: &str,
        parameters: Option<&Strings>,
        templates: impl Iterator<Item = (&'t str, &'t str)>,
    ) {
        let headers = parameters.into_iter().flatten().filter(|(it, _)| it.contains(".header."));
        for (target, source) in headers {
            let is_known = source.starts_with("stageVariables.")
                || ResponseSource::parse(source, &Strings::new()).is_some();
            self.mapping(target, is_known && HeaderValue::from_str(source).is_ok());
        }
        for (key, text) in templates {
            self.template(format_args!("the template {key} of the response {name}"), text);
        }
    }

    fn mapping(&mut self, target: &str, is_valid: bool) {
        if !is_valid {
            self.report(format_args!("{target} is mapped from an invalid JSONPath or value"));
        }
    }

    /// Reports a syntax error. Returns the template's text if it is constant.
    fn template(&mut self, name: impl std::fmt::Display, text: &str) -> Option<String> {
        work::spend(STEPS_PER_BYTE * text.len()).ok()?;
        match Template::compile(text) {
            Template::Literal(text) => return Some(text),
            Template::Velocity(_) => {}
            Template::Broken(error) => self.report(format_args!(
                "{name} has a syntax error (line {}, column {})",
                error.line, error.column
            )),
        }
        None
    }

    fn placeholders(&mut self, uri: &Uri, integration: &Integration, filled: &[&str]) {
        if uri.render(|_| Some("")).bytes().any(is_out_of_place) {
            self.report("the URI has a character that must be percent-encoded");
        }
        let mut templates = texts(integration.request_templates.as_ref());
        if templates.any(|(_, text)| text.contains("requestOverride")) {
            return;
        }
        for name in uri.placeholders().collect::<BTreeSet<_>>() {
            let target = format!("integration.request.path.{name}");
            if !integration.request_parameters.contains_key(&target)
                && !filled.contains(&name.trim_end_matches('+'))
            {
                // Braces can also enclose a value, such as JSON with a secret in a query.
                let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"._-+".contains(&byte);
                let name = if name.bytes().all(is_name) { name } else { "..." };
                self.report(format_args!("nothing is mapped to {{{name}}} in the URI"));
            }
        }
    }

    fn function(&mut self, uri: &str, streams: bool) {
        let function = Function::read(uri, &Strings::new());
        if !varies(uri) && function.is_none_or(|function| function.streams != streams) {
            self.report(NO_FUNCTION);
        }
    }

    fn credentials(&mut self, credentials: Option<&str>, has_caller: bool) {
        let Some(credentials) = credentials.filter(|text| !varies(text)) else { return };
        match Rights::of(credentials, &Strings::new()) {
            Rights::Nobody(_) => self.report("the credentials are not the ARN of a role"),
            Rights::Caller if !has_caller => {
                self.report("caller credentials require the authorization type AWS_IAM");
            }
            Rights::Caller | Rights::Node | Rights::Role(_) => {}
        }
    }
}

fn varies(text: &str) -> bool {
    text.contains("${stageVariables.")
}

fn is_proxy(kind: IntegrationType) -> bool {
    matches!(kind, IntegrationType::HttpProxy | IntegrationType::AwsProxy)
}

fn is_request_source(expression: &str) -> bool {
    expression.starts_with("stageVariables.")
        || Source::parse(expression, &Strings::new()).is_some()
}

fn texts(templates: Option<&Templates>) -> impl Iterator<Item = (&str, &str)> {
    let templates = templates.into_iter().flatten();
    templates.map(|(key, text)| (key.as_str(), text.as_deref().unwrap_or_default()))
}
