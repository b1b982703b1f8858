//! Applies documentation parts to a description.
//!
//! A part that names a method applies only to that method of its exact path, and replaces imported
//! texts. A part for all methods also applies to the paths below its own, and only fills gaps. AWS's
//! exports inherit more, which would show one operation's texts on the page of another.

use std::collections::{HashMap, HashSet};

use serde_json::{Map, Value};

use super::source::Source;
use crate::openapi::annotations::fields::{pick, texts_of};
use turnpike_model::json::text;
use turnpike_model::rest::{LocationType, Verb};

/// Every method or every status code.
const ALL: &str = "*";

/// The type, path, method, status code and name of a part. The root's path is empty.
type Key<'a> = (LocationType, &'a str, &'a str, &'a str, &'a str);

/// The documentation parts of a stage, indexed by their locations.
pub(super) struct Parts<'a>(HashMap<Key<'a>, &'a Value>);

impl<'a> Parts<'a> {
    pub(super) fn of(source: &'a Source) -> Self {
        let deployed = source.view.resources.iter();
        let deployed = deployed.filter(|it| it.methods.iter().any(|it| it.verb == Verb::Any));
        let any_paths = deployed.map(|resource| &resource.path).chain(&source.any_paths);
        let any_paths: HashSet<&str> = any_paths.map(|path| path.trim_end_matches('/')).collect();
        let indexed = source.parts.iter().map(|(location, properties)| {
            let path = location.path.as_deref().unwrap_or_default().trim_end_matches('/');
            let method = match location.method.as_deref() {
                // Imports write the texts of an `ANY` method under `*`.
                Some(ALL) if any_paths.contains(path) => Verb::Any.as_str(),
                method => method.unwrap_or(ALL),
            };
            let status = location.status_code.as_deref().unwrap_or(ALL);
            let name = location.name.as_deref().unwrap_or_default();
            ((location.kind, path, method, status, name), properties)
        });
        Self(indexed.collect())
    }

    /// The properties of the API, a resource, a model or an authorizer; null if there is no part.
    pub(super) fn about(&self, kind: LocationType, path: &str, name: &str) -> &'a Value {
        let key = (kind, path.trim_end_matches('/'), ALL, ALL, name);
        self.0.get(&key).copied().unwrap_or(&Value::Null)
    }

    /// Adds the texts of an operation, its parameters, its body and its responses.
    pub(super) fn document(&self, path: &str, verb: Verb, operation: &mut Value) {
        let path = path.trim_end_matches('/');
        let apply = |kind, status: &str, name: &str, target: &mut Value| {
            if let Value::Object(target) = target {
                self.apply((kind, path, verb.as_str(), status, name), target);
            }
        };
        apply(LocationType::Method, ALL, "", operation);
        let parameters = operation.get_mut("parameters").and_then(Value::as_array_mut);
        for parameter in parameters.into_iter().flatten() {
            let kind = match text(&parameter["in"]) {
                "path" => LocationType::PathParameter,
                "query" => LocationType::QueryParameter,
                "header" => LocationType::RequestHeader,
                _ => continue,
            };
            let name = text(&parameter["name"]).to_owned();
            apply(kind, ALL, &name, parameter);
        }
        if let Some(body) = operation.get_mut("requestBody") {
            apply(LocationType::RequestBody, ALL, "", body);
        }
        for (status, response) in operation["responses"].as_object_mut().into_iter().flatten() {
            apply(LocationType::Response, status, "", response);
            if response.get("description").is_none() {
                apply(LocationType::ResponseBody, status, "", response);
            }
            let headers = response.get_mut("headers").and_then(Value::as_object_mut);
            for (name, header) in headers.into_iter().flatten() {
                apply(LocationType::ResponseHeader, status, name, header);
            }
        }
    }

    /// Applies the most specific part: the longest path first, then the status, then the method.
    fn apply(&self, (kind, path, verb, status, name): Key<'_>, target: &mut Map<String, Value>) {
        let own = [(verb, status), (ALL, status), (verb, ALL), (ALL, ALL)];
        let own = own.map(|(verb, status)| (kind, path, verb, status, name));
        let inherited = path.rmatch_indices('/').flat_map(|(end, _)| {
            [status, ALL].map(|status| (kind, &path[..end], ALL, status, name))
        });
        let mut candidates = own.into_iter().chain(inherited);
        let Some((key, properties)) = candidates.find_map(|key| Some((key, self.0.get(&key)?)))
        else {
            return;
        };
        for (field, value) in pick(properties, texts_of(kind)) {
            if key.2 != ALL || !target.contains_key(&field) {
                target.insert(field, value);
            }
        }
    }
}
