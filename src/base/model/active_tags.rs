//! Decides which name of a tag acts.
//!
//! Earlier releases stored any tag, and ignored those that they did not know. Such a tag must not
//! start to act because of an upgrade. A resource therefore records which of the newer names were set
//! by a release that knows them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The start of the name of each tag that an operator sets.
pub const PREFIX: &str = "turnpike:";

/// The newer names among a resource's tags that a release which knows them has set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ActiveTags(BTreeSet<String>);

impl ActiveTags {
    /// Whether no name is active.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a name is active.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Activates a name.
    pub fn insert(&mut self, name: &str) {
        self.0.insert(name.to_owned());
    }

    /// Forgets the names that a resource no longer has.
    pub fn retain_present(&mut self, tags: &BTreeMap<String, String>) {
        self.0.retain(|name| tags.contains_key(name));
    }
}

/// A resource that can have tags with newer names.
pub trait Tagged {
    /// The stored tags, and the active names among them.
    fn stored_tags(&self) -> (&BTreeMap<String, String>, &ActiveTags);

    /// The value that acts for a tag with a newer name. `key` is the tag's former name if it has one,
    /// and else the newer name. The newer name overrides the former one.
    fn tag(&self, key: &str) -> Option<&str> {
        let (tags, ActiveTags(active)) = self.stored_tags();
        let bare = key.strip_prefix("turnpike-").unwrap_or(key);
        let newer = active.iter().find(|it| *it == key || it.strip_prefix(PREFIX) == Some(bare));
        let former = || tags.get(key).filter(|_| !key.starts_with(PREFIX));
        newer.and_then(|name| tags.get(name)).or_else(former).map(String::as_str)
    }
}

impl Tagged for (&BTreeMap<String, String>, &ActiveTags) {
    fn stored_tags(&self) -> (&BTreeMap<String, String>, &ActiveTags) {
        *self
    }
}

/// Implements [`Tagged`] for a type with the fields `tags` and `active_tags`.
macro_rules! tagged {
    ($resource:ty) => {
        impl $crate::active_tags::Tagged for $resource {
            fn stored_tags(&self) -> (&Strings, &ActiveTags) {
                (&self.tags, &self.active_tags)
            }
        }
    };
}
pub(crate) use tagged;
