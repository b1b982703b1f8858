//! Spaces the commits of a plan's leases: a few may follow each other at once, so that the first
//! calls of new keys don't wait, and in the long run there is one in each interval.

use std::time::Duration;

use tokio::time::Instant;

/// Maximum number of commits that follow each other at once.
const BURST: u32 = 4;

/// Decides when the next commit may be made.
pub(crate) struct Pacing {
    /// When the next commit may be made if all are spaced evenly.
    due: Instant,
    paused_until: Instant,
}

impl Pacing {
    pub(crate) fn new() -> Self {
        Self { due: Instant::now(), paused_until: Instant::now() }
    }

    /// Allows no commit for a while.
    pub(crate) fn pause(&mut self, duration: Duration) {
        self.paused_until = Instant::now() + duration;
    }

    /// Reserves the next commit. Returns the delay after which it may be made.
    pub(crate) fn reserve(&mut self, interval: Duration) -> Duration {
        let now = Instant::now();
        self.due = self.due.max(now) + interval;
        (self.due - interval * BURST).max(self.paused_until).saturating_duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(55);

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_followed_by_evenly_spaced_commits() {
        let mut pacing = Pacing::new();
        let mut delays = |count: usize| -> Vec<u32> {
            (0..count).map(|_| (pacing.reserve(INTERVAL).as_millis() / 55) as u32).collect()
        };
        assert_eq!(delays(6), [0, 0, 0, 0, 1, 2]);
        // Time without commits is made up for by no more than a burst.
        tokio::time::advance(INTERVAL * 100).await;
        assert_eq!(delays(5), [0, 0, 0, 0, 1]);
    }
}
