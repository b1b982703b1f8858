//! Each function's share of a node's queue, so that one backlog does not block other functions.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{AcquireError, Notify, Semaphore, SemaphorePermit};

/// One function's events leave one in this many processes to other invocations.
const SPARED: usize = 4;
/// Maximum size of a function's events on this node, in KiB, up to which it may use the reserve.
const MAX_SMALL_KIB: u64 = 1024;

/// The shares of the functions that have events on this node.
pub(super) struct Shares {
    /// By function: the size of its events in KiB, and their common state.
    all: Mutex<HashMap<String, (u64, Arc<Share>)>>,
    /// Maximum number of one function's events that run at a time.
    turns: usize,
}

struct Share {
    turns: Semaphore,
    released: Notify,
}

/// An event's part of its function's share, until it is dropped.
pub(super) struct Member<'a> {
    shares: &'a Shares,
    function: String,
    kib: u64,
    share: Arc<Share>,
}

impl Shares {
    pub(super) fn new(processes: usize) -> Self {
        let turns = (processes - processes / SPARED).clamp(1, Semaphore::MAX_PERMITS);
        Self { all: Mutex::default(), turns }
    }

    /// Adds an event of this size to its function's share.
    pub(super) fn join(&self, function: &str, kib: u32) -> Member<'_> {
        let (function, kib, mut all) =
            (function.to_owned(), u64::from(kib.max(1)), self.all.lock());
        let new = || Share { turns: Semaphore::new(self.turns), released: Notify::new() };
        let (size, share) = all.entry(function.clone()).or_insert_with(|| (0, Arc::new(new())));
        *size += kib;
        Member { shares: self, function, kib, share: Arc::clone(share) }
    }

    /// Whether a function's backlog on this node is small enough for the queue's reserve.
    pub(super) fn is_small(&self, function: &str) -> bool {
        self.all.lock().get(function).is_none_or(|(size, _)| *size < MAX_SMALL_KIB)
    }
}

impl Member<'_> {
    /// Waits for one of the function's turns, and then for one of the node's.
    pub(super) async fn turn<'a>(
        &'a self,
        of_node: &'a Semaphore,
    ) -> Result<[SemaphorePermit<'a>; 2], AcquireError> {
        Ok([self.share.turns.acquire().await?, of_node.acquire().await?])
    }

    /// Signals that an event of this function has released its process.
    pub(super) fn released(&self) -> &Notify {
        &self.share.released
    }
}

impl Drop for Member<'_> {
    fn drop(&mut self) {
        let mut all = self.shares.all.lock();
        let Some((size, _)) = all.get_mut(&self.function) else { return };
        *size -= self.kib;
        if *size == 0 {
            all.remove(&self.function);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_counts_the_events_that_exist() {
        let shares = Shares::new(4);
        let (first, second) = (shares.join("a", 512), shares.join("a", 512));
        assert!(!shares.is_small("a") && shares.is_small("b"));
        drop(first);
        assert!(shares.is_small("a"));
        drop(second);
        assert!(shares.all.lock().is_empty());
    }
}
