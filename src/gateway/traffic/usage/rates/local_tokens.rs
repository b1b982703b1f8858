//! The tokens of one rate that this node has drawn from the key's shared bucket.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::refill_time::RefillTime;
use super::shared_bucket::TOKEN_LIFETIME;
use crate::usage::limits::Rate;

/// Time that drawn tokens should last, in seconds.
const DRAW_AHEAD: f64 = 0.2;
/// Time after which a bucket's owner is late with its answer.
pub(crate) const OWNER_TIMEOUT: Duration = Duration::from_millis(300);
/// Delay before another attempt to reach a bucket's owner, which may be another node by then.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Maximum time that a request waits while the bucket's owner can't be reached. Twice as long as it
/// takes to find the owner dead: another node has its buckets then.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a request got no token of a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// The callers have exceeded the limit.
    Limit,
    /// A part of the limit is unavailable, because this node cannot reach other members.
    Cluster,
}

/// One key's tokens on this node, for one of its rates. Times are in nanoseconds since the rate
/// limiter's start.
pub(crate) struct LocalTokens {
    /// The name of the shared bucket, the same on all nodes.
    pub(crate) bucket: String,
    pub(crate) rate: Rate,
    pub(crate) prefers_serving: AtomicBool,
    pub(crate) tokens: AtomicU64,
    /// When the tokens were drawn.
    pub(crate) drawn: AtomicU64,
    /// How long the last draw took.
    pub(crate) round_trip: AtomicU64,
    /// When there may be more tokens: it is of no use to ask before.
    pub(crate) empty_until: AtomicU64,
    /// How many tokens were asked for last.
    wanted: AtomicU64,
    /// The owner's process that tokens were drawn from last, the level that was left, and when.
    pub(crate) last_level: Mutex<Option<(u64, f64, Instant)>>,
    /// The member that tokens were drawn from last.
    pub(crate) last_owner: AtomicU64,
    /// Whether the last draw failed.
    pub(crate) is_cut_off: AtomicBool,
    /// The end of the time after a late draw in which the requests that it has delayed may exceed
    /// the burst.
    delayed_until: AtomicU64,
    /// The part of the rate that this node's side of the cluster cannot use.
    withheld: RefillTime,
    is_drawing: AtomicBool,
    /// Notifies waiting requests that an attempt to draw has ended.
    pub(crate) drawing_ended: Notify,
    pub(crate) waiting: AtomicUsize,
}

impl LocalTokens {
    pub(crate) fn new(bucket: String, rate: Rate) -> Self {
        Self {
            bucket,
            rate,
            prefers_serving: AtomicBool::new(false),
            tokens: AtomicU64::new(0),
            drawn: AtomicU64::new(0),
            round_trip: AtomicU64::new(0),
            empty_until: AtomicU64::new(0),
            wanted: AtomicU64::new(1),
            last_level: Mutex::default(),
            last_owner: AtomicU64::new(0),
            is_cut_off: AtomicBool::new(false),
            delayed_until: AtomicU64::new(0),
            withheld: RefillTime::default(),
            is_drawing: AtomicBool::new(false),
            drawing_ended: Notify::new(),
            waiting: AtomicUsize::new(0),
        }
    }

    /// Takes a token. Returns whether there was one.
    pub(crate) fn take(&self, now: u64) -> bool {
        // The owner has given tokens that are too old to others.
        let age = now.saturating_sub(self.drawn.load(Ordering::Acquire));
        if age >= TOKEN_LIFETIME.as_nanos() as u64 {
            self.tokens.store(0, Ordering::Release);
            return false;
        }
        let fewer = |tokens: u64| tokens.checked_sub(1);
        self.tokens.fetch_update(Ordering::AcqRel, Ordering::Acquire, fewer).is_ok()
    }

    /// The member that has served the last draw, unless the bucket has been idle since.
    pub(crate) fn recent_owner(&self) -> Option<u64> {
        let (_, _, seen) = (*self.last_level.lock())?;
        (seen.elapsed() < TOKEN_LIFETIME).then(|| self.last_owner.load(Ordering::Relaxed))
    }

    /// Records that requests have waited for the owner from `began` until `now`. The `allowance` is
    /// the usual delay of a slow link.
    pub(crate) fn record_wait(&self, began: u64, now: u64, allowance: Duration) {
        let wait = Duration::from_nanos(now.saturating_sub(began)).saturating_sub(allowance);
        let exceeds_burst = wait.as_secs_f64() * self.rate.per_second >= self.rate.burst as f64;
        if wait >= OWNER_TIMEOUT || wait >= RETRY_DELAY && exceeds_burst {
            self.delayed_until.store(now + TOKEN_LIFETIME.as_nanos() as u64, Ordering::Release);
        }
    }

    /// Whether requests that have queued for a draw may have emptied the bucket.
    pub(crate) fn is_delayed(&self, now: u64) -> bool {
        now < self.delayed_until.load(Ordering::Acquire)
    }

