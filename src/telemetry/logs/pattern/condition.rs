//! Conditions on the values in a message, which JSON and space-delimited patterns share.

use std::cmp::Ordering;

use regex::Regex;

use super::scanner::{InvalidPattern, Scanner};

/// Maximum depth of parentheses.
const MAX_DEPTH: usize = 32;
/// Characters that end a name or a value.
pub(super) const OPERATORS: &str = "=!<>&|,";

/// Reads what a test is about.
type ReadSubject<S> = fn(&mut Scanner<'_>) -> Result<S, InvalidPattern>;

/// Tests of values that an `S` names, joined by `&&` and `||`.
pub(super) enum Condition<S> {
    Any(Vec<Self>),
    All(Vec<Self>),
    Test(S, Test),
}

/// A test of one value.
pub(super) enum Test {
    /// `=` if true, else `!=`.
    Equals(Operand, bool),
    Compares(fn(Ordering) -> bool, f64),
    /// `IS TRUE`, `IS FALSE` or `IS NULL`.
    Is(Option<bool>),
    NotExists,
}

/// What a value is compared with.
pub(super) enum Operand {
    Number(f64),
    /// A text in which `*` stands for any characters.
    Text(String),
    Regex(Regex),
}

impl<S> Condition<S> {
    /// Reads a condition; `&&` binds closer than `||`.
    pub(super) fn parse(
        scanner: &mut Scanner<'_>,
        subject: ReadSubject<S>,
    ) -> Result<Self, InvalidPattern> {
        Self::nested(scanner, subject, 0)
    }

    fn nested(
        scanner: &mut Scanner<'_>,
        subject: ReadSubject<S>,
        depth: usize,
    ) -> Result<Self, InvalidPattern> {
        if depth > MAX_DEPTH {
            return Err(scanner.expected(format_args!("at most {MAX_DEPTH} levels of parentheses")));
        }
        let (mut any, mut all) = (Vec::new(), Vec::new());
        loop {
            if scanner.eat("(") {
                all.push(Self::nested(scanner, subject, depth + 1)?);
                scanner.require(")")?;
            } else {
                all.push(Self::Test(subject(scanner)?, Test::parse(scanner)?));
            }
            if scanner.eat("&&") {
                continue;
            }
            any.push(Self::All(std::mem::take(&mut all)));
            if !scanner.eat("||") {
                return Ok(Self::Any(any));
            }
        }
    }

    /// Whether it holds, if `passes` gives the result of each test.
    pub(super) fn holds(&self, passes: &impl Fn(&S, &Test) -> bool) -> bool {
        match self {
            Self::Any(parts) => parts.iter().any(|part| part.holds(passes)),
            Self::All(parts) => parts.iter().all(|part| part.holds(passes)),
            Self::Test(subject, test) => passes(subject, test),
        }
    }

    /// What its tests are about, in their order.
    pub(super) fn subjects(&self) -> Vec<&S> {
        match self {
            Self::Any(parts) | Self::All(parts) => parts.iter().flat_map(Self::subjects).collect(),
            Self::Test(subject, _) => vec![subject],
        }
    }
}

impl Test {
    fn parse(scanner: &mut Scanner<'_>) -> Result<Self, InvalidPattern> {
        let orders = [Ordering::is_le, Ordering::is_ge, Ordering::is_lt, Ordering::is_gt];
        for (token, order) in ["<=", ">=", "<", ">"].into_iter().zip(orders) {
            if scanner.eat(token) {
                let error = scanner.expected("a number");
                let bound = number(scanner.word("a number", OPERATORS)?).ok_or(error)?;
                return Ok(Self::Compares(order, bound));
            }
        }
        for (token, is_wanted) in [("=", true), ("!=", false)] {
            if scanner.eat(token) {
                return Ok(Self::Equals(Operand::parse(scanner)?, is_wanted));
            }
        }
        if scanner.eat("NOT") {
            return scanner.require("EXISTS").map(|()| Self::NotExists);
        }
        if !scanner.eat("IS") {
            return Err(scanner.expected("an operator"));
        }
        let values = [("TRUE", Some(true)), ("FALSE", Some(false)), ("NULL", None)];
        let found = values.into_iter().find(|(token, _)| scanner.eat(token));
        found
            .map(|(_, value)| Self::Is(value))
            .ok_or_else(|| scanner.expected("TRUE, FALSE or NULL"))
    }

    /// Whether a text passes. One that spells a number counts as that number too.
    pub(super) fn passes(&self, text: &str) -> bool {
        match self {
            Self::Equals(operand, is_wanted) => operand.equals(text) == *is_wanted,
            Self::Compares(order, bound) => {
                number(text).and_then(|it| it.partial_cmp(bound)).is_some_and(order)
            }
            Self::Is(_) | Self::NotExists => false,
        }
    }
}

impl Operand {
    fn parse(scanner: &mut Scanner<'_>) -> Result<Self, InvalidPattern> {
        if let Some(regex) = scanner.regex()? {
            return Ok(Self::Regex(regex));
        }
        if let Some(text) = scanner.quoted('"')? {
            return Ok(Self::Text(text));
        }
        let word = scanner.word("a value", OPERATORS)?;
        Ok(number(word).map_or_else(|| Self::Text(word.to_owned()), Self::Number))
    }

    fn equals(&self, text: &str) -> bool {
        match self {
            Self::Number(wanted) => number(text) == Some(*wanted),
            Self::Text(pattern) => fits(pattern, text),
            Self::Regex(regex) => regex.is_match(text),
        }
    }
}

fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

fn fits(pattern: &str, text: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    let Some(inner) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    middle.split('*').try_fold(inner, |rest, piece| Some(rest.split_once(piece)?.1)).is_some()
}
