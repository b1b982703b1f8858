//! One node's side of a throttle that the cluster counts. A request gets its token from one of
//! three sources:
//!
//! 1. The node's *reserve*, a small bucket that needs no message. Traffic far below the limit never
//!    exhausts it. The next draw reports its use, and the owner deducts that from the shared bucket.
//! 2. The [shared bucket](super::shared_bucket), which one node owns.
//! 3. The node's *share*, an equal part of the limit, while the owner does not respond.
//!
//! Traffic is never spread evenly, so callers within the limit can exhaust a node's share. Their
//! requests wait for the owner or its successor, but only in the first [`REQUEST_TIMEOUT`] of an outage.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::draw_messages::{DrawFailure, DrawThrottle, DrawTokens, Drawn};
use super::local_tokens::{Drawing, LocalTokens, REQUEST_TIMEOUT, RETRY_DELAY, Shortage};
use super::refill_time::RefillTime;
use super::waiters::Waiter;
use crate::usage::limits::Rate;

/// The part of a limit that the reserves of all nodes have together. The cluster exceeds a limit
/// by less than this part, because the only uncounted requests are those on nodes that never draw.
const RESERVE: f64 = 0.05;
/// Interval between attempts to reach the owner while no request waits for it.
const FALLBACK_PERIOD: Duration = Duration::from_millis(500);
/// Maximum number of responses that one request waits for. After that, it uses the node's share.
const MAX_DRAWS: usize = 8;
/// Maximum number of requests that wait for one throttle. Further requests use the node's share.
const MAX_WAITING: usize = 10_000;

/// The nodes that own shared buckets. The simulation has its own implementation.
pub(crate) trait Owners {
    /// Draws from the bucket's owner.
    async fn draw_throttle(
        &self,
        local: &LocalTokens,
        ask: DrawThrottle,
    ) -> Result<Drawn, DrawFailure>;

    /// The time that slow links add to a draw.
    fn usual_delay(&self) -> Duration;
}

/// The tokens of one throttle on this node.
pub(crate) struct SharedThrottle {
    started: Instant,
    reserve: RefillTime,
    /// Tokens that were taken from the reserve since the last draw, up to the reserve's size.
    unreported: AtomicU64,
    drawn: LocalTokens,
    share: RefillTime,
    /// The time of the first failed draw since the owner last responded.
    outage_began: AtomicU64,
    /// The end of the latest failed draw.
    last_failure: AtomicU64,
    /// Whether the latest failure is one that waiting cannot end.
    is_unsupported: AtomicBool,
}

impl SharedThrottle {
    /// Creates the throttle. All nodes that use the same name and limits share one bucket.
    pub(crate) fn new(name: &str, per_second: f64, burst: i64) -> Self {
        // With the limits in the name, nodes that disagree on them cannot reset each other's bucket.
        let bucket = format!("{name} {per_second:e} {burst}");
        let drawn = LocalTokens::new(bucket, Rate { per_second, burst });
        drawn.prefers_serving.store(true, Ordering::Relaxed);
        Self {
            started: Instant::now(),
            reserve: RefillTime::default(),
            unreported: AtomicU64::new(0),
            drawn,
            share: RefillTime::default(),
            outage_began: AtomicU64::new(0),
            last_failure: AtomicU64::new(0),
            is_unsupported: AtomicBool::new(false),
        }
    }

    /// Takes a token in a cluster of `nodes` members. Returns whether the request may pass.
    pub(crate) async fn take(&self, owners: &impl Owners, nodes: u64) -> bool {
        let now = self.now();
        if self.take_reserve(nodes, now) {
            return true;
        }
        match self.take_without_drawing(nodes, now) {
            Some(is_allowed) => is_allowed,
            None => Box::pin(self.wait_for_token(owners, nodes)).await,
        }
    }

    /// Why [`Self::take`] has failed, if this node's side of the cluster has this `share`.
    pub(crate) fn shortage(&self, share: f64, nodes: u64) -> Shortage {
        let now = self.now();
        let available = if self.is_cut_off() {
            1.0 / nodes as f64
        } else if self.drawn.is_delayed(now) {
            0.0
        } else {
            share
        };
        self.drawn.shortage(available, now)
    }

    fn is_cut_off(&self) -> bool {
        self.drawn.is_cut_off.load(Ordering::Acquire)
    }

    fn take_reserve(&self, nodes: u64, now: u64) -> bool {
        let Rate { per_second, burst } = self.drawn.rate;
        let part = RESERVE / nodes as f64;
        // A small burst still gets one token per node, unless that is more than a second's requests.
        let least = i64::from(per_second.min(burst as f64) >= nodes as f64);
        let size = ((burst as f64 * part) as i64).max(least);
        let is_taken = self.reserve.take(per_second * part, size, now);
        if is_taken && self.unreported.load(Ordering::Relaxed) < size.unsigned_abs() {
            self.unreported.fetch_add(1, Ordering::Relaxed);
        }
        is_taken
    }

