//! Which day it is, by a clock that does not jump.
//!
//! A node whose clock is set while it runs must not open tomorrow's quota today, or today's a
//! second time. So the time of day is read once, and from then on it passes by the monotonic clock.
//! Small corrections are followed, as a time service makes them, and large ones only when they
//! last. What the time is at first, a majority of the nodes says ([`clocks`](super::clocks)). Even
//! so no quota is opened by a calendar alone: see [`open_day`](super::open_day).

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::clocks::Offset;
use super::day::Day;
use turnpike_observe::clock::Clock;

/// Largest difference from the machine's clock that is followed at once.
const SMALL_STEP: Duration = Duration::from_secs(2);
/// Time for which a larger difference has to last before it is followed.
const STEP_DELAY: Duration = Duration::from_secs(15 * 60);
/// Difference from the clocks of most nodes above which a warning is logged.
const WARNING_OFFSET: Duration = Duration::from_secs(60);
const SECONDS_OF_DAY: u64 = 86_400;

/// Tells the day, without a lock.
pub(crate) struct Calendar {
    clock: Clock,
    started: Instant,
    /// The time of day at the start as it is known now, in nanoseconds since 1970.
    origin: AtomicU64,
    /// Whether the clock has been compared with those of a majority.
    is_sure: AtomicBool,
    /// Since when the machine's clock has differed by more than a small step.
    stepped: Mutex<Option<Instant>>,
    /// The day whose quotas are open; zero while it is not known.
    open: AtomicU32,
}

/// What the machine's clock said at a moment. Unlike the clock, it can't be set afterwards.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    clock: u64,
    at: Instant,
}

impl Reading {
    /// What the clock would say now, in nanoseconds since 1970.
    pub(crate) fn now(self) -> u64 {
        self.clock.saturating_add(nanos(self.at.elapsed()))
    }

    /// What the clock would have said halfway between the reading and now.
    pub(crate) fn midpoint(self) -> u64 {
        self.clock.saturating_add(nanos(self.at.elapsed() / 2))
    }
}

impl Calendar {
    pub(crate) fn new(clock: Clock) -> Self {
        let origin = AtomicU64::new(nanos(clock.since_epoch()));
        Self {
            clock,
            started: Instant::now(),
            origin,
            is_sure: AtomicBool::new(false),
            stepped: Mutex::new(None),
            open: AtomicU32::new(0),
        }
    }

    /// The time of day, in nanoseconds since 1970.
    pub(crate) fn now(&self) -> u64 {
        self.origin.load(Ordering::Relaxed).saturating_add(nanos(self.started.elapsed()))
    }

    /// The time of day, in seconds since 1970.
    pub(crate) fn seconds(&self) -> i64 {
        Duration::from_nanos(self.now()).as_secs().cast_signed()
    }

    /// Reads the machine's clock.
    pub(crate) fn read(&self) -> Reading {
        Reading { clock: nanos(self.clock.since_epoch()), at: Instant::now() }
    }

    /// Whether the clock has been compared with those of a majority.
    pub(crate) fn is_sure(&self) -> bool {
        self.is_sure.load(Ordering::Acquire)
    }

    /// Follows the time on which a majority agrees, which is `ahead` of the reading. Called several
    /// times a minute.
    pub(crate) fn follow(&self, reading: Reading, ahead: Offset) {
        let (own, clock) = (self.now(), reading.now().saturating_add_signed(ahead));
        let mut stepped = self.stepped.lock();
        if !self.is_sure() {
            if ahead.unsigned_abs() > nanos(WARNING_OFFSET) {
                let seconds = ahead / 1_000_000_000;
                tracing::warn!(
                    %seconds,
                    "this node's clock differs from the cluster majority; using the majority's \
                     time for quotas"
                );
            }
        } else if own.abs_diff(clock) > nanos(SMALL_STEP) {
            let since = *stepped.get_or_insert_with(|| {
                let seconds = (i128::from(clock) - i128::from(own)) / 1_000_000_000;
                tracing::warn!(
                    %seconds,
                    "the system clock changed; quotas will use the new time if the change lasts \
                     for {STEP_DELAY:?}"
                );
                Instant::now()
            });
            if since.elapsed() < STEP_DELAY {
                return;
            }
        }
        *stepped = None;
        self.origin.store(clock.saturating_sub(nanos(self.started.elapsed())), Ordering::Relaxed);
        self.is_sure.store(true, Ordering::Release);
    }

