//! The annotations of a REST API after an import.

use std::collections::{BTreeMap, HashSet};

use super::{Before, Mode};
use crate::openapi::annotations::{TOO_LARGE, bind, fits, merged, part_fingerprint};
use crate::openapi::import::{Description, Report};
use turnpike_model::annotations::{Annotations, Declarations};
use turnpike_model::id::{ApiId, ResourceId};
use turnpike_model::rest::Location;

/// The annotations of a document, before its methods have resources.
pub(super) struct Imported {
    annotations: Option<Annotations>,
    /// The completed locations of the document's documentation parts.
    locations: HashSet<Location>,
}

impl Imported {
    /// Takes the annotations of a description that has only what its document declares.
    pub(super) fn take(description: &mut Description, api: &ApiId) -> Self {
        let annotations = description.annotations.take().map(|mut new| {
            let method = |path: &str, verb| {
                Some((String::new(), Declarations::of(description.paths.get(path)?.get(&verb)?)))
            };
            bind(&mut new, api, method, description.models.values());
            let parts = description.documentation.iter();
            new.imported_parts =
                parts.map(|(at, properties)| part_fingerprint(at, properties)).collect();
            new
        });
        Self {
            annotations,
            locations: description.documentation.keys().map(Location::completed).collect(),
        }
    }

    /// The API's annotations after the import. `ids` has the resources after the import, by path.
    pub(super) fn settle(
        self,
        before: &Before,
        ids: &BTreeMap<String, ResourceId>,
        mode: Mode,
        report: &mut Report,
    ) -> Annotations {
        let all = self.annotations.map(|mut new| {
            new.operations.retain_mut(|operation| {
                ids.get(&operation.path).inspect(|id| operation.owner = id.to_string()).is_some()
            });
            match mode {
                Mode::Overwrite => new,
                Mode::Merge => merged(in_use(before, &self.locations, ids), new),
            }
        });
        all.filter(fits).unwrap_or_else(|| {
            report.remark("the document", TOO_LARGE);
            Annotations::default()
        })
    }
}

/// Drops the annotations of resources and parts that are gone, so that merges do not pile them up.
fn in_use(
    before: &Before,
    replaced: &HashSet<Location>,
    ids: &BTreeMap<String, ResourceId>,
) -> Annotations {
    let old = before.annotations.value();
    let mut kept = Annotations { declared: Default::default(), ..old.clone() };
    kept.operations.retain(|it| ids.get(&it.path).is_some_and(|id| id.as_str() == it.owner));
    let parts = before.documentation.iter().filter(|(location, _)| !replaced.contains(location));
    let parts = parts.map(|(location, part)| part_fingerprint(location, &part.properties));
    kept.imported_parts = parts.filter(|part| old.imported_parts.contains(part)).collect();
    kept
}
