//! Tags of functions and event source mappings: TagResource, ListTags, UntagResource.

use serde_json::json;

use super::{Target, errors, revisions};
use turnpike_catalog::{Edit, Stored, keys, migrations};
use turnpike_control::access::Needs;
use turnpike_control::tags::{TagChange, TagRules};
use turnpike_control::wire::{Answer, Error};
use turnpike_events::mapping::Mapping;
use turnpike_model::function::Function;
use turnpike_model::rest::Strings;
use turnpike_model::tags::TagHolder;

/// The errors for the tags of functions and mappings.
pub(super) const RULES: TagRules = TagRules {
    invalid: errors::invalid,
    too_many: Some(|_| errors::invalid("Number of tags exceeds resource tag limit.")),
};

/// Rejects the tags that a function cannot have.
pub(super) fn check_names(tags: &Strings) -> Result<(), Error> {
    let check = |key: &String| migrations::check_added_tag(TagHolder::Function, key, |_| true);
    tags.keys().try_for_each(check).map_err(errors::invalid)
}

impl Target<'_> {
    /// Adds to the tags that are there; keys that are there get the new value.
    pub(super) async fn tag_resource(&self, arn: &str) -> Result<Answer, Error> {
        if self.tag_changes()?.added.is_empty() {
            let error =
                || errors::invalid("An error occurred and the request cannot be processed.");
            self.context.tolerate("a call without tags", error)?;
        }
        self.retag(arn).await
    }

    /// The tags that the call adds, and the keys that it removes.
    pub(super) fn tag_changes(&self) -> Result<TagChange, Error> {
        Ok(match self.context.operation() {
            "CreateFunction" | "TagResource" => {
                TagChange::adding(self.body.strings("Tags")?.unwrap_or_default())
            }
            "UntagResource" => TagChange::removing(self.call.parameters("tagKeys")),
            _ => TagChange::default(),
        })
    }

    /// Tags belong to the function, not to its versions.
    pub(super) fn list_tags(&self, arn: &str) -> Result<Answer, Error> {
        if Mapping::uuid_in(arn).is_some() {
            return self.list_mapping_tags(arn);
        }
        Ok(Answer::json(200, json!({"Tags": self.find_tagged(arn)?.value.tags})))
    }

    /// The permission on the function or the mapping whose ARN is in the path. A cluster has no
    /// other resources with tags.
    pub(super) fn tagged(&self) -> Needs {
        let arn = self.context.first();
        match arn.split(':').nth(5) {
            _ if Mapping::uuid_in(arn).is_some() => self.mapping(),
            None | Some("function") => self.function(),
            Some("capacity-provider") => {
                Err(errors::not_found(format!("Capacity provider not found: {arn}")))
            }
            Some(_) => Err(errors::not_found(format!(
                "Turnpike supports tags only on functions and event source mappings, not on {arn}."
            ))),
        }
    }

    fn find_tagged(&self, arn: &str) -> Result<Stored<Function>, Error> {
        let named = self.read(arn)?;
        if named.qualifier.is_some() {
            let error = || {
                errors::invalid(
                    "Tags on function aliases and versions are not supported. Please specify a function ARN.",
                )
            };
            // Reading the function's tags through an alias does no harm, but changing them would.
            if self.context.operation() != "ListTags" {
                return Err(error());
            }
            self.context.tolerate("a qualifier in ListTags", error)?;
        }
        self.stored(&named.name)
    }

    /// Applies the call's change to the tags of a function or a mapping.
    pub(super) async fn retag(&self, arn: &str) -> Result<Answer, Error> {
        if Mapping::uuid_in(arn).is_some() {
            return self.retag_mapping(arn).await;
        }
        let found = self.find_tagged(arn)?;
        let mut function = found.value.clone();
        self.tag_changes()?.apply(&mut function.tags, &RULES)?;
        check_names(&function.tags)?;
        if function.tags != found.value.tags {
            function.latest.renewed_id = Some(revisions::new());
            // Nobody who runs a function looks at them: there is nothing to wait for.
            let edit = Edit::new().update(&keys::function(&function.name), &found, &function);
            self.control.catalog.commit(edit).await?;
        }
        Ok(Answer::empty(204))
    }
}
