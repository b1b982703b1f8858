//! Selects the requests that a rollout measures on a stage with a cache.
//!
//! Hits say nothing about a deployment, and misses are not comparable, because the side with less
//! traffic misses more often. So a sample of each side's requests bypasses the cache, and only the
//! sample is measured. Each sampled request of the canary is followed by one of the base, so that an
//! outage affects both samples alike.

use std::time::Duration;

/// Maximum number of requests by which the base's sample can catch up with the canary's.
const MAX_OWED: u32 = 20;

/// After a sample has failed this slowly on the base, sampling pauses for this multiple of that time.
const PAUSE: (Duration, u32) = (Duration::from_secs(1), 10);

/// The limit for the canary's requests that bypass the cache, on one node.
#[derive(Clone, Copy)]
pub struct Pace {
    interval: Duration,
    burst: u32,
}

impl Pace {
    /// The pace of a whole stage.
    pub const STAGE: Self = Self { interval: Duration::from_millis(200), burst: 50 };
    /// The additional pace of each route, so that busy routes cannot crowd out the others.
    pub const ROUTE: Self = Self { interval: Duration::from_secs(5), burst: 10 };
}

/// The state of a sample during one step.
#[derive(Clone, Default)]
pub struct CacheSample {
    /// The time up to which the pace is used up.
    spent_until: Duration,
    /// The number of the canary's sampled requests that the base has not matched yet.
    owed: u32,
}

impl CacheSample {
    /// Whether a request of the canary is measured. `adds_load` is set if the cache might otherwise
    /// have served it. `now` counts from the start of the step.
    pub fn takes_canary(&mut self, pace: Pace, adds_load: bool, now: Duration) -> bool {
        if self.spent_until >= now + pace.interval * pace.burst {
            return false;
        }
        if adds_load {
            self.spent_until = self.spent_until.max(now) + pace.interval;
        }
        self.owed = (self.owed + 1).min(MAX_OWED);
        true
    }

    /// Pauses after a slow failure, so that the cache shields callers from a backend that hangs.
    pub fn pause(&mut self, pace: Pace, waited: Duration, now: Duration) {
        if waited >= PAUSE.0 {
            self.spent_until = now + pace.interval * pace.burst + waited * PAUSE.1;
        }
    }

    /// Whether a request of the base is measured.
    pub fn takes_base(&mut self) -> bool {
        let is_owed = self.owed > 0;
        self.owed -= u32::from(is_owed);
        is_owed
    }
}
