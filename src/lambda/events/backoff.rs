//! Limits the rate of retries for work that keeps failing.

use std::time::Duration;

/// The first pause.
const INITIAL: Duration = Duration::from_millis(200);
/// The default for the longest pause.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Pauses that double after each failure, with jitter.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    next: Duration,
    max: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self::up_to(MAX_PAUSE)
    }
}

impl Backoff {
    /// Pauses that grow to `max`.
    pub fn up_to(max: Duration) -> Self {
        Self { next: INITIAL, max }
    }

    /// The pause after one more failure.
    pub fn pause(&mut self) -> Duration {
        let pause = self.next;
        self.next = self.max.min(pause * 2);
        pause.mul_f64(rand::random_range(0.75..=1.0))
    }

    /// Starts with the shortest pause again.
    pub fn reset(&mut self) {
        self.next = INITIAL;
    }
}
