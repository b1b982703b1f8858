//! Reads the document of an HTTP API (docs/internals/aws/openapi.md#imports-of-http-apis).
//!
//! Each part becomes the body of the call that would create it, so the code that checks single
//! calls checks imports too.

mod integrations;
mod routes;
mod security;

use std::collections::BTreeMap;

use indexmap::IndexMap;
use serde_json::{Map, Value, json};

use super::{Dialect, INVALID, Node, Options, Reader, Report, Stated, parse};
use crate::openapi::annotations;
use crate::openapi::extensions::{
    API_KEY_SOURCE, CORS, ENDPOINT_CONFIGURATION, IMPORT_EXPORT_VERSION, PREFIX, TAG_VALUE,
};
use turnpike_control::wire::Members;
use turnpike_model::annotations::Annotations;
use turnpike_model::http::{
    FEATURES_TAG, KEY_FROM_AUTHORIZER, KEY_FROM_HEADER, Model, RestFeature,
};
use turnpike_model::id::{ApiId, ModelId};
use turnpike_model::rest::Strings;
use turnpike_model::service::{RouteDocumentation, ServiceDocument};
use turnpike_model::work;

/// An HTTP API as a document describes it.
#[derive(Debug, Default)]
pub(crate) struct HttpDescription {
    /// The body of UpdateApi.
    pub(crate) api: Value,
    /// The tags that the document sets.
    pub(crate) tags: Strings,
    /// Routes by their keys.
    pub(crate) routes: BTreeMap<String, DescribedRoute>,
    /// Integrations by their places in the document.
    pub(crate) integrations: IndexMap<String, DescribedIntegration>,
    /// Bodies of CreateAuthorizer, by name.
    pub(crate) authorizers: BTreeMap<String, Value>,
    /// Bodies of CreateModel, by name.
    pub(crate) models: BTreeMap<String, Value>,
    /// The details for the API reference; `None` if they were not requested or are too large.
    pub(crate) annotations: Option<Annotations>,
    /// The defaults that the document spells out, if `turnpike import` has sent it.
    pub(crate) stated: Stated,
}

/// A route.
#[derive(Debug, Default)]
pub(crate) struct DescribedRoute {
    /// The body of CreateRoute, without ids.
    pub(crate) body: Value,
    /// The place of its integration.
    pub(crate) integration: Option<String>,
    /// The name of its authorizer.
    pub(crate) authorizer: Option<String>,
}

/// An integration.
#[derive(Debug)]
pub(crate) struct DescribedIntegration {
    /// The body of CreateIntegration.
    pub(crate) body: Value,
    /// Bodies of CreateIntegrationResponse.
    pub(crate) responses: Vec<Value>,
}

/// The document of an HTTP API while it is read.
struct HttpReader<'a> {
    /// Reads what REST APIs have too.
    common: Reader<'a>,
    /// The API's tags. Once the document's have been read, only those that act.
    tags: Strings,
    described: HttpDescription,
}

/// Reads a document for an API that has these tags so far. `Err` is for what is not OpenAPI 3.0;
/// everything else that is wrong is in the report.
pub(crate) fn read(
    text: &str,
    options: &Options,
    tags: Strings,
) -> Result<(HttpDescription, Report), String> {
    let document = parse(text.as_bytes(), options)?;
    let common = Reader::new(&document, options)?;
    if common.dialect == Dialect::Swagger {
        return Err(format!(
            "{INVALID}\n\tthe document is Swagger 2.0, but HTTP APIs require OpenAPI 3.0"
        ));
    }
    let mut reader = HttpReader { common, tags, described: HttpDescription::default() };
    reader.read_tags();
    reader.read_settings();
    reader.read_authorizers();
    reader.read_routes();
    reader.read_shared_integrations();
    reader.read_models();
    reader.described.annotations = reader.common.annotations();
    reader.described.stated = reader.common.stated();
    work::check().map_err(|exhausted| exhausted.to_string())?;
    Ok((reader.described, reader.common.report))
}

/// What a service takes from its document.
pub struct DocumentedService {
    /// The operations, by the keys of their routes.
    pub routes: BTreeMap<String, RouteDocumentation>,
    /// The models, and the API's description and version.
    pub document: ServiceDocument,
    /// The details for the API reference, unless they are too large.
    pub annotations: Option<Annotations>,
}

