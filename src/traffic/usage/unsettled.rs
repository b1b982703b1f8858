//! Tracks whether a commit of a key's usage is in flight.
//!
//! During a lease, a return of tokens or the recording of requests, the node's counters and the
//! catalog disagree: the change is in one of them only. A usage report waits until they agree.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::local_quota::LocalQuota;

/// Counts the [`Unsettled`] values of one quota.
#[derive(Default)]
pub(super) struct Settlement {
    begun: AtomicU64,
    ended: AtomicU64,
}

impl Settlement {
    /// Calls `read`, and reports whether the quota was settled during the whole call.
    pub(super) fn observe<T>(&self, read: impl FnOnce() -> T) -> (T, bool) {
        let ended = self.ended.load(Ordering::SeqCst);
        let value = read();
        (value, self.begun.load(Ordering::SeqCst) == ended)
    }
}

/// A quota with a change in flight. The value must exist from before the node's counters or the
/// catalog change until both have changed.
pub(super) struct Unsettled(Arc<LocalQuota>);

impl Unsettled {
    pub(super) fn new(quota: &Arc<LocalQuota>) -> Self {
        quota.settlement.begun.fetch_add(1, Ordering::SeqCst);
        Self(Arc::clone(quota))
    }
}

impl Clone for Unsettled {
    fn clone(&self) -> Self {
        Self::new(&self.0)
    }
}

impl Drop for Unsettled {
    fn drop(&mut self) {
        self.0.settlement.ended.fetch_add(1, Ordering::SeqCst);
    }
}

impl Deref for Unsettled {
    type Target = LocalQuota;

    fn deref(&self) -> &LocalQuota {
        &self.0
    }
}
