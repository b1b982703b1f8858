//! Limits the rate of retries for work that keeps failing.

use std::time::Duration;

/// The default for the first pause.
const INITIAL: Duration = Duration::from_millis(200);
/// The default for the longest pause.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Pauses that grow after each failure.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    growth: f64,
    failures: u32,
}

impl Default for Backoff {
    fn default() -> Self {
        Self::up_to(MAX_PAUSE)
    }
}

impl Backoff {
    /// Pauses that double from `first` to `max`.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, growth: 2.0, failures: 0 }
    }

    /// Pauses that grow to `max`.
    pub fn up_to(max: Duration) -> Self {
        Self::new(INITIAL, max)
    }

    /// Sets the factor by which the pauses grow.
    #[must_use]
    pub const fn with_growth(self, growth: f64) -> Self {
        Self { growth, ..self }
    }

    /// The pause that follows this number of earlier pauses, without jitter.
    pub fn nth(&self, earlier: u32) -> Duration {
        let seconds = self.first.as_secs_f64() * self.growth.powf(earlier.into());
        Duration::from_secs_f64(seconds.min(self.max.as_secs_f64()))
    }

    /// The pause after one more failure, with jitter.
    pub fn pause(&mut self) -> Duration {
        let pause = self.nth(self.failures);
        self.failures = self.failures.saturating_add(1);
        pause.mul_f64(rand::random_range(0.75..=1.0))
    }

    /// The number of failures since the last reset.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// Starts with the shortest pause again.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}
