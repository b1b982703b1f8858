//! Conditions of listener rules, and the view of a request that they test.

use std::borrow::Cow;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::pattern::Pattern;

/// The request that an integration sends to a listener.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The HTTP method.
    pub method: &'a str,
    /// The value of the `Host` header, with or without a port.
    pub host: &'a str,
    /// The path as it is sent, with its leading slash and without the query.
    pub path: &'a str,
    /// The query as it is sent, without the question mark.
    pub query: &'a str,
    /// The caller's address, if there is one.
    pub source: Option<IpAddr>,
    /// Returns `true` if any header with this name, in any case, has a value that matches.
    pub has_header: &'a dyn Fn(&str, &Pattern) -> bool,
}

impl Request<'_> {
    /// The host without its port.
    pub(super) fn host_name(&self) -> &str {
        let split = self.host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
        split.map_or(self.host, |(name, _)| name)
    }
}

/// A condition of a rule. It holds if any of its values matches.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// Patterns for the normalized path, which are case-sensitive.
    PathPattern(Vec<Pattern<false>>),
    /// Patterns for the host name.
    HostHeader(Vec<Pattern>),
    /// Patterns for the values of a header.
    HttpHeader {
        /// The header's name, in any case.
        name: String,
        /// The patterns.
        values: Vec<Pattern>,
    },
    /// Method names, compared exactly.
    HttpRequestMethod(Vec<String>),
    /// Patterns for decoded query parameters.
    QueryString(Vec<QueryPair>),
    /// Networks that contain the caller's address.
    SourceIp(Vec<Cidr>),
}

/// Patterns for one query parameter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueryPair {
    /// The pattern for its name; without one, any name matches.
    pub key: Option<Pattern>,
    /// The pattern for its value.
    pub value: Pattern,
}

/// A CIDR block that keeps its original spelling, which clients compare with their configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Cidr(String, IpNet);

impl TryFrom<String> for Cidr {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let network = text.parse().map_err(|_| "expected a CIDR block such as 10.0.0.0/8")?;
        Ok(Self(text, network))
    }
}

impl From<Cidr> for String {
    fn from(cidr: Cidr) -> Self {
        cidr.0
    }
}

impl Condition {
    /// Returns `true` if the condition holds for the request.
    pub fn matches(&self, request: &Request<'_>) -> bool {
        match self {
            Self::PathPattern(patterns) => {
                let path = normalized(request.path);
                patterns.iter().any(|pattern| pattern.matches(&path))
            }
            Self::HostHeader(patterns) => {
                let host = request.host_name().trim_end_matches('.');
                patterns.iter().any(|pattern| pattern.matches(host.as_bytes()))
            }
            Self::HttpHeader { name, values } => {
                values.iter().any(|pattern| (request.has_header)(name, pattern))
            }
            Self::HttpRequestMethod(methods) => methods.iter().any(|it| it == request.method),
            Self::QueryString(pairs) => {
                request.query.split('&').filter(|it| !it.is_empty()).any(|parameter| {
                    let (key, value) = parameter.split_once('=').unwrap_or((parameter, ""));
                    let (key, value) = (decoded(key, |_| true), decoded(value, |_| true));
                    pairs.iter().any(|pair| {
                        pair.key.as_ref().is_none_or(|it| it.matches(&key))
                            && pair.value.matches(&value)
                    })
                })
            }
            Self::SourceIp(blocks) => request.source.is_some_and(|source| {
                blocks.iter().any(|block| block.1.contains(&source.to_canonical()))
            }),
        }
    }
}

/// Decodes the percent-encoded bytes that `wanted` accepts.
fn decoded(text: &str, wanted: impl Fn(u8) -> bool) -> Cow<'_, [u8]> {
    let mut rest = text.as_bytes();
    if !rest.contains(&b'%') {
        return Cow::Borrowed(rest);
    }
    let mut bytes = Vec::with_capacity(rest.len());
    while let Some(&first) = rest.first() {
        let digit = |at: usize| char::from(*rest.get(at)?).to_digit(16);
        let escaped = || u8::try_from(digit(1)? * 16 + digit(2)?).ok().filter(|it| wanted(*it));
        let escaped = if first == b'%' { escaped() } else { None };
        bytes.push(escaped.unwrap_or(first));
        rest = &rest[if escaped.is_some() { 3 } else { 1 }..];
    }
    Cow::Owned(bytes)
}

/// Normalizes a path (RFC 3986, 6.2.2), so that another spelling of it cannot bypass a rule.
fn normalized(path: &str) -> Cow<'_, [u8]> {
    let path = decoded(path, |byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte));
    if !path.windows(2).any(|pair| pair == b"/.") {
        return path;
    }
    let mut kept: Vec<&[u8]> = Vec::new();
    let mut segments = path.split(|byte| *byte == b'/').peekable();
    while let Some(segment) = segments.next() {
        if segment == b".." && kept.len() > 1 {
            kept.pop();
        }
        match segment {
            b"." | b".." if segments.peek().is_none() => kept.push(b""),
            b"." | b".." => {}
            _ => kept.push(segment),
        }
    }
    Cow::Owned(kept.join(&b'/'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn conditions_test_their_part_of_the_request() {
        let request = Request {
            method: "GET",
            host: "Shop.example.com:8080",
            path: "/img/a.png",
            query: "v=1&Name=a%20b&flag",
            source: "::ffff:10.1.2.3".parse().ok(),
            has_header: &|name, pattern| name == "X-Team" && pattern.matches(b"Blue"),
        };
        for (condition, expected) in [
            (json!({"path-pattern": ["/css/*", "/img/*"]}), true),
            (json!({"path-pattern": ["/IMG/*", "/img"]}), false),
            (json!({"host-header": ["*.example.com"]}), true),
            (json!({"host-header": ["example.com"]}), false),
            (json!({"http-header": {"name": "X-Team", "values": ["red", "bl?e"]}}), true),
            (json!({"http-header": {"name": "X-Other", "values": ["*"]}}), false),
            (json!({"http-request-method": ["HEAD", "GET"]}), true),
            (json!({"http-request-method": ["POST"]}), false),
            (json!({"query-string": [{"key": "name", "value": "A b"}]}), true),
            (json!({"query-string": [{"value": "1"}]}), true),
            (json!({"query-string": [{"key": "flag", "value": "*"}]}), true),
            (json!({"query-string": [{"key": "v", "value": "a*"}]}), false),
            (json!({"source-ip": ["10.0.0.0/8"]}), true),
            (json!({"source-ip": ["10.2.0.0/16", "2001:db8::/32"]}), false),
        ] {
            let parsed: Condition = serde_json::from_value(condition.clone()).expect("valid");
            assert_eq!(parsed.matches(&request), expected, "{condition}");
        }
    }

    #[test]
    fn paths_are_normalized() {
        for (path, expected) in [
            ("/%61dmin/%2F%zz%4", "/admin/%2F%zz%4"),
            ("/a/../admin/./x", "/admin/x"),
            ("/../%2e%2E/admin", "/admin"),
            ("/a/b/..", "/a/"),
            ("/..", "/"),
            ("/.well-known//a", "/.well-known//a"),
        ] {
            assert_eq!(&*normalized(path), expected.as_bytes(), "{path}");
        }
    }
}
