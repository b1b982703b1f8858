//! The claims of a token as API Gateway passes them on: those of a user pool's as texts, those that a
//! `JWT` authorizer has verified as JSON.
//!
//! Sources: an event that a user published
//! (docs/internals/aws/authorization.md#cognito-user-pools), and
//! docs/internals/aws/authorization.md#jwt-authorizers.

use std::borrow::Cow;
use std::fmt::Write;

use serde::{Serialize, Serializer};
use serde_json::{Map, Value};
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use super::Denied;

/// Claims that are times, and look like `Tue Jun 02 16:35:27 UTC 2020`. `auth_time` stays a number.
const TIMES: [&str; 3] = ["exp", "iat", "nbf"];
const TIME: &[BorrowedFormatItem<'_>] = format_description!(
    "[weekday repr:short] [month repr:short] [day] [hour]:[minute]:[second] UTC [year]"
);
/// The claim that says what a token is for.
const USE: &str = "token_use";

/// Claims by name, in the token's order. Empty if the caller has no token.
#[derive(Debug, Default, PartialEq)]
pub struct Claims {
    values: Pairs,
    /// The scopes that the token has, unless it is a user pool's.
    granted: Option<Vec<String>>,
    /// Whether the values are JSON.
    is_json: bool,
    /// The claims that are neither strings nor integers, which their text does not always show.
    other_types: Vec<String>,
}

/// Names and values in one text, because a node keeps those of many tokens.
#[derive(Debug, Default, PartialEq)]
struct Pairs {
    text: Box<str>,
    /// Where each name and its value end.
    ends: Box<[[u32; 2]]>,
}

impl Pairs {
    fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.ends.iter().scan(0, |start, ends| {
            let [name, value] = ends.map(|end| end as usize);
            Some((&self.text[std::mem::replace(start, value)..name], &self.text[name..value]))
        })
    }
}

impl<N: AsRef<str>, V: AsRef<str>> FromIterator<(N, V)> for Pairs {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        let mut text = String::new();
        let mut push = |part: &str| {
            text.push_str(part);
            text.len() as u32
        };
        let ends =
            pairs.into_iter().map(|(name, value)| [name.as_ref(), value.as_ref()].map(&mut push));
        Self { ends: ends.collect(), text: text.into() }
    }
}

impl Claims {
    /// Writes the claims of a user pool's token, as texts.
    pub fn new(claims: &Map<String, Value>) -> Self {
        Self {
            values: claims.iter().filter_map(|(name, it)| Some((name, text(name, it)?))).collect(),
            granted: None,
            is_json: false,
            other_types: other_types(claims),
        }
    }

    /// Writes claims as JSON. Scopes are in `scope`, separated by spaces, or in `scp`.
    pub fn as_json(claims: &Map<String, Value>) -> Self {
        let scopes = ["scope", "scp"].iter().filter_map(|name| claims.get(*name));
        let scopes = scopes.flat_map(|value| match value {
            Value::String(text) => text.split_whitespace().map(str::to_owned).collect(),
            Value::Array(several) => {
                several.iter().filter_map(Value::as_str).map(str::to_owned).collect()
            }
            _ => Vec::new(),
        });
        Self {
            values: claims.iter().map(|(name, it)| (name, in_ascii(&it.to_string()))).collect(),
            granted: Some(scopes.collect()),
            is_json: true,
            other_types: other_types(claims),
        }
    }

    /// Writes claims as the texts that HTTP APIs pass on, sorted by name.
    pub fn of_http_api(claims: &Map<String, Value>) -> Self {
        let present = claims.iter().filter(|(_, value)| !value.is_null());
        let mut values: Vec<_> = present.map(|(name, value)| (name, as_in_go(value))).collect();
        values.sort();
        Self { values: values.into_iter().collect(), is_json: false, ..Self::as_json(claims) }
    }

    /// The scopes of a token that a `JWT` authorizer has verified.
    pub fn scopes(&self) -> Option<&[String]> {
        self.granted.as_deref()
    }

