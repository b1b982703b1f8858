//! Path and query of a request as they were sent.

use std::borrow::Cow;

/// Path and query of a request, still percent-encoded.
///
/// It accepts the same characters as [`http::uri::PathAndQuery`], without a fragment, and is read
/// in less than half the instructions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestUri {
    text: Cow<'static, str>,
    /// Length of the path, in bytes.
    path_length: u32,
    has_plain_path: bool,
    is_lax: bool,
}

// What a byte is, a bit each.
const NOT_PLAIN: u8 = 1;
const NOT_IN_PATH: u8 = 2;
const NOT_IN_QUERY: u8 = 4;

const KINDS: [u8; 256] = {
    let (mut kinds, mut at) = ([0; 256], 0);
    while at < kinds.len() {
        kinds[at] = match at as u8 {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/' | b'-' | b'_' | b'~' => 0,
            0..=b' ' | b'#' | b'<' | b'>' | 0x7f.. => NOT_PLAIN | NOT_IN_PATH | NOT_IN_QUERY,
            b'`' => NOT_PLAIN | NOT_IN_PATH,
            b'"' => NOT_PLAIN | NOT_IN_QUERY,
            _ => NOT_PLAIN,
        };
        at += 1;
    }
    kinds
};

fn kinds(text: &[u8]) -> u8 {
    text.iter().fold(0, |kinds, byte| kinds | KINDS[usize::from(*byte)])
}

impl RequestUri {
    /// The path `/`.
    pub const ROOT: Self =
        Self { text: Cow::Borrowed("/"), path_length: 1, has_plain_path: true, is_lax: false };

    /// Reads a path with or without a query. `None` if it has a character that is not allowed.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = text.as_bytes();
        let (path, query) = bytes.split_at(memchr::memchr(b'?', bytes).unwrap_or(bytes.len()));
        let of_path = kinds(path);
        if of_path & NOT_IN_PATH != 0 || kinds(query) & NOT_IN_QUERY != 0 {
            return None;
        }
        let path_length = path.len().try_into().ok()?;
        let text = Cow::Owned(text.to_owned());
        Some(Self { text, path_length, has_plain_path: of_path == 0, is_lax: false })
    }

    /// Reads a target whose query has characters that need escaping but that some clients send as
    /// they are: quotes, angle brackets and non-ASCII text.
    #[cold]
    pub(crate) fn parse_lax(text: &str) -> Option<Self> {
        let (path, query) = text.split_once('?')?;
        let is_visible = |c: char| c != '#' && !c.is_control() && !c.is_whitespace();
        let path = Self::parse(path).filter(|_| query.chars().all(is_visible))?;
        Some(Self { text: Cow::Owned(text.to_owned()), is_lax: true, ..path })
    }

    /// Whether the query has characters that [`Self::parse`] rejects. A service must reject such a
    /// request, unless it only forwards the query.
    #[inline]
    pub fn is_lax(&self) -> bool {
        self.is_lax
    }

    /// Path and query together.
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The path.
    #[inline]
    pub fn path(&self) -> &str {
        &self.text[..self.path_length as usize]
    }

    /// The query without its `?`, if there is one.
    #[inline]
    pub fn query(&self) -> Option<&str> {
        self.text.get(self.path_length as usize + 1..)
    }

    /// Whether the path has nothing but letters, digits and `/-_~`, as most have.
    #[inline]
    pub fn has_plain_path(&self) -> bool {
        self.has_plain_path
    }
}

#[cfg(test)]
mod tests {
    use http::uri::PathAndQuery;

    use super::*;

    #[test]
    fn every_character_is_read_as_the_crate_http_reads_it() {
        for character in ('\0'..='\u{ff}').filter(|character| *character != '#') {
            for pattern in ["/a@b", "/a?b@c", "/@?", "/?@"] {
                let text = pattern.replace('@', &character.to_string());
                let (ours, theirs) = (RequestUri::parse(&text), PathAndQuery::try_from(&text).ok());
                assert_eq!(
                    ours.as_ref().map(|it| (it.as_str(), it.path(), it.query())),
                    theirs.as_ref().map(|it| (it.as_str(), it.path(), it.query())),
                    "{text:?}"
                );
            }
        }
    }

    #[test]
    fn fragments_are_refused_and_plain_paths_recognized() {
        for (text, is_plain) in [
            ("/a#b", None),
            ("/a?b#c", None),
            ("/Az09-_~/?a.%@", Some(true)),
            ("/a/../b", Some(false)),
            ("/%2e", Some(false)),
            ("/@all", Some(false)),
            ("/a\\b", Some(false)),
        ] {
            assert_eq!(RequestUri::parse(text).map(|it| it.has_plain_path()), is_plain, "{text}");
        }
        assert_eq!(RequestUri::parse("/"), Some(RequestUri::ROOT));
    }
}
