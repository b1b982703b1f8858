//! Query strings, parsed and decoded as API Gateway does it, and encoded again for the integration.
//!
//! `&` and `;` separate parameters; `+` is a space; names may be repeated, and the last value is
//! used where one is needed.

use std::borrow::Cow;
use std::fmt::Write;

use percent_encoding::percent_decode;

/// A parsed and decoded query string.
#[derive(Debug, Default, PartialEq)]
pub struct Query<'a> {
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
}

impl<'a> Query<'a> {
    /// Parses the text behind the `?`. Any text is valid; a name without `=` has an empty value.
    pub fn parse(text: &'a str) -> Self {
        Self { pairs: pairs(text).map(|(name, value)| (decode(name), decode(value))).collect() }
    }

    /// The same in an HTTP API, where a semicolon separates nothing.
    pub fn of_http_api(text: &'a str) -> Self {
        let pairs = text.split('&').filter(|pair| !pair.is_empty()).map(split_pair);
        Self { pairs: pairs.map(|(name, value)| (decode(name), decode(value))).collect() }
    }

    /// The last value of a name.
    pub fn last(&self, name: &str) -> Option<&str> {
        self.all(name).next_back()
    }

    /// All values of a name, in order of arrival.
    pub fn all<'q>(&'q self, name: &str) -> impl DoubleEndedIterator<Item = &'q str> {
        self.pairs.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_ref())
    }

    /// Names and values, in order of arrival.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.pairs.iter().map(|(name, value)| (name.as_ref(), value.as_ref()))
    }
}

/// The last value of a name in the text behind the `?`: [`Query::last`] for a single name.
pub fn last<'a>(text: &'a str, name: &str) -> Option<Cow<'a, str>> {
    pairs(text).rfind(|(known, _)| decode(known) == name).map(|(_, value)| decode(value))
}

/// Names and values, still encoded.
fn pairs(text: &str) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    let pairs = text.split(['&', ';']).filter(|pair| !pair.is_empty());
    pairs.map(split_pair)
}

fn split_pair(pair: &str) -> (&str, &str) {
    pair.split_once('=').unwrap_or((pair, ""))
}

/// The query of an HTTP API without a parameter. Semicolons are encoded, so that no backend finds
/// the parameter behind one.
pub fn without(text: &str, name: &str) -> String {
    let others = text.split('&').filter(|pair| decode(split_pair(pair).0) != name);
    others.collect::<Vec<_>>().join("&").replace(';', "%3B")
}

fn decode(text: &str) -> Cow<'_, str> {
    if !text.bytes().any(|byte| matches!(byte, b'%' | b'+')) {
        return Cow::Borrowed(text);
    }
    let mut bytes = Vec::with_capacity(text.len());
    for (at, word) in text.as_bytes().split(|byte| *byte == b'+').enumerate() {
        if at > 0 {
            bytes.push(b' ');
        }
        bytes.extend(percent_decode(word));
    }
    let text = String::from_utf8(bytes);
    Cow::Owned(text.unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}

/// Whether decoding and encoding would reproduce this text, so that it can be forwarded unchanged.
pub fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| is_unreserved(byte) || matches!(byte, b'=' | b'&'))
        && text.split('&').all(|pair| pair.split('=').count() == 2)
}

/// Appends `name=value` to a query under construction, percent-encoded.
pub fn append(out: &mut String, name: &str, value: &str) {
    if !out.is_empty() {
        out.push('&');
    }
    encode_into(out, name);
    out.push('=');
    encode_into(out, value);
}

/// Percent-encodes a string for any part of a URL.
pub fn encoded(text: &str) -> String {
    let mut out = String::new();
    encode_into(&mut out, text);
    out
}

fn encode_into(out: &mut String, text: &str) {
    for byte in text.bytes() {
        if is_unreserved(byte) {
            out.push(char::from(byte));
        } else {
            let _ = write!(out, "%{byte:02X}");
        }
    }
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_are_split_and_decoded_as_api_gateway_does_it() {
        for (text, expected) in [
            ("a=1&b=2", vec![("a", "1"), ("b", "2")]),
            ("a=x+y&b=%2B", vec![("a", "x y"), ("b", "+")]),
            ("a=1,2", vec![("a", "1,2")]),
            ("a=1;b=2", vec![("a", "1"), ("b", "2")]),
            ("flag&a=", vec![("flag", ""), ("a", "")]),
            ("a=b=c", vec![("a", "b=c")]),
            ("a=%FF", vec![("a", "\u{fffd}")]),
            ("a=1&%61=+%2+0+", vec![("a", "1"), ("a", " %2 0 ")]),
            ("", vec![]),
        ] {
            assert_eq!(Query::parse(text).iter().collect::<Vec<_>>(), expected, "{text}");
            for name in ["a", "b", "flag"] {
                assert_eq!(last(text, name).as_deref(), Query::parse(text).last(name), "{text}");
            }
        }
    }

    #[test]
    fn the_last_of_several_values_counts() {
        let query = Query::parse("a=1&a=2&b=3");
        assert_eq!(query.last("a"), Some("2"));
        assert_eq!(query.all("a").collect::<Vec<_>>(), ["1", "2"]);
        assert_eq!(query.last("c"), None);
    }

    #[test]
    fn plain_queries_are_those_that_encoding_leaves_alone() {
        for text in ["a=1", "a=1&b=x-y_z.~", "a=", "flag", "a=%20", "a=1;b=2", "a=b=c", "a=1&&b=2"]
        {
            let mut again = String::new();
            for (name, value) in Query::parse(text).iter() {
                append(&mut again, name, value);
            }
            if is_plain(text) {
                assert_eq!(again, text);
            }
        }
        assert!(is_plain("a=1&b=2"));
        assert!(!is_plain("a=%20"));
    }
}
