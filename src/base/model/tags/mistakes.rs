//! Finds the tags that were probably meant as settings, but have no effect.

use super::{PREFIX, TAGS, Tag, TagHolder, TagValues};
use crate::cost::COST_TAG;
use crate::http::RouteKey;
use crate::rest::Strings;
use crate::spelling::likely;
use crate::transparent::{DEPENDENT_TAGS, TRANSPARENT_TAG, is_transparent};

/// A tag without effect.
pub struct TagMistake {
    /// The tag's key.
    pub key: String,
    /// Why the tag has no effect, as a clause that starts with the tag's key.
    pub problem: String,
    /// What to do.
    pub remedy: String,
    /// The setting, if the mistake is only that the tag is on another kind of resource.
    pub misplaced: Option<&'static Tag>,
}

/// Lists the mistakes among the tags of a resource.
pub fn mistakes(holder: TagHolder, tags: &Strings) -> Vec<TagMistake> {
    let mut found = Vec::new();
    for (key, value) in tags {
        let mut misplaced = None;
        let (cause, remedy) = match Tag::named(key) {
            Some(tag) if tag.values == TagValues::Mark => continue,
            Some(tag) if !tag.holders.contains(&holder) => {
                misplaced = Some(tag);
                (format!("it is a setting of {}", tag.holders_in_words()), "set it there".into())
            }
            Some(tag) => match of_setting(tag, key, tags) {
                Some(mistake) => mistake,
                None => continue,
            },
            None => match meant(key, value) {
                Some(tag) => ("it is unknown".into(), format!("did you mean {}?", tag.name)),
                None if key.starts_with(PREFIX) => {
                    ("it is unknown".into(), "see docs/tags.md for the names".into())
                }
                None => continue,
            },
        };
        let problem = format!("the tag {key} has no effect, because {cause}");
        found.push(TagMistake { key: key.clone(), problem, remedy, misplaced });
    }
    found
}

/// The cause and the remedy, if a tag with a known name and place has no effect.
fn of_setting(tag: &Tag, key: &str, tags: &Strings) -> Option<(String, String)> {
    let value = &tags[key];
    if !tag.accepts(value) {
        return Some(("its value is invalid".into(), format!("expected {}", tag.expected)));
    }
    if DEPENDENT_TAGS.contains(&key) && !is_transparent(tags) {
        return Some(("the API is not transparent".into(), format!("set {TRANSPARENT_TAG}=on")));
    }
    // A comma is valid in the name of a claim.
    (tag.values == TagValues::Claims && value.contains([',', '+']) && !value.contains("://"))
        .then(|| ("tokens hardly have such a claim".into(), "separate claims by spaces".into()))
}

/// The setting that an unknown key resembles.
fn meant(key: &str, value: &str) -> Option<&'static Tag> {
    if key.match_indices(':').any(|(at, _)| resembles_cost(key.split_at(at + 1))) {
        return TAGS.iter().find(|tag| tag.values == TagValues::Cost);
    }
    let settings =
        || TAGS.iter().filter(|tag| !matches!(tag.values, TagValues::Mark | TagValues::Cost));
    let bare = |tag: &'static Tag| &tag.name[PREFIX.len()..];
    let short = |tag: &'static Tag| tag.name.rsplit(':').next().unwrap_or_default();
    let (start, rest) = key.split_once([':', '-', '_', '.', '/']).unwrap_or((key, ""));
    let is_prefixed = start == "turnpike" || likely(start, ["turnpike"]).is_some();
    let written = if is_prefixed { rest } else { key };
    let names = || settings().map(bare).chain(settings().map(short));
    let name = names().find(|name| *name == written).or_else(|| likely(written, names()));
    let tag = match name {
        Some(name) => settings().find(|tag| [bare(tag), short(tag)].contains(&name))?,
        None => return likely(key, settings().map(|tag| tag.name)).and_then(Tag::named),
    };
    // Without the prefix, a word such as `path` or `tracking` is suspect only with a fitting value.
    let has_fitting_value = match tag.values {
        TagValues::Text | TagValues::Time => false,
        TagValues::OneOf(words) => {
            words.contains(&value) || likely(value, words.to_vec()).is_some()
        }
        _ => tag.accepts(value),
    };
    (is_prefixed || short(tag).contains('-') || has_fitting_value).then_some(tag)
}

/// Whether the two parts of a key resemble the start of a cost's tag, and a route.
fn resembles_cost((start, route): (&str, &str)) -> bool {
    let is_alike = PREFIX.to_owned() + start == COST_TAG || likely(start, [COST_TAG]).is_some();
    is_alike && RouteKey::parse(route).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(holder: TagHolder, key: &str, value: &str) -> String {
        let tags = Strings::from([(key.to_owned(), value.to_owned())]);
        let found = mistakes(holder, &tags);
        found.iter().map(|it| format!("{}; {}", it.problem, it.remedy)).collect()
    }

    #[test]
    fn a_name_that_lacks_any_one_letter_gets_the_right_suggestion() {
        for key in ["urnpike:cost:GET /a:b", "turnpike:costs:$default", "cost:POST /a"] {
            assert!(advice(TagHolder::HttpApi, key, "1").ends_with("cost:ROUTE?"), "{key}");
        }
        for tag in TAGS.iter().filter(|it| !matches!(it.values, TagValues::Mark | TagValues::Cost))
        {
            let value = match tag.values {
                TagValues::OneOf(words) => words[0].to_owned(),
                TagValues::Integer(min, _) => min.to_string(),
                _ => "*".to_owned(),
            };
            let name = tag.name;
            for at in 0..name.len() {
                let key = format!("{}{}", &name[..at], &name[at + 1..]);
                let found = advice(tag.holders[0], &key, &value);
                assert!(found.ends_with(&format!("mean {}?", tag.name)), "{key}: {found}");
            }
        }
    }

    #[test]
    fn settings_without_effect_are_explained() {
        use TagHolder::{HttpStage, Pool, Portal, RestApi, UsagePlan};
        for (holder, key, value, expected) in [
            (UsagePlan, "turnpike:availability", "prefer_serving", "expected prefer-serving"),
            (HttpStage, "turnpike:tracing", "on", "expected active"),
            (HttpStage, "turnpike:usage-identifier", "sub,iss", "separate claims by spaces"),
            (HttpStage, "CanaryRollout", "", "turnpike:canary-rollout?"),
            (HttpStage, "turnpike:owner", "me", "docs/tags.md"),
            (RestApi, "turnpike:canary-rollout", "", "a setting of REST stages"),
            (RestApi, "paths", "literal", "turnpike:paths?"),
            (Portal, "tls", "proxy", "turnpike:tls?"),
            (Pool, "pool:retries", "2", "turnpike:pool:retries?"),
            (Pool, "turnpike:retries", "2", "turnpike:pool:retries?"),
        ] {
            let found = advice(holder, key, value);
            assert!(found.contains(expected), "{key}={value}: {found}");
        }
    }

    #[test]
    fn other_tools_tags_are_left_alone() {
        for (key, value) in [
            ("path", "/orders"),
            ("tracking", "JIRA-7"),
            ("availability", "high"),
            ("Address", "Main Street"),
            ("tls", "1.3"),
            ("Environment", "production"),
            ("aws:cloudformation:stack-name", "shop"),
            ("turnpike", "yes"),
        ] {
            assert_eq!(advice(TagHolder::RestApi, key, value), "", "{key}");
        }
    }
}
