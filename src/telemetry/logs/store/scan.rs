//! Searches the segments of a group for one page of events.

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::segment::{Segment, blocks};
use crate::pattern::Pattern;
use crate::query::{Event, Page, PageBuilder, Position, Query, Times};
use turnpike_model::work;

/// A search with the files that may have its events.
pub(crate) struct Scan<'q> {
    query: &'q Query,
    /// A position ahead of each file's events, its number and its path; in the order of the search.
    files: Vec<(Position, u32, PathBuf)>,
}

impl<'q> Scan<'q> {
    /// Chooses among segments by their streams and times.
    pub(super) fn new(query: &'q Query, segments: &[Segment]) -> Self {
        let chosen = |segment: &Segment| {
            let streams = segment
                .streams
                .iter()
                .filter(|(name, times)| query.scope.has(name, times.ingested));
            let times = streams.map(|(_, times)| *times).reduce(Times::and)?;
            let first = times.first.max(*query.time.start()).max(query.scope.kept_from);
            let last = times.last.min(*query.time.end());
            let (low, high) = (Position::before(first), Position::before(last + 1));
            let (near, far) = if query.is_backward { (high, low) } else { (low, high) };
            (first <= last && query.is_ahead(far))
                .then(|| (near, segment.number, segment.path.clone()))
        };
        let mut files: Vec<_> = segments.iter().filter_map(chosen).collect();
        files.sort_by_key(|(near, ..)| query.rank(*near));
        Self { query, files }
    }

    /// Reads files until the page is full. After `budget`, or when the work budget is exhausted, it
    /// ends as soon as it has made progress.
    pub(crate) fn run(self, node: u64, budget: Duration) -> io::Result<Page> {
        let Self { query, files } = self;
        let Ok(pattern) = Pattern::parse(&query.pattern) else { return Ok(Page::default()) };
        let (mut page, started) = (PageBuilder::new(query), Instant::now());
        for (near, number, path) in files {
            let is_late = started.elapsed() >= budget || work::check().is_err();
            if !page.reaches(near) || (is_late && query.is_ahead(near)) {
                page.cut(near);
                break;
            }
            let file = match std::fs::read(path) {
                // It has made room for later events meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                file => file?,
            };
            let (mut sequence, mut events) = (i64::from(number) << 24, Vec::new());
            for block in blocks(&file) {
                let is_in_scope = query.scope.has(block.stream, block.ingested);
                for (at, message) in block.events {
                    sequence += 1;
                    let position = Position([at, block.ingested, node.cast_signed(), sequence]);
                    let is_in_time = query.time.contains(&at) && at >= query.scope.kept_from;
                    let is_in_page = query.is_ahead(position) && page.reaches(position);
                    if is_in_scope && is_in_time && is_in_page {
                        events.push((position, block.stream, message));
                    }
                }
            }
            // In the order of the search, so that the page can end at any of them.
            events.sort_by_key(|(position, ..)| query.rank(*position));
            for (position, stream, message) in events {
                if !page.reaches(position) {
                    break;
                }
                if pattern.matches(message) {
                    let (stream, message) = (stream.to_owned(), message.to_owned());
                    page.add(Event { position, stream, message });
                }
                if work::check().is_err() {
                    page.cut(position);
                }
            }
        }
        Ok(page.finish())
    }
}
