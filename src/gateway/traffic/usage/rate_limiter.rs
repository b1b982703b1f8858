//! Rate limits across the cluster, as one node applies them.
//!
//! Each rate of a key has a [shared token bucket](super::shared_bucket), which one node owns. The
//! others draw a few tokens ahead from it, so that most requests find a token on their own node.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};
use turnpike_cluster::{Cluster, Message, SendError};

use super::draw_messages::{DrawThrottle, DrawTokens, Drawn, Visit};
use super::limits::Rate;
use super::local_tokens::{Drawing, LocalTokens};
use super::membership::Membership;
use super::shared_bucket::SharedBucket;
use super::shared_throttle::Owners;
use super::waiters::Waiter;

/// Silence after which a node is taken for dead. Nodes hear of each other twice a second.
///
/// A node whose machine refuses connections is dead at once, until something is heard of it again.
const DEAD_AFTER: Duration = Duration::from_millis(1500);
/// Timeout for an answer of a bucket's owner.
const OWNER_TIMEOUT: Duration = Duration::from_millis(300);
/// Delay before another attempt to reach a bucket's owner, which may be another node by then.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Maximum time that a request waits while the bucket's owner can't be reached. Twice as long as it
/// takes to find the owner dead: another node has its buckets then.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of requests that wait for the same tokens.
const MAX_WAITING: usize = 10_000;
/// The part of a key's limit that all nodes together may draw without a need. A key that stays far
/// below its limit then draws once in the tokens' lifetime.
const SPARE_SHARE: f64 = 0.01;
/// Number of buckets on a node above which idle ones are dropped.
const MAX_IDLE_BUCKETS: usize = 10_000;

/// Draws tokens for this node's callers, and owns buckets for all nodes. Cheap to clone.
#[derive(Clone)]
pub(super) struct RateLimiter(Arc<Inner>);

struct Inner {
    cluster: Cluster,
    started: Instant,
    /// Tells this process's buckets from those of all others.
    process: u64,
    buckets: Mutex<HashMap<String, SharedBucket>>,
    membership: ArcSwap<Membership>,
    /// When nodes last refused a connection.
    refused: Mutex<BTreeMap<u64, Instant>>,
}

impl RateLimiter {
    /// The limiter of usage plans.
    pub(super) fn new(cluster: &Cluster) -> Self {
        Self::serving(cluster, Inner::draw)
    }

    /// The limiter of throttles, which has its own buckets and message.
    pub(super) fn for_throttles(cluster: &Cluster) -> Self {
        Self::serving(cluster, Inner::draw_throttle)
    }

    fn serving<M: Message<Reply = Drawn>>(
        cluster: &Cluster,
        serve: fn(&Inner, u64, &M) -> Drawn,
    ) -> Self {
        let membership = Membership::new(vec![cluster.id()], 1);
        let limiter = Self(Arc::new(Inner {
            cluster: cluster.clone(),
            started: Instant::now(),
            process: rand::random(),
            buckets: Mutex::default(),
            membership: ArcSwap::from_pointee(membership),
            refused: Mutex::default(),
        }));
        let owner = Arc::downgrade(&limiter.0);
        cluster.receive(move |node, ask: M| {
            let drawn = owner.upgrade().map(|inner| serve(&inner, node, &ask)).unwrap_or_default();
            async move { drawn }
        });
        limiter
    }

    /// Updates which members are live, from what the cluster has heard of them, and drops idle
    /// buckets. Sends nothing.
    pub(super) fn refresh(&self) {
        self.0.refresh_membership();
        let now = self.0.started.elapsed();
        let mut buckets = self.0.buckets.lock();
        if buckets.len() > MAX_IDLE_BUCKETS {
            buckets.retain(|_, bucket| !bucket.is_idle(now));
        }
    }

    /// Number of members, live or not.
    pub(super) fn nodes(&self) -> u64 {
        self.0.membership.load().size() as u64
    }

    /// The time to add to a timeout for slow links and disks.
    pub(super) fn allowance(&self) -> Duration {
        self.0.cluster.allowance()
    }

    /// Takes a token, and draws more where none is left. Returns whether the request may pass.
    ///
    /// Waits for a while where the bucket's owner can't be reached.
    pub(super) async fn take(&self, local: &LocalTokens) -> bool {
        local.take(self.0.now()) || Box::pin(self.wait_for_token(local)).await
    }

