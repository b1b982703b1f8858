//! Rate limits across the cluster, as one node applies them.
//!
//! Each rate of a key has a [shared token bucket](super::shared_bucket), which one node owns. The
//! others draw a few tokens ahead from it, so that most requests find a token on their own node.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout_at};
use turnpike_cluster::{Cluster, Message, SendError};

use super::candidates::{Candidates, OwnerChoice, PASSED_OVER};
use super::draw_messages::{DrawFailure, DrawThrottle, DrawTokens, Drawn, Visit};
use super::local_tokens::{
    Drawing, LocalTokens, OWNER_TIMEOUT, REQUEST_TIMEOUT, RETRY_DELAY, Shortage,
};
use super::membership::Membership;
use super::shared_bucket::SharedBucket;
use super::shared_throttle::Owners;
use super::waiters::Waiter;
use crate::usage::limits::Rate;
use turnpike_observe::tasks;

/// Maximum number of requests that wait for the same tokens.
const MAX_WAITING: usize = 10_000;
/// The part of a key's limit that all nodes together may draw without a need. A key that stays far
/// below its limit then draws once in the tokens' lifetime.
const SPARE_SHARE: f64 = 0.01;
/// Number of buckets on a node above which idle ones are dropped.
const MAX_IDLE_BUCKETS: usize = 10_000;

/// Draws tokens for this node's callers, and owns buckets for all nodes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RateLimiter(Arc<Inner>);

struct Inner {
    cluster: Cluster,
    started: Instant,
    /// Tells this process's buckets from those of all others.
    process: u64,
    buckets: Mutex<HashMap<String, SharedBucket>>,
    membership: ArcSwap<Membership>,
    candidates: Mutex<Candidates>,
}

impl RateLimiter {
    /// The limiter of usage plans.
    pub(crate) fn new(cluster: &Cluster) -> Self {
        Self::serving(cluster, Inner::draw)
    }

    /// The limiter of throttles, which has its own buckets and message.
    pub(crate) fn for_throttles(cluster: &Cluster) -> Self {
        Self::serving(cluster, Inner::draw_throttle)
    }

