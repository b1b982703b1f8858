//! Finds a reported cost in a body while the body passes. The memory is constant, whatever the body.
//!
//! This file divides a stream into events or lines, and [`json`] reads their contents. Most events of
//! a stream have no cost, so those that lack the last name of every path are skipped unread.

mod json;
#[cfg(test)]
mod tests;

use memchr::{memchr, memchr2, memrchr, memrchr_iter};

use json::JsonReader;
pub use json::PathMatcher;
use turnpike_model::cost::MAX_COST;

/// The start of a line that has an event's data.
const DATA: &[u8] = b"data:";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// The media types of JSON with one value on each line.
const LINES: [&str; 5] = [
    "application/x-ndjson",
    "application/ndjson",
    "application/jsonl",
    "application/jsonlines",
    "application/x-jsonlines",
];

/// The cost that a response has reported so far.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ReportedCost {
    /// The sum of the valid values; `None` if there was none.
    pub sum: Option<u64>,
    /// Whether a value was negative, above [`MAX_COST`], or not a number.
    pub is_invalid: bool,
}

impl ReportedCost {
    /// The cost in the lines of a header. The largest value counts.
    pub fn of_header<'v>(lines: impl Iterator<Item = &'v [u8]>) -> Self {
        lines.map(amount).fold(Self::default(), |so_far, value| Self {
            sum: so_far.sum.max(value),
            is_invalid: so_far.is_invalid || value.is_none(),
        })
    }
}

/// Reads a number, and rounds it up.
fn amount(text: &[u8]) -> Option<u64> {
    let number: f64 = str::from_utf8(text.trim_ascii()).ok()?.parse().ok()?;
    (0.0..=MAX_COST as f64).contains(&number).then(|| number.ceil() as u64)
}

/// The way in which a body is divided.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BodyFraming {
    /// One JSON value, or several in a row.
    Values,
    /// One JSON value on each line.
    Lines,
    /// Server-sent events whose data is JSON.
    Events,
}

impl BodyFraming {
    /// The framing of a body with this `Content-Type`.
    pub fn of(content_type: &str) -> Self {
        let media = content_type.split(';').next().unwrap_or_default().trim();
        if media.eq_ignore_ascii_case("text/event-stream") {
            Self::Events
        } else if LINES.iter().any(|known| media.eq_ignore_ascii_case(known)) {
            Self::Lines
        } else {
            Self::Values
        }
    }
}

/// The position in the current line of an event.
#[derive(Clone, Copy, PartialEq)]
enum EventLine {
    /// The line so far consists of this many bytes of [`DATA`].
    Start(usize),
    Data,
    Ignored,
}

/// Reads one body.
pub struct CostScanner {
    framing: BodyFraming,
    json: JsonReader,
    line: EventLine,
    /// Whether the last byte was a carriage return, so that a line feed ends no further line.
    follows_return: bool,
    /// Whether a part of the current event or line has been read.
    is_in_record: bool,
}

impl CostScanner {
    /// A scanner at the start of a body.
    pub fn new(framing: BodyFraming) -> Self {
        let (json, line) = (JsonReader::default(), EventLine::Start(0));
        Self { framing, json, line, follows_return: false, is_in_record: false }
    }

    /// The sum of the largest value at each path.
    pub fn reported(&self) -> ReportedCost {
        self.json.reported()
    }

    /// Reads the next piece of the body.
    #[inline]
    pub fn feed(&mut self, paths: &PathMatcher, mut piece: &[u8]) {
        if self.framing == BodyFraming::Values {
            return self.json.feed(paths, piece);
        }
        while self.is_in_record && !piece.is_empty() {
            piece = self.read_line(paths, piece);
        }
        let skipped = self.complete_records(&piece[..paths.first_mention(piece)]);
        self.follows_return &= skipped == 0;
        piece = &piece[skipped..];
        while !piece.is_empty() {
            piece = self.read_line(paths, piece);
        }
    }

    /// The length of the complete records at the start of some bytes.
    #[inline]
    fn complete_records(&self, bytes: &[u8]) -> usize {
        if bytes.ends_with(b"\n\n") {
            return bytes.len();
        }
        let ends_event =
            |at: &usize| bytes[..*at].ends_with(b"\n") || bytes[..*at].ends_with(b"\n\r");
        let last = match self.framing {
            BodyFraming::Events => memrchr_iter(b'\n', bytes).find(ends_event),
            BodyFraming::Lines | BodyFraming::Values => memrchr(b'\n', bytes),
        };
        last.map_or(0, |at| at + 1)
    }

    /// Reads up to the end of a line, and returns the rest of the bytes.
    fn read_line<'b>(&mut self, paths: &PathMatcher, bytes: &'b [u8]) -> &'b [u8] {
        if std::mem::take(&mut self.follows_return) && bytes[0] == b'\n' {
            return &bytes[1..];
        }
        let is_event = self.framing == BodyFraming::Events;
        let end = if is_event { memchr2(b'\n', b'\r', bytes) } else { memchr(b'\n', bytes) };
        let text = &bytes[..end.unwrap_or(bytes.len())];
        let content = if is_event { self.data_in(text) } else { text };
        self.json.feed(paths, content);
        self.is_in_record = true;
        let Some(end) = end else { return &[] };
        if !is_event || self.line == EventLine::Start(0) {
            self.json.end_record();
            self.is_in_record = false;
        }
        (self.line, self.follows_return) = (EventLine::Start(0), bytes[end] == b'\r');
        &bytes[end + 1..]
    }

    /// The event's data in the next part of a line.
    fn data_in<'t>(&mut self, mut text: &'t [u8]) -> &'t [u8] {
        while let (EventLine::Start(matched), [byte, rest @ ..]) = (self.line, text) {
            self.line = match *byte == DATA[matched] {
                true if matched + 1 == DATA.len() => EventLine::Data,
                true => EventLine::Start(matched + 1),
                false if matched == 0 && BYTE_ORDER_MARK.contains(byte) => EventLine::Start(0),
                false => EventLine::Ignored,
            };
            text = rest;
        }
        if self.line == EventLine::Data { text } else { &[] }
    }
}
