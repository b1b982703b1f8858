//! Refuses paths and queries that two readers could understand differently.
//!
//! Paths are matched and passed on as they were sent, not decoded, as AWS does it. A backend
//! decodes them. So a path is refused here, for every API, if decoding would lead out of a folder.
//! `execute::ambiguity` rejects the spellings that matter only for some APIs.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Whether a path has one reading only: RFC 3986's characters and escapes, and no dot segments.
///
/// Square brackets pass, because browsers send them unescaped.
pub(crate) fn is_path(path: &str) -> bool {
    let kinds = path.bytes().fold(0, |kinds, byte| kinds | PATH[usize::from(byte)] as u8);
    let has = |kind| kinds & kind as u8 != 0;
    let is_suspect = has(Kind::Escape) || (has(Kind::Dot) && path.contains("/."));
    !(has(Kind::Refused) || is_suspect && is_devious(path))
}

/// Whether a query has valid characters only. AWS wants `|`, `{` and `}` encoded
/// (docs/internals/aws/requests.md#query-strings); all other ASCII characters pass, and are encoded
/// for the backend.
pub(crate) fn is_query(query: &str) -> bool {
    query.bytes().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'|' | b'{' | b'}'))
}

/// What a byte of a path is, a bit each.
#[derive(Clone, Copy)]
enum Kind {
    Plain = 0,
    Dot = 1,
    Escape = 2,
    Refused = 4,
}

/// A table, because many requests' paths are read with it.
const PATH: [Kind; 256] = {
    let mut kinds = [Kind::Refused; 256];
    let allowed = b"-_~!$&'()*+,;=:@/[]";
    let mut at = 0;
    while at < allowed.len() {
        kinds[allowed[at] as usize] = Kind::Plain;
        at += 1;
    }
    let mut byte = 0;
    while byte < 128 {
        if (byte as u8).is_ascii_alphanumeric() {
            kinds[byte] = Kind::Plain;
        }
        byte += 1;
    }
    kinds[b'.' as usize] = Kind::Dot;
    kinds[b'%' as usize] = Kind::Escape;
    kinds
};

/// Whether a path has invalid escapes, overlong UTF-8, NUL, or dot segments in any spelling. Some
/// servers cut off path parameters before they look for dot segments: `..;x`.
fn is_devious(path: &str) -> bool {
    let escapes = path.split('%').skip(1);
    let mut broken = escapes.map(|rest| {
        rest.as_bytes().get(..2).is_none_or(|two| !two.iter().all(u8::is_ascii_hexdigit))
    });
    if broken.any(|broken| broken) {
        return true;
    }
    let bytes: Cow<'_, [u8]> = percent_decode_str(path).into();
    let decoded = String::from_utf8_lossy(&bytes);
    let is_dots = |segment: &str| matches!(segment.split(';').next(), Some("." | ".."));
    is_overlong(&bytes) || decoded.contains('\0') || decoded.split(['/', '\\']).any(is_dots)
}

/// Whether a character is encoded in more bytes of UTF-8 than it needs: some servers decode it all
/// the same. Bytes that are not UTF-8 can't be mistaken for a slash, and pass.
fn is_overlong(bytes: &[u8]) -> bool {
    bytes.contains(&0xc0)
        || bytes.contains(&0xc1)
        || bytes.windows(2).any(|pair| matches!(pair, [0xe0, 0x80..=0x9f] | [0xf0, 0x80..=0x8f]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_have_one_reading() {
        for (path, expected) in [
            ("/", true),
            ("//a//b/", true),
            ("/a.b/..c/d..", true),
            ("/.well-known/x", true),
            ("/a%2Fb/%C3%A9", true),
            ("/a;v=1,2/[x]@y:z", true),
            ("/a%252e%252e", true),
            ("/..", false),
            ("/a/./b", false),
            ("/a/..;x/b", false),
            ("/%2e%2E/b", false),
            ("/.%2e", false),
            ("/a%2f..%2fb", false),
            ("/a%5c..%5cb", false),
            ("/a\\b", false),
            ("/a|b", false),
            ("/a{b}", false),
            ("/a%00", false),
            ("/a%c0%af", false),
            ("/a%e0%80%af", false),
            ("/a%ff", true),
            ("/a%E9", true),
            ("/%f0%8f%80%af", false),
            ("/a%", false),
            ("/a%2", false),
            ("/a%zz", false),
            ("/a%%41", false),
            ("/é", false),
        ] {
            assert_eq!(is_path(path), expected, "{path}");
        }
    }

    #[test]
    fn queries_have_what_aws_takes() {
        for (query, expected) in [
            ("a=1&b=%7C", true),
            ("a[]=^`\\\"", true),
            ("a|b", false),
            ("{a}", false),
            ("é", false),
            ("a b", false),
        ] {
            assert_eq!(is_query(query), expected, "{query}");
        }
    }
}
