//! Describes a stage for its callers, as an OpenAPI 3.0 document. Reference pages, portals and SDKs
//! are made from it.
//!
//! A description combines the stage's deployment, the annotations that imports left in it, and
//! documentation parts. Unlike an export, it has no integration or other internal detail.

mod methods;
mod models;
mod parts;
mod paths;
mod security;
mod selection;
mod source;
#[cfg(test)]
mod tests;
mod websocket;

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use crate::openapi::annotations::fields::{INFO_TEXTS, pick};
use crate::openapi::annotations::{self, Converter};
use crate::openapi::dialect::operation_key;
use crate::openapi::export;
use parts::Parts;
pub(crate) use paths::GATEWAY_PATH;
use security::Security;
use source::{Picked, Source};
use turnpike_control::wire::{Call, Error};
use turnpike_control::{Control, stage_path};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::json::members;
use turnpike_model::rest::{LocationType, Verb};

/// The length at which an import truncates an API's description, in characters.
const TRUNCATED_AT: usize = 1024;

/// The description of a stage.
#[derive(Debug)]
pub(crate) struct Description(Value);

/// Describes a stage of a REST, HTTP or WebSocket API, in time linear in the API's size.
pub(crate) fn describe(
    control: &Control,
    call: &Call,
    api: &ApiId,
    stage: &StageName,
) -> Result<Description, Error> {
    let mut endpoint = control.settings.endpoint(api.as_str(), call);
    let source = Source::read(control, api, stage)?;
    if source.websocket().is_some() {
        endpoint = endpoint.of_websocket();
    }
    Ok(Description::of(&source, &format!("{endpoint}{}", stage_path(stage.as_str()))))
}

/// The OpenAPI document that a stage's reference pages show.
pub fn describe_stage(
    control: &Control,
    call: &Call,
    api: &ApiId,
    stage: &StageName,
) -> Result<Value, Error> {
    Ok(describe(control, call, api, stage)?.0)
}

/// Returns `true` if a stage serves a method or a route. It reads only the deployment.
pub(crate) fn is_deployed(
    control: &Control,
    api: &ApiId,
    stage: &StageName,
    path: &str,
    verb: Verb,
) -> Result<bool, Error> {
    let picked = control.catalog.read(|documents| Picked::of(control, documents, api, stage))?;
    let (view, _) = picked.deployment()?;
    let mut methods = view.resources.iter().filter(|it| it.path == path).flat_map(|it| &it.methods);
    Ok(methods.any(|method| method.verb == verb))
}

impl Description {
    fn of(source: &Source, url: &str) -> Self {
        let (parts, models) = (Parts::of(source), models::document(source));
        let mut converter = Converter::new(&models);
        let mut security = Security::new(source, &parts);
        let about_api = parts.about(LocationType::Api, "", "");
        let mut info = info(source, about_api);
        let external_docs = info.shift_remove("externalDocs");
        let mut document = json!({"openapi": "3.0.3", "info": info, "servers": [{"url": url}]});
        if let Some(external_docs) = external_docs {
            document["externalDocs"] = external_docs;
        }
        document["paths"] = paths::describe(source, &parts, &mut converter, &mut security).into();
        if let Some(snapshot) = source.websocket() {
            document[websocket::EXTENSION] =
                websocket::describe(snapshot, &mut converter, &mut security);
        }
        let mut tags = source.annotations.tags.clone();
        tags.extend(annotations::tags(about_api));
        let mut all = json!({"tags": tags.into_values().collect::<Vec<_>>()});
        all["components"]["securitySchemes"] = security.schemes.into();
        all["components"]["schemas"] = models::schemas(source, converter, &parts).into();
        selection::add_reached(&mut document, &all);
        Self(document)
    }

    /// The whole document.
    pub(crate) fn document(&self) -> &Value {
        &self.0
    }

    /// The gateway path and the verb of each operation. A WebSocket API is its handshake, `GET /`.
    pub(crate) fn methods(&self) -> Vec<(String, Verb)> {
        if self.0.get(websocket::EXTENSION).is_some() {
            return vec![("/".to_owned(), Verb::Get)];
        }
        let verbs = || Verb::NAMES.iter().filter_map(|name| Verb::parse(name));
        let of_paths = members(&self.0["paths"]).flat_map(|(path, item)| {
            verbs().filter_map(move |verb| {
                let at_gateway = item.get(operation_key(verb))?[GATEWAY_PATH].as_str();
                Some((at_gateway.unwrap_or(path).to_owned(), verb))
            })
        });
        of_paths.collect()
    }

    /// The document with only these operations, and the schemas, tags and security schemes that
    /// they reach. Operations are identified by their paths at the gateway.
    pub(crate) fn only(&self, operations: &[(impl AsRef<str>, Verb)]) -> Value {
        let wanted: HashSet<_> =
            operations.iter().map(|(path, verb)| (path.as_ref(), operation_key(*verb))).collect();
        let mut paths = Map::new();
        for (path, item) in members(&self.0["paths"]) {
            let kept = members(item).filter(|(key, member)| {
                let path = member[GATEWAY_PATH].as_str().unwrap_or(path);
                member.is_string() || wanted.contains(&(path, (*key).clone()))
            });
            let kept: Map<_, _> = kept.map(|(key, it)| (key.clone(), it.clone())).collect();
            if kept.values().any(Value::is_object) {
                paths.insert(path.clone(), kept.into());
            }
        }
        let is_rebuilt = |name: &str| ["paths", "components", "tags"].contains(&name);
        let others = members(&self.0).filter(|(name, _)| !is_rebuilt(name));
        let mut document: Value = others.map(|(name, it)| (name, it.clone())).collect();
        document["paths"] = paths.into();
        selection::add_reached(&mut document, &self.0);
        document
    }
}

/// The fields of `info`, and `externalDocs`. `part` has the properties of the API's own part.
fn info(source: &Source, part: &Value) -> Map<String, Value> {
    let api = &source.view.api;
    let own = json!({"title": api.name, "version": export::version(&source.view)});
    let mut info = pick(&own, "title version");
    info.extend(source.annotations.info.clone());
    // The API's description is the imported one unless a call has changed it.
    let current = api.description.as_deref().unwrap_or_default();
    let imported = info.get("description").and_then(Value::as_str).unwrap_or_default();
    if current.chars().count() != TRUNCATED_AT || !imported.starts_with(current) {
        info.shift_remove("description");
        info.extend(pick(&json!({"description": current}), "description"));
    }
    info.extend(pick(part, "description externalDocs"));
    info.extend(pick(&part["info"], INFO_TEXTS));
    info
}
