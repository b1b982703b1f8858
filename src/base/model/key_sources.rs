//! The places in a request where an API looks for an API key (docs/services.md#keys).

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::rest::{Strings, spelled};
use crate::transparent::is_transparent;

/// The tag of an API that lists its [`KeySource`]s, separated by spaces.
pub const KEY_SOURCES_TAG: &str = "turnpike:key-sources";
/// The header in which a backend gets the ID of the caller's key.
pub const KEY_ID_HEADER: &str = "X-Turnpike-Key-Id";
/// The header in which a backend gets the customer ID of the caller's key.
pub const CUSTOMER_HEADER: &str = "X-Turnpike-Customer";
/// The extension that marks a Bearer or Basic security scheme as a carrier of API keys.
pub const KEY_SCHEME_MARK: &str = "x-turnpike-api-key";

spelled!(
    /// A way to send an API key.
    KeySource {
        /// The header `x-api-key`.
        Header = "x-api-key",
        /// `Authorization: Bearer KEY`.
        Bearer = "bearer",
        /// The password of Basic authentication, or the user name if the password is empty.
        Basic = "basic",
    }
);

impl KeySource {
    /// The name of the header that carries the key.
    pub fn header(self) -> &'static str {
        if self == Self::Header { "x-api-key" } else { "Authorization" }
    }

    /// The value of that header for a key.
    pub fn value(self, key: &str) -> String {
        match self {
            Self::Header => key.to_owned(),
            Self::Bearer => format!("Bearer {key}"),
            Self::Basic => format!("Basic {}", BASE64.encode(format!("key:{key}"))),
        }
    }
}

/// The key sources that an API names. The list is never empty.
#[derive(Clone, Debug, PartialEq)]
pub struct KeySources(Vec<KeySource>);

impl KeySources {
    /// Reads an API's tags. Returns `None` if the API handles keys as AWS does.
    pub fn of(tags: &Strings, is_http_api: bool) -> Option<Self> {
        let words = tags.get(KEY_SOURCES_TAG).map_or("", String::as_str).split(' ');
        let named = Vec::from_iter(words.filter_map(KeySource::parse));
        if !named.is_empty() {
            return Some(Self(named));
        }
        // A stack gives its tags to all of its APIs, but only an HTTP API can be transparent.
        (is_http_api && is_transparent(tags))
            .then(|| Self(vec![KeySource::Header, KeySource::Bearer, KeySource::Basic]))
    }

    /// Whether the API accepts keys from a source.
    pub fn has(&self, source: KeySource) -> bool {
        self.0.contains(&source)
    }

    /// The source that samples use: the first one, unless a token occupies `Authorization`.
    pub fn preferred(&self, has_token: bool) -> KeySource {
        if has_token && self.has(KeySource::Header) { KeySource::Header } else { self.0[0] }
    }

    /// The key in a value of `Authorization`, if the API accepts its scheme.
    pub fn in_authorization(&self, value: &str) -> Option<String> {
        let (scheme, credentials) = value.split_once(' ')?;
        let is =
            |source: KeySource| self.has(source) && scheme.eq_ignore_ascii_case(source.as_str());
        let key = if is(KeySource::Bearer) {
            credentials.trim().to_owned()
        } else if is(KeySource::Basic) {
            let pair = String::from_utf8(BASE64.decode(credentials.trim()).ok()?).ok()?;
            let (user, password) = pair.split_once(':').unwrap_or((&pair, ""));
            if password.is_empty() { user } else { password }.to_owned()
        } else {
            return None;
        };
        // Base64 can carry characters that a header cannot, and with them the stored value of a token
        // holder's key.
        Some(key).filter(|key| !key.is_empty() && !key.contains(char::is_control))
    }
}

#[cfg(test)]
mod tests {
    use super::KeySource::{Basic, Bearer, Header};
    use super::*;

    #[test]
    fn keys_are_read_from_the_accepted_schemes() {
        let basic = |pair: &str| format!("Basic {}", BASE64.encode(pair));
        for (sources, value, expected) in [
            (&[Bearer][..], Bearer.value("k"), Some("k")),
            (&[Bearer], "bEaReR  k".to_owned(), Some("k")),
            (&[Bearer], "Bearer ".to_owned(), None),
            (&[Bearer], Basic.value("k"), None),
            (&[Header], Bearer.value("k"), None),
            (&[Basic], Basic.value("k"), Some("k")),
            (&[Basic], basic("anyone:k:k"), Some("k:k")),
            (&[Basic], basic("k:"), Some("k")),
            (&[Basic], basic(":"), None),
            (&[Basic], basic("a:sub=ann\n"), None),
            (&[Basic], "Basic k!".to_owned(), None),
            (&[Basic, Bearer], "Digest k".to_owned(), None),
        ] {
            let found = KeySources(sources.to_vec()).in_authorization(&value);
            assert_eq!(found.as_deref(), expected, "{sources:?} {value}");
        }
    }
}
