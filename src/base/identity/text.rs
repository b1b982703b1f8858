//! Splits texts at ASCII characters. For the short parts of signatures and ARNs, `str::split` takes
//! twice the instructions.

/// The text before the first `separator`, and that behind it.
#[inline]
pub(crate) fn split_once(text: &str, separator: u8) -> Option<(&str, &str)> {
    let at = memchr::memchr(separator, text.as_bytes())?;
    Some((&text[..at], &text[at + 1..]))
}

/// The parts between separators, as `str::split` has them.
#[inline]
pub(crate) fn split(text: &str, separator: u8) -> impl Iterator<Item = &str> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let text = rest.take()?;
        let Some((part, behind)) = split_once(text, separator) else { return Some(text) };
        rest = Some(behind);
        Some(part)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn texts_are_split_as_the_standard_library_splits_them(text in "[a;é]{0,40}") {
            assert_eq!(split_once(&text, b';'), text.split_once(';'));
            assert!(split(&text, b';').eq(text.split(';')));
        }
    }
}
