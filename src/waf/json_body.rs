//! Inspects the keys and values of a JSON body while parsing it. No document is built, so duplicate
//! keys and the start of a truncated body are inspected too.

use std::fmt::{self, Write};
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

/// Whether names, values or both are inspected.
#[derive(Clone, Copy)]
pub(crate) struct MatchScope {
    pub(crate) keys: bool,
    pub(crate) values: bool,
}

/// Returns whether `test` accepts an element below one of `paths`, and the parser's result.
/// `paths` are JSON Pointers; an empty list includes everything.
pub(crate) fn search(
    body: &[u8],
    paths: &[String],
    scope: MatchScope,
    test: &dyn Fn(&[u8]) -> bool,
) -> (bool, serde_json::Result<()>) {
    let mut search = Search { paths, scope, test, at: String::new(), has_matched: false };
    // Many backends skip a byte order mark and replace invalid UTF-8, so neither may end the search.
    let body = parsable(&String::from_utf8_lossy(body));
    let mut parser = serde_json::Deserializer::from_str(body.trim_start_matches('\u{feff}'));
    let result = (&mut search).deserialize(&mut parser).and_then(|()| parser.end());
    (search.has_matched, result)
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

struct Search<'s> {
    paths: &'s [String],
    scope: MatchScope,
    test: &'s dyn Fn(&[u8]) -> bool,
    /// The pointer of the current element.
    at: String,
    has_matched: bool,
}

impl Search<'_> {
    fn inspect(&mut self, is_in_scope: bool, text: &str) {
        let contains = |path: &String| {
            let rest = self.at.strip_prefix(path.trim_end_matches('/'));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        self.has_matched = self.has_matched
            || (is_in_scope
                && (self.paths.is_empty() || self.paths.iter().any(contains))
                && (self.test)(text.as_bytes()));
    }

    fn value<E>(&mut self, value: impl fmt::Display) -> Result<(), E> {
        self.inspect(self.scope.values, &value.to_string());
        Ok(())
    }

    /// Runs `read` with the pointer extended by one step.
    fn below<T>(&mut self, step: impl fmt::Display, read: impl FnOnce(&mut Self) -> T) -> T {
        let length = self.at.len();
        let _ = write!(self.at, "/{step}");
        let result = read(self);
        self.at.truncate(length);
        result
    }
}

impl<'de> DeserializeSeed<'de> for &mut Search<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Search<'_> {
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
        while self.below(index, |search| items.next_element_seed(search))?.is_some() {
            index += 1;
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(key) = members.next_key::<String>()? {
            self.inspect(self.scope.keys, &key);
            let step = key.replace('~', "~0").replace('/', "~1");
            self.below(step, |search| members.next_value_seed(search))?;
        }
        Ok(())
    }
}
