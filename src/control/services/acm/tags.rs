//! Tags of certificates: AddTagsToCertificate, RemoveTagsFromCertificate, ListTagsForCertificate.

use super::{Target, errors, json};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::tags::{TagChange, TagRules};
use turnpike_control::wire::{Answer, Error, Input, Members, tag_list};
use turnpike_model::certificate::ImportedCertificate;
use turnpike_model::rest::Strings;

const RULES: TagRules =
    TagRules { invalid: errors::invalid_tag, too_many: Some(errors::too_many_tags) };

/// The `Tags` of a call; a tag without a value has an empty one.
pub(super) fn read(body: &Input) -> Result<Strings, Error> {
    let tags = unchecked(body)?;
    RULES.check(&tags)?;
    Ok(tags)
}

/// Like [`read`], without validation.
pub(super) fn unchecked(body: &Input) -> Result<Strings, Error> {
    Ok(pairs(body)?.into_iter().map(|(key, value)| (key, value.unwrap_or_default())).collect())
}

/// The `Tags` of a call as they were sent.
fn pairs(body: &Input) -> Result<Vec<(String, Option<String>)>, Error> {
    let read = |tag: &Input| {
        let key = tag.text("Key")?.ok_or_else(|| errors::missing("tags.1.member.key"))?;
        Ok((key, tag.text("Value")?))
    };
    body.objects("Tags")?.iter().map(read).collect()
}

impl Target<'_> {
    /// Keys that are there get the new value.
    pub(super) async fn add_tags(&self) -> Result<Answer, Error> {
        let given = read(self.body)?;
        self.retag(self.named()?, TagChange::adding(given)).await
    }

    /// A tag with a value is removed only if it has that value.
    pub(super) async fn remove_tags(&self) -> Result<Answer, Error> {
        let mut gone = pairs(self.body)?;
        let found = self.named()?;
        gone.retain(|(key, only)| only.is_none() || only.as_ref() == found.value.tags.get(key));
        self.retag(found, TagChange::removing(gone.into_iter().map(|(key, _)| key).collect())).await
    }

    /// The list is there when it is empty, too.
    pub(super) fn list_tags(&self) -> Result<Answer, Error> {
        Ok(json(Members::new().set("Tags", tag_list(&self.named()?.value.tags))))
    }

    async fn retag(
        &self,
        found: Stored<ImportedCertificate>,
        change: TagChange,
    ) -> Result<Answer, Error> {
        let mut certificate = found.value.clone();
        change.apply(&mut certificate.tags, &RULES)?;
        if certificate != found.value {
            let key = keys::certificate(&certificate.id);
            self.control.catalog.commit(Edit::new().update(&key, &found, &certificate)).await?;
        }
        Ok(json(Members::new()))
    }
}
