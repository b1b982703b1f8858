//! When the next request is due: immediately, or on a schedule.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

/// Determines when requests are due, until the time is over.
pub(crate) enum Pace {
    /// As soon as the connection is idle.
    Free {
        /// No request is sent after this.
        end: Instant,
    },
    /// At a fixed rate over all connections.
    Fixed(Arc<Schedule>),
}

/// The requests that are due. The connection that has been idle longest takes the next one. If none
/// is idle, the request is sent late, and its latency is still counted from when it was due.
pub(crate) struct Schedule {
    /// Has a permit for each of the `times`.
    due: Semaphore,
    times: Mutex<VecDeque<Instant>>,
    is_stopped: AtomicBool,
}

impl Schedule {
    fn times(&self) -> MutexGuard<'_, VecDeque<Instant>> {
        self.times.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Pace {
    /// As fast as responses arrive.
    pub(crate) fn free(end: Instant) -> Pace {
        Pace::Free { end }
    }

    /// A fixed number of requests per second between two times, at equal intervals.
    pub(crate) fn fixed(rate: u32, start: Instant, end: Instant) -> Pace {
        Pace::with_intervals(move || Duration::from_secs(1) / rate.max(1), start, end)
    }

    /// The same mean rate from callers who know nothing of each other (a Poisson process).
    pub(crate) fn random(rate: u32, start: Instant, end: Instant) -> Pace {
        Pace::with_intervals(move || exponential(rate, rand::random()), start, end)
    }

    fn with_intervals(
        interval: impl Fn() -> Duration + Send + 'static,
        start: Instant,
        end: Instant,
    ) -> Pace {
        let (times, is_stopped) = Default::default();
        let schedule = Arc::new(Schedule { due: Semaphore::new(0), times, is_stopped });
        let pace = Pace::Fixed(Arc::clone(&schedule));
        // The runtime's timers have a resolution of one millisecond, too coarse for a schedule; a
        // sleeping thread is late by some 60 µs.
        std::thread::spawn(move || {
            let mut next = start;
            while next < end && !schedule.is_stopped.load(Ordering::Relaxed) {
                std::thread::sleep(next.saturating_duration_since(Instant::now()));
                schedule.times().push_back(next);
                schedule.due.add_permits(1);
                next += interval();
            }
            // Due requests are still sent if a connection becomes idle in time; closing the channel
            // would drop them.
            let patience = Instant::now() + Duration::from_secs(1);
            while !schedule.times().is_empty() && Instant::now() < patience {
                std::thread::sleep(Duration::from_millis(1));
            }
            schedule.due.close();
        });
        pace
    }

    /// Ends a fixed schedule early.
    pub(crate) fn stop(&self) {
        if let Pace::Fixed(schedule) = self {
            schedule.is_stopped.store(true, Ordering::Relaxed);
        }
    }

    /// Waits until a request is due and returns when it was; nothing if the time is over.
    pub(crate) async fn next(&self) -> Option<Instant> {
        match self {
            Pace::Free { end } => Some(Instant::now()).filter(|now| now < end),
            Pace::Fixed(schedule) => {
                schedule.due.acquire().await.ok()?.forget();
                schedule.times().pop_front()
            }
        }
    }

    /// Number of requests that were due and never sent, because every connection was busy until the
    /// end.
    pub(crate) fn unsent(&self) -> u64 {
        match self {
            Pace::Free { .. } => 0,
            Pace::Fixed(schedule) => schedule.times().len() as u64,
        }
    }
}

/// Maps a uniform number below 1 to the time between two random events at this rate per second.
fn exponential(rate: u32, uniform: f64) -> Duration {
    Duration::from_secs_f64((1.0 - uniform).ln().abs() / f64::from(rate.max(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn fixed_rate_gives_every_turn_its_time() {
        let start = Instant::now();
        let pace = Pace::fixed(1000, start, start + Duration::from_millis(20));
        let mut turns = Vec::new();
        while let Some(turn) = pace.next().await {
            turns.push(turn - start);
        }
        let expected: Vec<Duration> = (0..turns.len() as u64).map(Duration::from_millis).collect();
        assert_eq!(turns, expected);
        assert_eq!(turns.len() as u64 + pace.unsent(), 20);
    }

    #[test]
    fn random_intervals_keep_the_rate() {
        let intervals = (0..2000).map(|step| exponential(200, (f64::from(step) + 0.5) / 2000.0));
        let (short, long): (Vec<_>, Vec<_>) = intervals.partition(|it| it.as_millis() < 5);
        assert_eq!(short.len(), 1264, "1 - 1/e of them are shorter than the mean");
        assert_eq!(short.iter().chain(&long).sum::<Duration>().as_secs_f64().round(), 10.0);
    }

    #[tokio::test]
    async fn free_pace_ends_with_the_time() {
        assert!(Pace::free(Instant::now() + Duration::from_secs(60)).next().await.is_some());
        assert!(Pace::free(Instant::now()).next().await.is_none());
    }
}
