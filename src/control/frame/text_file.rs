//! Texts as people save them: in UTF-8, with or without a byte-order mark, or in UTF-16 with one.

use std::borrow::Cow;

use encoding_rs::Encoding;

/// What web pages have in the place of a space.
pub const NO_BREAK_SPACE: char = '\u{a0}';

/// Why bytes can't be read as a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// A legacy code page, or something that is no text at all.
    #[error("line {line} is not UTF-8: save the file as UTF-8")]
    Encoding {
        /// The first line that can't be read, counted from 1.
        line: usize,
    },
    /// UTF-16 or UTF-32 that doesn't say so, or something that is no text at all.
    #[error("line {line} has a NUL character: save the file as UTF-8")]
    Nul {
        /// The first line with one, counted from 1.
        line: usize,
    },
}

/// Reads a text without its byte-order mark, which also says how the text is encoded.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let line = |before: &[u8]| 1 + before.iter().filter(|byte| **byte == b'\n').count();
    let text = match Encoding::for_bom(bytes) {
        Some((encoding, mark)) => encoding
            .decode_without_bom_handling_and_without_replacement(&bytes[mark..])
            .ok_or(NotText::Encoding { line: 1 })?,
        None => match std::str::from_utf8(bytes) {
            Ok(text) => Cow::Borrowed(text),
            Err(error) => {
                return Err(NotText::Encoding { line: line(&bytes[..error.valid_up_to()]) });
            }
        },
    };
    match text.find('\0') {
        Some(at) => Err(NotText::Nul { line: line(&text.as_bytes()[..at]) }),
        None => Ok(text),
    }
}

/// Advice on the first line with a no-break space where YAML wants a plain one: in front, or behind
/// a colon. Texts that are copied from web pages have them.
pub fn no_break_space(text: &str) -> Option<String> {
    let is_wrong = |line: &str| {
        line.trim_start_matches(' ').starts_with(NO_BREAK_SPACE)
            || line.split(NO_BREAK_SPACE).rev().skip(1).any(|before| before.ends_with(':'))
    };
    let line = 1 + text.lines().position(is_wrong)?;
    Some(format!("line {line} has a no-break space: replace it with a regular space"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_say_the_encoding() {
        let little: Vec<u8> = "\u{feff}aé\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = "\u{feff}aé\n".encode_utf16().flat_map(u16::to_be_bytes).collect();
        for (bytes, expected) in [
            ("aé\n".as_bytes(), Ok("aé\n")),
            ("\u{feff}aé\n".as_bytes(), Ok("aé\n")),
            (&little, Ok("aé\n")),
            (&big, Ok("aé\n")),
            (b"", Ok("")),
            (b"a\nb\n\xe9", Err(NotText::Encoding { line: 3 })),
            (&little[2..], Err(NotText::Encoding { line: 1 })),
            (b"a\n\0", Err(NotText::Nul { line: 2 })),
            (b"\xff\xfe\0\0a\0\0\0", Err(NotText::Nul { line: 1 })),
        ] {
            assert_eq!(decode(bytes).as_deref(), expected.as_ref().copied(), "{bytes:?}");
        }
    }
}
