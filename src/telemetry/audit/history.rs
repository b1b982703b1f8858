//! The events of the last 90 days, in the catalog.
//!
//! Calls that have changed nothing are kept apart from those that have, so that no number of refused
//! calls pushes a change out.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::event::Event;
use crate::trail::Trail;
use turnpike_catalog::{Catalog, Edit, EncodedDocument, Error, keys};
use turnpike_observe::metrics::{AUDIT_DROPPED, counter_of};

/// Time for which events are kept, in seconds.
const KEPT: i64 = 90 * 86_400;
/// Maximum number of events that wait on a node for a commit.
const MAX_WAITING: usize = 1000;
/// Maximum number of waiting events to which one of an unknown caller is still added.
const MAX_OF_STRANGERS: usize = 20;
/// Maximum time that a call waits for the commit of its event, if it has changed nothing.
pub(crate) const PATIENCE: Duration = Duration::from_secs(1);
/// Number of events that are read under one lock.
const PIECE: usize = 1000;
/// Maximum number of events that [`Audit::last_change`] searches.
const MAX_SEARCHED: usize = 10_000;

/// Records events, and looks them up. Cheap to clone.
#[derive(Clone)]
pub struct Audit {
    pub(crate) catalog: Catalog,
    capacity: u64,
    waiting: Arc<Mutex<Vec<Event>>>,
    pub(crate) completed: Arc<Completed>,
}

/// Which events are wanted.
pub struct Lookup {
    /// The first and the last second since 1970.
    pub range: (i64, i64),
    /// One of the [attributes](Event::ATTRIBUTES), and its value.
    pub attribute: Option<(String, String)>,
    /// The [name](Event::name) of the last event of the page before.
    pub after: Option<String>,
    /// Their maximum number.
    pub limit: usize,
}

/// The completed events that are not committed yet.
#[derive(Default)]
pub(crate) struct Completed {
    /// By their names.
    pub(crate) events: Mutex<BTreeMap<String, Event>>,
    pub(crate) added: Notify,
}

/// A lower bound for the names of all events before a second. Names sort newest first.
fn names_before(second: i64) -> String {
    Event::names_until((second.max(0) as u64).saturating_mul(1_000_000).saturating_sub(1))
}

impl Audit {
    /// Keeps `capacity` changes and a tenth as many other calls; with 0 nothing is recorded.
    pub fn new(catalog: Catalog, capacity: u64) -> Self {
        Self { catalog, capacity, waiting: Arc::default(), completed: Arc::default() }
    }

    /// Whether calls are recorded.
    pub fn is_on(&self) -> bool {
        self.capacity > 0
    }

    fn capacity(&self, has_committed: bool) -> u64 {
        if has_committed { self.capacity } else { self.capacity.div_ceil(10) }
    }

    /// The edit that records an event. An outbox takes no more events than the history keeps.
    pub fn edit(&self, event: &Event, has_committed: bool) -> Edit {
        let outboxes: Vec<_> = self.catalog.read(|documents| {
            let trails = documents.list(&keys::trails::<Trail>()).unwrap_or_default();
            let logging = trails.iter().filter(|trail| trail.value.is_logging);
            let outboxes = logging.map(|trail| keys::audit_outbox(&trail.value.destination.id()));
            outboxes.map(|outbox| (documents.count(&outbox), outbox)).collect()
        });
        let edit = Edit::new().put(&keys::audit_events(has_committed).key(&event.name()), event);
        outboxes.into_iter().fold(edit, |edit, (size, outbox)| {
            if size >= self.capacity(has_committed) {
                counter_of(AUDIT_DROPPED).increment(1);
                return edit;
            }
            edit.put(&outbox.key(&event.name_in_outbox()), event)
        })
    }

