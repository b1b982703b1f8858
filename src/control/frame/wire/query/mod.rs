//! AWS's query protocol, which IAM, STS and CloudFormation speak: parameters in a form, answers in XML
//! (docs/internals/aws/identities.md#the-query-protocol).

mod answer;

use std::collections::BTreeMap;

use super::{Call, Error, Page};
use turnpike_mapping::query::{self, Query};

pub use answer::{Output, Protocol, accepts_json};

/// Maximum number of members of a list in a form.
const MAX_MEMBERS: usize = 1000;
/// Maximum number of items of a page, and their number if the caller says none.
const MAX_ITEMS: usize = 1000;
const DEFAULT_ITEMS: usize = 100;

/// The parameters of a call, from its query string and its body.
#[derive(Clone, Debug, Default)]
pub struct Form(BTreeMap<String, String>);

impl Form {
    /// Reads a call's parameters. Those of the body count where both have one.
    pub fn read(call: &Call) -> Self {
        let body = std::str::from_utf8(&call.body).unwrap_or_default();
        let (first, second) = (Query::parse(&call.query), Query::parse(body));
        let pairs = first.iter().chain(second.iter());
        Self(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// One parameter as [`read`](Self::read) would have it, without decoding the others.
    pub fn single(call: &Call, name: &str) -> Option<String> {
        let body = std::str::from_utf8(&call.body).unwrap_or_default();
        query::last(body, name).or_else(|| query::last(&call.query, name)).map(Into::into)
    }

    /// The same without the parameters that an operation's table doesn't name: what an operation
    /// ignores must not decide about the permission for it.
    pub(crate) fn only(&self, parameters: &str) -> Self {
        let is_known = |name: &str| {
            let name = name.split('.').next().unwrap_or_default();
            parameters.split_whitespace().any(|known| known == name)
        };
        let known = self.0.iter().filter(|(name, _)| is_known(name));
        Self(known.map(|(name, value)| (name.clone(), value.clone())).collect())
    }

    /// Sets a parameter.
    pub fn set(&mut self, name: String, value: &str) {
        self.0.insert(name, value.to_owned());
    }

    /// The names and values of all parameters.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Returns `true` if the parameter or any of its members is present, even with an empty value.
    pub fn has(&self, name: &str) -> bool {
        let prefix = format!("{name}.");
        let member = self.0.range(prefix.clone()..).next();
        self.0.contains_key(name) || member.is_some_and(|(key, _)| key.starts_with(&prefix))
    }

    /// A parameter's value, if it was given.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// A parameter's value; nothing if it was not given.
    pub fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    /// Whether a flag is set.
    pub fn is_set(&self, name: &str) -> bool {
        self.text(name).eq_ignore_ascii_case("true")
    }

    /// A number, if it was given. The frame rejects a member with a range that is not a number.
    pub fn number(&self, name: &str) -> Option<i64> {
        self.get(name)?.parse().ok()
    }

    /// A list of texts, which are written as `Name.member.1`, or `Name.1`.
    pub fn list(&self, name: &str) -> Vec<String> {
        self.structures(name).into_iter().map(|item| item.text("").to_owned()).collect()
    }

    /// A list of structures, whose members are written as `Name.member.1.Member`.
    pub fn structures(&self, name: &str) -> Vec<Self> {
        let mut items: BTreeMap<usize, Self> = BTreeMap::new();
        for (key, value) in &self.0 {
            let rest = key.strip_prefix(name).and_then(|rest| rest.strip_prefix('.'));
            let Some(rest) = rest else { continue };
            let rest = rest.strip_prefix("member.").unwrap_or(rest);
            let (number, member) = rest.split_once('.').unwrap_or((rest, ""));
            let Ok(number) = number.parse() else { continue };
            if items.len() < MAX_MEMBERS || items.contains_key(&number) {
                items.entry(number).or_default().0.insert(member.to_owned(), value.clone());
            }
        }
        items.into_values().collect()
    }

    /// Which part of a list is asked for.
    pub fn page(&self) -> Result<Page, Error> {
        let limit = self.number("MaxItems").and_then(|number| usize::try_from(number).ok());
        let limit = limit.unwrap_or(DEFAULT_ITEMS).min(MAX_ITEMS);
        Page::behind(self.get("Marker"), limit)
            .ok_or_else(|| Error::validation("Invalid Marker.".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(query: &str, body: &str) -> Form {
        Form::read(&Call {
            source_ip: None,
            method: "POST".to_owned(),
            path: "/".to_owned(),
            query: query.to_owned(),
            headers: Vec::new(),
            body: body.to_owned().into(),
            secure: false,
        })
    }

    #[test]
    fn lists_and_structures_are_read_in_the_order_of_their_numbers() {
        let form = form(
            "Action=GetUser&UserName=a",
            "UserName=b+c&Keys.member.10=x&Keys.member.2=y&Keys.1=z&Keysx.member.1=no&Empty=\
             &Tags.member.1.Key=k&Tags.member.1.Value=v%3D&Tags.member.2.Key=l&Tags.member.x=no",
        );
        assert_eq!((form.text("Action"), form.text("UserName")), ("GetUser", "b c"));
        assert_eq!(form.list("Keys"), ["z", "y", "x"]);
        assert_eq!((form.get("Empty"), form.get("Other")), (Some(""), None));
        let tags = form.structures("Tags");
        let tags: Vec<_> = tags.iter().map(|tag| (tag.text("Key"), tag.get("Value"))).collect();
        assert_eq!(tags, [("k", Some("v=")), ("l", None)]);
        assert!(form.list("Empty").is_empty());
    }
}
