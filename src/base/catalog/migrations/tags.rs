//! The former names of tags.

use turnpike_model::tags::{Naming, TAGS, TagHolder};

/// The tag that selected the behavior of an earlier release.
pub(super) const BEHAVIOR_TAG: &str = "turnpike:behavior-version";

/// The current name of a former one on this kind of resource.
pub(super) fn renamed(holder: TagHolder, key: &str) -> Option<&'static str> {
    let mut own = TAGS.iter().filter(|tag| tag.holders.contains(&holder));
    own.find(|tag| matches!(tag.naming, Naming::Renamed(former) if former == key)).map(|it| it.name)
}
