//! Expressions that the crate `regex` matches in linear time: those without look-around,
//! back-references and atomic groups.

use regex::{Regex, RegexBuilder};
use regex_syntax::hir::print::Printer;
use regex_syntax::hir::{Capture, Class, Hir, HirKind, Look, Repetition};

use super::classes::LINE_ENDS;
use super::node::{Greed, Node, Place};
use turnpike_model::work;

/// Maximum size of a compiled expression, in bytes. The crate unrolls counted repetitions.
const MAX_SIZE: usize = 1 << 20;
/// An expression whose estimated size is above this is not worth an attempt to compile it.
const MAX_ESTIMATE: usize = 4 * MAX_SIZE;
/// Approximate compiled sizes, in bytes: of any node, of a class with characters outside ASCII,
/// and of each range of such a class.
const NODE_SIZE: usize = 24;
const UNICODE_SIZE: usize = 700;
const RANGE_SIZE: usize = 60;

/// An expression for the crate `regex`.
pub(super) struct Linear {
    pub(super) regex: Regex,
    /// The largest number of copies that unrolling makes of any part. In the worst case, each
    /// byte of a text is examined that often.
    pub(super) expansion: u64,
    /// Approximate number of the automaton's states, each of which may examine each byte.
    pub(super) states: usize,
    /// Whether a match can end at another place than in Java. It always starts at the same place.
    pub(super) may_end_elsewhere: bool,
    /// Whether the expression has a `$`, which here stands for the very end of the text.
    ends_at_line_end: bool,
}

impl Linear {
    /// Compiles an expression; `None` if it needs backtracking, or more memory or work than
    /// it may have. The estimated size is deducted from `memory`.
    pub(super) fn new(node: &Node, memory: &mut usize) -> Option<Self> {
        let size = Some(estimated_size(node)).filter(|size| *size <= MAX_ESTIMATE)?;
        work::spend(size / 4).ok()?;
        let mut ends_at_line_end = false;
        let hir = convert(node, &mut ends_at_line_end)?;
        *memory = memory.checked_sub(size.min(MAX_SIZE))?;
        let mut pattern = String::new();
        Printer::new().print(&hir, &mut pattern).ok()?;
        let regex = RegexBuilder::new(&pattern).size_limit(MAX_SIZE).build().ok()?;
        Some(Self {
            regex,
            expansion: expansion(node),
            states: size.min(MAX_SIZE) / NODE_SIZE,
            may_end_elsewhere: Emptiness::of(node).ends_loop,
            ends_at_line_end,
        })
    }

    /// How often the bytes of a text are examined in the worst case.
    pub(super) fn examined(&self, text: &str) -> u64 {
        (text.len() as u64).saturating_mul(self.expansion)
    }

    /// Whether the expression means the same in every text.
    pub(super) fn is_exact(&self) -> bool {
        !self.ends_at_line_end && !self.may_end_elsewhere
    }

    /// Whether the expression means the same in this text: in Java `$` also matches before a line
    /// terminator at the end.
    pub(super) fn is_exact_for(&self, text: &str) -> bool {
        let ends_line =
            |last: char| LINE_ENDS.iter().any(|(from, to)| (*from..=*to).contains(&last));
        !self.ends_at_line_end || !text.ends_with(ends_line)
    }
}

/// The number of copies that unrolling makes of a node's children.
fn copies(node: &Node) -> u32 {
    match node {
        Node::Repeat { least, most, .. } => most.unwrap_or(*least).max(1),
        _ => 1,
    }
}

fn expansion(node: &Node) -> u64 {
    let inside = node.children().iter().map(expansion).max();
    inside.unwrap_or(1).saturating_mul(copies(node).into())
}

/// How a node can match nothing.
///
/// Java leaves a loop after a round that matches nothing. The crate discards that round and tries
/// the next choice, so `(?:a|b*?)+` matches more of `ab`.
#[derive(Clone, Copy)]
struct Emptiness {
    is_possible: bool,
    /// Whether a part of the node may try to match nothing before it tries another choice.
    is_early: bool,
    /// Whether the node has a loop whose body is such a part.
    ends_loop: bool,
}

