//! CloudWatch Logs' filter patterns (docs/internals/aws/logs.md#filter-patterns).

mod condition;
mod delimited;
#[cfg(test)]
mod fuzz;
mod json;
mod scanner;

use regex::Regex;

use condition::Condition;
use delimited::Fields;
use scanner::Scanner;
use turnpike_model::work;

pub use scanner::InvalidPattern;

/// Maximum length of a pattern, in characters.
const MAX_LENGTH: usize = 1024;

/// A compiled filter pattern.
pub struct Pattern {
    kind: Kind,
    /// The most steps that a match takes for each byte of a message.
    steps: usize,
}

enum Kind {
    /// Each term must be there, or must not.
    All(Vec<(Term, bool)>),
    /// One of the terms must be there.
    Any(Vec<Term>),
    Json(Condition<json::Selector>),
    Delimited(Fields),
}

enum Term {
    Text(String),
    Regex(Regex),
}

impl Pattern {
    /// Compiles a pattern. An empty one matches everything.
    pub fn parse(text: &str) -> Result<Self, InvalidPattern> {
        let mut scanner = Scanner::new(text);
        if text.chars().count() > MAX_LENGTH {
            return Err(scanner.expected(format_args!("at most {MAX_LENGTH} characters")));
        }
        let kind = if scanner.eat("{") {
            let condition = Condition::parse(&mut scanner, json::selector)?;
            scanner.require("}")?;
            Kind::Json(condition)
        } else if scanner.eat("[") {
            Kind::Delimited(Fields::parse(&mut scanner)?)
        } else {
            terms(&mut scanner)?
        };
        let steps = 1 + scanner.size / 8;
        if scanner.is_done() {
            Ok(Self { kind, steps })
        } else {
            Err(scanner.expected("the end of the pattern"))
        }
    }

    /// Whether a message matches. The match is charged to the work budget, and always finishes.
    pub fn matches(&self, message: &str) -> bool {
        work::charge(self.steps * message.len());
        let has = |term: &Term| match term {
            Term::Text(text) => message.contains(text),
            Term::Regex(regex) => regex.is_match(message),
        };
        match &self.kind {
            Kind::All(terms) => terms.iter().all(|(term, is_wanted)| has(term) == *is_wanted),
            Kind::Any(terms) => terms.iter().any(has),
            Kind::Json(condition) => json::matches(condition, message),
            Kind::Delimited(fields) => fields.matches(message),
        }
    }
}

/// Optional terms count only if there are no others.
fn terms(scanner: &mut Scanner<'_>) -> Result<Kind, InvalidPattern> {
    let (mut all, mut any) = (Vec::new(), Vec::new());
    while !scanner.is_done() {
        if scanner.eat("?") {
            any.push(term(scanner)?);
        } else {
            let is_wanted = !scanner.eat("-");
            all.push((term(scanner)?, is_wanted));
        }
    }
    Ok(if all.is_empty() && !any.is_empty() { Kind::Any(any) } else { Kind::All(all) })
}

fn term(scanner: &mut Scanner<'_>) -> Result<Term, InvalidPattern> {
    if let Some(regex) = scanner.regex()? {
        return Ok(Term::Regex(regex));
    }
    Ok(Term::Text(match scanner.quoted('"')? {
        // AWS's way to ask for everything.
        Some(phrase) if phrase == " " => String::new(),
        Some(phrase) => phrase,
        None => scanner.word("a term", "")?.to_owned(),
    }))
}