    /// Records a call that has changed nothing: now, or else when the cluster takes commits again.
    pub fn record(&self, event: Event) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if !matches!(
                timeout(PATIENCE, self.catalog.commit(self.edit(&event, false))).await,
                Ok(Ok(_))
            ) {
                self.record_later(event, true);
            }
        })
    }

    /// Has a call that has changed nothing recorded by the next [flush](Self::flush).
    pub fn record_later(&self, event: Event, is_caller_known: bool) {
        let mut waiting = self.waiting.lock();
        match waiting.len() < if is_caller_known { MAX_WAITING } else { MAX_OF_STRANGERS } {
            true => waiting.push(event),
            false => counter_of(AUDIT_DROPPED).increment(1),
        }
    }

    /// Commits the events that wait, if the cluster takes them in time.
    pub fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let events = self.waiting.lock().clone();
            let edit = events.iter().map(|event| self.edit(event, false)).collect();
            if !events.is_empty()
                && matches!(timeout(PATIENCE, self.catalog.commit(edit)).await, Ok(Ok(_)))
            {
                let done: HashSet<String> = events.iter().map(Event::name).collect();
                self.waiting.lock().retain(|event| !done.contains(&event.name()));
            }
            self.commit_completed().await;
        })
    }

    /// The events of one kind behind a name, newest first and not yet decoded.
    fn behind(
        &self,
        has_committed: bool,
        name: String,
    ) -> impl Iterator<Item = EncodedDocument<Event>> {
        let (all, mut after) = (keys::audit_events::<Event>(has_committed), name);
        std::iter::from_fn(move || {
            let piece = self.catalog.read(|documents| documents.piece(&all, Some(&after), PIECE));
            after = piece.last()?.name().to_owned();
            Some(piece)
        })
        .flatten()
    }

    /// Finds events, newest first. It may take a second, and blocks.
    pub fn look_up(
        &self,
        Lookup { range, attribute, after, limit }: &Lookup,
    ) -> Result<Vec<Event>, Error> {
        let first = after.clone().unwrap_or_else(|| names_before(range.1.saturating_add(1)));
        let end = names_before(range.0);
        // Read first: an event leaves this set only after the catalog has it.
        let (mut completed, mut found) = (self.uncommitted(), Vec::new());
        for has_committed in [true, false] {
            let events =
                self.behind(has_committed, first.clone()).take_while(|event| *event.name() < *end);
            let is_wanted = |event: &Event| {
                attribute.as_ref().is_none_or(|(name, value)| event.has(name, value))
            };
            let wanted = events
                .map(|event| event.read())
                .filter(|event| event.as_ref().map_or(true, is_wanted));
            found.extend(wanted.take(*limit).collect::<Result<Vec<_>, _>>()?);
        }
        found.sort_by_cached_key(Event::name);
        found.truncate(*limit);
        Ok(found.into_iter().map(|it| completed.remove(&it.name()).unwrap_or(it)).collect())
    }

    /// The latest change within a range of seconds that has touched all resources of one of the
    /// lists, by their names. Only the newest events of the range are searched. It blocks.
    pub fn last_change(&self, range: (i64, i64), resources: &[Vec<String>]) -> Option<Event> {
        let end = names_before(range.0);
        let events = self.behind(true, names_before(range.1.saturating_add(1)));
        let events = events.take_while(|event| *event.name() < *end).take(MAX_SEARCHED);
        let has = |test: &dyn Fn(&str) -> bool| {
            resources.iter().any(|names| names.iter().all(|name| test(name)))
        };
        let likely = events.filter(|event| has(&|name| event.mentions(name)));
        likely.filter_map(|it| it.read().ok()).find(|it| has(&|name| it.has("ResourceName", name)))
    }

    /// The edits that remove events which are too old or too many. It blocks.
    pub(crate) fn outdated(&self, now: i64) -> Vec<Edit> {
        let mut edits = Vec::new();
        for has_committed in [true, false].into_iter().filter(|_| self.is_on()) {
            let (all, capacity) =
                (keys::audit_events::<Event>(has_committed), self.capacity(has_committed));
            let (after, kept) =
                match self.catalog.read(|documents| documents.count(&all)) > capacity {
                    true => (String::new(), capacity as usize),
                    false => (Event::names_until((now - KEPT).max(0) as u64 * 1_000_000), 0),
                };
            let gone: Vec<_> = self
                .behind(has_committed, after)
                .skip(kept)
                .map(|event| all.key(event.name()))
                .collect();
            edits.extend(
                gone.chunks(PIECE).map(|keys| keys.iter().fold(Edit::new(), Edit::discard)),
            );
        }
        edits
    }
}
