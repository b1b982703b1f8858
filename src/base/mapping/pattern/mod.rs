//! Regular expressions: in Java's syntax for integration responses, authorizers and templates, and
//! in that of ECMA 262 for models (docs/internals/aws/patterns.md#patterns).
//!
//! Most are matched by the crate `regex`, in linear time. The others run in a matcher of our own
//! that counts its steps, because callers send the texts: the crates that backtrack count only
//! choices that failed, so that a look-ahead in a loop can read a long text again and again. That
//! matcher also counts repetitions, which the crates unroll.

mod brackets;
mod classes;
mod linear;
mod matcher;
mod node;
mod parser;
mod program;
mod replacement;

use std::fmt;

use regex::{CaptureLocations, Regex};

use super::brief;
use linear::Linear;
use matcher::Matcher;
use node::{Node, Place};
use parser::{MAX_LENGTH, MAX_RANGES, Parsed};
use program::Program;
pub(crate) use replacement::{Piece, Replacement};
use turnpike_model::work;

/// Maximum number of steps of a match, unless a template's own limit is smaller: less than a tenth
/// of a second.
pub const MAX_WORK: u64 = 10_000_000;
/// Largest repetition count, or product of nested counts, at which the linear engine's time is not
/// charged as steps.
pub(crate) const MAX_FREE_EXPANSION: u64 = 256;
/// Steps that are enough for a match with little backtracking: for any text, and for each byte.
const ORDINARY_WORK: u64 = 256;
const ORDINARY_WORK_PER_BYTE: u64 = 16;
/// Examinations of a byte by the linear engine that count as one step. Its lazy DFA usually avoids
/// nearly all of them.
const EXAMINED_PER_STEP: u64 = 16;

/// Why an expression can't be used, or not with a certain text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The expression is invalid, or uses what is not available.
    #[error("{message} (character {at})")]
    Syntax {
        /// What is wrong.
        message: &'static str,
        /// The position, starting at 1.
        at: usize,
    },
    /// The expression has too many characters.
    #[error("the expression is longer than {MAX_LENGTH} characters")]
    TooLong,
    /// The character classes take too much memory.
    #[error("the character classes of the expression have more than {MAX_RANGES} ranges")]
    TooLarge,
    /// The match takes more steps than are allowed.
    #[error("matching takes too many steps")]
    TooMuchWork,
}

/// A compiled expression.
pub struct Pattern {
    source: String,
    engines: Engines,
    names: Vec<(String, usize)>,
    groups: usize,
    /// Number of ranges in its character classes, which dominate the memory of a large expression.
    pub(crate) ranges: usize,
}

/// What matches an expression.
enum Engines {
    Linear(Linear),
    Backtracking(Program),
    /// The linear engine is not exact for all texts, or has large counts and can be slow.
    Either(Linear, Program),
}

/// What matches an expression in a certain text.
enum Engine<'p> {
    Linear(&'p Regex),
    /// With the linear engine as a fallback for texts that cause much backtracking.
    Backtracking(&'p Program, Option<&'p Linear>),
}

impl Pattern {
    /// Compiles an expression that has to match whole texts.
    pub fn whole(source: &str) -> Result<Self, Error> {
        let parsed = parser::parse(source)?;
        let node = Node::All(vec![Node::At(Place::Start), parsed.node, Node::At(Place::End)]);
        Ok(Self::new(source, Parsed { node, ..parsed }, &mut { usize::MAX }))
    }

    /// Compiles an expression that is looked for in texts.
    pub(crate) fn part(source: &str) -> Result<Self, Error> {
        Ok(Self::new(source, parser::parse(source)?, &mut { usize::MAX }))
    }

    /// Compiles an expression of ECMA 262 that is looked for in texts. The size of its linear engine
    /// is deducted from `memory`; if too little is left, the expression only backtracks.
    pub(crate) fn ecma(source: &str, memory: &mut usize) -> Result<Self, Error> {
        Ok(Self::new(source, parser::parse_ecma(source)?, memory))
    }

