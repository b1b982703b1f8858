//! A key's quota and rate limit in the terms of the `RateLimit` header fields. Pure arithmetic.

use super::days::day::{Day, date};
use super::limits::Rate;
use turnpike_model::rest::Quota;

const SECONDS_OF_DAY: u64 = 86_400;
/// The wait that is reported for a rate limit that allows no requests, in seconds.
const BLOCKED_WAIT: u64 = 3600;

/// The state of one limit of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Allowance {
    /// Requests that are allowed in a window.
    pub(crate) limit: u64,
    /// The length of the window, in seconds.
    pub(crate) window: u64,
    /// Requests that are allowed now.
    pub(crate) remaining: u64,
    /// Seconds until more requests are allowed; at least 1.
    pub(crate) wait: u64,
}

impl Allowance {
    /// The state of a quota on the open day. `now` is in seconds since 1970.
    pub(crate) fn of_quota(quota: Quota, remaining: u64, day: Day, now: u64) -> Option<Self> {
        let today = date(day)?;
        let period = quota.period.window(today);
        let days_from = |first: time::Date| (period.last - first).whole_days().unsigned_abs() + 1;
        let reset = (u64::from(day) + days_from(today)) * SECONDS_OF_DAY;
        Some(Self {
            limit: quota.limit,
            window: days_from(period.first) * SECONDS_OF_DAY,
            remaining,
            wait: reset.saturating_sub(now).max(1),
        })
    }

    /// The state of a token bucket that has `level` tokens. A negative level is a debt.
    ///
    /// A bucket has no window. The reported window is the time that an empty bucket takes to fill,
    /// so that the limit divided by the window is the sustained rate.
    pub(crate) fn of_rate(Rate { per_second, burst }: Rate, level: f64) -> Self {
        if per_second <= 0.0 || burst < 1 {
            return Self { limit: 0, window: 1, remaining: 0, wait: BLOCKED_WAIT };
        }
        let burst = burst as f64;
        let window = (burst / per_second).ceil().max(1.0);
        Self {
            limit: (window * per_second).max(burst) as u64,
            window: window as u64,
            remaining: level as u64,
            wait: ((level.max(0.0).floor() + 1.0 - level) / per_second).ceil().max(1.0) as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_model::rest::QuotaPeriod;

    #[test]
    fn a_bucket_is_reported_as_a_window() {
        for (per_second, burst, level, expected) in [
            (50.0, 100, 99.0, (100, 2, 99, 1)),
            (50.0, 120, 50.0, (150, 3, 50, 1)),
            (1000.0, 10, 10.0, (1000, 1, 10, 1)),
            (0.125, 2, 0.5, (2, 16, 0, 4)),
            (1.0, 5, -2.5, (5, 5, 0, 4)),
            (0.0, 5, 5.0, (0, 1, 0, BLOCKED_WAIT)),
            (5.0, 0, 0.0, (0, 1, 0, BLOCKED_WAIT)),
        ] {
            let rate = Rate { per_second, burst };
            let it = Allowance::of_rate(rate, level);
            assert_eq!((it.limit, it.window, it.remaining, it.wait), expected, "{rate:?}");
        }
    }

    #[test]
    fn a_quota_resets_at_the_end_of_its_period() {
        // Wednesday, 25 November 2026.
        const DAY: Day = 20_782;
        for (period, hour, window_days, wait) in [
            (QuotaPeriod::Day, 23, 1, 3600),
            (QuotaPeriod::Week, 0, 7, 4 * SECONDS_OF_DAY),
            (QuotaPeriod::Month, 0, 30, 6 * SECONDS_OF_DAY),
            // The cluster has not started the next day yet.
            (QuotaPeriod::Day, 25, 1, 1),
        ] {
            let quota = Quota { limit: 9, offset: 0, period, since: 0 };
            let now = u64::from(DAY) * SECONDS_OF_DAY + hour * 3600;
            let window = window_days * SECONDS_OF_DAY;
            let expected = Allowance { limit: 9, window, remaining: 4, wait };
            assert_eq!(Allowance::of_quota(quota, 4, DAY, now), Some(expected), "{period}");
        }
    }
}
