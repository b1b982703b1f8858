//! Turnpike's own tags: the settings that AWS's operations have no member for.
//!
//! [`TAGS`] is the source of validation, of the manual's reference and of the console's fields. Code
//! reads a tag by its [`Tag::key`], through [`Tagged::tag`] or [`acting`].

mod mistakes;
mod table;

pub use crate::active_tags::{ActiveTags, PREFIX, Tagged};
use crate::cost::{COST_TAG, Cost, cost_tags};
use crate::http::{self, Protocol, ResponseCache};
use crate::rest::{Sticky, Strings, UsageIdentifier, parse_expiry};
use crate::transparent::is_credential_header;
pub use mistakes::{TagMistake, mistakes};
pub use table::{
    APPLY_TAG, AVAILABILITY_TAG, CORS_TAG, PREFER_SERVING, PREFLIGHTS_OPEN, PREFLIGHTS_TAG, TAGS,
};

/// One of Turnpike's tags.
pub struct Tag {
    /// The name that the manual uses.
    pub name: &'static str,
    /// The other names, and what they mean for values that earlier releases stored.
    pub naming: Naming,
    /// The label of the console's field.
    pub label: &'static str,
    /// The resources on which the tag has an effect.
    pub holders: &'static [TagHolder],
    /// The valid values.
    pub values: TagValues,
    /// The valid values in words, as they follow "expected".
    pub expected: &'static str,
    /// Whether an invalid value gets only a warning, because a release has accepted it.
    pub tolerates_invalid: bool,
    /// What the tag does, in sentences.
    pub purpose: &'static str,
    /// The section of the manual that explains the tag.
    pub section: &'static str,
}

/// How a tag's name relates to earlier releases.
#[derive(Clone, Copy, PartialEq)]
pub enum Naming {
    /// The name acts wherever it is stored.
    Established,
    /// The name acts only if it is in [`ActiveTags`].
    New,
    /// As `New`, but this former name acts wherever it is stored.
    Renamed(&'static str),
}

/// The values that a tag accepts.
#[derive(Clone, Copy, PartialEq)]
pub enum TagValues {
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// Any of these words, separated by spaces.
    AnyOf(&'static [&'static str]),
    /// An integer in this inclusive range.
    Integer(u32, u32),
    /// A rollout's plan, which the crate `rollouts` parses.
    Plan,
    /// A [`Sticky`].
    Sticky,
    /// A [`UsageIdentifier`].
    Claims,
    /// A [`ResponseCache`].
    Cache,
    /// Origins of web pages, separated by spaces.
    Origins,
    /// The name of a header that can carry a credential.
    Header,
    /// A [`Cost`]. An API has one such tag for each route, whose key ends the tag's name.
    Cost,
    /// A time in the format of RFC 3339.
    Time,
    /// Any string.
    Text,
    /// Turnpike sets the tag to mark a resource.
    Mark,
}

/// The kinds of resources that have tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TagHolder {
    /// A REST API.
    RestApi,
    /// An HTTP API.
    HttpApi,
    /// A WebSocket API.
    WebSocketApi,
    /// A stage of a REST API.
    RestStage,
    /// A stage of an HTTP API.
    HttpStage,
    /// A stage of a WebSocket API.
    WebSocketStage,
    /// A usage plan.
    UsagePlan,
    /// An API key.
    ApiKey,
    /// A portal.
    Portal,
    /// A product of portals.
    Product,
    /// A target group.
    Pool,
    /// A resource that has none of Turnpike's tags.
    Other,
}

impl TagHolder {
    /// The kind of an API of V2.
    pub fn api(protocol: Protocol) -> Self {
        if protocol == Protocol::Http { Self::HttpApi } else { Self::WebSocketApi }
    }

    /// The kind of a stage of V2.
    pub fn stage(protocol: Protocol) -> Self {
        if protocol == Protocol::Http { Self::HttpStage } else { Self::WebSocketStage }
    }

    /// Whether the resource is a stage of any API.
    pub fn is_stage(self) -> bool {
        matches!(self, Self::RestStage | Self::HttpStage | Self::WebSocketStage)
    }

    fn plural(self) -> &'static str {
        match self {
            Self::RestApi => "REST APIs",
            Self::HttpApi => "HTTP APIs",
            Self::WebSocketApi => "WebSocket APIs",
            Self::RestStage => "REST stages",
            Self::HttpStage => "HTTP stages",
            Self::WebSocketStage => "WebSocket stages",
            Self::UsagePlan => "usage plans",
            Self::ApiKey => "API keys",
            Self::Portal => "portals",
            Self::Product => "portal products",
            Self::Pool => "target groups",
            Self::Other => "other resources",
        }
    }
}

