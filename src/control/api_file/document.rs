//! Reads a service's OpenAPI document.

use serde_json::{Value, json};

use crate::pattern::RoutePattern;
use turnpike_apigateway::adapter::{self, Document};
use turnpike_apigateway::openapi::extensions::{ANY_METHOD, INTEGRATION, PREFIX, TAG_VALUE};
use turnpike_apigateway::openapi::read_for_service;
use turnpike_model::annotations::Annotations;
use turnpike_model::json::{children, members, take, text};
use turnpike_model::service::{RouteDocumentation, ServiceDocument};

/// Stands for the backend while the document is repaired, so that its base paths can be read.
const PLACEHOLDER: &str = "http://backend.invalid";
/// Parts of the repairs that change no request. A transparent API keeps trailing slashes.
const HARMLESS: [&str; 5] =
    [PLACEHOLDER, "trailing slash", "added a description", "replaced nullable", "renamed"];

/// A service's document, or the default if it has none.
#[derive(Default)]
pub(crate) struct ApiDocument {
    pub(crate) stored: Option<ServiceDocument>,
    pub(crate) annotations: Option<Annotations>,
    /// The routes that the document has.
    pub(crate) operations: Vec<PublishedRoute>,
    /// The repairs that the document needed, in sentences.
    pub(crate) repairs: Vec<String>,
    /// The paths whose routes match more requests than they do, each with the path of its routes.
    pub(crate) widened: Vec<(String, String)>,
}

/// A route before it has the file's settings.
#[derive(Clone)]
pub(crate) struct PublishedRoute {
    pub(crate) pattern: RoutePattern,
    /// The path of the operation's server.
    pub(crate) base: String,
    pub(crate) has_trailing_slash: bool,
    pub(crate) documentation: Option<RouteDocumentation>,
}

impl ApiDocument {
    /// Reads and repairs a service's document. `validates` selects the routes to validate, if any are.
    pub(crate) fn read(
        bytes: &[u8],
        title: &str,
        validates: Option<impl Fn(&RoutePattern) -> bool>,
    ) -> Result<Self, String> {
        let mut document = Document::parse(bytes)?;
        if document.root().get("swagger").is_some() {
            return Err("the document is Swagger 2.0; convert it to OpenAPI 3".to_owned());
        }
        if let Some(name) = extension_in(document.root()) {
            return Err(format!(
                "the document has {name:.80}, which could override this file; use the service's own \
                 document, or `turnpike import`"
            ));
        }
        let text = document.root().to_string();
        document.adapt(&adapter::Options {
            backend: Some(PLACEHOLDER.to_owned()),
            validate: validates.is_some(),
            http_features: Some(String::new()),
            ..adapter::Options::default()
        })?;
        let repairs = document.repairs().iter().filter(|it| {
            it.place != "openapi" && !HARMLESS.iter().any(|part| it.change.contains(part))
        });
        let widened = repairs.clone().filter_map(|it| {
            let (new, _) =
                it.change.strip_prefix("changed to ")?.split_once(", which matches more")?;
            Some((it.place.strip_prefix("path ")?.to_owned(), new.to_owned()))
        });
        let widened = widened.collect();
        let repairs = repairs.map(|it| format!("{}: {}", it.place, it.change)).collect();
        document.set_title(title);
        let mut operations = operations(document.root());
        for (route, (path, verb)) in &mut operations {
            let is_validated =
                validates.as_ref().is_some_and(|validates| validates(&route.pattern));
            route.documentation = Some(RouteDocumentation { is_validated, ..Default::default() });
            if validates.is_some() && !is_validated {
                document.leave_unvalidated(path, verb)?;
            }
        }
        if operations.is_empty() {
            return Err("the document has no operations".to_owned());
        }
        let mut read =
            read_for_service(&without_access(document.root(), &operations), validates.is_some())?;
        let operations = operations.into_iter().map(|(mut route, _)| {
            let is_validated = route.documentation.is_some_and(|it| it.is_validated);
            let own = read.routes.remove(&route.pattern.to_string()).unwrap_or_default();
            route.documentation = Some(RouteDocumentation { is_validated, ..own });
            route
        });
        let (operations, stored) =
            (operations.collect(), Some(ServiceDocument { text, ..read.document }));
        Ok(Self { stored, annotations: read.annotations, operations, repairs, widened })
    }

    /// The base path that the file's own routes get.
    pub(crate) fn base(&self) -> &str {
        self.operations.first().map_or("", |it| &it.base)
    }
}

/// The keys of an operation in `paths`.
type Place = (String, String);

/// The document without anything that would decide who may call, because the file alone does that.
fn without_access(root: &Value, operations: &[(PublishedRoute, Place)]) -> String {
    let mut root = root.clone();
    if let Some(Value::Array(tags)) = root.get_mut("tags") {
        tags.retain(|tag| tag.get(TAG_VALUE).is_none());
    }
    take(&mut root, "security");
    for (_, (path, verb)) in operations {
        let operation = &mut root["paths"][path][verb];
        take(operation, "isDefaultRoute");
        operation["security"] = json!([]);
    }
    root.to_string()
}

/// The first of API Gateway's extensions in a document. The parser has limited the depth.
fn extension_in(value: &Value) -> Option<&str> {
    let mut names = members(value).map(|(name, _)| name.as_str());
    let own = names.find(|name| name.starts_with(PREFIX) && *name != ANY_METHOD);
    own.or_else(|| children(value).find_map(extension_in))
}

fn operations(root: &Value) -> Vec<(PublishedRoute, Place)> {
    let mut found = Vec::new();
    for (path, item) in members(&root["paths"]) {
        for (verb, operation) in members(item) {
            let uri = text(&operation[INTEGRATION]["uri"]);
            let Some(whole) = uri.strip_prefix(PLACEHOLDER) else { continue };
            let method = text(&operation[INTEGRATION]["httpMethod"]);
            let pattern = RoutePattern::of_key(&format!("{method} /{}", path.trim_matches('/')));
            let own = pattern.backend_path();
            let base = whole.trim_end_matches('/').strip_suffix(own.trim_end_matches('/'));
            let (base, has_trailing_slash) =
                (base.unwrap_or_default().into(), whole.ends_with('/') && own != "/");
            let route = PublishedRoute { pattern, base, has_trailing_slash, documentation: None };
            found.push((route, (path.clone(), verb.clone())));
        }
    }
    found
}
