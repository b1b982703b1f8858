//! The state of a token bucket on one node: the moment when it will be full again. It is one
//! number, so that taking a token is one atomic write.

use std::sync::atomic::{AtomicU64, Ordering};

/// When a bucket will be full, in nanoseconds since any start. The default is a full bucket.
#[derive(Debug, Default)]
pub(crate) struct RefillTime(AtomicU64);

impl RefillTime {
    /// Takes a token from a bucket with this rate and burst. Returns whether there was one.
    pub(crate) fn take(&self, rate: f64, burst: i64, now: u64) -> bool {
        if rate <= 0.0 || burst <= 0 {
            return false;
        }
        let token = 1e9 / rate;
        // Limited to about a century, so that the sums don't overflow.
        let room = (token * burst as f64).min(4e18) as u64;
        let token = token.min(4e18) as u64;
        let later = |full: u64| {
            let full = full.max(now).saturating_add(token);
            (full - now <= room.max(token)).then_some(full)
        };
        self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, later).is_ok()
    }
}
