//! One node's side of a throttle that the cluster counts. A request gets its token from one of
//! three sources:
//!
//! 1. The node's *reserve*, a small bucket that needs no message. Traffic far below the limit never
//!    exhausts it. The next draw reports its use, and the owner deducts that from the shared bucket.
//! 2. The [shared bucket](super::shared_bucket), which one node owns.
//! 3. The node's *share*, an equal part of the limit, while the owner does not respond. Unlike a
//!    usage plan, a throttle does not make requests wait for a new owner.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use super::draw_messages::{DrawThrottle, DrawTokens, Drawn};
use super::limits::Rate;
use super::local_tokens::{Drawing, LocalTokens, Shortage};
use super::refill_time::RefillTime;
use super::waiters::Waiter;

/// The part of a limit that the reserves of all nodes have together. The cluster exceeds a limit
/// by less than this part, because the only uncounted requests are those on nodes that never draw.
const RESERVE: f64 = 0.05;
/// Time for which a node uses its share before it tries to reach the owner again.
const FALLBACK_PERIOD: Duration = Duration::from_millis(500);
/// Maximum number of draws that one request waits for. After that, it uses the node's share.
const MAX_DRAWS: usize = 8;
/// Maximum number of requests that wait for one throttle. Further requests use the node's share.
const MAX_WAITING: usize = 10_000;

/// The nodes that own shared buckets. The simulation has its own implementation.
pub(crate) trait Owners {
    /// Draws from the bucket's owner. Returns `None` if the owner does not respond, or if its
    /// release does not count throttles.
    async fn draw_throttle(&self, ask: DrawThrottle) -> Option<Drawn>;
}

/// The tokens of one throttle on this node.
pub(crate) struct SharedThrottle {
    started: Instant,
    reserve: RefillTime,
    /// Tokens that were taken from the reserve since the last draw, up to the reserve's size.
    unreported: AtomicU64,
    drawn: LocalTokens,
    share: RefillTime,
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
    pub(super) fn shortage(&self, share: f64, nodes: u64) -> Shortage {
        let is_cut_off = self.drawn.is_cut_off.load(Ordering::Acquire);
        self.drawn.shortage(if is_cut_off { 1.0 / nodes as f64 } else { share }, self.now())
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
        let is_too_early = now < self.drawn.empty_until.load(Ordering::Acquire);
        is_too_early
            .then(|| self.drawn.is_cut_off.load(Ordering::Acquire) && self.take_share(nodes))
    }

    fn take_share(&self, nodes: u64) -> bool {
        let (Rate { per_second, burst }, nodes) = (self.drawn.rate, nodes as f64);
        self.share.take(per_second / nodes, (burst as f64 / nodes).ceil() as i64, self.now())
    }

    async fn wait_for_token(&self, owners: &impl Owners, nodes: u64) -> bool {
        let Some(_waiter) = Waiter::join(&self.drawn.waiting, MAX_WAITING) else {
            return self.take_share(nodes);
        };
        for _ in 0..MAX_DRAWS {
            let ended = self.drawn.drawing_ended.notified();
            if let Some(_drawing) = Drawing::begin(&self.drawn) {
                self.draw(owners, nodes).await;
            } else if self.drawn.is_cut_off.load(Ordering::Acquire) {
                // Only one request waits to find out whether the owner is back.
                break;
            } else {
                ended.await;
            }
            if let Some(is_allowed) = self.take_without_drawing(nodes, self.now()) {
                return is_allowed;
            }
        }
        self.take_share(nodes)
    }

    async fn draw(&self, owners: &impl Owners, nodes: u64) {
        let before = self.now();
        let waiting = self.drawn.waiting.load(Ordering::Relaxed) as u64;
        let mut tokens = DrawTokens::next(&self.drawn, before);
        // Tokens that are drawn ahead are missing on other nodes. Half of the burst stays with
        // the owner, so that one node cannot make the others reject traffic below the limit.
        let ahead = self.drawn.rate.burst.unsigned_abs() / (2 * nodes);
        tokens.wanted = tokens.wanted.clamp(waiting, waiting.saturating_add(ahead));
        let unreported = self.unreported.swap(0, Ordering::Relaxed);
        let drawn = owners.draw_throttle(DrawThrottle { tokens, waiting, unreported }).await;
        self.drawn.is_cut_off.store(drawn.is_none(), Ordering::Release);
        match drawn {
            Some(drawn) => drawn.add_to(&self.drawn, before, self.now()),
            None => {
                let retry = self.now().saturating_add(FALLBACK_PERIOD.as_nanos() as u64);
                self.drawn.empty_until.store(retry, Ordering::Release);
            }
        }
    }

    /// Nanoseconds since the throttle was created.
    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}