/// Reads a repaired document for a service. The error has all of its problems.
pub fn read_for_service(document: &str, validates: bool) -> Result<DocumentedService, String> {
    let options = Options { annotate: true, ..Options::new(ApiId::new("service"), "", "") };
    let features =
        validates.then(|| (FEATURES_TAG.to_owned(), RestFeature::Validation.to_string()));
    let (read, report) = read(document, &options, features.into_iter().collect())?;
    let problems = report.problems();
    if !problems.is_empty() {
        return Err(problems.join("; "));
    }
    let string = |value: &Value| value.as_str().filter(|it| !it.is_empty()).map(str::to_owned);
    let routes = read.routes.into_iter().map(|(key, DescribedRoute { body, .. })| {
        let parameters = body["requestParameters"].as_object().map(|all| {
            all.iter().map(|(name, it)| (name.clone(), it["required"] == true)).collect()
        });
        let models = serde_json::from_value(body["requestModels"].clone()).ok();
        (
            key,
            RouteDocumentation {
                name: string(&body["operationName"]),
                is_validated: validates,
                parameters,
                models,
            },
        )
    });
    let models = read.models.into_iter().map(|(name, body)| Model {
        id: ModelId::new(&name),
        name,
        content_type: "application/json".to_owned(),
        description: string(&body["description"]),
        schema: string(&body["schema"]).unwrap_or_default(),
    });
    let [description, version] = ["description", "version"].map(|it| string(&read.api[it]));
    let document =
        ServiceDocument { text: String::new(), description, version, models: models.collect() };
    let annotations = read.annotations.filter(annotations::fits);
    Ok(DocumentedService { routes: routes.collect(), document, annotations })
}

