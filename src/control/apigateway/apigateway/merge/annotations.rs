//! The annotations of a REST API after an import.

use std::collections::{BTreeMap, HashSet};

use super::{Before, Mode};
use crate::openapi::annotations::{TOO_LARGE, bind, fits, merged, part_fingerprint};
use crate::openapi::import::{Description, Report};
use turnpike_catalog::{Edit, Error};
use turnpike_model::annotations::{Annotations, Declarations};
use turnpike_model::id::ResourceId;

/// Returns the edit that stores the annotations, or `None` if they stay the same. `ids` has the
/// resources after the import, by path.
pub(super) fn settle(
    before: &Before,
    description: &mut Description,
    ids: &BTreeMap<String, ResourceId>,
    mode: Mode,
    report: &mut Report,
) -> Result<Option<Edit>, Error> {
    let new = description.annotations.take().map(|mut new| {
        let method = |path: &str, verb| {
            let method = description.paths.get(path)?.get(&verb)?;
            Some((ids.get(path)?.to_string(), Declarations::of(method)))
        };
        bind(&mut new, &before.api.id, method, description.models.values());
        let parts = description.documentation.iter();
        new.imported_parts =
            parts.map(|(at, properties)| part_fingerprint(at, properties)).collect();
        new
    });
    before.annotations.change(|old| {
        let all = new.map(|new| match mode {
            Mode::Overwrite => new,
            Mode::Merge => merged(in_use(old, before, description, ids), new),
        });
        all.filter(fits).unwrap_or_else(|| {
            report.remark("the document", TOO_LARGE);
            Annotations::default()
        })
    })
}

/// Drops the annotations of resources and parts that are gone, so that merges do not pile them up.
fn in_use(
    old: &Annotations,
    before: &Before,
    description: &Description,
    ids: &BTreeMap<String, ResourceId>,
) -> Annotations {
    let mut kept = old.clone();
    kept.operations.retain(|it| ids.get(&it.path).is_some_and(|id| id.as_str() == it.owner));
    let replaced: HashSet<_> = description.documentation.keys().map(|it| it.completed()).collect();
    let parts = before.documentation.iter().filter(|(location, _)| !replaced.contains(location));
    let parts = parts.map(|(location, part)| part_fingerprint(location, &part.properties));
    kept.imported_parts = parts.filter(|part| old.imported_parts.contains(part)).collect();
    kept
}
