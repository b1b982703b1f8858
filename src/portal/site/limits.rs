//! Rate limits for readers. Each node counts its own requests.
//!
//! The counters of web ACLs do not fit here: they count rejected requests too, which would let a
//! stranger prolong a lockout, and they cannot report how long a client must wait.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::time::Duration;

use http::StatusCode;
use parking_lot::Mutex;

use crate::response::Response;
use turnpike_observe::clock::Clock;

/// Maximum number of keys in one limiter.
const MAX_KEYS: usize = 14_000;

/// All limits of a node's portals.
pub(crate) struct Limits {
    /// Steps of any sign-in, by client address.
    pub(crate) sign_in: Limiter,
    /// Wrong passwords, by account and client address.
    pub(crate) guesses_from_address: Limiter,
    /// Wrong passwords, by account. One address alone cannot exhaust this limit.
    pub(crate) guesses: Limiter,
    /// First sign-ins at a provider, by client address.
    pub(crate) sign_up: Limiter,
    /// New and rolled keys, by customer.
    pub(crate) new_keys: Limiter,
    /// Changes of any kind, by customer.
    pub(crate) changes: Limiter,
    /// Try-it calls, by customer, or else by client address. The rate is the same as at AWS.
    pub(crate) calls: Limiter,
}

impl Default for Limits {
    fn default() -> Self {
        let limiter = |burst, seconds| Limiter::new(burst, Duration::from_secs(seconds));
        Self {
            sign_in: limiter(60, 2),
            guesses_from_address: limiter(5, 60),
            guesses: limiter(20, 30),
            sign_up: limiter(10, 360),
            new_keys: limiter(20, 60),
            changes: limiter(60, 5),
            calls: Limiter::new(15, Duration::from_millis(333)),
        }
    }
}

/// A token bucket for each key.
pub(crate) struct Limiter {
    burst: i64,
    /// The time in which a bucket regains one token, in milliseconds.
    interval: i64,
    hasher: RandomState,
    /// The time at which each key's bucket is full again, in milliseconds since 1970.
    full_at: Mutex<HashMap<u64, i64>>,
}

/// The rejection of a request that exceeds a limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Limited {
    /// The time until a request is allowed again.
    pub(crate) seconds: u64,
}

impl Limiter {
    /// Creates a limiter that allows `burst` requests at once, and then one per `interval`.
    pub(crate) fn new(burst: u32, interval: Duration) -> Self {
        let (burst, interval) = (i64::from(burst), interval.as_millis() as i64);
        Self { burst, interval, hasher: RandomState::new(), full_at: Mutex::default() }
    }

    /// Takes a token from a key's bucket. A rejected request takes none. An address in a key must
    /// come from [`turnpike_iam::limited_address`].
    pub(crate) fn take(&self, key: impl Hash, clock: &Clock) -> Result<(), Limited> {
        let (key, now) = (self.hasher.hash_one(key), clock.millis());
        let mut all = self.full_at.lock();
        if all.len() >= MAX_KEYS && !all.contains_key(&key) {
            evict(&mut all);
        }
        let full_at = all.entry(key).or_insert(now);
        let empty = now + self.burst * self.interval;
        // The upper bound applies after the clock was set back.
        *full_at = (*full_at).clamp(now, empty);
        let wait = *full_at + self.interval - empty;
        if wait > 0 {
            return Err(Limited { seconds: wait.unsigned_abs().div_ceil(1000) });
        }
        *full_at += self.interval;
        Ok(())
    }

    /// Returns the token of a request that turned out to be legitimate.
    pub(crate) fn refund(&self, key: impl Hash) {
        if let Some(full_at) = self.full_at.lock().get_mut(&self.hasher.hash_one(key)) {
            *full_at -= self.interval;
        }
    }
}

/// Removes the fullest quarter of the buckets, so a flood of new keys never resets a limited key.
fn evict(all: &mut HashMap<u64, i64>) {
    let mut ranked: Vec<(i64, u64)> = all.iter().map(|(key, full_at)| (*full_at, *key)).collect();
    for (_, key) in ranked.select_nth_unstable(MAX_KEYS / 4).0 {
        all.remove(key);
    }
}

impl Limited {
    /// The message for the reader.
    pub(crate) fn message(self) -> String {
        let wait = match self.seconds {
            0..=1 => "a second".to_owned(),
            seconds @ 2..120 => format!("{seconds} seconds"),
            seconds => format!("{} minutes", seconds.div_ceil(60)),
        };
        format!("There were too many attempts. Try again in {wait}.")
    }

    /// Sets the status 429 and `Retry-After` on the page that shows the message.
    pub(crate) fn mark(self, page: Response) -> Response {
        page.with_status(StatusCode::TOO_MANY_REQUESTS)
            .with_header("retry-after", &self.seconds.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_refills_and_rejections_cost_nothing() {
        let limiter = Limiter::new(2, Duration::from_secs(10));
        for (now, wait) in [
            (1000, None),
            (1000, None),
            (1000, Some(10)),
            (1009, Some(1)),
            (1010, None),
            (1010, Some(10)),
            (500, Some(10)),
            (510, None),
        ] {
            let found = limiter.take("key", &Clock::fixed(now)).err();
            assert_eq!(found.map(|it| it.seconds), wait, "at {now}");
        }
        limiter.refund("key");
        assert_eq!(limiter.take("key", &Clock::fixed(510)), Ok(()));
    }

    #[test]
    fn a_flood_of_keys_does_not_reset_a_limited_key() {
        let (limiter, clock) = (Limiter::new(2, Duration::from_secs(10)), Clock::fixed(1000));
        while limiter.take("abuser", &clock).is_ok() {}
        for key in 0..3 * MAX_KEYS {
            assert_eq!(limiter.take(key, &Clock::fixed(1001)), Ok(()));
        }
        assert!(limiter.full_at.lock().len() <= MAX_KEYS);
        assert!(limiter.take("abuser", &Clock::fixed(1001)).is_err());
    }
}
