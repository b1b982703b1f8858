//! Wildcard patterns of listener rules, matched in time linear in the input.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A pattern in which `*` matches any bytes and `?` matches one. `\*` and `\?` match the characters
/// themselves. With `FOLD`, the case of ASCII letters is ignored.
///
/// The pattern is compiled to a bit-parallel automaton (Shift-And): bit `n` of the state is set
/// while the input so far matches the first `n + 1` characters other than `*`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pattern<const FOLD: bool = true> {
    text: String,
    /// For each ASCII byte, the positions that have it as a literal.
    literals: Box<[u128; 128]>,
    /// The positions of `?`.
    any: u128,
    /// The positions that a `*` follows.
    loops: u128,
    /// The last position, or zero if there is none.
    last: u128,
    starts_with_star: bool,
}

impl<const FOLD: bool> Pattern<FOLD> {
    /// The pattern as it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns `true` if the pattern matches all of `input`.
    pub fn matches(&self, input: &[u8]) -> bool {
        if self.last == 0 {
            return self.starts_with_star || input.is_empty();
        }
        let (mut state, mut start) = (0, 1);
        for byte in input {
            let byte = if FOLD { byte.to_ascii_lowercase() } else { *byte };
            let accepting = self.any | self.literals.get(usize::from(byte)).unwrap_or(&0);
            state = (((state << 1) | start) & accepting) | (state & self.loops);
            start = u128::from(self.starts_with_star);
            if state | start == 0 || state & self.last & self.loops != 0 {
                break;
            }
        }
        state & self.last != 0
    }
}

impl<const FOLD: bool> TryFrom<String> for Pattern<FOLD> {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.len() > u128::BITS as usize || !text.bytes().all(|it| matches!(it, b' '..=b'~')) {
            return Err("expected at most 128 printable ASCII characters");
        }
        let (mut literals, mut any, mut loops, mut last) = (Box::new([0; 128]), 0, 0, 0u128);
        let mut bytes = text.bytes().peekable();
        while let Some(byte) = bytes.next() {
            if byte == b'*' {
                loops |= last;
                continue;
            }
            last = (last << 1).max(1);
            if byte == b'?' {
                any |= last;
                continue;
            }
            let escaped = bytes.next_if(|next| byte == b'\\' && matches!(next, b'*' | b'?'));
            let byte = escaped.unwrap_or(if FOLD { byte.to_ascii_lowercase() } else { byte });
            literals[usize::from(byte)] |= last;
        }
        Ok(Self { starts_with_star: text.starts_with('*'), text, literals, any, loops, last })
    }
}

impl<const FOLD: bool> From<Pattern<FOLD>> for String {
    fn from(pattern: Pattern<FOLD>) -> Self {
        pattern.text
    }
}

impl<const FOLD: bool> fmt::Debug for Pattern<FOLD> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches<const FOLD: bool>(pattern: &str, input: &str) -> bool {
        Pattern::<FOLD>::try_from(pattern.to_owned()).expect("a pattern").matches(input.as_bytes())
    }

    /// The definition of matching, by backtracking.
    fn defined(pattern: &[u8], input: &[u8]) -> bool {
        match (pattern, input) {
            ([b'*', rest @ ..], _) => (0..=input.len()).any(|at| defined(rest, &input[at..])),
            ([first, rest @ ..], [byte, input @ ..]) => {
                (*first == b'?' || first == byte) && defined(rest, input)
            }
            _ => pattern.is_empty() && input.is_empty(),
        }
    }

    fn words(alphabet: &str, length: usize) -> Vec<String> {
        let shorter = if length == 0 { Vec::new() } else { words(alphabet, length - 1) };
        let longer =
            shorter.iter().flat_map(|it| alphabet.chars().map(move |c| format!("{it}{c}")));
        longer.chain([String::new()]).collect()
    }

    #[test]
    fn all_short_patterns_agree_with_the_definition() {
        for pattern in words("ab*?", 4) {
            for input in words("ab", 5) {
                let expected = defined(pattern.as_bytes(), input.as_bytes());
                assert_eq!(matches::<false>(&pattern, &input), expected, "{pattern} {input}");
            }
        }
    }

    #[test]
    fn case_escapes_and_the_longest_pattern() {
        assert!(matches::<true>("*.Example.com", "a.EXAMPLE.com"));
        assert!(!matches::<false>("/Img/*", "/img/a"));
        assert!(matches::<true>(r"a\*\?\b", r"a*?\b") && !matches::<true>(r"a\*", "ab"));
        assert!(matches::<true>("a*z", "aéz"));
        let longest = "a".repeat(128);
        assert!(matches::<true>(&longest, &longest));
        assert!(!matches::<true>(&longest, &"a".repeat(129)));
        for invalid in ["a".repeat(129), "é".to_owned(), "\n".to_owned()] {
            assert!(Pattern::<true>::try_from(invalid).is_err());
        }
    }
}
