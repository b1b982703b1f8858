//! Ties annotations to the methods and models of an API, and stores them.

use std::collections::HashSet;

use aws_lc_rs::digest::{SHA256, digest};

use turnpike_catalog::{Documents, Edit, EncodedDocument, Error, Key, Stored};
use turnpike_model::annotations::{Annotations, Declarations};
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
    found: Option<EncodedDocument<Annotations>>,
}

impl Previous {
    /// The annotations of an API that does not exist yet.
    pub(crate) fn none(key: Key<Annotations>) -> Self {
        Self { key, found: None }
    }

    /// Takes the document without decoding it, because the catalog is locked.
    pub(crate) fn pick(documents: &Documents<'_>, key: Key<Annotations>) -> Self {
        Self { found: documents.pick(&key), key }
    }

    /// Stores the result of `change`. Returns `None` if the annotations stay the same.
    pub(crate) fn change(
        &self,
        change: impl FnOnce(&Annotations) -> Annotations,
    ) -> Result<Option<Edit>, Error> {
        let Some(found) = &self.found else {
            let after = change(&Annotations::default());
            let is_empty = after == Annotations::default();
            return Ok((!is_empty).then(|| Edit::new().create(&self.key, &after)));
        };
        let before = Stored { revision: found.revision(), value: found.read()? };
        let after = change(&before.value);
        Ok((after != before.value).then(|| Edit::new().update(&self.key, &before, &after)))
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
