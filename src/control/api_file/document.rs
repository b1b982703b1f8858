//! The OpenAPI document that a stack imports: the service's own, with the file's routes in it.

use serde_json::{Value, json};

use crate::pattern::RoutePattern;
use crate::pools::digest;
use crate::routes::{RouteBehavior, Routes};
use turnpike_apigateway::adapter::{self, Document, object};
use turnpike_apigateway::openapi::extensions::{
    ANY_METHOD, AUTHORIZER, INTEGRATION, PREFIX, TAG_VALUE,
};
use turnpike_model::json::{children, members, take, text};
use turnpike_model::transparent::ANY_STATUS;

/// Stands for the backend while the document is repaired, so that its base paths can be read.
const PLACEHOLDER: &str = "http://backend.invalid";
/// Parts of the repairs that change no request. A transparent API keeps trailing slashes.
const HARMLESS: [&str; 5] =
    [PLACEHOLDER, "trailing slash", "added a description", "replaced nullable", "renamed"];
const KEY_SCHEME: &str = "gateway_api_key";

/// A document that the import accepts.
pub(crate) struct ApiDocument {
    root: Value,
    /// The routes that the document has.
    pub(crate) operations: Vec<DocumentedRoute>,
    /// The repairs that the document needed, in sentences.
    pub(crate) repairs: Vec<String>,
    /// The paths whose routes match more requests than they do, each with the path of its routes.
    pub(crate) widened: Vec<(String, String)>,
}

/// An operation of the document.
pub(crate) struct DocumentedRoute {
    pub(crate) pattern: RoutePattern,
    /// The path of the operation's server.
    pub(crate) base: String,
    /// The rest of the backend's path.
    pub(crate) path: String,
    /// The keys of the operation in `paths`.
    place: (String, String),
}

impl ApiDocument {
    /// A document without operations.
    pub(crate) fn empty(title: &str) -> Self {
        let root =
            json!({"openapi": "3.0.3", "info": {"title": title, "version": "1"}, "paths": {}});
        Self { root, operations: Vec::new(), repairs: Vec::new(), widened: Vec::new() }
    }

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
        let operations = operations(document.root());
        for DocumentedRoute { pattern, place, .. } in &operations {
            if validates.as_ref().is_some_and(|validates| !validates(pattern)) {
                document.leave_unvalidated(&place.0, &place.1)?;
            }
        }
        let mut root = document.root().clone();
        // The stack sets the API's tags, and the file alone decides who may call a route.
        if let Some(Value::Array(tags)) = root.get_mut("tags") {
            tags.retain(|tag| tag.get(TAG_VALUE).is_none());
        }
        take(&mut root, "security");
        if operations.is_empty() {
            return Err("the document has no operations".to_owned());
        }
        Ok(Self { root, operations, repairs, widened })
    }

    /// The base path that the file's own routes get.
    pub(crate) fn base(&self) -> &str {
        self.operations.first().map_or("", |it| &it.base)
    }

    /// The document with all routes of the API.
    pub(crate) fn with_routes(self, routes: &Routes) -> Value {
        let Self { mut root, operations, .. } = self;
        for (pattern, route) in routes {
            let documented = operations.iter().find(|it| it.pattern == *pattern);
            let (path, verb) = documented.map(|it| it.place.clone()).unwrap_or_else(|| {
                let verb = pattern.verb.as_str().to_ascii_lowercase();
                (pattern.path.clone(), if verb == "any" { ANY_METHOD.to_owned() } else { verb })
            });
            let security = require(&mut root, route);
            let operation = object(&mut root, &["paths", &path, &verb]);
            take(operation, "isDefaultRoute");
            object(operation, &["responses"]);
            operation["security"] = security;
            operation[INTEGRATION] = integration(pattern, route);
        }
        root
    }
}

/// The first of API Gateway's extensions in a document. The parser has limited the depth.
fn extension_in(value: &Value) -> Option<&str> {
    let mut names = members(value).map(|(name, _)| name.as_str());
    let own = names.find(|name| name.starts_with(PREFIX) && *name != ANY_METHOD);
    own.or_else(|| children(value).find_map(extension_in))
}

fn operations(root: &Value) -> Vec<DocumentedRoute> {
    let mut found = Vec::new();
    for (path, item) in members(&root["paths"]) {
        for (verb, operation) in members(item) {
            let uri = text(&operation[INTEGRATION]["uri"]);
            let Some(whole) = uri.strip_prefix(PLACEHOLDER) else { continue };
            let method = text(&operation[INTEGRATION]["httpMethod"]);
            let pattern = RoutePattern::of_key(&format!("{method} /{}", path.trim_matches('/')));
            let own = pattern.backend_path();
            let base = whole.trim_end_matches('/').strip_suffix(own.trim_end_matches('/'));
            let (base, rest) = whole.split_at(base.map_or(0, str::len));
            let place = (path.clone(), verb.clone());
            found.push(DocumentedRoute { pattern, base: base.into(), path: rest.into(), place });
        }
    }
    found
}

/// Adds the security schemes that a route needs, and returns its requirements.
fn require(root: &mut Value, route: &RouteBehavior) -> Value {
    let (access, mut requirements) = (&route.access, Vec::new());
    let mut add = |name: &str, scheme: Value, scopes: Value| {
        object(root, &["components", "securitySchemes"])[name] = scheme;
        requirements.push(json!({name: scopes}));
    };
    if access.needs_key {
        add(KEY_SCHEME, json!({"type": "apiKey", "in": "header", "name": "x-api-key"}), json!([]));
    }
    if let Some(issuer) = &access.issuer {
        let trusted = json!({"issuer": issuer, "audience": access.audience});
        let name = format!("gateway_jwt_{}", digest(&trusted, 8));
        let authorizer = json!({
            "type": "jwt",
            "identitySource": "$request.header.Authorization",
            "jwtConfiguration": trusted,
        });
        add(
            &name,
            json!({"type": "oauth2", "flows": {}, AUTHORIZER: authorizer}),
            json!(access.scopes),
        );
    }
    requirements.into()
}

fn integration(pattern: &RoutePattern, route: &RouteBehavior) -> Value {
    let mut integration =
        json!({"type": "http_proxy", "httpMethod": pattern.verb, "uri": route.uri});
    if !route.request.is_empty() {
        integration["requestParameters"] = json!(route.request);
    }
    if !route.response.is_empty() {
        integration["responseParameters"] = json!({ANY_STATUS: route.response});
    }
    integration
}
