//! Limits the work of mirroring, so that copies are dropped before callers notice any load.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::execute::backends::Backends;
use crate::stage::RouteRecorder;

/// Maximum number of mirrored requests in progress on a worker, for all stages together. Each holds
/// at most four bodies. Half of the slots are reserved for the first copy of each route.
const MAX_IN_PROGRESS: u32 = 16;
/// Maximum number of requests that a worker mirrors per second, with the same reserve.
const MAX_PER_SECOND: u32 = 200;
/// Maximum number of mirrored requests of one route in progress on a node.
const MAX_PER_ROUTE: u32 = 8;
/// The pause before a copy runs. The worker writes the caller's response meanwhile.
const PAUSE: Duration = Duration::from_millis(1);
/// A worker that wakes this much too late from the pause is busy.
const MAX_LAG: Duration = Duration::from_millis(5);
/// The number of pauses for which a route's first copy, or a repetition, waits for a busy worker.
const MAX_PAUSES: u32 = 50;

thread_local! {
    static IN_PROGRESS: Cell<u32> = const { Cell::new(0) };
    /// The start of the current second, and the slots that were taken in it.
    static TAKEN: Cell<Option<(Instant, u32)>> = const { Cell::new(None) };
}

/// The permission to mirror one request.
pub(super) struct Slot {
    route: Arc<RouteRecorder>,
    is_first: bool,
}

impl Slot {
    /// Takes a slot, unless a limit is reached. `is_first` is set for a route's first copy.
    pub(super) fn take(route: &Arc<RouteRecorder>, is_first: bool) -> Option<Self> {
        let limit = |most: u32| if is_first { most } else { most / 2 };
        let current = TAKEN.get().filter(|(since, _)| since.elapsed() < Duration::from_secs(1));
        let (since, taken) = current.unwrap_or_else(|| (Instant::now(), 0));
        let is_free = IN_PROGRESS.get() < limit(MAX_IN_PROGRESS)
            && taken < limit(MAX_PER_SECOND)
            && route.copies.load(Ordering::Relaxed) < MAX_PER_ROUTE;
        is_free.then(|| {
            TAKEN.set(Some((since, taken + 1)));
            IN_PROGRESS.set(IN_PROGRESS.get() + 1);
            route.copies.fetch_add(1, Ordering::Relaxed);
            Self { route: Arc::clone(route), is_first }
        })
    }

    /// Pauses, and returns whether the worker has time and memory for a copy.
    pub(super) async fn may_run(&self, backends: &Backends, is_repetition: bool) -> bool {
        for _ in 0..if self.is_first || is_repetition { MAX_PAUSES } else { 1 } {
            let started = Instant::now();
            sleep(PAUSE).await;
            if started.elapsed() <= PAUSE + MAX_LAG && !backends.memory.is_half_used() {
                return true;
            }
        }
        false
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        IN_PROGRESS.set(IN_PROGRESS.get() - 1);
        self.route.copies.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn slots_are_limited_and_new_routes_have_a_reserve() {
        let take = |is_first| Slot::take(&Arc::default(), is_first);
        let sampled: Vec<_> = std::iter::from_fn(|| take(false)).collect();
        let first: Vec<_> = std::iter::from_fn(|| take(true)).collect();
        assert_eq!((sampled.len(), first.len()), (8, 8));
        drop((sampled, first));
        assert_eq!(std::iter::from_fn(|| take(true).map(drop)).count(), 200 - 16);
        sleep(Duration::from_secs(1)).await;
        let route = Arc::default();
        let of_route: Vec<_> = std::iter::from_fn(|| Slot::take(&route, true)).collect();
        assert_eq!(of_route.len(), MAX_PER_ROUTE as usize);
    }
}