impl Tag {
    /// The tag that has this name or former name.
    pub fn named(name: &str) -> Option<&'static Self> {
        TAGS.iter().find(|tag| tag.has_name(name) || tag.key() == name)
    }

    /// Whether a stored key is this tag under its current name.
    pub fn has_name(&self, key: &str) -> bool {
        self.name == key || self.values == TagValues::Cost && key.starts_with(COST_TAG)
    }

    /// Whether a stored key is a newer name of this tag that no release has activated.
    pub fn is_dormant(&self, key: &str, active: &ActiveTags) -> bool {
        self.has_name(key) && self.naming != Naming::Established && !active.contains(key)
    }

    /// The former name, or else the name.
    pub fn key(&self) -> &'static str {
        match self.naming {
            Naming::Renamed(former) => former,
            Naming::Established | Naming::New => self.name,
        }
    }

    /// The name under which a client changes the tag on a resource with these tags: the name that the
    /// resource already uses, or else `default`.
    pub fn name_among(&self, tags: &serde_json::Value, default: &'static str) -> &'static str {
        [self.name, self.key()].into_iter().find(|it| tags[it].is_string()).unwrap_or(default)
    }

    /// The resources on which the tag has an effect, in words.
    pub fn holders_in_words(&self) -> String {
        self.holders.iter().map(|holder| holder.plural()).collect::<Vec<_>>().join(", ")
    }

    /// Whether a value is valid. Every [`TagValues::Plan`] passes.
    pub fn accepts(&self, value: &str) -> bool {
        let mut words = value.split(' ').filter(|word| !word.is_empty());
        match self.values {
            TagValues::OneOf(known) => known.contains(&value),
            TagValues::AnyOf(known) => words.all(|word| known.contains(&word)),
            TagValues::Integer(min, max) => value.parse().is_ok_and(|it| (min..=max).contains(&it)),
            TagValues::Sticky => Sticky::parse(value).is_some(),
            TagValues::Claims => UsageIdentifier::of_names(value.split(' ')).is_some(),
            TagValues::Cache => ResponseCache::parse(value).is_ok(),
            TagValues::Origins => !value.trim().is_empty() && words.all(http::Cors::is_page_origin),
            TagValues::Header => is_credential_header(value),
            TagValues::Time => parse_expiry(value).is_some(),
            TagValues::Cost => Cost::parse(value).is_ok(),
            TagValues::Plan | TagValues::Text | TagValues::Mark => true,
        }
    }
}

/// The value of a tag under either name, among the tags in a response. A client cannot tell whether
/// the tag is active.
pub fn shown_value<'a>(tags: &'a serde_json::Value, key: &str) -> Option<&'a str> {
    Tag::named(key).and_then(|tag| tags[tag.name].as_str()).or(tags[key].as_str())
}

/// The values of all tags that act on a resource, by their [`Tag::key`].
pub fn acting(resource: &impl Tagged) -> Strings {
    let entry = |tag: &Tag| {
        let value = match tag.naming {
            Naming::Established => resource.stored_tags().0.get(tag.name)?,
            Naming::New | Naming::Renamed(_) => resource.tag(tag.key())?,
        };
        Some((tag.key().to_owned(), value.to_owned()))
    };
    let costs = cost_tags(resource).map(|(name, value)| (name.to_owned(), value.to_owned()));
    TAGS.iter().filter_map(entry).chain(costs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rest::ROLLOUT_TAG;

    #[test]
    fn a_new_name_acts_only_if_it_is_active() {
        let name = "turnpike:canary-rollout";
        for (stored, active, key, expected) in [
            (&[(ROLLOUT_TAG, "old")][..], &[][..], ROLLOUT_TAG, Some("old")),
            (&[(name, "new")], &[], ROLLOUT_TAG, None),
            (&[(name, "new")], &[name], ROLLOUT_TAG, Some("new")),
            (&[(name, "new"), (ROLLOUT_TAG, "old")], &[], ROLLOUT_TAG, Some("old")),
            (&[(name, "new"), (ROLLOUT_TAG, "old")], &[name], ROLLOUT_TAG, Some("new")),
            (&[(ROLLOUT_TAG, "old")], &[name], ROLLOUT_TAG, Some("old")),
            (&[(CORS_TAG, "*")], &[], CORS_TAG, None),
            (&[(CORS_TAG, "*")], &[CORS_TAG], CORS_TAG, Some("*")),
            (&[("turnpike:paths", "literal")], &[], "turnpike:paths", Some("literal")),
        ] {
            let tags: Strings =
                stored.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            let mut names = ActiveTags::default();
            active.iter().for_each(|name| names.insert(name));
            let found = acting(&(&tags, &names));
            assert_eq!(found.get(key).map(String::as_str), expected, "{tags:?} {active:?}");
        }
    }

    #[test]
    fn every_setting_acts_under_the_prefix() {
        for tag in TAGS.iter().filter(|tag| tag.values != TagValues::Mark) {
            let tags = Strings::from([(tag.name.to_owned(), String::new())]);
            let mut active = ActiveTags::default();
            active.insert(tag.name);
            assert!(tag.name.starts_with(PREFIX), "{}", tag.name);
            assert!(acting(&(&tags, &active)).contains_key(tag.key()), "{}", tag.name);
        }
    }
}
