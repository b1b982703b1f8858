//! Names of header fields, which keep the spelling that they were given
//! (docs/internals/aws/requests.md#headers, docs/internals/aws/responses.md#headers).

use std::borrow::Cow;
use std::fmt;

use http::HeaderName;
use http::header::InvalidHeaderName;

use super::known::Known;

/// The name of a header field with its spelling. It is always a token (RFC 9110, 5.6.2).
#[derive(Clone, Debug)]
pub struct Name<'n> {
    pub(super) spelled: Cow<'n, [u8]>,
    pub(super) known: Option<Known>,
}

impl<'n> Name<'n> {
    /// A name as it is written. Fails if it is not a token.
    pub fn given(name: &'n [u8]) -> Result<Self, InvalidHeaderName> {
        HeaderName::from_bytes(name).map(|_| Self::parsed(name))
    }

    /// A name that a parser of HTTP has checked.
    #[inline]
    pub fn parsed(name: &'n [u8]) -> Self {
        Self { spelled: Cow::Borrowed(name), known: Known::of(name) }
    }

    /// The same name, to be kept.
    pub fn into_owned(self) -> Name<'static> {
        Name { spelled: Cow::Owned(self.spelled.into_owned()), known: self.known }
    }

    /// Which name it is, if it has a meaning to the gateway.
    #[inline]
    pub fn known(&self) -> Option<Known> {
        self.known
    }

    /// The name as it is spelled.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.spelled
    }

    /// Whether it is this name, in any spelling.
    #[inline]
    pub fn is(&self, name: impl Key) -> bool {
        name.matches(self.known, || &self.spelled)
    }
}

/// A name as AWS spells it.
impl From<Known> for Name<'_> {
    #[inline]
    fn from(known: Known) -> Self {
        Self { spelled: Cow::Borrowed(known.spelled().as_bytes()), known: Some(known) }
    }
}

/// A name as AWS spells it: with a capital at the start of each word, unless it is known otherwise.
impl From<HeaderName> for Name<'_> {
    fn from(name: HeaderName) -> Self {
        if let Some(known) = Known::of(name.as_ref()) {
            return known.into();
        }
        let mut spelled = name.as_str().as_bytes().to_vec();
        let words = spelled.split_mut(|byte| *byte == b'-');
        words.filter_map(<[u8]>::first_mut).for_each(u8::make_ascii_uppercase);
        Self { spelled: Cow::Owned(spelled), known: None }
    }
}

impl<'n> From<&'n Name<'_>> for Name<'n> {
    #[inline]
    fn from(name: &'n Name<'_>) -> Self {
        Self { spelled: Cow::Borrowed(&name.spelled), known: name.known }
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(str::from_utf8(&self.spelled).unwrap_or_default())
    }
}

/// What fields are looked up by: a name in any spelling. A [`Known`] one is found fastest.
pub trait Key: Copy {
    /// Whether a field has this name.
    fn matches<'f>(self, known: Option<Known>, spelled: impl FnOnce() -> &'f [u8]) -> bool;

    /// Which name it is, if that takes no work to say.
    #[inline]
    fn recognized(self) -> Option<Known> {
        None
    }
}

impl Key for Known {
    #[inline]
    fn matches<'f>(self, known: Option<Known>, _: impl FnOnce() -> &'f [u8]) -> bool {
        known == Some(self)
    }

    #[inline]
    fn recognized(self) -> Option<Known> {
        Some(self)
    }
}

impl Key for &Name<'_> {
    #[inline]
    fn matches<'f>(self, known: Option<Known>, spelled: impl FnOnce() -> &'f [u8]) -> bool {
        known == self.known && (known.is_some() || spelled().eq_ignore_ascii_case(&self.spelled))
    }

    #[inline]
    fn recognized(self) -> Option<Known> {
        self.known
    }
}

impl<T: AsRef<str> + ?Sized> Key for &T {
    #[inline]
    fn matches<'f>(self, _: Option<Known>, spelled: impl FnOnce() -> &'f [u8]) -> bool {
        spelled().eq_ignore_ascii_case(self.as_ref().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_nobody_gave_are_spelled_as_aws_does_it() {
        for expected in [
            "Content-Type",
            "X-Amzn-Trace-Id",
            "x-amzn-ErrorType",
            "x-amzn-RequestId",
            "x-amzn-apigateway-api-id",
            "x-amzn-lambda-integration-tag",
            "x-amz-apigw-id",
            "WWW-Authenticate",
            "X--A",
            "1a-2b",
        ] {
            let name: HeaderName = expected.to_ascii_lowercase().parse().expect("a name");
            assert_eq!(Name::from(name).to_string(), expected);
        }
    }

    #[test]
    fn given_names_keep_their_spelling() {
        let long = format!("{}aB", "X-".repeat(40));
        for text in ["x-ORDER-id", "DNT", "sec-ch-ua", "X_y", "A", "eTAG", &long] {
            let name = Name::given(text.as_bytes()).expect("a name");
            assert_eq!(name.to_string(), text);
            assert!(name.is(&text.to_uppercase()));
        }
        assert!(Name::given(b"not a name").is_err());
    }
}
