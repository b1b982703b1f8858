//! A pool's settings for retries and ejection. AWS has no such attributes, and Terraform cannot send
//! unknown ones, so they are tags of the target group.

use crate::rest::Strings;
use crate::spelling::likely;
use crate::tags::Tag;

/// The start of the keys of these tags.
pub const POOL_TAG_PREFIX: &str = "turnpike:pool:";

/// The settings that a target group has. The others keep their defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PoolSettings {
    /// Maximum number of times that an idempotent request is sent again.
    pub retries: Option<u32>,
    /// The silence of a target after which a safe request is also sent to another one; 0 for never.
    pub hedge_seconds: Option<u32>,
    /// The number of consecutive failures that eject a target.
    pub eject_failures: Option<u32>,
    /// The duration of a first ejection.
    pub eject_seconds: Option<u32>,
    /// The share of the targets that can be ejected at a time.
    pub max_ejected_percent: Option<u32>,
}

impl PoolSettings {
    /// Reads the tags of a target group.
    pub fn of_tags(tags: &Strings) -> Result<Self, String> {
        let mut settings = Self::default();
        for (key, value) in tags {
            let Some(name) = key.strip_prefix(POOL_TAG_PREFIX) else { continue };
            let names = settings.rows().map(|(name, _)| name);
            let row = settings.rows().into_iter().find(|(known, _)| *known == name);
            let Some(((_, setting), tag)) = row.zip(Tag::named(key)) else {
                let hint = likely(name, names).map(|it| format!(" Did you mean {it}?"));
                let (names, hint) = (names.join(", "), hint.unwrap_or_default());
                return Err(format!(
                    "Unknown pool setting '{key}': expected one of {names}.{hint}"
                ));
            };
            if !tag.accepts(value) {
                return Err(format!(
                    "Invalid value '{value}' for {key}: expected {}.",
                    tag.expected
                ));
            }
            *setting = value.parse().ok();
        }
        if settings.retries == Some(0) && settings.hedge_seconds.is_some_and(|it| it > 0) {
            return Err(
                "A pool with hedge-seconds needs at least one retry. Raise retries, or set \
                        hedge-seconds to 0."
                    .to_owned(),
            );
        }
        Ok(settings)
    }

    /// The tags for the settings that have a value.
    pub fn tags(mut self) -> Strings {
        let given = self.rows().into_iter().filter_map(|(name, value)| Some((name, (*value)?)));
        given.map(|(name, value)| (format!("{POOL_TAG_PREFIX}{name}"), value.to_string())).collect()
    }

    fn rows(&mut self) -> [(&'static str, &mut Option<u32>); 5] {
        [
            ("retries", &mut self.retries),
            ("hedge-seconds", &mut self.hedge_seconds),
            ("eject-failures", &mut self.eject_failures),
            ("eject-seconds", &mut self.eject_seconds),
            ("max-ejected-percent", &mut self.max_ejected_percent),
        ]
    }
}
