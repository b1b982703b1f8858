//! The retry policy of the node's own calls: exponential backoff, jitter and `Retry-After`.
//!
//! Integrations don't use it: whether to repeat a proxied request is its caller's decision.

use std::time::{Duration, UNIX_EPOCH};

use turnpike_observe::backoff::Backoff;
use turnpike_observe::clock::Clock;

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

/// The delay in a response's `Retry-After` (RFC 9110, 10.2.3). `header` looks up a field of the
/// response. A date is compared with the response's `Date` if it has one, because clocks differ.
pub fn retry_after<'h>(header: impl Fn(&str) -> Option<&'h str>) -> Option<Duration> {
    let value = header("retry-after")?.trim();
    if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(value.parse().unwrap_or(u64::MAX)));
    }
    let time = |text| httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok();
    let now = header("date").and_then(time).unwrap_or_else(|| Clock::system().since_epoch());
    Some(time(value)?.saturating_sub(now))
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

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let date = Some("Sun, 06 Nov 1994 08:49:37 GMT");
        for (value, date, expected) in [
            (None, date, None),
            (Some("7"), None, Some(7)),
            (Some("99999999999999999999999"), None, Some(u64::MAX)),
            (Some("Sun, 06 Nov 1994 08:49:47 GMT"), date, Some(10)),
            (Some("Sun, 06 Nov 1994 08:49:27 GMT"), date, Some(0)),
            (Some("Sun, 06 Nov 1994 08:49:47 GMT"), None, Some(0)),
            (Some(""), date, None),
            (Some("-1"), date, None),
            (Some("1.5"), date, None),
            (Some("soon"), date, None),
        ] {
            let found = retry_after(|name| if name == "date" { date } else { value });
            assert_eq!(found, expected.map(Duration::from_secs), "{value:?}");
        }
    }
}
