//! Ties annotations to the methods and models of an API, and stores them.

use std::collections::{BTreeSet, HashMap, HashSet};

use aws_lc_rs::digest::{SHA256, digest};

use turnpike_catalog::{Catalog, Edit, Error, Key, Stored};
use turnpike_model::annotations::{Annotations, Declarations};
use turnpike_model::http::Snapshot;
use turnpike_model::id::ApiId;
use turnpike_model::rest::{Location, Model, Verb};

/// Maximum size of an API's annotations as JSON, in bytes.
const MAX_SIZE: usize = 8 << 20;
/// The remark of an import whose annotations exceed a limit.
pub(crate) const TOO_LARGE: &str = "its types and examples exceed 8 MiB, so the reference shows \
    only the API's methods, models and documentation parts; split the API to keep them";

/// The annotations that an API has before a change.
pub(crate) struct Previous {
    key: Key<Annotations>,
    /// The revision of the stored document, if there is one.
    revision: Option<u64>,
    value: Annotations,
}

/// A change of an API's annotations.
#[derive(Default)]
pub(crate) struct AnnotationsChange {
    /// Stores the new annotations. `None` if they stay the same.
    pub(crate) edit: Option<Edit>,
    /// Whether the API reference changes.
    pub(crate) is_visible: bool,
}

impl Previous {
    /// The annotations of an API that does not exist yet.
    pub(crate) fn none(key: Key<Annotations>) -> Self {
        Self { key, revision: None, value: Annotations::default() }
    }

    /// Reads the annotations. They are decoded outside the catalog's lock.
    pub(crate) fn read(catalog: &Catalog, key: Key<Annotations>) -> Result<Self, Error> {
        let Some(found) = catalog.read(|documents| documents.pick(&key)) else {
            return Ok(Self::none(key));
        };
        Ok(Self { key, revision: Some(found.revision()), value: found.read()? })
    }

    /// The annotations, which are empty if the API has none.
    pub(crate) fn value(&self) -> &Annotations {
        &self.value
    }

    /// Replaces the annotations, and records what the documents have `declared`.
    pub(crate) fn replace(
        self,
        mut after: Annotations,
        declared: BTreeSet<String>,
    ) -> AnnotationsChange {
        let Self { key, revision, value: before } = self;
        let misspellings = std::mem::replace(&mut after.misspellings, before.misspellings.clone());
        after.declared.clone_from(&before.declared);
        let is_visible = after != before;
        (after.declared, after.misspellings) = (declared, misspellings);
        let edit = (after != before).then(|| match revision {
            Some(revision) => Edit::new().update(&key, &Stored { revision, value: before }, &after),
            None => Edit::new().create(&key, &after),
        });
        AnnotationsChange { edit, is_visible }
    }
}

/// Records the owners and declarations of the imported methods, and the imported models.
pub(crate) fn bind<'a>(
    annotations: &mut Annotations,
    api: &ApiId,
    method: impl Fn(&str, Verb) -> Option<(String, Declarations)>,
    models: impl IntoIterator<Item = &'a Model>,
) {
    annotations.operations.retain_mut(|operation| {
        let Some((owner, declared)) = method(&operation.path, operation.verb) else { return false };
        (operation.owner, operation.declared) = (owner, declared);
        true
    });
    let models = models.into_iter().map(|it| (it.name.clone(), model_fingerprint(api, it)));
    annotations.models = models.collect();
}

/// Ties a document's annotations to the routes and models that it has become.
pub fn bound(mut read: Annotations, api: &Snapshot) -> Annotations {
    let routes = api.routes.iter().filter_map(|found| {
        let (path, method) = found.route.rest_view()?;
        Some(((path, method.verb), (found.route.id.to_string(), Declarations::of(&method))))
    });
    let routes: HashMap<_, _> = routes.collect();
    let models = api.rest_view_of(Vec::new()).models;
    let route = |path: &str, verb| routes.get(&(path, verb)).cloned();
    bind(&mut read, &api.api.id, route, &models);
    read
}

/// Adds the annotations of a merged document to those that an API has.
pub(crate) fn merged(mut old: Annotations, new: Annotations) -> Annotations {
    let replaced: HashSet<_> = new.operations.iter().map(|it| (&it.path, it.verb)).collect();
    // The order of operations is not a change, so a repeated merge must arrive at the same order.
    old.operations.retain(|it| !replaced.contains(&(&it.path, it.verb)));
    old.operations.extend(new.operations);
    let replaced: HashSet<_> = new.listed_parts.iter().map(|(location, _)| location).collect();
    old.listed_parts.retain(|(location, _)| !replaced.contains(location));
    old.listed_parts.extend(new.listed_parts);
    old.info.extend(new.info);
    old.tags.extend(new.tags);
    old.schemas.extend(new.schemas);
    old.security_schemes.extend(new.security_schemes);
    old.models.extend(new.models);
    old.imported_parts.extend(new.imported_parts);
    old.misspellings = new.misspellings;
    old
}

/// Returns `true` if annotations are small enough to be stored.
pub(crate) fn fits(annotations: &Annotations) -> bool {
    serde_json::to_vec(annotations).is_ok_and(|json| json.len() <= MAX_SIZE)
}

/// Identifies the content of a model. It is the same in a clone, whose references have another ID.
pub(crate) fn model_fingerprint(api: &ApiId, model: &Model) -> String {
    let schema = model.schema.as_deref().unwrap_or_default();
    let schema = schema.replace(&format!("/restapis/{api}/models/"), "");
    fingerprint(&[&schema, model.description.as_deref().unwrap_or_default()])
}

/// Identifies a documentation part by its location and its properties.
pub(crate) fn part_fingerprint(location: &Location, properties: &str) -> String {
    fingerprint(&[&location.completed().spelled(), properties])
}

fn fingerprint(texts: &[&str]) -> String {
    hex::encode(&digest(&SHA256, texts.join("\0").as_bytes()).as_ref()[..12])
}
