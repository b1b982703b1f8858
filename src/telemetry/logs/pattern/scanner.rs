//! Reads the tokens of a filter pattern.

use std::fmt::Display;

use regex::{Regex, RegexBuilder};
use regex_syntax::hir::{Hir, HirKind};

/// Maximum number of regular expressions in a pattern, as at AWS.
const MAX_REGEXES: usize = 2;
/// Maximum size of a compiled regular expression, in bytes.
const MAX_REGEX_SIZE: usize = 10 << 20;
/// Maximum length of a regular expression with its repetitions written out. A match cannot be
/// interrupted, and may take this number of steps for each byte.
const MAX_UNROLLED: usize = 1024;
/// Characters that no word has.
const PUNCTUATION: &str = "\"%{}[]()";

/// A text is no filter pattern.
#[derive(Debug, thiserror::Error)]
#[error("Invalid filter pattern: expected {expected} at character {at}")]
pub struct InvalidPattern {
    expected: String,
    at: usize,
}

/// A place in a pattern. White space between tokens is skipped.
#[derive(Clone)]
pub(super) struct Scanner<'a> {
    whole: &'a str,
    rest: &'a str,
    regexes: usize,
    /// Number of tokens so far, where a regular expression counts with its unrolled length.
    pub(super) size: usize,
}

impl<'a> Scanner<'a> {
    /// The start of a pattern.
    pub(super) fn new(whole: &'a str) -> Self {
        Self { whole, rest: whole.trim_start(), regexes: 0, size: 0 }
    }

    /// The error that something else should be here.
    pub(super) fn expected(&self, what: impl Display) -> InvalidPattern {
        let at = self.whole[..self.whole.len() - self.rest.len()].chars().count() + 1;
        InvalidPattern { expected: what.to_string(), at }
    }

    /// Whether all is read.
    pub(super) fn is_done(&self) -> bool {
        self.rest.is_empty()
    }

    /// Whether this token is next, in any case of letters.
    pub(super) fn sees(&self, token: &str) -> bool {
        self.rest.get(..token.len()).is_some_and(|next| next.eq_ignore_ascii_case(token))
    }

    /// Reads this token, if it is next.
    pub(super) fn eat(&mut self, token: &str) -> bool {
        let is_next = self.sees(token);
        if is_next {
            self.advance(token.len());
        }
        is_next
    }

    /// Reads this token.
    pub(super) fn require(&mut self, token: &str) -> Result<(), InvalidPattern> {
        if self.eat(token) { Ok(()) } else { Err(self.expected(token)) }
    }

    /// Reads at least one character, up to white space, punctuation or one of `ends`.
    pub(super) fn word(&mut self, what: &str, ends: &str) -> Result<&'a str, InvalidPattern> {
        let is_end = |c: char| c.is_whitespace() || PUNCTUATION.contains(c) || ends.contains(c);
        match self.rest.find(is_end).unwrap_or(self.rest.len()) {
            0 => Err(self.expected(what)),
            length => Ok(self.advance(length)),
        }
    }

    /// Reads a text in quotes, if one is next. A backslash escapes a quote or a backslash.
    pub(super) fn quoted(&mut self, quote: char) -> Result<Option<String>, InvalidPattern> {
        let Some(inside) = self.rest.strip_prefix(quote) else { return Ok(None) };
        let (mut text, mut chars) = (String::new(), inside.chars());
        while let Some(c) = chars.next() {
            match c {
                _ if c == quote => {
                    self.advance(self.rest.len() - chars.as_str().len());
                    return Ok(Some(text));
                }
                '\\' if chars.as_str().starts_with([quote, '\\']) => text.extend(chars.next()),
                _ => text.push(c),
            }
        }
        Err(self.expected("a closing quote"))
    }

    /// Reads a regular expression between percent signs, if one is next.
    pub(super) fn regex(&mut self) -> Result<Option<Regex>, InvalidPattern> {
        let Some(inside) = self.rest.strip_prefix('%') else { return Ok(None) };
        self.regexes += 1;
        if self.regexes > MAX_REGEXES {
            return Err(self.expected(format_args!("at most {MAX_REGEXES} regular expressions")));
        }
        let source = inside.split_once('%').map(|(source, _)| source);
        let source = source.filter(|source| source.is_ascii() && !source.contains(['(', ')']));
        let (source, parsed) = source
            .and_then(|source| Some((source, regex_syntax::parse(source).ok()?)))
            .ok_or_else(|| self.expected("a regular expression in ASCII without parentheses"))?;
        let length = unrolled(&parsed);
        let regex = (length <= MAX_UNROLLED)
            .then(|| RegexBuilder::new(source).size_limit(MAX_REGEX_SIZE).build().ok())
            .flatten()
            .ok_or_else(|| self.expected("a regular expression with smaller repetition counts"))?;
        self.size += length;
        self.advance(regex.as_str().len() + 2);
        Ok(Some(regex))
    }

    fn advance(&mut self, bytes: usize) -> &'a str {
        let (read, rest) = self.rest.split_at(bytes);
        (self.rest, self.size) = (rest.trim_start(), self.size + 1);
        read
    }
}

/// The number of characters and classes in an expression whose repetitions are written out.
fn unrolled(expression: &Hir) -> usize {
    let inner = expression.kind().subs().iter().map(unrolled).fold(0, usize::saturating_add);
    match expression.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Repetition(it) => inner.saturating_mul(it.max.unwrap_or(it.min).max(1) as usize),
        _ => inner.max(1),
    }
}
