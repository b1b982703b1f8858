//! Limits a mirror step's copies to a share of the callers' requests.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::Semaphore;

/// The budget is this multiple of the sample. The surplus pays for rare routes and repetitions.
const FACTOR: f64 = 2.0;
/// Maximum number of copies that can be saved up. It suffices to prove one difference.
const MAX_SAVED: usize = 50;
/// Maximum time for which a copy waits for the budget.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// The copies that one node may send for a stage. It starts empty.
pub(crate) struct CopyBudget {
    requests: AtomicU64,
    copies: Semaphore,
}

impl Default for CopyBudget {
    fn default() -> Self {
        Self { requests: AtomicU64::new(0), copies: Semaphore::new(0) }
    }
}

impl CopyBudget {
    /// Counts a caller's request. `sample` is in percent.
    pub(crate) fn earn(&self, sample: f64) {
        let before = self.requests.fetch_add(1, Relaxed);
        let earned = |requests: u64| (requests as f64 * FACTOR * sample / 100.0) as usize;
        if self.copies.available_permits() < MAX_SAVED {
            self.copies.add_permits(earned(before + 1) - earned(before));
        }
    }

    /// Whether a copy would have to wait.
    pub(crate) fn is_empty(&self) -> bool {
        self.copies.available_permits() == 0
    }

    /// Takes one copy, if the budget has one now.
    pub(crate) fn try_spend(&self) -> bool {
        self.copies.try_acquire().map(|permit| permit.forget()).is_ok()
    }

    /// Waits for `count` copies, in turn with the other routes.
    pub(crate) async fn spend(&self, count: u32) -> bool {
        let permit = tokio::time::timeout(MAX_WAIT, self.copies.acquire_many(count)).await;
        permit.ok().and_then(Result::ok).map(|permit| permit.forget()).is_some()
    }

    /// Stops all further copies, because the step has ended.
    pub(super) fn close(&self) {
        self.copies.close();
    }
}