impl Emptiness {
    fn of(node: &Node) -> Self {
        let parts: Vec<Self> = node.children().iter().map(Self::of).collect();
        let mut found = Self {
            is_possible: parts.iter().all(|part| part.is_possible),
            is_early: parts.iter().any(|part| part.is_early),
            ends_loop: parts.iter().any(|part| part.ends_loop),
        };
        match node {
            Node::One(_) => found.is_possible = false,
            Node::Any(_) => {
                found.is_possible = parts.iter().any(|part| part.is_possible);
                found.is_early |= parts.iter().rev().skip(1).any(|part| part.is_possible);
            }
            Node::Repeat { least, most, greed, .. } => {
                let is_loop = most.is_none_or(|most| most > 1);
                found.ends_loop |= is_loop && found.is_possible && found.is_early;
                found.is_possible |= *least == 0;
                found.is_early |= *greed == Greed::Lazy;
            }
            _ => {}
        }
        found
    }
}

fn estimated_size(node: &Node) -> usize {
    match node {
        Node::One(class) if !class.is_ascii() && class.literal().is_none() => {
            UNICODE_SIZE + RANGE_SIZE * class.ranges().len()
        }
        _ => {
            let inside = node.children().iter().map(estimated_size).fold(0, usize::saturating_add);
            inside.saturating_mul(copies(node) as usize).max(NODE_SIZE)
        }
    }
}

/// The crate prints `(?:a+)?` as `a+?`, which is a lazy `a+`. An optional repetition therefore
/// becomes a choice between the repetition and nothing.
fn repeat(repetition: Repetition) -> Hir {
    let is_optional = (repetition.min, repetition.max) == (0, Some(1));
    if !is_optional || !matches!(repetition.sub.kind(), HirKind::Repetition(_)) {
        return Hir::repetition(repetition);
    }
    let mut choices = vec![*repetition.sub, Hir::empty()];
    if !repetition.greedy {
        choices.reverse();
    }
    Hir::alternation(choices)
}

fn convert(node: &Node, ends_at_line_end: &mut bool) -> Option<Hir> {
    let mut all = |nodes: &[Node]| -> Option<Vec<Hir>> {
        nodes.iter().map(|node| convert(node, ends_at_line_end)).collect()
    };
    Some(match node {
        Node::Empty => Hir::empty(),
        Node::One(class) => Hir::class(Class::Unicode(class.clone())),
        Node::All(nodes) => Hir::concat(all(nodes)?),
        Node::Any(nodes) => Hir::alternation(all(nodes)?),
        Node::Repeat { greed: Greed::Possessive, .. } => return None,
        Node::Repeat { node, least, most, greed } => repeat(Repetition {
            min: *least,
            max: *most,
            greedy: *greed == Greed::Greedy,
            sub: Box::new(convert(node, ends_at_line_end)?),
        }),
        Node::Group(number, node) => Hir::capture(Capture {
            index: u32::try_from(*number).ok()?,
            name: None,
            sub: Box::new(convert(node, ends_at_line_end)?),
        }),
        Node::At(Place::Start) => Hir::look(Look::Start),
        Node::At(Place::End) => Hir::look(Look::End),
        Node::At(Place::LastLineEnd { .. }) => {
            *ends_at_line_end = true;
            Hir::look(Look::End)
        }
        Node::At(Place::WordBoundary) => Hir::look(Look::WordUnicode),
        Node::At(Place::NoWordBoundary) => Hir::look(Look::WordUnicodeNegate),
        Node::At(Place::LineStart { .. } | Place::LineEnd { .. } | Place::LastMatch)
        | Node::Atomic(_)
        | Node::Around { .. }
        | Node::Back { .. } => return None,
    })
}
