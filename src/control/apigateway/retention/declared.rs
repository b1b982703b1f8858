//! The record of what imported documents have declared.

use std::collections::BTreeSet;

use aws_lc_rs::digest::{SHA256, digest};
use serde_json::{Value, json};

use super::outline::{AUTHORIZER, MODEL, Outline, RESPONSE, SETS, is_blank, shape};
use turnpike_model::annotations::{AnnotatedOperation, Annotations};
use turnpike_model::http::RouteKey;
use turnpike_model::rest::Strings;

/// Maximum number of fingerprints in a record. An import keeps a value that has none.
const MAX_FINGERPRINTS: usize = 200_000;
/// Length of a fingerprint, in bytes.
const FINGERPRINT: usize = 6;

/// The fingerprints of declared parts, and of each of their values with its place. A value that the
/// operator has changed no longer matches its fingerprint.
#[derive(Debug, Default)]
pub(crate) struct Declared(BTreeSet<String>);

/// The place of a value: its part, followed by the names of members.
#[derive(Clone)]
pub(super) struct Place {
    path: String,
    is_set: bool,
}

impl Place {
    pub(super) fn of_settings() -> Self {
        Self::of_part("api", "")
    }

    pub(super) fn of_route(key: &str) -> Self {
        Self::of_part("route", &shape(key))
    }

    pub(super) fn of_part(kind: &str, name: &str) -> Self {
        Self { path: format!("{kind} {name}"), is_set: false }
    }

    pub(super) fn member(&self, name: &str) -> Self {
        Self { path: format!("{}\0{name}", self.path), is_set: SETS.contains(&name) }
    }

    fn fingerprint(&self, value: &Value) -> String {
        // A policy is JSON in a string, and an export changes its spacing.
        let policy = value.as_str().filter(|_| self.path.ends_with("\0policy"));
        let parsed = policy.and_then(|text| serde_json::from_str::<Value>(text).ok());
        let text = format!("{}\0\0{}", self.path, parsed.as_ref().unwrap_or(value));
        hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..FINGERPRINT])
    }

    /// Adds the fingerprints of a value at this place, and of everything in it.
    fn collect(&self, value: &Value, found: &mut BTreeSet<String>) {
        match value {
            Value::Object(members) => {
                found.insert(self.fingerprint(&Value::Null));
                for (name, member) in members.iter().filter(|(name, _)| *name != "id") {
                    self.member(name).collect(member, found);
                }
            }
            Value::Array(items) if self.is_set => {
                found.extend(items.iter().map(|item| self.fingerprint(item)));
            }
            // The entry of an optional parameter has the value `false`.
            _ if is_blank(value) && *value != false => {}
            _ => drop(found.insert(self.fingerprint(value))),
        }
    }
}

impl Declared {
    /// What a document with this outline declares.
    pub(crate) fn by(outline: &Outline) -> Self {
        let mut found = BTreeSet::new();
        Place::of_settings().collect(&outline.settings, &mut found);
        for (key, route) in &outline.routes {
            Place::of_route(key).collect(route, &mut found);
        }
        for ((kind, name), part) in &outline.named {
            let whole = if is_merged(kind) { part } else { &json!({}) };
            Place::of_part(kind, name).collect(whole, &mut found);
        }
        Self(found)
    }

    /// The record in an API's annotations. Annotations without a record still name the routes with
    /// their parameters, and the models. `earlier` has further such parts.
    pub(crate) fn recorded(annotations: &Annotations, mut earlier: Outline) -> Self {
        if !annotations.declared.is_empty() {
            return Self(annotations.declared.clone());
        }
        earlier.routes.extend(annotations.operations.iter().map(annotated_route));
        earlier.add(MODEL, annotations.models.keys().map(|name| (name, json!({}))));
        earlier.add(AUTHORIZER, annotations.security_schemes.keys().map(|name| (name, json!({}))));
        Self::by(&earlier)
    }

    /// Adds what `earlier` documents declared and the API still has, as a merge leaves it there.
    pub(crate) fn and_remaining(mut self, earlier: &Self, current: &Outline) -> Self {
        self.0.extend(earlier.0.intersection(&Self::by(current).0).cloned());
        self
    }

    /// Leaves out what the operator had set before a document declared it too, as an export does.
    pub(crate) fn without_own(mut self, earlier: &Self, current: &Outline) -> Self {
        for own in Self::by(current).0.difference(&earlier.0) {
            self.0.remove(own);
        }
        self
    }

    /// Only what this record says about the routes that both outlines have.
    pub(crate) fn of_routes_in(&self, current: &Outline, new: &Outline) -> Self {
        let shapes: BTreeSet<_> = new.routes.keys().map(|key| shape(key)).collect();
        let mut found = BTreeSet::new();
        for (key, route) in current.routes.iter().filter(|(key, _)| shapes.contains(&shape(key))) {
            Place::of_route(key).collect(route, &mut found);
        }
        Self(&found & &self.0)
    }

    /// Whether a route was declared.
    pub(crate) fn has_route(&self, key: &str) -> bool {
        self.has_part(&Place::of_route(key))
    }

    /// The record as it is stored.
    pub(crate) fn into_stored(self) -> BTreeSet<String> {
        self.0.into_iter().take(MAX_FINGERPRINTS).collect()
    }

    /// Whether a part was declared, whatever its values are now.
    pub(super) fn has_part(&self, place: &Place) -> bool {
        self.0.contains(&place.fingerprint(&Value::Null))
    }

    /// Whether a value was declared at its place, with everything in it.
    pub(super) fn has(&self, place: &Place, value: &Value) -> bool {
        let mut found = BTreeSet::new();
        place.collect(value, &mut found);
        found.is_subset(&self.0)
    }
}

/// Whether the members of a named part are merged. A document replaces other parts as a whole.
pub(super) fn is_merged(kind: &str) -> bool {
    [AUTHORIZER, RESPONSE].contains(&kind)
}

/// What the annotations reveal of a route, in the members of both types of API.
fn annotated_route(operation: &AnnotatedOperation) -> (String, Value) {
    let AnnotatedOperation { path, verb, declared, .. } = operation;
    let mut parameters = declared.parameters.clone();
    let of_route = |(name, flag): (&String, &bool)| (name.replacen("method.", "route.", 1), *flag);
    parameters.extend(declared.parameters.iter().map(of_route));
    let in_path = declared.parameters.keys().filter(|it| it.starts_with("method.request.path."));
    let mappings: Strings =
        in_path.map(|name| (name.replacen("method.", "integration.", 1), name.clone())).collect();
    let route = json!({
        "operation_name": operation.operation["operationId"],
        "request_parameters": parameters,
        "request_models": declared.models,
        "responses": declared.responses,
        "integration": {"request_parameters": mappings},
    });
    (RouteKey::of_method(*verb, path), route)
}