    /// Adds what a token is for, if it does not say so itself: only tokens of Cognito do.
    pub(super) fn with_use(mut self, used_for: &str) -> Self {
        if self.get(USE).is_none() {
            self.values = self.iter().chain([(USE, used_for)]).collect();
        }
        self
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.values.ends.is_empty()
    }

    /// Approximate memory, in bytes.
    pub(super) fn size(&self) -> usize {
        let size = |names: &Vec<String>| {
            let allocated = names.iter().map(|name| name.capacity().next_multiple_of(16));
            names.capacity() * size_of::<String>() + allocated.sum::<usize>()
        };
        let names = self.granted.as_ref().map_or(0, size) + size(&self.other_types);
        self.values.text.len() + size_of_val(&*self.values.ends) + names
    }

    /// A claim.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter().find(|(known, _)| *known == name).map(|(_, value)| value)
    }

    /// A claim that can identify a caller: a string, or the digits of an integer. Other numbers are
    /// rounded when they are parsed, so different callers could share one.
    pub(crate) fn identifier(&self, name: &str) -> Option<Cow<'_, str>> {
        let value = self.get(name).filter(|_| self.other_types.iter().all(|it| it != name))?;
        match self.is_json && value.starts_with('"') {
            true => serde_json::from_str(value).ok().map(Cow::Owned),
            false => Some(Cow::Borrowed(value)),
        }
    }

    /// Whom the token is about, as text. Empty if it does not say so.
    pub fn subject(&self) -> String {
        let subject = self.get("sub").unwrap_or_default();
        match serde_json::from_str(subject).ok().filter(|_| self.is_json) {
            Some(Value::String(text)) => text,
            _ => subject.to_owned(),
        }
    }

    /// Names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter()
    }

    /// Checks that the token is for a method with these scopes: it must have one of them. Of a user
    /// pool a method with scopes wants an access token, and one without an identity token.
    pub fn suit(&self, scopes: &[String]) -> Result<(), Denied> {
        if let Some(granted) = &self.granted {
            let is_granted =
                scopes.is_empty() || scopes.iter().any(|scope| granted.contains(scope));
            return is_granted
                .then_some(())
                .ok_or(Denied::Forbidden("The incoming token has none of the method's scopes"));
        }
        let is_for = |used_for| self.get(USE) == Some(used_for);
        if scopes.is_empty() {
            return is_for("id")
                .then_some(())
                .ok_or(Denied::Unfit("The incoming token is not an identity token"));
        }
        if !is_for("access") {
            return Err(Denied::Unfit("The incoming token is not an access token"));
        }
        let mut granted = self.get("scope").unwrap_or_default().split_whitespace();
        granted
            .any(|scope| scopes.iter().any(|wanted| wanted == scope))
            .then_some(())
            .ok_or(Denied::Unfit("The incoming token has none of the method's scopes"))
    }
}

impl Serialize for Claims {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !self.is_json {
            return serializer.collect_map(self.iter());
        }
        let value = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
        serializer.collect_map(self.iter().map(|(name, text)| (name, value(text))))
    }
}

/// The names of the claims that are neither strings nor integers.
fn other_types(claims: &Map<String, Value>) -> Vec<String> {
    let is_other = |value: &Value| !(value.is_string() || value.is_i64() || value.is_u64());
    claims.iter().filter(|(_, value)| is_other(value)).map(|(name, _)| name.clone()).collect()
}

