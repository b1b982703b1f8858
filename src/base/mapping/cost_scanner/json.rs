//! Follows JSON byte by byte, and keeps the numbers at some paths. It does not validate the JSON.
//!
//! Each path has eight bits of a mask. Bit `n` says that a value's place matches the path's first `n`
//! steps, so one shift advances all paths at once.

use memchr::memchr2;
use memchr::memmem::Finder;

use super::{ReportedCost, amount};
use turnpike_model::cost::{CostPath, CostStep, MAX_PATHS};

const BITS: usize = CostPath::MAX_STEPS + 1;
const _: () = assert!(BITS * MAX_PATHS <= u64::BITS as usize);
/// Maximum depth at which a path can match.
const MAX_DEPTH: usize = 32;
/// Maximum length of a name or a number, in bytes.
const MAX_TOKEN: usize = CostPath::MAX_NAME;

/// The paths of one cost, compiled.
#[derive(Default)]
pub struct PathMatcher {
    /// Each step, with its bit.
    steps: Vec<(CostStep, u64)>,
    /// The first bits of all paths, and of those that may start at any depth.
    starts: u64,
    anywhere: u64,
    /// The bits of complete matches.
    ends: u64,
    /// Searches for the quoted last name of each path.
    last_names: Vec<Finder<'static>>,
}

impl PathMatcher {
    /// Compiles at most [`MAX_PATHS`] paths.
    pub fn new(paths: &[CostPath]) -> Self {
        let mut matcher = Self::default();
        for (number, path) in paths.iter().enumerate() {
            let start = 1 << (number * BITS);
            matcher.starts |= start;
            matcher.anywhere |= if path.is_anywhere { start } else { 0 };
            matcher.ends |= start << path.steps.len();
            let steps = path.steps.iter().enumerate();
            matcher.steps.extend(steps.map(|(at, step)| (step.clone(), start << at)));
            if let Some(CostStep::Member(name)) = path.steps.last() {
                matcher.last_names.push(Finder::new(&format!("\"{name}\"")).into_owned());
            }
        }
        matcher
    }

    /// The position before which no path's last name occurs.
    #[inline]
    pub(super) fn first_mention(&self, bytes: &[u8]) -> usize {
        self.last_names.iter().filter_map(|name| name.find(bytes)).min().unwrap_or(bytes.len())
    }

    /// The mask of a container's child.
    fn advance(&self, container: u64, is_taken: impl Fn(&CostStep) -> bool) -> u64 {
        let taken = self.steps.iter().filter(|(step, bit)| container & bit != 0 && is_taken(step));
        taken.fold(self.anywhere, |mask, (_, bit)| mask | bit << 1)
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Lexeme {
    #[default]
    Structure,
    String,
    /// The byte after a backslash.
    Escaped,
}

/// An object or an array in which a path may match.
struct Container {
    mask: u64,
    /// The index of an array's current item; `None` in an object.
    index: Option<u32>,
}

/// The state between two pieces.
#[derive(Default)]
pub(super) struct JsonReader {
    lexeme: Lexeme,
    containers: Vec<Container>,
    /// Number of open containers below those, in which no path can match.
    skipped: u64,
    /// The mask of the current value.
    mask: u64,
    /// The current name or scalar. A long one is cut off one byte after [`MAX_TOKEN`].
    token: Vec<u8>,
    largest: [Option<u64>; MAX_PATHS],
    is_invalid: bool,
}

impl JsonReader {
    pub(super) fn reported(&self) -> ReportedCost {
        let sum = self.largest.into_iter().flatten().reduce(|sum, value| sum + value);
        ReportedCost { sum, is_invalid: self.is_invalid }
    }

    /// Forgets an incomplete value, so that a malformed record does not affect the next one.
    pub(super) fn end_record(&mut self) {
        self.containers.clear();
        (self.lexeme, self.skipped, self.mask) = (Lexeme::Structure, 0, 0);
    }

    pub(super) fn feed(&mut self, paths: &PathMatcher, mut bytes: &[u8]) {
        while let [byte, rest @ ..] = bytes {
            bytes = match self.lexeme {
                Lexeme::String => self.read_string(bytes),
                Lexeme::Escaped => {
                    self.lexeme = Lexeme::String;
                    rest
                }
                Lexeme::Structure => {
                    self.read_structure(paths, *byte);
                    rest
                }
            };
        }
    }

    /// Reads up to the end of a string or to its next escape, and returns the rest of the bytes.
    fn read_string<'b>(&mut self, bytes: &'b [u8]) -> &'b [u8] {
        let Some(end) = memchr2(b'"', b'\\', bytes) else {
            self.keep(bytes);
            return &[];
        };
        let is_closed = bytes[end] == b'"';
        // The backslash stays in the token, which then matches no name and is no number.
        self.keep(&bytes[..end + usize::from(!is_closed)]);
        self.lexeme = if is_closed { Lexeme::Structure } else { Lexeme::Escaped };
        &bytes[end + 1..]
    }

    #[inline]
    fn keep(&mut self, bytes: &[u8]) {
        if self.skipped == 0 {
            let room = MAX_TOKEN + 1 - self.token.len();
            self.token.extend_from_slice(&bytes[..bytes.len().min(room)]);
        }
    }

    #[inline]
    fn read_structure(&mut self, paths: &PathMatcher, byte: u8) {
        match byte {
            b'"' => self.lexeme = Lexeme::String,
            b'{' | b'[' if self.skipped > 0 => self.skipped += 1,
            b'}' | b']' if self.skipped > 0 => self.skipped -= 1,
            _ if self.skipped > 0 || byte.is_ascii_whitespace() => {}
            b'{' | b'[' => self.open(paths, (byte == b'[').then_some(0)),
            b'}' | b']' => {
                self.end_value(paths);
                self.containers.pop();
            }
            b',' => {
                self.end_value(paths);
                if let Some(Container { index: Some(index), .. }) = self.containers.last_mut() {
                    *index = index.saturating_add(1);
                }
                self.begin_item(paths);
            }
            b':' => {
                let container = self.containers.last().map_or(0, |it| it.mask);
                let is_named = |step: &CostStep| matches!(step, CostStep::Member(name) if name.as_bytes() == self.token);
                self.mask = paths.advance(container, is_named);
                self.token.clear();
            }
            _ => self.keep(&[byte]),
        }
    }

    fn open(&mut self, paths: &PathMatcher, index: Option<u32>) {
        let mask = std::mem::take(&mut self.mask);
        let mask = if self.containers.is_empty() { paths.starts } else { mask };
        self.is_invalid |= mask & paths.ends != 0;
        self.token.clear();
        if mask & !paths.ends == 0 || self.containers.len() == MAX_DEPTH {
            self.skipped = 1;
        } else {
            self.containers.push(Container { mask, index });
            self.begin_item(paths);
        }
    }

    fn begin_item(&mut self, paths: &PathMatcher) {
        if let Some(&Container { mask, index: Some(index) }) = self.containers.last() {
            self.mask = paths.advance(mask, |step| *step == CostStep::Item(index));
        }
    }

    fn end_value(&mut self, paths: &PathMatcher) {
        let mut matched = std::mem::take(&mut self.mask) & paths.ends;
        if matched != 0 && self.token != b"null" {
            let value = amount(&self.token).filter(|_| self.token.len() <= MAX_TOKEN);
            self.is_invalid |= value.is_none();
            while matched != 0 {
                let largest = &mut self.largest[matched.trailing_zeros() as usize / BITS];
                *largest = value.max(*largest);
                matched &= matched - 1;
            }
        }
        self.token.clear();
    }
}
