//! Reads the tags of a resource.

use std::collections::BTreeMap;

/// A resource that can have Turnpike's own tags.
pub trait Tagged {
    /// All tags.
    fn tags(&self) -> &BTreeMap<String, String>;

    /// The value of a tag.
    fn tag(&self, name: &str) -> Option<&str> {
        self.tags().get(name).map(String::as_str)
    }
}

impl Tagged for BTreeMap<String, String> {
    fn tags(&self) -> &Self {
        self
    }
}

/// Implements [`Tagged`] for a type with the field `tags`.
macro_rules! tagged {
    ($resource:ty) => {
        impl $crate::tagged::Tagged for $resource {
            fn tags(&self) -> &Strings {
                &self.tags
            }
        }
    };
}
pub(crate) use tagged;
