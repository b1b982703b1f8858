//! The methods of Java's strings that take regular expressions.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use super::super::value::Value;
use super::{Allowance, MAX_ITEMS, list, too_long};
use crate::pattern::{Error, MAX_FREE_EXPANSION, Pattern, Piece, Replacement};

/// Maximum number of compiled patterns of a kind that a thread caches.
const CACHED_PATTERNS: usize = 64;
/// Maximum number of ranges in the character classes of those patterns: about 4 MiB.
const CACHED_RANGES: usize = 250_000;

type Cache = RefCell<HashMap<Box<str>, Rc<Pattern>>>;

thread_local! {
    static WHOLE: Cache = RefCell::default();
    static PARTS: Cache = RefCell::default();
}

/// Expansion up to which a pattern costs about as much per byte as any other operation.
const FREE_EXPANSION: u64 = 4;

/// The work of matching a pattern against a string, in bytes examined. Counted repetitions are
/// expanded when a pattern is compiled, so `(a{10}){10}` examines each byte a hundred times. With
/// larger counts, the matcher charges its own steps.
pub(in crate::vtl) fn looked_at(bytes: usize, pattern: &str) -> u64 {
    let mut times: u64 = 1;
    for part in pattern.split('{').skip(1) {
        let counts = part.split('}').next().unwrap_or_default();
        let most = counts.split(',').filter_map(|count| count.trim().parse::<u64>().ok()).max();
        times = times.saturating_mul(most.unwrap_or(1).max(1));
    }
    (bytes as u64).saturating_mul(times.min(MAX_FREE_EXPANSION)) / FREE_EXPANSION
}

/// The string that a pattern matches if it is plain text, possibly with escapes: the most common of
/// all is `\\'`.
fn plain(pattern: &str) -> Option<String> {
    let mut text = String::with_capacity(pattern.len());
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => {
                text.push(characters.next().filter(|escaped| !escaped.is_ascii_alphanumeric())?)
            }
            '.' | '*' | '+' | '?' | '[' | ']' | '(' | ')' | '{' | '}' | '|' | '^' | '$' => {
                return None;
            }
            character => text.push(character),
        }
    }
    Some(text).filter(|text| !text.is_empty())
}

/// Compiles a pattern, or takes it from this thread's cache.
fn compiled(
    pattern: &str,
    cache: &'static std::thread::LocalKey<Cache>,
    compile: fn(&str) -> Result<Pattern, Error>,
) -> Result<Rc<Pattern>, String> {
    cache.with_borrow_mut(|kept| {
        if let Some(known) = kept.get(pattern) {
            return Ok(Rc::clone(known));
        }
        let compiled = Rc::new(compile(pattern).map_err(|error| unusable(pattern, &error))?);
        let ranges = compiled.ranges + kept.values().map(|known| known.ranges).sum::<usize>();
        if kept.len() == CACHED_PATTERNS || ranges > CACHED_RANGES {
            kept.clear();
        }
        kept.insert(pattern.into(), Rc::clone(&compiled));
        Ok(compiled)
    })
}

fn unusable(pattern: &str, error: &Error) -> String {
    format!("the regular expression {pattern} can't be used: {error}")
}

/// Java's `matches`: the whole text has to match.
pub(super) fn matches(
    text: &str,
    pattern: &str,
    allowance: &mut Allowance,
) -> Result<bool, String> {
    let found = compiled(pattern, &WHOLE, Pattern::whole)?;
    let found = found.is_match_within(text, &mut allowance.matching);
    found.map_err(|error| unusable(pattern, &error))
}

/// Replaces up to `count` occurrences; the length is checked before the result is allocated.
pub(super) fn replace_plain(
    text: &str,
    from: &str,
    to: &str,
    count: usize,
    limit: usize,
) -> Result<Value, String> {
    let found = text.matches(from).take(count).count();
    let length = found.saturating_mul(to.len()).saturating_add(text.len() - found * from.len());
    if length > limit { Err(too_long(limit)) } else { Ok(text.replacen(from, to, found).into()) }
}

/// Replaces up to `count` matches of a pattern.
pub(super) fn replace(
    text: &str,
    (pattern, to): (&str, &str),
    count: usize,
    allowance: &mut Allowance,
) -> Result<Value, String> {
    let limit = allowance.text;
    if let Some(plain) = plain(pattern).filter(|_| !to.contains(['$', '\\'])) {
        return replace_plain(text, &plain, to, count, limit);
    }
    let compiled = compiled(pattern, &PARTS, Pattern::part)?;
    let to = Replacement::parse(to, &compiled);
    let mut out = String::with_capacity(text.len());
    let mut behind = 0;
    let mut matches = compiled.matches(text);
    for _ in 0..count {
        let found = matches.find(&mut allowance.matching);
        let Some((start, end)) = found.map_err(|error| unusable(pattern, &error))? else { break };
        out.push_str(&text[behind..start]);
        for piece in to.pieces() {
            out.push_str(match piece {
                Piece::Text(text) => text,
                Piece::Group(number) => matches.group(*number),
            });
            if out.len() > limit {
                return Err(too_long(limit));
            }
        }
        behind = end;
    }
    out.push_str(&text[behind..]);
    if out.len() > limit { Err(too_long(limit)) } else { Ok(out.into()) }
}

/// Java's `split`: without a limit, trailing empty strings are dropped.
pub(super) fn split(
    text: &str,
    pattern: &str,
    limit: i64,
    allowance: &mut Allowance,
) -> Result<Value, String> {
    let most = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(MAX_ITEMS + 1);
    let mut parts: Vec<&str> = match plain(pattern) {
        Some(plain) => text.splitn(most, plain.as_str()).collect(),
        None => {
            let compiled = compiled(pattern, &PARTS, Pattern::part)?;
            let parts = parts(text, &compiled, most, &mut allowance.matching);
            parts.map_err(|error| unusable(pattern, &error))?
        }
    };
    if limit == 0 && parts.len() > 1 {
        while parts.last().is_some_and(|part| part.is_empty()) {
            parts.pop();
        }
    }
    list(parts.into_iter().map(Value::from))
}

/// The first parts of a text between the matches of a pattern; `most` is their maximum number.
fn parts<'t>(
    text: &'t str,
    pattern: &Pattern,
    most: usize,
    work: &mut u64,
) -> Result<Vec<&'t str>, Error> {
    let mut parts = Vec::new();
    let mut behind = 0;
    let mut matches = pattern.matches(text);
    while parts.len() + 1 < most
        && let Some((start, end)) = matches.find(work)?
    {
        // An empty match at the beginning makes no part.
        if end > 0 {
            parts.push(&text[behind..start]);
            behind = end;
        }
    }
    parts.push(&text[behind..]);
    Ok(parts)
}