    /// Checks that [`Pattern::ecma`] accepts an expression, and returns the number of ranges in its
    /// character classes.
    pub(crate) fn check_ecma(source: &str) -> Result<usize, Error> {
        Ok(parser::parse_ecma(source)?.ranges)
    }

    fn new(
        source: &str,
        Parsed { node, groups, names, ranges, .. }: Parsed,
        memory: &mut usize,
    ) -> Self {
        work::charge(ranges);
        let engines = match Linear::new(&node, memory) {
            Some(linear) if linear.is_exact() && linear.expansion <= MAX_FREE_EXPANSION => {
                Engines::Linear(linear)
            }
            Some(linear) => Engines::Either(linear, Program::new(&node, groups)),
            None => Engines::Backtracking(Program::new(&node, groups)),
        };
        Self { source: source.to_owned(), engines, names, groups, ranges }
    }

    /// The expression as it was written.
    pub fn as_str(&self) -> &str {
        &self.source
    }

    /// Whether the expression matches a text.
    pub fn is_match(&self, text: &str) -> Result<bool, Error> {
        self.is_match_within(text, &mut { MAX_WORK })
    }

    /// The same, charged to the work budget of the call.
    pub fn is_match_metered(&self, text: &str) -> Result<bool, Error> {
        if let Engines::Linear(linear) | Engines::Either(linear, _) = &self.engines {
            work::charge(text.len() * linear.states / EXAMINED_PER_STEP as usize);
        }
        work::check().map_err(|_| Error::TooMuchWork)?;
        let mut left = MAX_WORK;
        let result = self.is_match_within(text, &mut left);
        work::charge((MAX_WORK - left) as usize);
        result
    }

    /// The same with at most `work` steps, which are deducted.
    pub(crate) fn is_match_within(&self, text: &str, work: &mut u64) -> Result<bool, Error> {
        match self.engine(text) {
            Engine::Linear(regex) => self.begin_linear(text).map(|()| regex.is_match(text)),
            Engine::Backtracking(..) => Ok(self.matches(text).find(work)?.is_some()),
        }
    }

    /// Whether the expression matches a text within a number of steps proportional to its length.
    pub(crate) fn matches_quickly(&self, text: &str) -> bool {
        self.is_match_within(text, &mut ordinary_work(text)) == Ok(true)
    }

    /// All matches in a text, one after the other.
    pub(crate) fn matches<'p, 't>(&'p self, text: &'t str) -> Matches<'p, 't> {
        let state = match (self.engine(text), &self.engines) {
            (Engine::Linear(regex), Engines::Either(linear, program))
                if linear.may_end_elsewhere =>
            {
                State::Trying(Matcher::new(program, text), ordinary_work(text), regex)
            }
            (Engine::Linear(regex), _) => State::Linear(regex, regex.capture_locations()),
            (Engine::Backtracking(program, fallback), _) => {
                State::Backtracking(Matcher::new(program, text), fallback)
            }
        };
        // After an attempt has run out of steps, nobody reads its result.
        let is_allowed =
            matches!(state, State::Backtracking(..)) || self.begin_linear(text).is_ok();
        Matches { state, text, next: is_allowed.then_some(0) }
    }

    /// Counts the worst case of the linear engine, which can't be stopped, against a brief attempt.
    fn begin_linear(&self, text: &str) -> Result<(), Error> {
        match &self.engines {
            Engines::Linear(it) | Engines::Either(it, _) if !brief::spend(it.examined(text)) => {
                Err(Error::TooMuchWork)
            }
            _ => Ok(()),
        }
    }

    fn engine(&self, text: &str) -> Engine<'_> {
        match &self.engines {
            Engines::Linear(linear) => Engine::Linear(&linear.regex),
            Engines::Either(linear, program) if linear.is_exact_for(text) => {
                match linear.expansion {
                    ..=MAX_FREE_EXPANSION => Engine::Linear(&linear.regex),
                    _ => Engine::Backtracking(program, Some(linear)),
                }
            }
            Engines::Backtracking(program) | Engines::Either(_, program) => {
                Engine::Backtracking(program, None)
            }
        }
    }
}

