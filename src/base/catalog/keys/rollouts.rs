//! Keys of rollouts.

use super::{Key, Prefix, part};
use turnpike_model::id::{ApiId, StageName};

/// The rollouts of a stage of either version. Their type is in the crate `turnpike-rollouts`, which
/// builds on this one.
pub fn rollouts<T>(api: &ApiId, stage: &StageName) -> Key<T> {
    Key::new(format!("rollouts/{}/{}", part(api), part(stage)))
}

/// The prefix of the rollouts of all stages.
pub fn all_rollouts() -> Prefix<()> {
    Prefix::new("rollouts/".to_owned())
}

/// Parses the key of a stage's rollouts; `None` for every other key.
pub fn parse_rollouts(key: &str) -> Option<(ApiId, StageName)> {
    let (api, stage) = key.strip_prefix("rollouts/")?.split_once('/')?;
    Some((ApiId::new(api), StageName::new(stage)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::{rest_api, stage};

    #[test]
    fn the_rollouts_of_a_stage_are_found_by_their_key_and_restored_after_it() {
        let (api, name) = (ApiId::new("abc"), StageName::new("v1"));
        let key: Key<()> = rollouts(&api, &name);
        assert_eq!(parse_rollouts(key.as_str()), Some((api.clone(), name.clone())));
        assert_eq!(parse_rollouts(rest_api(&api).as_str()), None);
        assert!(stage(&api, &name).as_str() < key.as_str());
    }
}
