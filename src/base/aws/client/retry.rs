//! The retry policy of the node's own calls: exponential backoff, jitter and `Retry-After`.
//!
//! Integrations don't use it: whether to repeat a proxied request is its caller's decision.

use std::time::Duration;

use turnpike_observe::backoff::Backoff;

/// The pauses before jitter.
const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(200), Duration::from_secs(10)).with_growth(4.0);

/// The retries that are left for one call.
#[derive(Clone, Debug)]
pub struct Retries {
    left: u32,
    used: u32,
    max_retry_after: Duration,
}

impl Retries {
    /// For a call that a request may be waiting for, such as a fetch of credentials.
    pub const INTERACTIVE: Self = Self::new(2, 3);
    /// For a call in the background, such as a step of a stack.
    pub const BACKGROUND: Self = Self::new(4, 30);
    /// For a delivery of logs or traces, which no caller waits for.
    pub const EXPORT: Self = Self::new(4, 300);

    const fn new(left: u32, max_retry_after_seconds: u64) -> Self {
        Self { left, used: 0, max_retry_after: Duration::from_secs(max_retry_after_seconds) }
    }

    /// Waits before the next attempt, and returns `true`; or returns `false` at once if no retry
    /// is left. `retry_after` is the delay that the server asked for.
    pub async fn wait(&mut self, retry_after: Option<Duration>) -> bool {
        let Some(pause) = self.next_pause(retry_after, rand::random()) else { return false };
        tokio::time::sleep(pause).await;
        true
    }

    /// The backoff, varied by up to a quarter either way by `jitter` (0 to 1). The server's delay
    /// gets jitter too: nodes that were throttled together must not return together.
    fn next_pause(&mut self, retry_after: Option<Duration>, jitter: f64) -> Option<Duration> {
        self.left = self.left.checked_sub(1)?;
        let backoff = BACKOFF.nth(self.used);
        self.used += 1;
        let asked = retry_after.unwrap_or_default().min(self.max_retry_after);
        Some(asked.max(backoff * 3 / 4) + (backoff / 2).mul_f64(jitter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_vary_and_follow_the_server_within_bounds() {
        for (mut retries, seconds, jitter, expected) in [
            (Retries::BACKGROUND, None, 0.0, &[150, 600, 2400, 7500][..]),
            (Retries::BACKGROUND, None, 0.5, &[200, 800, 3200, 10_000]),
            (Retries::BACKGROUND, None, 1.0, &[250, 1000, 4000, 12_500]),
            (Retries::BACKGROUND, Some(0), 0.0, &[150, 600, 2400, 7500]),
            (Retries::BACKGROUND, Some(2), 0.0, &[2000, 2000, 2400, 7500]),
            (Retries::BACKGROUND, Some(2), 1.0, &[2100, 2400, 4000, 12_500]),
            (Retries::BACKGROUND, Some(u64::MAX), 0.0, &[30_000; 4]),
            (Retries::EXPORT, Some(3600), 0.0, &[300_000; 4]),
            (Retries::INTERACTIVE, None, 0.5, &[200, 800]),
            (Retries::INTERACTIVE, Some(3600), 1.0, &[3100, 3400]),
        ] {
            let asked = seconds.map(Duration::from_secs);
            let pauses = std::iter::from_fn(|| retries.next_pause(asked, jitter));
            let millis: Vec<u128> = pauses.map(|pause| pause.as_millis()).collect();
            assert_eq!(millis, expected, "{seconds:?} {jitter}");
        }
    }
}
