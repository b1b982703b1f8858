//! The credentials that callers send: those that the gateway checks, and those of the backend.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

use super::methods::{identity, locate};
use super::parts::Parts;
use super::source::Source;
use crate::openapi::annotations::fields::{is_name_character, pick};
use crate::openapi::annotations::{KEY_HEADER, is_gateway_key};
use crate::openapi::extensions::AUTHTYPE;
use turnpike_model::json::{items, members, text};
use turnpike_model::key_sources::{KEY_SCHEME_MARK, KeySource, KeySources};
use turnpike_model::rest::{ApiKeySource, AuthorizationType, Authorizer, LocationType, Method};

const AUTHORIZATION: &str = "Authorization";
/// The header that AWS's exports name if an authorizer does not declare its input.
const UNUSED: &str = "Unused";
/// The name of the one scheme for the header `x-api-key`.
const KEY_SCHEME: &str = "api_key";

/// Collects the security schemes of a description.
pub(super) struct Security<'a> {
    source: &'a Source,
    parts: &'a Parts<'a>,
    authorizers: HashMap<&'a str, &'a Authorizer>,
    /// The names in `schemes`, by the origins of the schemes.
    names: HashMap<String, String>,
    /// The schemes that requirements have named so far.
    pub(super) schemes: Map<String, Value>,
}

impl<'a> Security<'a> {
    pub(super) fn new(source: &'a Source, parts: &'a Parts<'a>) -> Self {
        let authorizers = source.view.authorizers.iter().map(|it| (it.id.as_str(), it)).collect();
        Self { source, parts, authorizers, names: HashMap::new(), schemes: Map::new() }
    }

    /// The alternative requirements of a method. Each includes everything that the gateway checks.
    /// `backend` lists the alternatives that the imported document leaves to the backend.
    pub(super) fn requirements(&mut self, method: &Method, backend: &Value) -> Vec<Value> {
        let gateway = self.of_gateway(method);
        let carriers: Vec<String> = gateway.keys().map(|it| carrier(&self.schemes[it])).collect();
        let imported = &self.source.annotations.security_schemes;
        let mut alternatives: Vec<Value> = Vec::new();
        for alternative in items(backend) {
            let mut requirement = gateway.clone();
            for (name, scopes) in members(alternative) {
                let scheme = imported.get(name).filter(|it| it.get("type").is_some());
                let Some(scheme) = scheme.filter(|it| !carriers.contains(&carrier(it))) else {
                    continue;
                };
                let has_scopes = scheme["type"] == "oauth2" || scheme["type"] == "openIdConnect";
                let name = match is_gateway_key(scheme) {
                    true => self.api_key(),
                    false => self.add("backend", name, || scheme.clone()),
                };
                requirement.insert(name, if has_scopes { scopes.clone() } else { json!([]) });
            }
            if alternatives.last().and_then(Value::as_object) != Some(&requirement) {
                alternatives.push(requirement.into());
            }
        }
        if alternatives.is_empty() {
            alternatives.push(gateway.into());
        }
        if alternatives == [json!({})] { Vec::new() } else { alternatives }
    }

    fn of_gateway(&mut self, method: &Method) -> Map<String, Value> {
        let mut required = Map::new();
        let id = method.authorizer_id.as_deref().unwrap_or_default();
        let mut has_token = false;
        match (method.authorization_type, self.authorizers.get(id).copied()) {
            (AuthorizationType::AwsIam, _) => {
                required.insert(self.add("gateway", "sigv4", signature), json!([]));
            }
            (AuthorizationType::None, _) | (_, None) => {}
            (_, Some(authorizer)) => {
                has_token = true;
                required = self.of_authorizer(authorizer, &method.authorization_scopes);
            }
        }
        let reads_header = self.source.view.api.api_key_source == ApiKeySource::Header
            && !(self.source.has_token_holders && has_token);
        if method.api_key_required && reads_header {
            let has_authorization = method.authorization_type != AuthorizationType::None;
            let source = KeySources::of(&self.source.view.api.tags, self.source.v2.is_some())
                .map(|it| it.preferred(has_authorization));
            required.insert(self.key_from(source.unwrap_or(KeySource::Header)), json!([]));
        }
        required
    }