/// A value as Go prints it: `[a b]`, `map[a:b]`. The parser of tokens has limited its depth.
fn as_in_go(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => {
            format!("[{}]", values.iter().map(as_in_go).collect::<Vec<_>>().join(" "))
        }
        Value::Object(members) => {
            let mut members: Vec<_> =
                members.iter().map(|(name, value)| format!("{name}:{}", as_in_go(value))).collect();
            members.sort();
            format!("map[{}]", members.join(" "))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// JSON in which other characters than those of ASCII are escaped.
fn in_ascii(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for character in json.chars() {
        if character.is_ascii() {
            text.push(character);
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            let _ = write!(text, "\\u{unit:04X}");
        }
    }
    text
}

/// The text of a claim. None for null.
fn text(name: &str, value: &Value) -> Option<String> {
    let time = || {
        let time = value.as_f64().filter(|_| TIMES.contains(&name))?;
        OffsetDateTime::from_unix_timestamp(time as i64).ok()?.format(TIME).ok()
    };
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        Value::Array(values) => {
            let texts = values.iter().filter_map(|value| text("", value));
            Some(texts.collect::<Vec<_>>().join(","))
        }
        Value::Number(_) => time().or_else(|| Some(value.to_string())),
        Value::Bool(_) | Value::Object(_) => Some(value.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn claims(text: &str) -> Claims {
        Claims::new(serde_json::from_str::<Value>(text).expect("JSON").as_object().expect("claims"))
    }

    #[test]
    fn claims_are_texts() {
        for (claim, expected) in [
            (r#""sub": "cdad23f0""#, Some("cdad23f0")),
            (r#""email_verified": true"#, Some("true")),
            (r#""auth_time": 1469814773"#, Some("1469814773")),
            (r#""exp": 1469818373"#, Some("Fri Jul 29 18:52:53 UTC 2016")),
            (r#""iat": 1591115727"#, Some("Tue Jun 02 16:35:27 UTC 2020")),
            (r#""exp": 1e300"#, Some("1e+300")),
            (r#""cognito:groups": ["a", "b"]"#, Some("a,b")),
            (r#""identities": [{"userId": 1}]"#, Some(r#"{"userId":1}"#)),
            (r#""nothing": null"#, None),
        ] {
            let claims = claims(&format!("{{{claim}}}"));
            assert_eq!(claims.iter().next().map(|(_, value)| value), expected, "{claim}");
        }
    }

    #[test]
    fn claims_of_jwt_authorizers_are_json() {
        let token = json!({
            "name": "Doe, \"Jané\"", "iat": 1516239022, "version": "42",
            "roles": ["user", "editor"], "address": {"city": "Seattle"}, "scp": ["a", "b"],
        });
        let claims = Claims::as_json(token.as_object().expect("claims"));
        for (name, expected) in [
            ("name", "\"Doe, \\\"Jan\\u00E9\\\"\""),
            ("iat", "1516239022"),
            ("version", "\"42\""),
            ("roles", "[\"user\",\"editor\"]"),
            ("address", "{\"city\":\"Seattle\"}"),
        ] {
            assert_eq!(claims.get(name), Some(expected));
        }
        assert_eq!(serde_json::to_value(&claims).expect("JSON"), token);
        for (scopes, expected) in [(&[][..], true), (&["b", "c"], true), (&["c"], false)] {
            let scopes: Vec<String> = scopes.iter().map(|scope| (*scope).to_owned()).collect();
            assert_eq!(claims.suit(&scopes).is_ok(), expected, "{scopes:?}");
        }
    }

    #[test]
    fn methods_want_the_token_that_is_for_them() {
        let identity = claims(r#"{"token_use": "id", "scope": "pets/read"}"#);
        let access = claims(r#"{"token_use": "access", "scope": "openid pets/read"}"#);
        let bare = claims(r#"{"token_use": "access"}"#);
        for (claims, scopes, expected) in [
            (&identity, &[][..], true),
            (&identity, &["pets/read"], false),
            (&access, &[], false),
            (&access, &["pets/write", "pets/read"], true),
            (&access, &["pets/write"], false),
            (&access, &["pets"], false),
            (&access, &["openid pets/read"], false),
            (&bare, &["pets/read"], false),
            (&bare, &[""], false),
            (&Claims::default(), &[], false),
        ] {
            let scopes: Vec<String> = scopes.iter().map(|scope| (*scope).to_owned()).collect();
            assert_eq!(claims.suit(&scopes).is_ok(), expected, "{claims:?} {scopes:?}");
        }
    }
}
