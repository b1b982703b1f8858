//! Expressions as steps for the backtracking matcher.

use regex_syntax::hir::ClassUnicode;

use super::node::{Greed, Node, Place};

/// The steps of an expression. Repetitions are counted, not unrolled, so the number of steps is
/// proportional to the length of the expression.
pub(super) struct Program {
    pub(super) steps: Vec<Step>,
    /// Number of capturing groups.
    pub(super) groups: usize,
    /// Number of values that a match remembers: two for each group, and two for each loop.
    pub(super) slots: usize,
    /// Whether only the beginning of a text can match.
    pub(super) is_anchored: bool,
    /// Minimum length of a match, in characters.
    pub(super) shortest: usize,
    /// Maximum number of characters from the start of a match to the end of the text, if there is
    /// one.
    pub(super) reach: Option<usize>,
}

/// What the matcher does at a position. Positions of steps are indexes.
pub(super) enum Step {
    /// Takes a character.
    One(Set),
    /// Takes as many characters as there are; `keeps` says that it never gives any back.
    Run { set: Set, least: u32, most: u32, keeps: bool },
    /// Checks the place.
    At(Place),
    /// Goes on with the first step, and with the second if that fails.
    Split(usize, usize),
    /// Goes on elsewhere.
    Jump(usize),
    /// Remembers the position.
    Save(usize),
    /// Resets the count of a loop.
    Enter(usize),
    /// Starts another iteration of a loop, or leaves it.
    Repeat(Loop),
    /// Ends an iteration of the loop whose `Repeat` is at `head`.
    Iterated { head: usize, of: Loop },
    /// Takes the text of a group.
    Back { group: usize, folds: bool },
    /// Matches the steps up to the next `Done` by themselves, then goes on.
    Inner { kind: Inner, then: usize },
    /// The end of the expression, or of an inner one.
    Done,
}

/// A repetition of an expression.
#[derive(Clone, Copy)]
pub(super) struct Loop {
    /// The slot with the number of finished iterations. The next slot has the position at which
    /// the current iteration started.
    pub(super) slot: usize,
    pub(super) least: u32,
    pub(super) most: Option<u32>,
    pub(super) is_lazy: bool,
    /// The first step after the loop.
    pub(super) out: usize,
}

/// What an inner expression is for.
#[derive(Clone, Copy)]
pub(super) enum Inner {
    /// Its text is taken.
    Atomic,
    /// It matches ahead, or does not.
    Ahead { holds: bool },
    /// A text of `least` to `most` characters that ends here matches, or none does.
    Behind { holds: bool, least: usize, most: usize },
}

/// A set of characters that is quickly asked.
#[derive(Clone)]
pub(super) struct Set {
    ascii: u128,
    others: Box<[(char, char)]>,
}

impl Set {
    pub(super) fn new(class: &ClassUnicode) -> Self {
        let mut ascii = 0;
        for range in class.iter().filter(|range| range.start().is_ascii()) {
            for sign in range.start()..=range.end().min('\u{7f}') {
                ascii |= 1 << u32::from(sign);
            }
        }
        let others = class.iter().filter(|range| !range.end().is_ascii());
        Self { ascii, others: others.map(|range| (range.start(), range.end())).collect() }
    }

    pub(super) fn has(&self, sign: char) -> bool {
        if sign.is_ascii() {
            return self.ascii >> u32::from(sign) & 1 == 1;
        }
        let at = self.others.partition_point(|(_, last)| *last < sign);
        self.others.get(at).is_some_and(|(first, _)| *first <= sign)
    }
}

impl Program {
    /// Writes the steps of an expression. `groups` is the number of its groups.
    pub(super) fn new(node: &Node, groups: usize) -> Self {
        let (shortest, longest) = node.width();
        let mut program = Self {
            steps: Vec::new(),
            groups,
            slots: 2 * (groups + 1),
            is_anchored: begins_at_start(node),
            shortest,
            reach: longest.zip(distance_to_end(node)).map(|(a, b)| a.saturating_add(b)),
        };
        program.write(node);
        program.steps.push(Step::Done);
        program
    }