impl HttpReader<'_> {
    fn has(&self, feature: RestFeature) -> bool {
        feature.is_on(&self.tags)
    }

    /// Tags without a value only group operations.
    fn read_tags(&mut self) {
        for tag in self.common.root.get("tags").iter().flat_map(Node::items) {
            let Some(value) = tag.get(TAG_VALUE) else { continue };
            let read = tag.text_of("name").zip(value.spelled());
            self.common.expect(&tag, read.is_some(), "a tag must have a name and a string value");
            self.described.tags.extend(read);
        }
        self.tags.extend(self.described.tags.clone());
    }

    fn read_settings(&mut self) {
        let root = self.common.root.clone();
        self.common.read_info();
        self.common.read_endpoint();
        self.warn_of_unknown(
            &root,
            &[API_KEY_SOURCE, CORS, ENDPOINT_CONFIGURATION, IMPORT_EXPORT_VERSION],
        );
        if let Some(version) = root.get(IMPORT_EXPORT_VERSION) {
            self.common.expect(&version, as_version(&version) == "1.0", "expected 1.0");
        }
        if self.common.description.vpc_endpoint_ids.is_some() {
            self.common.report.warn(
                ENDPOINT_CONFIGURATION,
                "vpcEndpointIds is ignored, because HTTP APIs cannot be private",
            );
        }
        let key_source = root.get(API_KEY_SOURCE).and_then(|node| self.key_source(&node));
        let cors = root.get(CORS).and_then(|node| self.common.resolve(node));
        let read = &self.common.description;
        self.described.api = Members::new()
            .some("name", read.name.clone())
            .set("description", read.description.clone().unwrap_or_default())
            .set("version", read.version.clone().unwrap_or_default())
            .some("disableExecuteApiEndpoint", read.disable_execute_api_endpoint)
            .some("apiKeySelectionExpression", key_source)
            .some("corsConfiguration", cors.map(|cors| self.cors(&cors)))
            .into();
    }

    fn key_source(&mut self, node: &Node<'_>) -> Option<&'static str> {
        match as_name(node).as_str() {
            _ if !self.has(RestFeature::ApiKeys) => {
                self.common.report.warn(node, ignored_without(RestFeature::ApiKeys))
            }
            Some("HEADER") => return Some(KEY_FROM_HEADER),
            Some("AUTHORIZER") => return Some(KEY_FROM_AUTHORIZER),
            _ => self.common.report.refuse(node, "expected HEADER or AUTHORIZER"),
        }
        None
    }

    fn cors(&mut self, cors: &Node<'_>) -> Value {
        self.translate(cors, |name, node| match name {
            "allowOrigins" | "allowMethods" | "allowHeaders" | "exposeHeaders" => {
                Some((name, as_list(node)))
            }
            "maxAge" => Some((name, as_number(node))),
            "allowCredentials" => Some((name, as_flag(node))),
            _ => None,
        })
    }

    fn read_models(&mut self) {
        if !self.has(RestFeature::Validation) {
            if let Some(schemas) = self.common.schemas() {
                self.warn_of_missing_targets(&schemas);
                self.common.report.inform(schemas, ignored_without(RestFeature::Validation));
            }
            return;
        }
        self.common.read_models();
        self.common.read_referred_models();
        self.common.check_models();
        for (name, model) in &self.common.description.models {
            // Without white space: models of V2 have a much lower limit.
            let schema = model.schema.as_deref().unwrap_or_default();
            let schema = serde_json::from_str::<Value>(schema).unwrap_or_default().to_string();
            let body = json!({"name": name, "description": model.description, "schema": schema});
            self.described.models.insert(name.clone(), body);
        }
    }

    /// The object that `member` makes of an extension: it gives each member's name and value in a
    /// call, or nothing for one that HTTP APIs don't have, which is a warning.
    fn translate<'n>(
        &mut self,
        extension: &Node<'n>,
        member: impl Fn(&'n str, &Node<'n>) -> Option<(&'n str, Value)>,
    ) -> Value {
        self.common.expect(extension, extension.object().is_some(), "expected an object");
        let mut body = Map::new();
        for (name, node) in extension.members() {
            match member(name, &node) {
                Some((_, Value::Null)) => {}
                Some((name, value)) => drop(body.insert(name.to_owned(), value)),
                None => self.warn_of_unsupported(&node),
            }
        }
        body.into()
    }

    fn warn_of_unknown(&mut self, node: &Node<'_>, known: &[&str]) {
        for (name, member) in node.members() {
            if name.starts_with(PREFIX) && !known.contains(&name) {
                self.warn_of_unsupported(&member);
            }
        }
    }

    /// Checks the references in a part of the document that is not read otherwise.
    fn warn_of_missing_targets(&mut self, node: &Node<'_>) {
        for reference in self.common.missing_targets(node) {
            let missing = format!("the target of the reference \"{reference}\" does not exist");
            self.common.report.warn_strictly(node, missing);
        }
    }

    fn warn_of_unsupported(&mut self, place: impl std::fmt::Display) {
        self.common.report.warn(place, "ignored, because HTTP APIs do not support it");
    }
}

fn ignored_without(feature: RestFeature) -> String {
    format!("ignored, because the API's tag {FEATURES_TAG} does not include {feature}")
}

// YAML makes numbers of texts, and CloudFormation texts of numbers. What the functions below can't
// convert they leave as it is, for the checks of the call to refuse.

fn as_text(node: &Node<'_>) -> Value {
    node.spelled().map_or_else(|| node.value.clone(), Value::from)
}

/// One of AWS's names, which documents have in any case.
fn as_name(node: &Node<'_>) -> Value {
    node.text().map_or_else(|| node.value.clone(), |text| text.to_ascii_uppercase().into())
}

fn as_number(node: &Node<'_>) -> Value {
    node.whole().map_or_else(|| node.value.clone(), Value::from)
}

fn as_flag(node: &Node<'_>) -> Value {
    let flag = node.text().and_then(|text| text.to_ascii_lowercase().parse::<bool>().ok());
    flag.map_or_else(|| node.value.clone(), Value::from)
}

fn as_version(node: &Node<'_>) -> Value {
    node.whole().map_or_else(|| as_text(node), |major| format!("{major}.0").into())
}

/// A list, which may be written as a text with commas.
fn as_list(node: &Node<'_>) -> Value {
    match node.spelled() {
        Some(text) => text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect(),
        None if node.value.is_array() => node.items().iter().map(as_text).collect(),
        None => node.value.clone(),
    }
}