    /// Returns whether the request may pass, or `None` if that depends on a draw.
    fn take_without_drawing(&self, nodes: u64, now: u64) -> Option<bool> {
        if self.drawn.take(now) {
            return Some(true);
        }
        if self.is_cut_off() {
            let is_retry_due = self.since(&self.last_failure) >= FALLBACK_PERIOD;
            return if is_retry_due { None } else { self.take_during_outage(nodes) };
        }
        (now < self.drawn.empty_until.load(Ordering::Acquire)).then_some(false)
    }

    /// Returns whether the request may pass, or `None` if it should wait for the end of the outage.
    fn take_during_outage(&self, nodes: u64) -> Option<bool> {
        if self.take_share(nodes) {
            return Some(true);
        }
        // The owner will have at most one burst of tokens, so further requests would wait in vain.
        let waiting = self.drawn.waiting.load(Ordering::Relaxed) as u64;
        let should_wait = waiting <= self.drawn.rate.burst.unsigned_abs()
            && self.since(&self.outage_began) < REQUEST_TIMEOUT
            && !self.is_unsupported.load(Ordering::Relaxed);
        (!should_wait).then_some(false)
    }

    fn take_share(&self, nodes: u64) -> bool {
        let (Rate { per_second, burst }, nodes) = (self.drawn.rate, nodes as f64);
        self.share.take(per_second / nodes, (burst as f64 / nodes).ceil() as i64, self.now())
    }

    async fn wait_for_token(&self, owners: &impl Owners, nodes: u64) -> bool {
        let Some(_waiter) = Waiter::join(&self.drawn.waiting, MAX_WAITING) else {
            return self.take_share(nodes);
        };
        let deadline = Instant::now() + REQUEST_TIMEOUT + owners.usual_delay();
        let mut responses = 0;
        while responses < MAX_DRAWS && Instant::now() < deadline {
            let ended = self.drawn.drawing_ended.notified();
            if let Some(_drawing) = Drawing::begin(&self.drawn) {
                self.draw(owners, nodes).await;
            } else if self.is_cut_off()
                && let Some(is_allowed) = self.take_during_outage(nodes)
            {
                return is_allowed;
            } else {
                ended.await;
            }
            if let Some(is_allowed) = self.take_without_drawing(nodes, self.now()) {
                return is_allowed;
            }
            responses += usize::from(!self.is_cut_off());
        }
        self.take_share(nodes)
    }

    async fn draw(&self, owners: &impl Owners, nodes: u64) {
        // An old failure says nothing about the owner now.
        let was_cut_off = self.is_cut_off() && self.since(&self.last_failure) < REQUEST_TIMEOUT;
        self.drawn.is_cut_off.store(was_cut_off, Ordering::Release);
        if was_cut_off && self.since(&self.last_failure) < RETRY_DELAY {
            sleep(RETRY_DELAY).await;
        }
        let before = self.now();
        let drawn = owners.draw_throttle(&self.drawn, self.next_message(nodes, before)).await;
        let now = self.now();
        let began = if was_cut_off { self.outage_began.load(Ordering::Acquire) } else { before };
        self.drawn.record_wait(began, now, owners.usual_delay());
        match &drawn {
            Ok(drawn) => drawn.add_to(&self.drawn, before, now),
            Err(failure) => {
                self.is_unsupported.store(*failure == DrawFailure::Unsupported, Ordering::Relaxed);
                self.outage_began.store(began, Ordering::Release);
                self.last_failure.store(now, Ordering::Release);
            }
        }
        self.drawn.is_cut_off.store(drawn.is_err(), Ordering::Release);
    }

    fn next_message(&self, nodes: u64, now: u64) -> DrawThrottle {
        let mut tokens = DrawTokens::next(&self.drawn, now);
        if self.is_cut_off() {
            // A slow owner still serves a draw that has timed out, so its tokens would be lost.
            tokens.wanted = 0;
            return DrawThrottle { tokens, waiting: 0, unreported: 0 };
        }
        let waiting = self.drawn.waiting.load(Ordering::Relaxed) as u64;
        // Tokens that are drawn ahead are missing on other nodes. Half of the burst stays with
        // the owner, so that one node cannot make the others reject traffic below the limit.
        let ahead = self.drawn.rate.burst.unsigned_abs() / (2 * nodes);
        tokens.wanted = tokens.wanted.clamp(waiting, waiting.saturating_add(ahead));
        DrawThrottle { tokens, waiting, unreported: self.unreported.swap(0, Ordering::Relaxed) }
    }

    /// The time that has passed since a moment.
    fn since(&self, moment: &AtomicU64) -> Duration {
        Duration::from_nanos(self.now().saturating_sub(moment.load(Ordering::Acquire)))
    }

    /// Nanoseconds since the throttle was created.
    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}
