//! The owner's pending updates for each process that has sockets.
//!
//! A feed holds positions in the queues, not messages. It is not replicated: after a lost response
//! or a new owner, it starts again with all unacknowledged messages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use crate::websocket::resume::host::{Poll, Update, Updates};
use crate::websocket::resume::operation::{Closure, FULL_MESSAGE, LinkId, Payload, Process};
use crate::websocket::resume::state::{NO_MESSAGE, State};

/// Time without a poll after which a process's links are released.
pub(super) const LINK_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time for which a poll waits for updates.
pub(super) const POLL_WAIT: Duration = Duration::from_secs(1);
/// The encoded size of an update or of a reference to a message, in bytes.
const ITEM: usize = 16;

/// The feeds of a shard's owner.
#[derive(Default)]
pub(super) struct Feeds(BTreeMap<Process, Feed>);

#[derive(Default)]
struct Feed {
    /// Identifies the latest poll.
    ticket: Option<u64>,
    /// The shard's time at that poll.
    polled: Duration,
    has_exited: bool,
    /// The first unsent sequence number of each link that has updates.
    due: BTreeMap<LinkId, u64>,
    /// The link that filled the last response. The next response continues after it.
    cursor: Option<LinkId>,
    wake: Arc<Notify>,
}

impl Feeds {
    pub(super) fn mark(&mut self, link: LinkId, from: u64) {
        if let Some(feed) = self.0.get_mut(&link.process) {
            let due = feed.due.entry(link).or_insert(from);
            *due = from.min(*due);
        }
    }

    /// Wakes the polls that have updates.
    pub(super) fn wake(&self) {
        self.0.values().filter(|feed| !feed.due.is_empty()).for_each(|it| it.wake.notify_waiters());
    }

    /// Starts a poll, which replaces the previous one. Returns its empty response and its signal.
    pub(super) fn begin(
        &mut self,
        poll: &Poll,
        ticket: u64,
        state: &State,
    ) -> (Updates, Arc<Notify>) {
        let feed = self.0.entry(poll.from).or_default();
        let is_restart = poll.ticket.is_none() || poll.ticket != feed.ticket;
        feed.ticket = Some(ticket);
        feed.polled = state.conditions.now;
        feed.has_exited = false;
        if is_restart {
            let links = state.entries.values().filter_map(|entry| entry.link);
            feed.due.extend(links.filter(|link| link.process == poll.from).map(|link| (link, 0)));
        }
        let wake = Arc::clone(&feed.wake);
        poll.check.iter().for_each(|link| self.mark(*link, NO_MESSAGE));
        (Updates { ticket, is_restart, ..Updates::default() }, wake)
    }

    /// Moves what is due into a response. `None` if the poll was replaced.
    pub(super) fn fill(
        &mut self,
        process: Process,
        state: &State,
        updates: &mut Updates,
    ) -> Option<()> {
        let feed = self.0.get_mut(&process).filter(|feed| feed.ticket == Some(updates.ticket))?;
        let mut due: Vec<_> = std::mem::take(&mut feed.due).into_iter().collect();
        let served = due.partition_point(|(link, _)| Some(*link) <= feed.cursor);
        due.rotate_left(served);
        let mut size = 0;
        let unsent = due.into_iter().filter_map(|(link, from)| {
            if size >= FULL_MESSAGE {
                return Some((link, from));
            }
            feed.cursor = Some(link);
            Some((link, add_update(state, link, from, updates, &mut size)?))
        });
        feed.due = unsent.collect();
        Some(())
    }

    /// Whether a process has exited or stopped polling. An unknown one gets its time from now on.
    pub(super) fn is_lost(&mut self, process: Process, now: Duration) -> bool {
        let feed = self.0.entry(process).or_insert_with(|| Feed { polled: now, ..Feed::default() });
        feed.has_exited || now >= feed.polled + LINK_TIMEOUT
    }

    /// Drops the feeds whose links have been released for some time.
    pub(super) fn prune(&mut self, now: Duration) {
        self.0.retain(|_, feed| now < feed.polled + 2 * LINK_TIMEOUT);
    }

    /// The processes whose poll is overdue.
    pub(super) fn overdue(&self, state: &State) -> Vec<Process> {
        if state.is_empty() {
            return Vec::new();
        }
        let now = state.conditions.now;
        let is_overdue = |feed: &Feed| feed.ticket.is_none() || now > feed.polled + POLL_WAIT;
        let feeds = self.0.iter().filter(|(_, feed)| !feed.has_exited && is_overdue(feed));
        feeds.map(|(process, _)| *process).collect()
    }

    pub(super) fn exited(&mut self, process: Process) {
        self.0.entry(process).and_modify(|feed| feed.has_exited = true);
    }
}

/// Adds a link's update to a response of `size` bytes. Returns the first message that did not fit.
fn add_update(
    state: &State,
    link: LinkId,
    from: u64,
    updates: &mut Updates,
    size: &mut usize,
) -> Option<u64> {
    let entry = state.entries.get(&link.connection).filter(|entry| entry.link == Some(link));
    let mut messages = Vec::new();
    let mut unsent = None;
    for (sequence, key) in entry.iter().flat_map(|entry| entry.queue.since(from)) {
        if *size >= FULL_MESSAGE {
            unsent = Some(sequence);
            break;
        }
        updates.payloads.entry(key).or_insert_with(|| {
            *size += state.store.get(key).len();
            Payload::clone(state.store.get(key))
        });
        *size += ITEM;
        messages.push((sequence, key));
    }
    let closure = match entry {
        Some(entry) => entry.ending.clone().filter(|_| unsent.is_none()).map(Closure::Ended),
        None => Some(Closure::Interrupted),
    };
    if closure.is_some() || !messages.is_empty() {
        *size += ITEM;
        updates.links.push(Update { serial: link.serial, messages, closure });
    }
    unsent
}