    fn serving<M: Message<Reply = Drawn>>(
        cluster: &Cluster,
        serve: fn(&Inner, u64, &M) -> Drawn,
    ) -> Self {
        let membership = Membership::alone(cluster.id());
        let limiter = Self(Arc::new(Inner {
            cluster: cluster.clone(),
            started: Instant::now(),
            process: rand::random(),
            buckets: Mutex::default(),
            membership: ArcSwap::from_pointee(membership),
            candidates: Mutex::default(),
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
    pub(crate) fn refresh(&self) {
        self.0.refresh_membership();
        let now = self.0.started.elapsed();
        let mut buckets = self.0.buckets.lock();
        if buckets.len() > MAX_IDLE_BUCKETS {
            buckets.retain(|_, bucket| !bucket.is_idle(now));
        }
    }

    /// Number of members that have a share of each limit.
    pub(crate) fn nodes(&self) -> u64 {
        self.0.membership.load().size() as u64
    }

    /// The time to add to a timeout for slow links and disks.
    pub(crate) fn allowance(&self) -> Duration {
        self.0.cluster.allowance()
    }

    /// The share of each throttle that this node's side of the cluster has.
    pub(crate) fn share_of_throttles(&self) -> f64 {
        self.0.membership.load().share(true)
    }

    /// Takes a token, and draws more where none is left.
    ///
    /// Waits for a while where the bucket's owner can't be reached.
    pub(crate) async fn take(&self, local: &LocalTokens) -> Result<(), Shortage> {
        let arrived = self.0.now();
        if local.take(arrived) || Box::pin(self.wait_for_token(local)).await {
            return Ok(());
        }
        let share = if local.is_delayed(arrived) || local.is_cut_off.load(Ordering::Acquire) {
            0.0
        } else {
            self.0.membership.load().share(local.prefers_serving.load(Ordering::Relaxed))
        };
        Err(local.shortage(share, arrived))
    }

    async fn wait_for_token(&self, local: &LocalTokens) -> bool {
        let Some(_waiter) = Waiter::join(&local.waiting, MAX_WAITING) else { return false };
        let arrived = self.0.now();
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
                if self.draw(local, arrived, deadline).await.is_none() {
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
    async fn draw(&self, local: &LocalTokens, arrived: u64, deadline: Instant) -> Option<()> {
        let before = self.0.now();
        let mut ask = DrawTokens::next(local, before);
        let Rate { per_second, burst } = local.rate;
        let spare = per_second.min(burst as f64) * SPARE_SHARE / self.nodes() as f64;
        ask.wanted = ask.wanted.max(spare as u64);
        // A slow owner still serves a draw that has timed out, and those tokens are lost. The draw
        // therefore waits until the owner would count as silent.
        let timeout = |owner| {
            let silence = self.0.cluster.silence(owner).unwrap_or(Duration::MAX);
            let left = deadline.saturating_duration_since(Instant::now());
            (REQUEST_TIMEOUT / 2).saturating_sub(silence).min(left).max(OWNER_TIMEOUT)
        };
        let drawn = self.0.ask(local, &ask, Inner::draw, timeout).await.ok();
        let now = self.0.now();
        local.is_cut_off.store(drawn.is_none(), Ordering::Release);
        local.record_wait(arrived, now, self.allowance());
        drawn?.add_to(local, before, now);
        Some(())
    }
}

impl Owners for RateLimiter {
    async fn draw_throttle(
        &self,
        local: &LocalTokens,
        ask: DrawThrottle,
    ) -> Result<Drawn, DrawFailure> {
        self.0.ask(local, &ask, Inner::draw_throttle, |_| OWNER_TIMEOUT).await
    }

    fn usual_delay(&self) -> Duration {
        self.allowance()
    }
}

impl Inner {
    /// Nanoseconds since the start.
    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn refresh_membership(&self) {
        let roster = self.cluster.roster();
        let mut candidates = self.candidates.lock();
        let before = self.membership.load_full();
        // A node that is joining or leaving is not in the roster, and keeps its last view.
        if roster.get(self.cluster.id()).is_some() {
            let members: Vec<_> = roster.members().iter().map(|it| (it.id, it.state)).collect();
            self.membership.store(Arc::new(before.updated(&members, roster.is_main_side())));
        }
        candidates.update(&before, &self.membership.load());
    }

    /// Sends a request to a bucket's owner, or serves it if this node is the owner.
    ///
    /// If the owner's process has ended or is still starting, the next node in the bucket's order takes
    /// its place at once. All nodes find the same one. A silent owner is replaced when the roster says so.
    async fn ask<M: Message<Reply = Drawn> + Clone + Sync>(
        self: &Arc<Self>,
        local: &LocalTokens,
        ask: &M,
        serve: fn(&Self, u64, &M) -> Drawn,
        timeout: impl Fn(u64) -> Duration,
    ) -> Result<Drawn, DrawFailure> {
        let members = self.membership.load().size();
        let mut has_reconnected = false;
        for _ in 0..=members {
            let owner = self.choose_owner(local).ok_or(DrawFailure::Unreachable)?;
            let response = if owner == self.cluster.id() {
                Ok(serve(self, owner, ask))
            } else if self.is_stalled_newcomer(owner).await {
                break;
            } else {
                self.cluster.send(owner, ask.clone(), timeout(owner)).await
            };
            match response {
                Ok(drawn) => {
                    local.last_owner.store(owner, Ordering::Relaxed);
                    self.candidates.lock().responded(owner);
                    return Ok(drawn);
                }
                Err(error) if error.is_gone() || error.is_too_early() => {
                    self.candidates.lock().pass_over(owner);
                }
                Err(error) if error.is_unknown_message() => return Err(DrawFailure::Unsupported),
                // A new connection shows whether the owner's process has ended.
                Err(SendError::Broken(_)) if !has_reconnected => has_reconnected = true,
                Err(_) => break,
            }
        }
        self.refresh_membership();
        Err(DrawFailure::Unreachable)
    }

    /// The member to draw from. Starts the probe of a new member that should own the bucket.
    fn choose_owner(self: &Arc<Self>, local: &LocalTokens) -> Option<u64> {
        let recent_owner = local.recent_owner();
        let OwnerChoice { owner, probe } =
            self.candidates.lock().choose(&self.membership.load(), &local.bucket, recent_owner)?;
        if let Some(node) = probe {
            self.start_probe(node);
        }
        Some(owner)
    }

    /// Whether a member is new and leaves a probe unanswered. DNS may still have its former address,
    /// where a draw would hang for seconds after the cluster has found the current one.
    async fn is_stalled_newcomer(self: &Arc<Self>, node: u64) -> bool {
        if !self.candidates.lock().is_newcomer(node) {
            return false;
        }
        let deadline = Instant::now() + OWNER_TIMEOUT + self.cluster.allowance();
        timeout_at(deadline, self.start_probe(node)).await.is_err()
    }

    fn start_probe(self: &Arc<Self>, node: u64) -> JoinHandle<()> {
        let inner = Arc::clone(self);
        tasks::spawn(async move {
            if inner.cluster.send(node, DrawTokens::probe(), PASSED_OVER).await.is_ok() {
                inner.candidates.lock().responded(node);
            }
        })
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
