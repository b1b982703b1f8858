//! Takes the beginning off a path as it was sent.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Splits a path after its first segment. Slashes before the segment are dropped.
pub fn first_segment(path: &str) -> (&str, &str) {
    let path = &path[path.bytes().take_while(|byte| *byte == b'/').count()..];
    path.split_at(path.bytes().take_while(|byte| *byte != b'/').count())
}

/// Splits a path after so many decoded bytes: these, and the rest as it was sent. Slashes at the
/// start are dropped. None if the path is shorter.
pub(super) fn split_decoded(path: &str, length: usize) -> Option<(Cow<'_, str>, &str)> {
    let path = path.trim_start_matches('/');
    let mut end = 0;
    for _ in 0..length {
        end += if *path.as_bytes().get(end)? == b'%' { "%00".len() } else { 1 };
    }
    let (start, rest) = path.split_at_checked(end)?;
    Some((percent_decode_str(start).decode_utf8().ok()?, rest))
}
