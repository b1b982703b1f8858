//! An API as it is, and as a document describes it, brought together: what an import changes.
//!
//! What stays keeps its id, and only what differs is written. A file a kind of thing: the API
//! itself, what has a name of its own (models, authorizers, …), resources with their methods.

mod annotations;
mod api;
mod keeping;
mod named;
mod outlines;
mod resources;

use std::collections::{BTreeMap, HashMap};

use crate::openapi::annotations::Previous;
use crate::openapi::import::{Description, Report};
use crate::retention::{CommandParameters, Preview};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Error, Members};
use turnpike_model::id::ResourceId;
use turnpike_model::rest::{
    Authorizer, DocumentationPart, GatewayResponse, GatewayResponseType, Location, Method, Model,
    RequestValidator, Resource, RestApi, Verb,
};

/// What becomes of that which the document doesn't have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// It stays.
    Merge,
    /// It goes.
    Overwrite,
}

/// An API as it is.
pub(super) struct Before {
    api: RestApi,
    /// The API's document; a new API has none.
    found: Option<Stored<RestApi>>,
    /// Nothing so far but what the import relies on: that nobody changes what was read.
    edit: Edit,
    resources: HashMap<ResourceId, Resource>,
    methods: HashMap<ResourceId, BTreeMap<Verb, Method>>,
    models: BTreeMap<String, Model>,
    authorizers: BTreeMap<String, Authorizer>,
    request_validators: BTreeMap<String, RequestValidator>,
    gateway_responses: BTreeMap<GatewayResponseType, GatewayResponse>,
    documentation: BTreeMap<Location, DocumentationPart>,
    annotations: Previous,
}

/// What an import makes of an API.
pub(super) struct Plan {
    /// The API afterwards.
    pub(super) api: RestApi,
    /// All changes, unless there is nothing to store.
    pub(super) edit: Option<Edit>,
    /// The old and new values, if the command has asked for them.
    pub(super) preview: Option<Preview>,
    /// The same, for people.
    pub(super) changes: Vec<Change>,
}

/// A change of one thing.
#[derive(Debug, PartialEq)]
pub(super) struct Change {
    how: &'static str,
    kind: &'static str,
    name: String,
}

impl Change {
    fn new(how: &'static str, kind: &'static str, name: impl Into<String>) -> Self {
        Self { how, kind, name: name.into() }
    }

    /// The change on the wire.
    pub(super) fn members(&self) -> Members {
        Members::new()
            .set("change", self.how)
            .set("kind", self.kind)
            .set("name", self.name.as_str())
    }
}

impl Before {
    /// An API that is about to be made.
    pub(super) fn nothing(api: RestApi) -> Self {
        let root = Resource { id: api.root.clone(), parent: None, path_part: String::new() };
        Self {
            edit: Edit::new().put(&keys::resource(&api.id, &root.id), &root),
            resources: HashMap::from([(root.id.clone(), root)]),
            annotations: Previous::none(keys::annotations(&api.id)),
            api,
            found: None,
            methods: HashMap::new(),
            models: BTreeMap::new(),
            authorizers: BTreeMap::new(),
            request_validators: BTreeMap::new(),
            gateway_responses: BTreeMap::new(),
            documentation: BTreeMap::new(),
        }
    }

    /// An API that there is. One condition a kind of thing, as an API may have thousands of them.
    pub(super) fn read(
        documents: &Documents<'_>,
        found: Stored<RestApi>,
        annotations: Previous,
    ) -> Result<Self, Error> {
        fn by<K: Ord, T>(found: Vec<Stored<T>>, key: impl Fn(&T) -> K) -> BTreeMap<K, T> {
            found.into_iter().map(|found| (key(&found.value), found.value)).collect()
        }
        let api = &found.value.id;
        let resources = documents.list(&keys::resources(api))?.into_iter();
        let resources: HashMap<_, Resource> =
            resources.map(|found| (found.value.id.clone(), found.value)).collect();
        let mut methods = HashMap::new();
        for id in resources.keys() {
            let found = documents.list(&keys::methods(api, id))?;
            methods.insert(id.clone(), by(found, |method: &Method| method.verb));
        }
        Ok(Self {
            edit: conditions(documents, &found),
            resources,
            methods,
            models: by(documents.list(&keys::models(api))?, |it| it.name.clone()),
            authorizers: by(documents.list(&keys::authorizers(api))?, |it| it.name.clone()),
            request_validators: validators(documents.list(&keys::request_validators(api))?),
            gateway_responses: by(documents.list(&keys::gateway_responses(api))?, |it| it.kind),
            documentation: by(documents.list(&keys::documentation_parts(api))?, |it| {
                it.location.completed()
            }),
            annotations,
            api: found.value.clone(),
            found: Some(found),
        })
    }
}

/// Request validators by name. Their names are not unique, so a repeated name gets the ID as a suffix.
fn validators(found: Vec<Stored<RequestValidator>>) -> BTreeMap<String, RequestValidator> {
    let mut all = BTreeMap::new();
    for Stored { value, .. } in found {
        let is_taken = all.contains_key(&value.name);
        let name =
            if is_taken { format!("{} ({})", value.name, value.id) } else { value.name.clone() };
        all.insert(name, value);
    }
    all
}

/// That nobody changes meanwhile what was read.
fn conditions(documents: &Documents<'_>, found: &Stored<RestApi>) -> Edit {
    let api = &found.value.id;
    Edit::new()
        .rely_on(&keys::rest_api(api), found)
        .unchanged(documents, &keys::resources(api))
        .unchanged(documents, &keys::models(api))
        .unchanged(documents, &keys::authorizers(api))
        .unchanged(documents, &keys::request_validators(api))
        .unchanged(documents, &keys::gateway_responses(api))
        .unchanged(documents, &keys::documentation_parts(api))
}

/// Brings both together. What the document asks for and can't be is told as a problem.
pub(super) fn plan(
    mut before: Before,
    mut description: Description,
    mode: Mode,
    command: Option<&CommandParameters>,
    report: &mut Report,
) -> Result<Plan, Error> {
    let mut changes = Vec::new();
    let mut edit = std::mem::take(&mut before.edit);
    named::check(&description, report);
    named::keep_ids(&before, &mut description);
    let imported = annotations::Imported::take(&mut description, &before.api.id);
    let settle = |description: &Description| api::settings(&before.api, description, mode, report);
    let (api, record, preview) = keeping::keep(&before, &mut description, (mode, command), settle)?;
    match &before.found {
        None => {
            edit = edit.create(&keys::rest_api(&api.id), &api);
            changes.push(Change::new("added", "api", api.name.as_str()));
        }
        Some(found) if found.value != api => {
            edit = edit.update(&keys::rest_api(&api.id), found, &api);
            changes.push(Change::new("changed", "api", api.name.as_str()));
        }
        Some(_) => {}
    }
    let (edit, ids) = resources::settle(&before, &description, mode, report, &mut changes, edit);
    let annotations = imported.settle(&before, &ids, mode, report);
    let edit = named::settle(&before, description, mode, &mut changes, edit);
    let annotated = before.annotations.replace(annotations, record.into_stored());
    // Almost every other change affects the annotations too, so they are listed only on their own.
    if annotated.is_visible && changes.is_empty() {
        changes.push(Change::new("changed", "API reference", api.name.as_str()));
    }
    let is_stored = !changes.is_empty() || annotated.edit.is_some();
    let edit = is_stored.then(|| edit.and(annotated.edit.unwrap_or_default()));
    Ok(Plan { api, edit, preview, changes })
}

#[cfg(test)]
mod round_trips;
#[cfg(test)]
mod tests;