    /// The day, in universal time.
    pub(crate) fn today(&self) -> Day {
        day(self.now())
    }

    /// The day that this node tells others: by the machine's clock alone until that was compared.
    pub(crate) fn vote(&self) -> Day {
        if self.is_sure() { self.today() } else { day(self.read().now()) }
    }

    /// The day whose quotas are open; zero while it is not known.
    pub(crate) fn open_day(&self) -> Day {
        self.open.load(Ordering::Acquire)
    }

    pub(crate) fn set_open_day(&self, day: Day) {
        self.open.store(day, Ordering::Release);
    }

    /// Whether others should be asked at once: until the clock was compared, and while this
    /// calendar says another day than is open.
    pub(crate) fn is_doubtful(&self) -> bool {
        !self.is_sure() || self.today() != self.open_day()
    }

    /// Makes the calendar late, as if the machine had been suspended and the monotonic clock had
    /// not counted.
    #[cfg(test)]
    pub(crate) fn suspend(&self, time: Duration) {
        self.origin.fetch_sub(nanos(time), Ordering::Relaxed);
    }
}

fn day(nanos: u64) -> Day {
    Day::try_from(nanos / 1_000_000_000 / SECONDS_OF_DAY).unwrap_or(Day::MAX)
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::UNIX_EPOCH;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_is_set_neither_opens_nor_closes_a_day() {
        let day = 20_000 * SECONDS_OF_DAY;
        let seconds = Arc::new(AtomicU64::new(day + SECONDS_OF_DAY - 1800));
        let read = Arc::clone(&seconds);
        let clock =
            Clock::from_fn(move || UNIX_EPOCH + Duration::from_secs(read.load(Ordering::Relaxed)));
        let calendar = Calendar::new(clock);
        calendar.follow(calendar.read(), 0);
        for jump in [3600_i64, -3600, -3600, 7200] {
            seconds.store(
                seconds.load(Ordering::Relaxed).saturating_add_signed(jump),
                Ordering::Relaxed,
            );
            calendar.follow(calendar.read(), 0);
            assert_eq!(calendar.today(), 20_000, "{jump}");
        }
        // The steps add up to an hour. Time passes by the monotonic clock.
        tokio::time::advance(Duration::from_secs(14 * 60)).await;
        seconds.fetch_add(14 * 60, Ordering::Relaxed);
        calendar.follow(calendar.read(), 0);
        assert_eq!(calendar.today(), 20_000);
        tokio::time::advance(Duration::from_secs(60)).await;
        seconds.fetch_add(60, Ordering::Relaxed);
        calendar.follow(calendar.read(), 0);
        assert_eq!(calendar.today(), 20_001, "a step that has lasted is followed");
        // A small correction is followed at once.
        seconds.store(20_002 * SECONDS_OF_DAY - 1, Ordering::Relaxed);
        tokio::time::advance(Duration::from_secs(84_601)).await;
        calendar.follow(calendar.read(), 0);
        seconds.fetch_add(1, Ordering::Relaxed);
        calendar.follow(calendar.read(), 0);
        assert_eq!(calendar.today(), 20_002);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_was_wrong_at_the_start_is_put_right_at_once() {
        let day = i64::try_from(SECONDS_OF_DAY).expect("small") * 1_000_000_000;
        let calendar = Calendar::new(Clock::fixed(20_001 * SECONDS_OF_DAY + 5));
        assert!(!calendar.is_sure());
        calendar.follow(calendar.read(), -day);
        assert_eq!((calendar.today(), calendar.is_sure()), (20_000, true));
        // From then on a step is not followed at once.
        calendar.follow(calendar.read(), 0);
        assert_eq!(calendar.today(), 20_000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_is_set_while_others_are_asked_is_not_believed() {
        let seconds = Arc::new(AtomicU64::new(20_000 * SECONDS_OF_DAY + 5));
        let read = Arc::clone(&seconds);
        let clock =
            Clock::from_fn(move || UNIX_EPOCH + Duration::from_secs(read.load(Ordering::Relaxed)));
        let calendar = Calendar::new(clock);
        let reading = calendar.read();
        seconds.store(20_001 * SECONDS_OF_DAY, Ordering::Relaxed);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(calendar.vote(), 20_001, "nothing else is known");
        calendar.follow(reading, 0);
        assert_eq!((calendar.vote(), calendar.today()), (20_000, 20_000));
    }
}
