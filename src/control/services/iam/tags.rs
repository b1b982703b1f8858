//! Tags of users, roles and managed policies.

use super::entities::Tagged;
use super::{Target, errors};
use turnpike_control::tag_limits::{MAX_KEY, MAX_TAGS, MAX_VALUE};
use turnpike_control::wire::query::{Form, Output};
use turnpike_control::wire::{Error, Members};
use turnpike_model::rest::Strings;

/// Reads the tags of a call.
pub(crate) fn read(form: &Form) -> Result<Strings, Error> {
    let mut tags = Strings::new();
    for tag in form.structures("Tags").iter().filter(|tag| tag.get("Key").is_some()) {
        let (key, value) = (tag.text("Key"), tag.text("Value"));
        if key.is_empty() || key.chars().count() > MAX_KEY || value.chars().count() > MAX_VALUE {
            return Err(Error::validation(format!(
                "Invalid tag '{key}': keys must have 1 to {MAX_KEY} characters, and values at most \
                 {MAX_VALUE}."
            )));
        }
        if key.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("aws:")) {
            return Err(errors::invalid("Tags with the reserved prefix 'aws:' can't be changed."));
        }
        if tags.keys().any(|known| known.eq_ignore_ascii_case(key)) {
            return Err(errors::invalid(
                "Duplicate tag keys found. Please note that Tag keys are case insensitive.",
            ));
        }
        tags.insert(key.to_owned(), value.to_owned());
    }
    Ok(tags)
}

impl Target<'_> {
    /// A key that is there, in whichever case, is replaced.
    pub(super) async fn tag<E: Tagged>(&self) -> Output {
        let new = read(self.form)?;
        self.retag::<E>(|tags| {
            tags.retain(|key, _| !new.keys().any(|added| added.eq_ignore_ascii_case(key)));
            tags.extend(new.clone());
        })
        .await
    }

    /// Keys that are not there are no error.
    pub(super) async fn untag<E: Tagged>(&self) -> Output {
        let gone = self.form.list("TagKeys");
        self.retag::<E>(|tags| {
            tags.retain(|key, _| !gone.iter().any(|gone| gone.eq_ignore_ascii_case(key)));
        })
        .await
    }

    async fn retag<E: Tagged>(&self, change: impl Fn(&mut Strings)) -> Output {
        self.change_entity(|entity: &mut E| {
            change(entity.tags_mut());
            if entity.tags().len() > MAX_TAGS {
                return Err(errors::quota("TagsPerResource", MAX_TAGS));
            }
            Ok(())
        })
        .await
    }

    pub(super) fn list_tags<E: Tagged>(&self) -> Output {
        let entity = self.read(|documents| E::named(self, documents))?.value;
        let tags = entity.tags().iter().map(|(key, value)| {
            (key.clone(), Members::new().set("Key", key.as_str()).set("Value", value.as_str()))
        });
        self.paged("Tags", tags.collect())
    }
}