    /// Why a request got no token while only a `share` of the rate was available. The cluster is at
    /// fault if the rest of the rate would have let the request pass.
    pub(crate) fn shortage(&self, share: f64, now: u64) -> Shortage {
        let (Rate { per_second, burst }, rest) = (self.rate, 1.0 - share);
        if self.withheld.take(per_second * rest, (burst as f64 * rest).ceil() as i64, now) {
            Shortage::Cluster
        } else {
            Shortage::Limit
        }
    }

    /// How many tokens to ask for, given the time since the last ones were requested: twice as many,
    /// half as many, or the same number again, and at least one for each waiting request.
    pub(crate) fn next_draw(&self, since: Duration) -> u64 {
        let before = self.wanted.load(Ordering::Relaxed);
        let round_trip = Duration::from_nanos(self.round_trip.load(Ordering::Relaxed));
        let wanted = match since.saturating_sub(round_trip).as_secs_f64() {
            short if short < DRAW_AHEAD / 2.0 => before.saturating_mul(2),
            long if long > DRAW_AHEAD * 2.0 => before / 2,
            _ => before,
        };
        let burst = u64::try_from(self.rate.burst).unwrap_or(1).max(1);
        // A draw also serves the requests that arrive during its round trip.
        let ahead = DRAW_AHEAD + round_trip.as_secs_f64();
        let most = ((self.rate.per_second * ahead) as u64).clamp(1, burst);
        let wanted = wanted.max(self.waiting.load(Ordering::Relaxed) as u64).clamp(1, most);
        self.wanted.store(wanted, Ordering::Relaxed);
        wanted
    }
}

/// The right to draw tokens, which one request has at a time. Dropping it wakes those who wait.
pub(crate) struct Drawing<'a>(&'a LocalTokens);

impl<'a> Drawing<'a> {
    /// None while another request draws.
    pub(crate) fn begin(local: &'a LocalTokens) -> Option<Self> {
        // Not `then_some`: dropping its unused value would end the other request's turn.
        if local.is_drawing.swap(true, Ordering::AcqRel) { None } else { Some(Self(local)) }
    }
}

impl Drop for Drawing<'_> {
    fn drop(&mut self) {
        self.0.is_drawing.store(false, Ordering::Release);
        self.0.drawing_ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_tokens_are_drawn_while_they_do_not_last() {
        let local = LocalTokens::new(String::new(), Rate { per_second: 100.0, burst: 50 });
        let draws: Vec<u64> = [10, 10, 10, 10, 10, 200, 900, 900]
            .map(|ms| local.next_draw(Duration::from_millis(ms)))
            .into();
        assert_eq!(draws, [2, 4, 8, 16, 20, 20, 10, 5]);
        let slow = LocalTokens::new(String::new(), Rate { per_second: 0.1, burst: 1 });
        assert_eq!(slow.next_draw(Duration::ZERO), 1);
    }

    #[test]
    fn the_cluster_is_blamed_only_for_the_part_of_a_rate_that_it_withholds() {
        // The available share, the rate and the burst; of 100 rejections, those blamed on the cluster.
        for (share, per_second, burst, expected) in
            [(1.0, 10.0, 10, 0), (0.0, 10.0, 10, 10), (0.5, 10.0, 10, 5), (0.0, 0.0, 0, 0)]
        {
            let local = LocalTokens::new(String::new(), Rate { per_second, burst });
            let blamed = (0..100).filter(|_| local.shortage(share, 0) == Shortage::Cluster);
            assert_eq!(blamed.count(), expected, "{share} of {per_second}");
        }
    }

    #[test]
    fn a_wait_is_a_delay_if_callers_within_the_limit_can_exceed_the_burst_meanwhile() {
        // The burst at 100 requests per second, and the wait and the allowance in milliseconds.
        for (burst, wait, allowance, expected) in [
            (20, 250, 0, true),
            (20, 150, 0, false),
            (20, 250, 200, false),
            (500, 300, 0, true),
            (1, 20, 0, false),
        ] {
            let local = LocalTokens::new(String::new(), Rate { per_second: 100.0, burst });
            let now = wait * 1_000_000;
            local.record_wait(0, now, Duration::from_millis(allowance));
            assert_eq!(local.is_delayed(now), expected, "{burst} {wait} {allowance}");
        }
    }

    #[test]
    fn draws_from_a_distant_owner_grow_until_they_cover_a_round_trip() {
        let local = LocalTokens::new(String::new(), Rate { per_second: 100.0, burst: 500 });
        local.round_trip.store(300_000_000, Ordering::Relaxed);
        let draws = [0, 30, 0, 0].map(|waiting| {
            local.waiting.store(waiting, Ordering::Relaxed);
            local.next_draw(Duration::from_millis(310))
        });
        assert_eq!(draws, [2, 30, 50, 50]);
    }
}
