//! A parsed regular expression.

use regex_syntax::hir::ClassUnicode;

/// A part of a regular expression.
#[derive(Debug)]
pub(super) enum Node {
    /// Nothing, which matches everywhere.
    Empty,
    /// One character of a set.
    One(ClassUnicode),
    /// A place in the text.
    At(Place),
    /// All nodes, one behind the other.
    All(Vec<Node>),
    /// The first of the nodes with which the rest matches.
    Any(Vec<Node>),
    /// A node several times; without `most` as often as it matches.
    Repeat { node: Box<Node>, least: u32, most: Option<u32>, greed: Greed },
    /// A capturing group with its number.
    Group(usize, Box<Node>),
    /// A node whose first match is final.
    Atomic(Box<Node>),
    /// A condition on what is ahead of a place or behind it; `holds` is false for negative ones.
    Around { ahead: bool, holds: bool, node: Box<Node> },
    /// The text that a group has matched.
    Back { group: usize, folds: bool },
}

/// How often a node is repeated if there is a choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Greed {
    /// As often as possible.
    Greedy,
    /// As seldom as possible.
    Lazy,
    /// As often as possible, whatever follows.
    Possessive,
}

/// A place in the text. `unix` says that only `\n` ends a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    /// The beginning of the text.
    Start,
    /// The end of the text.
    End,
    /// The end of the text, or the line terminator there.
    LastLineEnd { unix: bool },
    /// The beginning of a line.
    LineStart { unix: bool },
    /// The end of a line.
    LineEnd { unix: bool },
    /// The beginning or end of a word.
    WordBoundary,
    /// Any place that is no word boundary.
    NoWordBoundary,
    /// The end of the match before.
    LastMatch,
}

impl Node {
    /// The nodes directly inside this one.
    pub(super) fn children(&self) -> &[Self] {
        match self {
            Self::Empty | Self::One(_) | Self::At(_) | Self::Back { .. } => &[],
            Self::All(nodes) | Self::Any(nodes) => nodes,
            Self::Repeat { node, .. }
            | Self::Group(_, node)
            | Self::Atomic(node)
            | Self::Around { node, .. } => std::slice::from_ref(node),
        }
    }

    /// The least and the greatest number of characters that the node matches; `None` if there is no
    /// greatest one.
    pub(super) fn width(&self) -> (usize, Option<usize>) {
        match self {
            Self::Empty | Self::At(_) | Self::Around { .. } => (0, Some(0)),
            Self::One(_) => (1, Some(1)),
            Self::All(nodes) => nodes.iter().map(Self::width).fold((0, Some(0)), |all, one| {
                let most = all.1.zip(one.1).map(|(all, one)| usize::saturating_add(all, one));
                (all.0.saturating_add(one.0), most)
            }),
            Self::Any(nodes) => {
                let widths = || nodes.iter().map(Self::width);
                let most = widths().map(|(_, most)| most).reduce(|a, b| Some(a?.max(b?)));
                (widths().map(|(least, _)| least).min().unwrap_or(0), most.unwrap_or(Some(0)))
            }
            Self::Repeat { node, least, most, .. } => {
                let (narrow, wide) = node.width();
                let most = most.and_then(|most| Some(wide?.saturating_mul(most as usize)));
                (narrow.saturating_mul(*least as usize), most)
            }
            Self::Group(_, node) | Self::Atomic(node) => node.width(),
            Self::Back { .. } => (0, None),
        }
    }
}