    async fn wait_for_token(&self, local: &LocalTokens) -> bool {
        let Some(_waiter) = Waiter::join(&local.waiting, MAX_WAITING) else { return false };
        let deadline = Instant::now() + REQUEST_TIMEOUT + self.allowance();
        loop {
            if local.take(self.0.now()) {
                return true;
            }
            if self.0.now() < local.empty_until.load(Ordering::Acquire) || Instant::now() > deadline
            {
                return false;
            }
            let ended = local.drawing_ended.notified();
            tokio::pin!(ended);
            ended.as_mut().enable();
            if let Some(_drawing) = Drawing::begin(local) {
                if self.draw(local).await.is_none() {
                    if Instant::now() + RETRY_DELAY > deadline {
                        return false;
                    }
                    sleep_until(Instant::now() + RETRY_DELAY).await;
                }
            } else if timeout_at(deadline, ended).await.is_err() {
                return false;
            }
        }
    }

    /// Draws tokens from the bucket's owner, be it this node. None if the owner did not answer.
    async fn draw(&self, local: &LocalTokens) -> Option<()> {
        let before = self.0.now();
        let owner = self.0.membership.load().owner(&local.bucket);
        let mut ask = DrawTokens::next(local, before);
        let Rate { per_second, burst } = local.rate;
        let spare = per_second.min(burst as f64) * SPARE_SHARE / self.nodes() as f64;
        ask.wanted = ask.wanted.max(spare as u64);
        let drawn = self.0.ask(owner, ask, Inner::draw).await?;
        drawn.add_to(local, before, self.0.now());
        Some(())
    }
}

impl Owners for RateLimiter {
    async fn draw_throttle(&self, ask: DrawThrottle) -> Option<Drawn> {
        let owner = self.0.membership.load().owner(&ask.tokens.bucket);
        self.0.ask(owner, ask, Inner::draw_throttle).await
    }
}

impl Inner {
    /// Nanoseconds since the start.
    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn refresh_membership(&self) {
        let members = self.cluster.member_ids();
        let refused = self.refused.lock().clone();
        let is_live = |node: &u64| {
            let silence = self.cluster.silence(*node).filter(|silence| *silence < DEAD_AFTER);
            // A node that was heard of after it refused a connection is back.
            silence.is_some_and(|silence| {
                refused.get(node).is_none_or(|when| silence < when.elapsed())
            })
        };
        let mut live: Vec<u64> = members.iter().copied().filter(is_live).collect();
        let own = self.cluster.id();
        if !live.contains(&own) {
            live.push(own);
        }
        live.sort_unstable();
        if !self.membership.load().is(&live, members.len()) {
            self.membership.store(Arc::new(Membership::new(live, members.len().max(1))));
        }
    }

    /// Notes that an owner did not answer. If its process has ended, another node owns its buckets
    /// at once; if it is silent, as soon as it has been silent for too long.
    fn owner_failed(&self, node: u64, error: &SendError) {
        if error.is_gone() {
            self.refused.lock().insert(node, Instant::now());
        }
        self.refresh_membership();
    }

    /// Sends a request to a bucket's owner, or serves it if this node is the owner.
    async fn ask<M: Message<Reply = Drawn> + Sync>(
        &self,
        owner: u64,
        ask: M,
        serve: fn(&Self, u64, &M) -> Drawn,
    ) -> Option<Drawn> {
        if owner == self.cluster.id() {
            return Some(serve(self, owner, &ask));
        }
        let drawn = self.cluster.send(owner, ask, OWNER_TIMEOUT).await;
        drawn.inspect_err(|error| self.owner_failed(owner, error)).ok()
    }

    fn draw(&self, node: u64, ask: &DrawTokens) -> Drawn {
        self.visit(node, ask, |bucket, visit| ask.serve(bucket, visit))
    }

    fn draw_throttle(&self, node: u64, ask: &DrawThrottle) -> Drawn {
        self.visit(node, &ask.tokens, |bucket, visit| ask.serve(bucket, visit))
    }

    /// Draws from a bucket that this node owns.
    fn visit(
        &self,
        node: u64,
        ask: &DrawTokens,
        serve: impl FnOnce(&mut SharedBucket, Visit) -> Drawn,
    ) -> Drawn {
        let now = self.started.elapsed();
        let share = self.membership.load().share(ask.prefers_serving);
        let mut buckets = self.buckets.lock();
        let bucket =
            buckets.entry(ask.bucket.clone()).or_insert_with(|| SharedBucket::new(ask.rate, now));
        serve(bucket, Visit { node, process: self.process, share, now })
    }
}
