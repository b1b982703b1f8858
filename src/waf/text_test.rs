//! The test that a statement applies to a value: a byte match, a regular expression or a size.

use std::cmp::Ordering::{self, Equal, Greater, Less};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use memchr::memmem::Finder;
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;
use turnpike_model::waf::Resource;

use crate::definition::{Invalid, invalid, items, number, one_of, text};

/// Maximum length of a search string in bytes, as at AWS.
const MAX_SEARCH_STRING: usize = 200;
/// Maximum number of patterns in a set, as at AWS.
const MAX_PATTERNS: usize = 10;
/// Maximum size of a compiled pattern, and of each thread's cache for it, in bytes.
const MAX_REGEX_BYTES: usize = 256 * 1024;

pub(crate) enum TextTest {
    Exactly(Vec<u8>),
    StartsWith(Vec<u8>),
    EndsWith(Vec<u8>),
    Contains(Box<Finder<'static>>),
    ContainsWord(Vec<u8>),
    /// One of these patterns matches.
    Patterns(Vec<Regex>),
    /// The value's length has one of these orderings relative to this size.
    Size(u64, &'static [Ordering]),
}

impl TextTest {
    /// Reads a `ByteMatchStatement`.
    pub(crate) fn bytes(statement: &Value) -> Result<Self, Invalid> {
        let Ok(search) = BASE64.decode(text(statement, "SearchString")?) else {
            return invalid("SearchString is not valid Base64; encode it");
        };
        if search.is_empty() || search.len() > MAX_SEARCH_STRING {
            return invalid(format!("SearchString must have 1 to {MAX_SEARCH_STRING} bytes"));
        }
        type Constructor = fn(Vec<u8>) -> TextTest;
        let table: [(&str, Constructor); 5] = [
            ("EXACTLY", Self::Exactly),
            ("STARTS_WITH", Self::StartsWith),
            ("ENDS_WITH", Self::EndsWith),
            ("CONTAINS", |search| Self::Contains(Box::new(Finder::new(&search).into_owned()))),
            ("CONTAINS_WORD", Self::ContainsWord),
        ];
        match one_of(statement, "PositionalConstraint", &table)?(search) {
            Self::ContainsWord(word) if !word.iter().all(is_in_word) => invalid(
                "the SearchString of CONTAINS_WORD may have only letters, digits and underscores; \
                 use CONTAINS for other text",
            ),
            test => Ok(test),
        }
    }

    /// Reads a `SizeConstraintStatement`.
    pub(crate) fn size(statement: &Value) -> Result<Self, Invalid> {
        let table: [(&str, &[Ordering]); 6] = [
            ("EQ", &[Equal]),
            ("NE", &[Less, Greater]),
            ("LE", &[Less, Equal]),
            ("LT", &[Less]),
            ("GE", &[Greater, Equal]),
            ("GT", &[Greater]),
        ];
        Ok(Self::Size(number(statement, "Size")?, one_of(statement, "ComparisonOperator", &table)?))
    }

    /// Reads a `RegexMatchStatement`.
    pub(crate) fn pattern(statement: &Value) -> Result<Self, Invalid> {
        Ok(Self::Patterns(vec![regex(statement)?]))
    }

    #[inline]
    pub(crate) fn holds(&self, value: &[u8]) -> bool {
        match self {
            Self::Exactly(search) => value == search,
            Self::StartsWith(search) => value.starts_with(search),
            Self::EndsWith(search) => value.ends_with(search),
            Self::Contains(finder) => finder.find(value).is_some(),
            Self::ContainsWord(word) => value.split(|it| !is_in_word(it)).any(|it| it == word),
            Self::Patterns(patterns) => patterns.iter().any(|pattern| pattern.is_match(value)),
            Self::Size(size, orders) => orders.contains(&(value.len() as u64).cmp(size)),
        }
    }
}

fn is_in_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_'
}

/// Compiles the patterns of a regex pattern set.
pub(crate) fn pattern_set(resource: &Resource) -> Result<Vec<Regex>, Invalid> {
    let patterns = resource.definition.get("RegularExpressionList").map_or(&[][..], items);
    if patterns.len() > MAX_PATTERNS {
        let count = patterns.len();
        return Err(Invalid::Limit(format!(
            "the set has {count} patterns, but at most {MAX_PATTERNS} are allowed; split it"
        )));
    }
    patterns.iter().map(regex).collect()
}

/// Patterns match bytes, so that invalid UTF-8 in a request cannot evade `.` or a negated class.
fn regex(holder: &Value) -> Result<Regex, Invalid> {
    let pattern = text(holder, "RegexString")?;
    // AWS reads `\<` and `\>` as the characters, but this library reads them as word boundaries.
    let parts = pattern.split(r"\\").map(|part| part.replace(r"\<", "<").replace(r"\>", ">"));
    let translated = parts.collect::<Vec<_>>().join(r"\\");
    let build = |is_unicode| {
        let mut builder = RegexBuilder::new(&translated);
        builder.unicode(is_unicode).size_limit(MAX_REGEX_BYTES).dfa_size_limit(MAX_REGEX_BYTES);
        builder.build()
    };
    build(false).or_else(|_| build(true)).or_else(|error| {
        let error = error.to_string();
        let cause = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        invalid(format!("the pattern {pattern:?} is invalid: {cause}"))
    })
}
