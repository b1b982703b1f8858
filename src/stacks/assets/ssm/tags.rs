//! Tags of parameters.

use serde_json::{Value, json};

use super::Target;
use super::records::Parameter;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::tags::{TagChange, TagRules};
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, tag_list};

impl Target<'_> {
    pub(super) fn list_tags(&self) -> Result<Value, Error> {
        Ok(json!({"TagList": tag_list(&self.tagged()?.value.tags)}))
    }

    pub(super) async fn change_tags(&self) -> Result<Value, Error> {
        let found = self.tagged()?;
        let mut parameter = found.value.clone();
        self.tag_changes()?.apply(&mut parameter.tags, &TagRules::VALIDATION)?;
        self.control
            .catalog
            .commit(Edit::new().update(
                &keys::parameter(&self.stored_name(&parameter.name)),
                &found,
                &parameter,
            ))
            .await?;
        Ok(json!({}))
    }

    /// The tags that the call adds, and the keys of those that it removes.
    pub(super) fn tag_changes(&self) -> Result<TagChange, Error> {
        Ok(match self.operation {
            "PutParameter" | "AddTagsToResource" => TagChange::adding(self.input.tags("Tags")?),
            "RemoveTagsFromResource" => TagChange::removing(self.input.list("TagKeys")?),
            _ => TagChange::default(),
        })
    }

    fn tagged(&self) -> Result<Stored<Parameter>, Error> {
        if self.input.required::<String>("ResourceType")? != "Parameter" {
            return Err(told(
                "InvalidResourceType",
                "ResourceType must be Parameter. Turnpike does not support other types.",
            ));
        }
        let name: String = self.input.required("ResourceId")?;
        self.find(&name)?
            .ok_or_else(|| told("InvalidResourceId", format!("Parameter {name} not found.")))
    }
}
