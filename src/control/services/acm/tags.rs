//! Tags of certificates: AddTagsToCertificate, RemoveTagsFromCertificate, ListTagsForCertificate.

use super::{Target, errors, json};
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::tag_limits::{MAX_TAGS, fault};
use turnpike_control::wire::{Answer, Error, Input, Members, tag_list};
use turnpike_model::rest::Strings;

/// The `Tags` of a call; a tag without a value has an empty one.
pub(super) fn read(body: &Input) -> Result<Strings, Error> {
    let tags = pairs(body)?;
    let tags = tags.into_iter().map(|(key, value)| (key, value.unwrap_or_default()));
    let tags = tags.collect();
    check(&tags)?;
    Ok(tags)
}

/// The `Tags` of a call as they were sent.
pub(super) fn pairs(body: &Input) -> Result<Vec<(String, Option<String>)>, Error> {
    let read = |tag: &Input| {
        let key = tag.text("Key")?.ok_or_else(|| errors::missing("tags.1.member.key"))?;
        Ok((key, tag.text("Value")?))
    };
    body.objects("Tags")?.iter().map(read).collect()
}

fn check(tags: &Strings) -> Result<(), Error> {
    if tags.len() > MAX_TAGS {
        return Err(errors::too_many_tags(MAX_TAGS));
    }
    fault(tags).map_or(Ok(()), |fault| Err(errors::invalid_tag(fault)))
}

impl Target<'_> {
    /// Keys that are there get the new value.
    pub(super) async fn add_tags(&self) -> Result<Answer, Error> {
        let given = read(self.body)?;
        self.retag(|tags| tags.extend(given.clone())).await
    }

    /// A tag with a value is removed only if it has that value.
    pub(super) async fn remove_tags(&self) -> Result<Answer, Error> {
        let gone = pairs(self.body)?;
        let is_gone = |key: &String, value: &String| {
            gone.iter()
                .any(|(name, only)| name == key && only.as_ref().is_none_or(|only| only == value))
        };
        self.retag(|tags| tags.retain(|key, value| !is_gone(key, value))).await
    }

    /// The list is there when it is empty, too.
    pub(super) fn list_tags(&self) -> Result<Answer, Error> {
        Ok(json(Members::new().set("Tags", tag_list(&self.named()?.value.tags))))
    }

    async fn retag(&self, change: impl Fn(&mut Strings)) -> Result<Answer, Error> {
        let found = self.named()?;
        let mut certificate = found.value.clone();
        check(&system_tags::change(&mut certificate.tags, change).map_err(errors::invalid_tag)?)?;
        if certificate != found.value {
            let key = keys::certificate(&certificate.id);
            self.control.catalog.commit(Edit::new().update(&key, &found, &certificate)).await?;
        }
        Ok(json(Members::new()))
    }
}