    /// Adds a step that is filled in once its targets are known, and returns its position.
    fn placeholder(&mut self) -> usize {
        self.steps.push(Step::Done);
        self.steps.len() - 1
    }

    fn write(&mut self, node: &Node) {
        match node {
            Node::Empty => {}
            Node::One(class) => self.steps.push(Step::One(Set::new(class))),
            Node::At(place) => self.steps.push(Step::At(*place)),
            Node::All(nodes) => nodes.iter().for_each(|node| self.write(node)),
            Node::Any(nodes) => self.alternatives(nodes),
            Node::Repeat { node, least, most, greed } => {
                self.repetition(node, (*least, *most), *greed);
            }
            Node::Group(number, node) => {
                self.steps.push(Step::Save(2 * number));
                self.write(node);
                self.steps.push(Step::Save(2 * number + 1));
            }
            Node::Atomic(node) => self.inner(Inner::Atomic, |program| program.write(node)),
            Node::Around { ahead: true, holds, node } => {
                self.inner(Inner::Ahead { holds: *holds }, |program| program.write(node));
            }
            Node::Around { ahead: false, holds, node } => {
                let (least, most) = node.width();
                let kind = Inner::Behind { holds: *holds, least, most: most.unwrap_or(usize::MAX) };
                self.inner(kind, |program| program.write(node));
            }
            Node::Back { group, folds } => {
                self.steps.push(Step::Back { group: *group, folds: *folds });
            }
        }
    }

    fn alternatives(&mut self, nodes: &[Node]) {
        let Some((last, others)) = nodes.split_last() else { return };
        let mut ends = Vec::with_capacity(others.len());
        for node in others {
            let split = self.placeholder();
            self.write(node);
            ends.push(self.placeholder());
            self.steps[split] = Step::Split(split + 1, self.steps.len());
        }
        self.write(last);
        for end in ends {
            self.steps[end] = Step::Jump(self.steps.len());
        }
    }

    fn inner(&mut self, kind: Inner, write: impl FnOnce(&mut Self)) {
        let inner = self.placeholder();
        write(self);
        self.steps.push(Step::Done);
        self.steps[inner] = Step::Inner { kind, then: self.steps.len() };
    }

    fn repetition(&mut self, node: &Node, (least, most): (u32, Option<u32>), greed: Greed) {
        match (node, greed) {
            (Node::One(class), Greed::Greedy | Greed::Possessive) => {
                let (set, most) = (Set::new(class), most.unwrap_or(u32::MAX));
                self.steps.push(Step::Run { set, least, most, keeps: greed == Greed::Possessive });
            }
            (_, Greed::Possessive) => self.inner(Inner::Atomic, |program| {
                program.repetition(node, (least, most), Greed::Greedy);
            }),
            (_, Greed::Greedy | Greed::Lazy) => {
                let slot = self.slots;
                self.slots += 2;
                self.steps.push(Step::Enter(slot));
                let head = self.placeholder();
                self.steps.push(Step::Save(slot + 1));
                self.write(node);
                let out = self.steps.len() + 1;
                let of = Loop { slot, least, most, is_lazy: greed == Greed::Lazy, out };
                self.steps.push(Step::Iterated { head, of });
                self.steps[head] = Step::Repeat(of);
            }
        }
    }
}

/// Whether an expression begins with the beginning of the text.
fn begins_at_start(node: &Node) -> bool {
    match node {
        Node::At(Place::Start) => true,
        Node::All(nodes) => nodes.first().is_some_and(begins_at_start),
        Node::Any(nodes) => nodes.iter().all(begins_at_start),
        Node::Group(_, node) | Node::Atomic(node) => begins_at_start(node),
        _ => false,
    }
}

/// The most characters that can follow a match, if the expression is anchored at the end.
fn distance_to_end(node: &Node) -> Option<usize> {
    match node {
        Node::At(Place::End) => Some(0),
        Node::At(Place::LastLineEnd { .. }) => Some("\r\n".len()),
        Node::All(nodes) => distance_to_end(nodes.last()?),
        Node::Group(_, node) => distance_to_end(node),
        _ => None,
    }
}
