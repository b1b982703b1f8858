//! A resource as a list of parts, each of which one call sets: a tag, a policy, a group of settings.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::operation::Operation;
use crate::client::is_passing;
use crate::handler::{Step, Work};
use crate::resources::services::properties::tag;
use crate::resources::tags;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::rest::Strings;

/// The parts that a step's resource has with these properties.
type Parts = fn(&Step<'_>, &Value) -> Vec<Part>;

/// Parts that the same call removes are values of one part.
pub(crate) struct Part {
    set: Operation,
    unset: Option<Operation>,
}

impl Part {
    /// A part that a resource may lack.
    pub(crate) fn new(set: impl Into<Operation>, unset: impl Into<Operation>) -> Self {
        Self { set: set.into(), unset: Some(unset.into()) }
    }

    /// A part that it always has, if only with defaults.
    pub(crate) fn always(set: impl Into<Operation>) -> Self {
        Self { set: set.into(), unset: None }
    }
}

/// A part for the key and the value of each tag.
pub(crate) fn tag_parts(properties: &Value, part: &dyn Fn(&str, &str) -> Part) -> Vec<Part> {
    tags::of(properties).iter().map(|(key, value)| part(key, value)).collect()
}

/// A part for each tag, for a service whose two actions take the lists `Tags` and `TagKeys`.
pub(crate) fn listed_tags(
    properties: &Value,
    [set, unset]: [&str; 2],
    call: &dyn Fn(&str, Value) -> Operation,
) -> Vec<Part> {
    tag_parts(properties, &|key, value| {
        Part::new(call(set, tag(key, value)), call(unset, json!({"TagKeys": [key]})))
    })
}

/// Goes from the tags of `old` properties to the step's, with one call that removes tags and one
/// that sets tags. Removal comes first, because services limit the number of tags.
pub(crate) fn retag<'a>(
    step: &'a Step<'_>,
    old: &Value,
    set: impl FnOnce(&Strings) -> Operation,
    unset: impl FnOnce(&[String]) -> Operation,
) -> Work<'a> {
    let (removed, changed) = tags::changes(old, &step.properties);
    let unset = (!removed.is_empty()).then(|| unset(&removed));
    let set = (!changed.is_empty()).then(|| set(&changed));
    Box::pin(async move {
        if let Some(unset) = unset {
            remove(step, unset).await?;
        }
        if let Some(set) = set {
            set.change(step).await?;
        }
        Ok(())
    })
}

/// Goes from `old` properties to the step's.
pub(crate) fn update<'a>(step: &'a Step<'_>, old: &Value, parts: Parts) -> Work<'a> {
    converge(step, parts(step, old), parts(step, &step.properties))
}

/// Sets what is new or differs, and only then removes what has gone.
pub(crate) fn converge<'a>(step: &'a Step<'_>, old: Vec<Part>, new: Vec<Part>) -> Work<'a> {
    Box::pin(async move {
        let present: BTreeSet<_> = old.iter().map(|part| part.set.identity()).collect();
        let kept: BTreeSet<_> =
            new.iter().flat_map(|part| &part.unset).map(Operation::identity).collect();
        for part in new.into_iter().filter(|part| !present.contains(&part.set.identity())) {
            part.set.change(step).await?;
        }
        let removals = old.into_iter().filter_map(|part| part.unset);
        for unset in removals.filter(|unset| !kept.contains(&unset.identity())) {
            remove(step, unset).await?;
        }
        Ok(())
    })
}

async fn remove(step: &Step<'_>, unset: Operation) -> Result<(), Error> {
    match if_found(unset.change(step).await) {
        // What has an invalid name was never set, and must not stop the rollback.
        Err(Error::Told {
            code: "ValidationException" | "ValidationError" | "InvalidInput" | "InvalidTarget",
            ..
        }) => Ok(()),
        result => result.map(drop),
    }
}

/// Removes the parts that would keep a resource from being deleted, and deletes it. That one can't be
/// removed matters only if the deletion fails: the caller may not have been allowed to set it either.
pub(crate) fn dismantle<'a>(step: &'a Step<'_>, parts: Parts, deletion: Operation) -> Work<'a> {
    Box::pin(async move {
        let attempted = step.instance().attempted.map(|attempted| parts(step, &attempted));
        let all = parts(step, &step.properties).into_iter().chain(attempted.unwrap_or_default());
        let mut cause = None;
        for unset in all.filter_map(|part| part.unset) {
            match remove(step, unset).await {
                Err(error) if is_passing(&error) => return Err(error),
                result => cause = cause.or(result.err()),
            }
        }
        if_found(deletion.change(step).await)
            .map(drop)
            .map_err(|error| cause.filter(|_| !is_passing(&error)).unwrap_or(error))
    })
}