/// The steps that are enough to match a text with little backtracking.
pub(crate) fn ordinary_work(text: &str) -> u64 {
    ORDINARY_WORK + ORDINARY_WORK_PER_BYTE * text.len() as u64
}

/// Runs `attempt` with at most `most` of the steps in `work`, and deducts those that it used.
pub(crate) fn with_at_most<T>(most: u64, work: &mut u64, attempt: impl FnOnce(&mut u64) -> T) -> T {
    let granted = most.min(*work);
    let mut left = granted;
    let result = attempt(&mut left);
    *work -= granted - left;
    result
}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Pattern({})", self.source)
    }
}

/// Matches in a text, as Java's `Matcher.find` finds them.
pub(crate) struct Matches<'p, 't> {
    state: State<'p, 't>,
    text: &'t str,
    /// Where the next match may begin.
    next: Option<usize>,
}

enum State<'p, 't> {
    Linear(&'p Regex, CaptureLocations),
    Backtracking(Matcher<'p, 't>, Option<&'p Linear>),
    /// Backtracks to end matches where Java does, until the steps for the whole text are used up.
    /// Like the linear engine, which then takes over, it is free of charge and cannot fail.
    Trying(Matcher<'p, 't>, u64, &'p Regex),
}

impl<'t> Matches<'_, 't> {
    /// Finds the next match, and returns its start and end. `work` is the number of steps that are
    /// left for it.
    pub(crate) fn find(&mut self, work: &mut u64) -> Result<Option<(usize, usize)>, Error> {
        let Some(from) = self.next else { return Ok(None) };
        let is_found = brief::within(work, 1, |work| self.search(from, work))?;
        let found = self.place(0).filter(|_| is_found);
        // An empty match is not found twice. One directly behind another match is found, unlike by
        // the crate `regex`.
        self.next = found.and_then(|(start, end)| match self.text[end..].chars().next() {
            _ if end > start => Some(end),
            Some(sign) => Some(end + sign.len_utf8()),
            None => None,
        });
        Ok(found)
    }

    fn search(&mut self, from: usize, work: &mut u64) -> Result<bool, Error> {
        let (matcher, linear) = match &mut self.state {
            State::Linear(regex, places) => {
                return Ok(regex.captures_read_at(places, self.text, from).is_some());
            }
            State::Trying(matcher, steps, regex) => {
                let regex = *regex;
                return matcher.find(from, steps).or_else(|_| {
                    self.state = State::Linear(regex, regex.capture_locations());
                    self.search(from, work)
                });
            }
            State::Backtracking(matcher, None) => return matcher.find(from, work),
            State::Backtracking(matcher, Some(linear)) => (matcher, *linear),
        };
        let attempt = with_at_most(ordinary_work(self.text), work, |work| matcher.find(from, work));
        if attempt.is_ok() {
            return attempt;
        }
        let examined = linear.examined(self.text);
        if !brief::spend(examined) {
            return attempt;
        }
        let Some(left) = work.checked_sub(examined / EXAMINED_PER_STEP) else {
            return matcher.find(from, work);
        };
        *work = left;
        self.state = State::Linear(&linear.regex, linear.regex.capture_locations());
        self.search(from, work)
    }

    fn place(&self, group: usize) -> Option<(usize, usize)> {
        match &self.state {
            State::Linear(_, places) => places.get(group),
            State::Backtracking(matcher, _) | State::Trying(matcher, ..) => matcher.group(group),
        }
    }

    /// The text of a group in the latest match; empty if it has none.
    pub(crate) fn group(&self, group: usize) -> &'t str {
        self.place(group).map_or("", |(start, end)| &self.text[start..end])
    }
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
