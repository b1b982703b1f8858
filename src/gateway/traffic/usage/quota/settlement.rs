//! Tracks whether a commit of a key's usage is in flight.
//!
//! During a lease, a return of tokens or the recording of requests, the node's counters and the
//! catalog disagree: the change is in one of them only. A usage report waits until they agree.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the changes of one quota that have begun and ended.
#[derive(Default)]
pub(crate) struct Settlement {
    begun: AtomicU64,
    ended: AtomicU64,
}

impl Settlement {
    pub(crate) fn begin(&self) {
        self.begun.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn end(&self) {
        self.ended.fetch_add(1, Ordering::SeqCst);
    }

    /// Calls `read`, and reports whether the quota was settled during the whole call.
    pub(crate) fn observe<T>(&self, read: impl FnOnce() -> T) -> (T, bool) {
        let ended = self.ended.load(Ordering::SeqCst);
        let value = read();
        (value, self.begun.load(Ordering::SeqCst) == ended)
    }
}
