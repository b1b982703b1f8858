//! What differs between an HTTP API before and after an import: as an edit, and as a list for people.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::openapi::annotations::AnnotationsChange;
use turnpike_catalog::{Document, Edit, Key, keys};
use turnpike_model::http::{Authorizer, Integration, IntegrationResponse, Model, Route, Snapshot};
use turnpike_model::id::RouteId;

/// All changes of an import.
pub(super) struct Difference {
    /// Writes and removes what differs, and nothing else.
    pub(super) edit: Edit,
    /// Objects with `change` (`added`, `changed` or `removed`), `kind` and `name`.
    pub(super) changes: Vec<Value>,
}

/// Documents of one kind, each with its key and a name for people.
type Parts<'a, T> = Vec<(Key<T>, String, &'a T)>;

impl Difference {
    /// `unchanged` relies on the API being as `before` has it; without it the API is created.
    pub(super) fn between(before: &Snapshot, after: &Snapshot, unchanged: Option<Edit>) -> Self {
        let (key, api) = (keys::api(&after.api.id), &after.api);
        let (edit, changes) = match unchanged {
            None => (Edit::new().create(&key, api), vec![change("added", "api", &api.name)]),
            Some(edit) if before.api == *api => (edit, Vec::new()),
            Some(edit) => (edit.put(&key, api), vec![change("changed", "api", &api.name)]),
        };
        let claims = Self::of("route key", claims, before, after).edit;
        let mut all = Self { edit: edit.and(claims), changes };
        for part in [
            Self::of("route", routes, before, after),
            Self::of("integration", integrations, before, after),
            Self::of("integration response", responses, before, after),
            Self::of("authorizer", authorizers, before, after),
            Self::of("model", models, before, after),
        ] {
            all.edit = all.edit.and(part.edit);
            all.changes.extend(part.changes);
        }
        all
    }

    /// Adds the edit of the annotations, if they change. Almost every other change affects them
    /// too, so they are listed only on their own.
    pub(super) fn with_annotations(mut self, annotated: AnnotationsChange, name: &str) -> Self {
        let AnnotationsChange { edit, is_visible } = annotated;
        if is_visible && self.changes.is_empty() {
            self.changes.push(change("changed", "API reference", name));
        }
        Self { edit: self.edit.and(edit.unwrap_or_default()), ..self }
    }

    fn of<T: Document + PartialEq>(
        kind: &str,
        parts: fn(&Snapshot) -> Parts<'_, T>,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Self {
        let (mut edit, mut changes) = (Edit::new(), Vec::new());
        let before = parts(before);
        let mut left: BTreeMap<_, _> = before.iter().map(|part| (part.0.as_str(), part)).collect();
        for (key, name, new) in parts(after) {
            let how = match left.remove(key.as_str()) {
                Some((_, _, old)) if *old == new => continue,
                Some(_) => "changed",
                None => "added",
            };
            edit = edit.put(&key, new);
            changes.push(change(how, kind, &name));
        }
        for (key, name, _) in left.into_values() {
            edit = edit.discard(key);
            changes.push(change("removed", kind, name));
        }
        Self { edit, changes }
    }
}

fn change(how: &str, kind: &str, name: &str) -> Value {
    json!({"change": how, "kind": kind, "name": name})
}

fn routes(of: &Snapshot) -> Parts<'_, Route> {
    let all = of.routes.iter().map(|found| &found.route);
    all.map(|it| (keys::route(&of.api.id, &it.id), it.key.clone(), it)).collect()
}

fn claims(of: &Snapshot) -> Parts<'_, RouteId> {
    let all = routes(of).into_iter();
    all.map(|(_, key, route)| (keys::route_by_key(&of.api.id, &key), key, &route.id)).collect()
}

fn integrations(of: &Snapshot) -> Parts<'_, Integration> {
    let all = of.integrations.iter().map(|found| &found.integration);
    all.map(|it| (keys::integration(&of.api.id, &it.id), name_of(of, it), it)).collect()
}

fn responses(of: &Snapshot) -> Parts<'_, IntegrationResponse> {
    let mut all = Vec::new();
    for found in &of.integrations {
        let name = name_of(of, &found.integration);
        for response in &found.responses {
            let key = keys::integration_response(&of.api.id, &found.integration.id, &response.id);
            all.push((key, format!("{} {name}", response.key), response));
        }
    }
    all
}

fn authorizers(of: &Snapshot) -> Parts<'_, Authorizer> {
    let all = of.authorizers.iter();
    all.map(|it| (keys::api_authorizer(&of.api.id, &it.id), it.name.clone(), it)).collect()
}

fn models(of: &Snapshot) -> Parts<'_, Model> {
    of.models.iter().map(|it| (keys::api_model(&of.api.id, &it.id), it.name.clone(), it)).collect()
}

/// People know an integration by its routes.
fn name_of(api: &Snapshot, integration: &Integration) -> String {
    let routes = api.routes.iter().map(|found| &found.route);
    let routes = routes.filter(|route| route.target.as_ref() == Some(&integration.id));
    let keys: Vec<_> = routes.map(|route| route.key.as_str()).collect();
    if keys.is_empty() { "without a route".to_owned() } else { format!("of {}", keys.join(", ")) }
}
