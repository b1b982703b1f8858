//! Lists the keys and values of a JSON body, once for all rules. Unlike a document, the list has
//! duplicate keys and the start of a truncated body too.

use std::fmt;
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use turnpike_model::json::pointer_segment;
use turnpike_model::text::is_within;

/// Whether names, values or both are inspected.
#[derive(Clone, Copy)]
pub(crate) struct MatchScope {
    pub(crate) keys: bool,
    pub(crate) values: bool,
}

/// The effort of parsing one byte, and that of visiting one token for one path.
pub(crate) const EFFORT_PER_BYTE: usize = 300;
const EFFORT_PER_TOKEN: usize = 40;

/// The keys and values of a body, up to its first error.
pub(crate) struct Parsed {
    tokens: Vec<Token>,
    pub(crate) result: serde_json::Result<()>,
}

enum Token {
    Key(String),
    Value(String),
    /// The start of an element, with its step in a JSON Pointer.
    Enter(String),
    Leave,
}

impl Parsed {
    pub(crate) fn new(body: &[u8]) -> Self {
        // Many backends skip a byte order mark and replace invalid UTF-8, so neither may end the search.
        let (body, mut reader) = (parsable(&String::from_utf8_lossy(body)), Reader(Vec::new()));
        let mut parser = serde_json::Deserializer::from_str(body.trim_start_matches('\u{feff}'));
        let result = (&mut reader).deserialize(&mut parser).and_then(|()| parser.end());
        Self { tokens: reader.0, result }
    }

    /// The effort of a search, without its tests.
    pub(crate) fn effort(&self, paths: &[String]) -> usize {
        EFFORT_PER_TOKEN * self.tokens.len() * (1 + paths.len())
    }

    /// Returns whether `test` accepts an element below one of `paths`. They are JSON Pointers; an
    /// empty list includes everything.
    pub(crate) fn search(
        &self,
        paths: &[String],
        scope: MatchScope,
        test: &dyn Fn(&[u8]) -> bool,
    ) -> bool {
        let (mut at, mut lengths) = (String::new(), Vec::new());
        let is_below = |at: &str, path: &String| is_within(at, path.trim_end_matches('/'));
        self.tokens.iter().any(|token| {
            let (is_in_scope, text) = match token {
                Token::Key(key) => (scope.keys, key),
                Token::Value(value) => (scope.values, value),
                Token::Enter(step) => {
                    lengths.push(at.len());
                    at.extend(["/", step]);
                    return false;
                }
                Token::Leave => {
                    at.truncate(lengths.pop().unwrap_or(0));
                    return false;
                }
            };
            is_in_scope
                && (paths.is_empty() || paths.iter().any(|path| is_below(&at, path)))
                && test(text.as_bytes())
        })
    }
}

/// Rewrites the valid JSON that the parser would reject. A number, which may be out of range,
/// becomes a string with the same text. A lone surrogate becomes U+FFFD.
fn parsable(body: &str) -> String {
    static PATTERNS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
        let token = r#"(?s)"(?:[^"\\]|\\.)*"?|-?[0-9][0-9eE.+-]*(?:\s*:)?"#;
        let number = r"^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?$";
        let hex = "[0-9a-fA-F]{2}";
        let escape =
            format!(r"\\u[dD][89abAB]{hex}\\u[dD][c-fC-F]{hex}|\\u[dD][89a-fA-F]{hex}|\\.");
        [token, number, &escape].map(|pattern| Regex::new(pattern).expect("a valid pattern"))
    });
    let [token, number, escape] = &*PATTERNS;
    let repaired = |found: &Captures<'_>| match &found[0] {
        lone if lone.len() == r"\ud800".len() => "\u{fffd}".to_owned(),
        other => other.to_owned(),
    };
    let rewritten = |found: &Captures<'_>| match &found[0] {
        string if string.starts_with('"') => escape.replace_all(string, repaired).into_owned(),
        valid if number.is_match(valid) => format!("\"{valid}\""),
        // A malformed number, or one in the place of a key, must stay invalid.
        invalid => invalid.to_owned(),
    };
    token.replace_all(body, rewritten).into_owned()
}

struct Reader(Vec<Token>);

impl Reader {
    fn value<E>(&mut self, value: impl fmt::Display) -> Result<(), E> {
        self.0.push(Token::Value(value.to_string()));
        Ok(())
    }

    /// Runs `read` for the element at a step.
    fn below<T>(&mut self, step: String, read: impl FnOnce(&mut Self) -> T) -> T {
        self.0.push(Token::Enter(step));
        let result = read(self);
        self.0.push(Token::Leave);
        result
    }
}

impl<'de> DeserializeSeed<'de> for &mut Reader {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Reader {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.value("null")
    }

    fn visit_bool<E>(self, value: bool) -> Result<(), E> {
        self.value(value)
    }

    fn visit_str<E>(self, value: &str) -> Result<(), E> {
        self.value(value)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let mut index = 0_usize;
        while self.below(index.to_string(), |it| items.next_element_seed(it))?.is_some() {
            index += 1;
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(key) = members.next_key::<String>()? {
            let step = pointer_segment(&key);
            self.0.push(Token::Key(key));
            self.below(step, |it| members.next_value_seed(it))?;
        }
        Ok(())
    }
}
