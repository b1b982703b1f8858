//! Searches for events, and pages of what they find. Each node fills a page from its own files, and
//! the node that was asked merges them in the same way.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

/// Maximum size of a page or a batch of events, in bytes.
pub const MAX_BYTES: usize = 1 << 20;
/// What an event counts beside its message, in bytes.
pub const EVENT_OVERHEAD: usize = 26;
/// Number of digits of each part of a position; together 56, as in AWS's event IDs.
const DIGITS: [usize; 4] = [14, 13, 10, 19];

/// The place of an event among all of its group, which never changes: its time, its time of
/// ingestion, its node, and its number on that node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position(pub(crate) [i64; 4]);

impl Position {
    /// The place before all events of this millisecond.
    pub fn before(timestamp: i64) -> Self {
        Self([timestamp.clamp(0, 10_i64.pow(DIGITS[0] as u32) - 1), 0, 0, 0])
    }

    /// Reads what `Display` has written.
    pub fn parse(mut text: &str) -> Option<Self> {
        let mut parts = [0; 4];
        for (part, digits) in parts.iter_mut().zip(DIGITS) {
            let (number, rest) = text.split_at_checked(digits)?;
            (*part, text) = (number.parse().ok().filter(|part| *part >= 0)?, rest);
        }
        text.is_empty().then_some(Self(parts))
    }

    /// The event's time, in milliseconds since 1970.
    pub fn timestamp(self) -> i64 {
        self.0[0]
    }

    /// When the event was stored.
    pub fn ingested(self) -> i64 {
        self.0[1]
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().zip(DIGITS).try_for_each(|(part, digits)| write!(f, "{part:0digits$}"))
    }
}

/// An event that was found.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    /// Its place.
    pub position: Position,
    /// Its stream's name.
    pub stream: String,
    /// Its text.
    pub message: String,
}

/// Some streams of a group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Scope {
    pub(crate) group: String,
    pub(crate) id: u64,
    /// Events before this time have expired.
    pub(crate) kept_from: i64,
    /// When streams were deleted, with all that they had ingested.
    pub(crate) deleted: BTreeMap<String, i64>,
    /// What the names of the streams begin with.
    pub prefix: String,
    /// The names of the streams; all if empty.
    pub names: Vec<String>,
}

impl Scope {
    /// Whether a stream is one of them.
    pub(crate) fn has_name(&self, stream: &str) -> bool {
        stream.starts_with(&self.prefix)
            && (self.names.is_empty() || self.names.iter().any(|name| name == stream))
    }

    /// Whether it has what a stream ingested at this time.
    pub(crate) fn has(&self, stream: &str, ingested: i64) -> bool {
        self.has_name(stream) && self.deleted.get(stream).is_none_or(|deleted| ingested > *deleted)
    }
}

/// A search for one page of events.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Query {
    /// Where to look.
    pub scope: Scope,
    /// The times of the events, in milliseconds since 1970.
    pub time: RangeInclusive<i64>,
    /// A filter pattern; an invalid one finds nothing.
    pub pattern: String,
    /// Whether the search goes from later events to earlier ones.
    pub is_backward: bool,
    /// Where the page before has ended.
    pub after: Option<Position>,
    /// Maximum number of events, at least one.
    pub limit: usize,
}

impl Query {
    /// A key that grows in the direction of the search.
    pub(crate) fn rank(&self, position: Position) -> [i64; 4] {
        if self.is_backward { position.0.map(|part| !part) } else { position.0 }
    }

    /// Whether no earlier page has come to a position.
    pub(crate) fn is_ahead(&self, position: Position) -> bool {
        self.after.is_none_or(|after| self.rank(position) > self.rank(after))
    }
}

/// What a search has found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Page {
    /// The events, in the direction of the search.
    pub events: Vec<Event>,
    /// Where the page ends, if there may be more.
    pub end: Option<Position>,
}

/// Keeps the first events of a search out of those that come in any order.
pub(crate) struct PageBuilder<'q> {
    query: &'q Query,
    events: BTreeMap<[i64; 4], Event>,
    bytes: usize,
    end: Option<Position>,
}

impl<'q> PageBuilder<'q> {
    /// An empty page.
    pub(crate) fn new(query: &'q Query) -> Self {
        Self { query, events: BTreeMap::new(), bytes: 0, end: None }
    }

    /// Whether a position is not behind the page's end.
    pub(crate) fn reaches(&self, position: Position) -> bool {
        self.end.is_none_or(|end| self.query.rank(position) <= self.query.rank(end))
    }

    /// Adds an event, and leaves to the next page those that don't fit any more.
    pub(crate) fn add(&mut self, event: Event) {
        if !self.reaches(event.position) {
            return;
        }
        self.bytes += event.message.len() + EVENT_OVERHEAD;
        self.events.insert(self.query.rank(event.position), event);
        while self.events.len() > self.query.limit || self.bytes > MAX_BYTES {
            self.remove_last();
            self.end = self.last();
        }
    }

    /// Ends the page here at the latest, because events behind may be missing.
    pub(crate) fn cut(&mut self, end: Position) {
        if self.reaches(end) {
            self.end = Some(end);
        }
        while self.last().is_some_and(|last| !self.reaches(last)) {
            self.remove_last();
        }
    }

    /// The page.
    pub(crate) fn finish(self) -> Page {
        Page { events: self.events.into_values().collect(), end: self.end }
    }

    fn last(&self) -> Option<Position> {
        self.events.last_key_value().map(|(_, event)| event.position)
    }

    fn remove_last(&mut self) {
        if let Some((_, event)) = self.events.pop_last() {
            self.bytes -= event.message.len() + EVENT_OVERHEAD;
        }
    }
}

/// When some events happened and were stored, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Times {
    /// The time of the earliest.
    pub first: i64,
    /// The time of the latest.
    pub last: i64,
    /// When the last one was stored.
    pub ingested: i64,
}

impl Times {
    /// The times of both sets of events.
    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            first: self.first.min(other.first),
            last: self.last.max(other.last),
            ingested: self.ingested.max(other.ingested),
        }
    }

    /// Adds them to those of a stream.
    pub(crate) fn add_to(self, streams: &mut BTreeMap<String, Self>, stream: &str) {
        streams
            .entry(stream.to_owned())
            .and_modify(|known| *known = known.and(self))
            .or_insert(self);
    }
}
