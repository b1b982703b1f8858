//! Limits the rate of log lines about work that keeps failing.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::Instant;

/// Minimum interval between log lines about one subject.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Admits one log line per minute.
#[derive(Debug, Default)]
pub struct LogLimiter {
    logged: Cell<Option<Instant>>,
    suppressed: Cell<u64>,
}

impl LogLimiter {
    /// Whether the last line is too recent for another one.
    pub(crate) fn is_suppressing(&self) -> bool {
        self.logged.get().is_some_and(|at| at.elapsed() < LOG_INTERVAL)
    }

    /// If a line may be logged now, returns the number of lines that were suppressed before it.
    pub fn admit(&self) -> Option<u64> {
        if self.is_suppressing() {
            self.suppressed.set(self.suppressed.get() + 1);
            return None;
        }
        self.logged.set(Some(Instant::now()));
        Some(self.suppressed.take())
    }
}
