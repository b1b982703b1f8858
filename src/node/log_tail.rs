//! Follows log groups by repeated searches, and returns each event once. A node's feed and
//! `turnpike logs` both use it, so the command can change between the feed and its own searches.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use turnpike_observe::clock::Clock;

/// The operation that searches a group.
pub const OPERATION: &str = "Logs_20140328.FilterLogEvents";
/// Pause between two searches for new events.
pub const INTERVAL: Duration = Duration::from_millis(500);
/// Milliseconds before the latest event that are read again, since the clocks of nodes differ.
const OVERLAP: i64 = 2000;
/// Size at which a batch is full, in bytes.
const BATCH: usize = 64 << 10;

/// A log event.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// Milliseconds since 1970.
    pub timestamp: i64,
    #[serde(default)]
    log_group_name: String,
    log_stream_name: String,
    event_id: String,
    /// The text.
    pub message: String,
}

/// The result of a search.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Page {
    events: VecDeque<Event>,
    next_token: Option<String>,
    missing_nodes: Vec<u64>,
}

/// New events, in the order of their times. This is also the message of a feed.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Batch {
    /// The events.
    pub events: Vec<Event>,
    /// The nodes that did not respond to the last searches.
    pub missing_nodes: Vec<u64>,
}

/// A position in several groups.
pub struct Tail {
    readers: Vec<Reader>,
    filter: Option<String>,
    clock: Clock,
}

/// Reads one group, page by page.
#[derive(Default)]
struct Reader {
    group: String,
    /// The time from which it reads, in milliseconds since 1970.
    start: i64,
    page: Page,
    /// Times and IDs of the events since `start` that were returned.
    seen: BTreeSet<(i64, String)>,
}

impl Tail {
    /// Follows each group from its start time.
    pub fn new(
        groups: impl Iterator<Item = (String, i64)>,
        filter: Option<String>,
        clock: Clock,
    ) -> Self {
        let readers = groups.map(|(group, start)| Reader { group, start, ..Reader::default() });
        Self { readers: readers.collect(), filter, clock }
    }

    /// Each group, with the time from which another reader continues without a gap.
    pub fn starts(&self) -> impl Iterator<Item = (&str, i64)> {
        self.readers.iter().map(|reader| (&*reader.group, reader.start))
    }

    /// Whether all events that the last searches have found were returned.
    pub fn is_at_end(&self) -> bool {
        self.readers.iter().all(|it| it.page.events.is_empty() && it.page.next_token.is_none())
    }

    /// Number of events that are remembered as returned.
    pub(super) fn remembered(&self) -> usize {
        self.readers.iter().map(|reader| reader.seen.len()).sum()
    }

    /// The next events. `search` calls [`OPERATION`]; no event is lost if it fails.
    pub async fn next<E>(
        &mut self,
        search: impl AsyncFn(Value) -> Result<Page, E>,
    ) -> Result<Batch, E> {
        let is_new_round = self.is_at_end();
        for Reader { group, start, page, .. } in &mut self.readers {
            if page.events.is_empty() && (is_new_round || page.next_token.is_some()) {
                let input = json!({
                    "logGroupName": group,
                    "filterPattern": self.filter,
                    "startTime": start,
                    "nextToken": page.next_token,
                });
                *page = search(input).await?;
            }
        }
        let (mut events, mut size, now) = (Vec::new(), 0, self.clock.millis());
        // A group's next page may have earlier events than the other groups.
        let needs_page = |it: &Reader| it.page.events.is_empty() && it.page.next_token.is_some();
        while size < BATCH && !self.readers.iter().any(needs_page) {
            let heads = self
                .readers
                .iter_mut()
                .filter_map(|it| Some((it.page.events.front()?.timestamp, it)));
            let Some((_, reader)) = heads.min_by_key(|(time, _)| *time) else { break };
            if let Some(event) = reader.page.events.pop_front().filter(|it| reader.note(it, now)) {
                size += event.message.len() + event.log_stream_name.len() + reader.group.len();
                events.push(Event { log_group_name: reader.group.clone(), ..event });
            }
        }
        let missing: BTreeSet<_> =
            self.readers.iter().flat_map(|it| &it.page.missing_nodes).collect();
        Ok(Batch { events, missing_nodes: missing.into_iter().copied().collect() })
    }

    /// Makes the next searches begin anew, from the last events that were returned.
    pub fn discard_pages(&mut self) {
        self.readers.iter_mut().for_each(|reader| reader.page = Page::default());
    }

    /// Advances past a batch from a feed, and removes the events that were returned before.
    pub fn merge(&mut self, mut batch: Batch) -> Batch {
        let now = self.clock.millis();
        for reader in &mut self.readers {
            batch.events.retain(|it| it.log_group_name != reader.group || reader.note(it, now));
        }
        batch
    }
}

impl Reader {
    /// Advances to an event. Returns whether it is new.
    fn note(&mut self, event: &Event, now: i64) -> bool {
        self.start = self.start.max(event.timestamp.min(now) - OVERLAP);
        while self.seen.first().is_some_and(|(time, _)| *time < self.start) {
            self.seen.pop_first();
        }
        self.seen.insert((event.timestamp, event.event_id.clone()))
    }
}
