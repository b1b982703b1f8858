//! Tags of parameters.

use serde_json::{Value, json};

use super::Target;
use super::records::Parameter;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::system_tags;
use turnpike_control::tag_limits;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::rest::Strings;

impl Target<'_> {
    pub(super) fn list_tags(&self) -> Result<Value, Error> {
        Ok(json!({"TagList": tag_list(&self.tagged()?.value.tags)}))
    }

    pub(super) async fn change_tags(&self) -> Result<Value, Error> {
        let found = self.tagged()?;
        let parameter = self.retagged(found.value.clone())?;
        self.control
            .catalog
            .commit(Edit::new().update(&keys::parameter(&parameter.name), &found, &parameter))
            .await?;
        Ok(json!({}))
    }

    /// The tags that the call adds, and the keys of those that it removes.
    pub(super) fn tag_changes(&self) -> Result<(Strings, Vec<String>), Error> {
        Ok(match self.operation {
            "PutParameter" | "AddTagsToResource" => (self.input.tags("Tags")?, Vec::new()),
            "RemoveTagsFromResource" => (Strings::new(), self.input.list("TagKeys")?),
            _ => Default::default(),
        })
    }

    /// A parameter after those changes.
    pub(super) fn retagged(&self, mut parameter: Parameter) -> Result<Parameter, Error> {
        let (added, removed) = self.tag_changes()?;
        let own = system_tags::change(&mut parameter.tags, |tags| {
            tags.retain(|key, _| !removed.contains(key));
            tags.extend(added);
        });
        own.and_then(|own| tag_limits::check(&own)).map_err(Error::validation)?;
        Ok(parameter)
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