    /// One scheme for each header or query parameter that an authorizer reads.
    fn of_authorizer(&mut self, authorizer: &Authorizer, scopes: &[String]) -> Map<String, Value> {
        let sources = authorizer.identity_source.as_deref().unwrap_or_default().split(',');
        let mut sources: Vec<_> = sources.filter_map(|source| locate(source.trim())).collect();
        if sources.is_empty() {
            sources.push((
                "header",
                if authorizer.kind.has_function() { UNUSED } else { AUTHORIZATION },
            ));
        }
        let imported = self.source.annotations.security_schemes.get(&authorizer.name);
        let part = self.parts.about(LocationType::Authorizer, "", &authorizer.name);
        let mut required = Map::new();
        for (index, (location, field)) in sources.into_iter().enumerate() {
            let mut scheme = json!({"type": "apiKey", "name": field, "in": location});
            let is_bearer = !authorizer.kind.has_function()
                && carrier(&scheme) == identity("header", AUTHORIZATION);
            if is_gateway_key(&scheme) {
                required.insert(self.api_key(), json!([]));
                continue;
            }
            // OpenAPI 3.0 allows scopes only with OAuth.
            let scopes = if is_bearer { scopes } else { &[] };
            if !scopes.is_empty() {
                scheme = json!({"type": "oauth2", "flows": {}});
            } else if is_bearer {
                scheme = json!({"type": "http", "scheme": "bearer", "bearerFormat": "JWT"});
            }
            let origin = format!("{} {index} {}", authorizer.id, scheme["type"]);
            let name = self.add(&origin, &authorizer.name, || {
                for texts in imported.into_iter().chain([part]) {
                    pick(texts, "description").into_iter().for_each(|(at, it)| scheme[at] = it);
                }
                scheme
            });
            required.insert(name, json!(scopes));
        }
        required
    }

    fn key_from(&mut self, source: KeySource) -> String {
        if source == KeySource::Header {
            return self.api_key();
        }
        let scheme = || json!({"type": "http", "scheme": source.as_str(), KEY_SCHEME_MARK: true});
        self.add("gateway", &format!("{KEY_SCHEME}_{source}"), scheme)
    }

    fn api_key(&mut self) -> String {
        let imported = self.source.annotations.security_schemes.values();
        self.add("gateway", KEY_SCHEME, || {
            let mut scheme = json!({"type": "apiKey", "name": KEY_HEADER, "in": "header"});
            let mut keys = imported.filter(|scheme| is_gateway_key(scheme));
            if let Some(description) = keys.find_map(|scheme| scheme.get("description")) {
                scheme["description"] = description.clone();
            }
            scheme
        })
    }

    /// Adds a scheme once, and returns its name, which is `wanted` if that is valid and free.
    fn add(&mut self, origin: &str, wanted: &str, scheme: impl FnOnce() -> Value) -> String {
        let key = format!("{origin} {wanted}");
        if let Some(name) = self.names.get(&key) {
            return name.clone();
        }
        let mut name = wanted.replace(|character| !is_name_character(character), "_");
        while name.is_empty() || self.schemes.contains_key(&name) {
            name += &format!("_{}", self.schemes.len() + 1);
        }
        self.schemes.insert(name.clone(), scheme());
        self.names.insert(key, name.clone());
        name
    }
}

fn signature() -> Value {
    json!({
        "type": "apiKey", "name": AUTHORIZATION, "in": "header", AUTHTYPE: "awsSigv4",
        "description": "Sign the request with AWS Signature Version 4, for the service `execute-api`.",
    })
}

/// Identifies the header, query parameter or cookie that carries a scheme's credentials.
fn carrier(scheme: &Value) -> String {
    match text(&scheme["type"]) {
        "apiKey" => identity(text(&scheme["in"]), text(&scheme["name"])),
        _ => identity("header", AUTHORIZATION),
    }
}
