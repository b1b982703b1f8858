//! The owner's decisions about timeouts and memory, as operations for the next batch.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

use super::shared::Ownership;
use crate::websocket::messages::{ABNORMAL, StageKey};
use crate::websocket::resume::operation::{Ending, Operation};
use crate::websocket::resume::settings::ShardLimits;
use crate::websocket::resume::state::{Entry, State};
use turnpike_http::memory::Holder;

/// Time in which the socket of an ended connection has to send its last messages.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of operations of one kind of upkeep in a batch.
const MAX_OPERATIONS: usize = 50_000;
/// One eviction frees this fraction of a shard.
const EVICTED_SHARE: usize = 8;
const GOING_AWAY: (u16, &str) = (1001, "Going away");
const EVICTED: (u16, &str) = (1008, "The memory limit for resumable connections was reached");

/// Releases the links of lost processes, and ends the connections whose time is up.
pub(super) fn expire(
    state: &State,
    ownership: &mut Ownership,
    limits: &ShardLimits,
    now: Duration,
) -> Vec<Operation> {
    let disabled = std::mem::take(&mut ownership.disabled);
    let mut operations = Vec::new();
    for (&id, entry) in &state.entries {
        let is_late = entry.ending.is_some() && now >= entry.since + FLUSH_TIMEOUT;
        let links = entry.link.into_iter().chain(entry.running);
        let lost = links.filter(|link| is_late || ownership.feeds.is_lost(link.process, now));
        operations.extend(lost.map(|link| Operation::Detach { link, ending: None }));
        let goes_away = ownership.is_closing
            || now >= entry.opened + limits.lifetime
            || limits.idle.is_some_and(|idle| now >= entry.active + idle)
            || disabled.iter().any(|stage| entry.is_of(stage));
        if entry.link.is_none() && now >= entry.since + limits.resume.window {
            operations.push(Operation::End { id, ending: Ending::new(ABNORMAL) });
        } else if goes_away && entry.ending.is_none() {
            operations.push(Operation::End { id, ending: Ending::new(GOING_AWAY) });
        }
        if operations.len() >= MAX_OPERATIONS {
            break;
        }
    }
    ownership.feeds.prune(now);
    operations
}

/// Ends the largest connections of the addresses that hold the most memory.
pub(super) fn evict(state: &State, limit: usize) -> Vec<Operation> {
    let holder = |entry: &Entry| Holder::from(entry.record.source).address();
    let size = |entry: &Entry| entry.size() + state.store.share_of(&entry.queue);
    let mut entries: Vec<_> =
        state.entries.values().map(|it| (holder(it), size(it), &**it)).collect();
    entries.sort_by_key(|(holder, size, entry)| (*holder, *size, Reverse(entry.link.is_some())));
    // A connection ranks by what its address would still hold when its turn comes.
    let mut ranks = BinaryHeap::new();
    let mut total = 0;
    for of_holder in entries.chunk_by(|a, b| a.0 == b.0) {
        let mut held = 0;
        for (_, size, entry) in of_holder {
            held += size;
            ranks.push((held, *size, entry.record.id, entry.link));
        }
        total += held;
    }
    // Pending `$disconnect` calls free their memory without anybody's loss.
    let pending = state.size().saturating_sub(total);
    let excess = total.saturating_sub(limit);
    let mut wanted = (state.size() / EVICTED_SHARE).saturating_sub(pending).max(excess);
    let mut operations = Vec::new();
    while wanted > 0
        && operations.len() < MAX_OPERATIONS
        && let Some((_, size, id, link)) = ranks.pop()
    {
        wanted = wanted.saturating_sub(size);
        operations.push(Operation::End { id, ending: Ending::new(EVICTED) });
        operations.extend(link.map(|link| Operation::Detach { link, ending: None }));
    }
    operations
}

/// The number of waiting connections in each stage that has any.
pub(super) fn waiting(state: &State) -> BTreeMap<StageKey, u64> {
    let mut counts = BTreeMap::new();
    for entry in state.entries.values().filter(|entry| entry.link.is_none()) {
        *counts.entry(entry.stage()).or_default() += 1;
    }
    counts
}
