//! Sends this node's draws to the owners of buckets, and serves the buckets that this node owns.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};
use turnpike_cluster::{Cluster, Message, SendError};

use super::candidates::{Candidates, OwnerChoice, PASSED_OVER};
use super::draw_messages::{DrawRate, DrawThrottle, DrawTokens, Drawn, Unreachable, Visit};
use super::local_tokens::{OWNER_TIMEOUT, REQUEST_TIMEOUT, Subject};
use super::membership::Membership;
use super::shared_bucket::SharedBucket;
use super::shared_throttle::{Owners, PendingDraw, SharedThrottle};
use turnpike_observe::tasks;

/// Interval at which idle buckets are dropped, in seconds.
const SWEEP_INTERVAL: u64 = 10;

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
    /// A copy of the membership's size, which is cheaper for requests to read.
    nodes: AtomicU64,
    candidates: Mutex<Candidates>,
    /// In seconds since `started`.
    next_sweep: AtomicU64,
}

impl RateLimiter {
    /// The limiter of usage plans.
    pub(crate) fn new(cluster: &Cluster) -> Self {
        Self::alone(cluster).serving(Inner::draw_rate).serving(Inner::draw)
    }

    /// The limiter of throttles, which has its own buckets and message.
    pub(crate) fn for_throttles(cluster: &Cluster) -> Self {
        Self::alone(cluster).serving(Inner::draw_throttle)
    }

    fn alone(cluster: &Cluster) -> Self {
        let membership = Membership::alone(cluster.id());
        Self(Arc::new(Inner {
            cluster: cluster.clone(),
            started: Instant::now(),
            process: rand::random(),
            buckets: Mutex::default(),
            membership: ArcSwap::from_pointee(membership),
            candidates: Mutex::default(),
            nodes: AtomicU64::new(1),
            next_sweep: AtomicU64::new(0),
        }))
    }

    fn serving<M: Message<Reply = Drawn>>(self, serve: fn(&Inner, u64, &M) -> Drawn) -> Self {
        let owner = Arc::downgrade(&self.0);
        self.0.cluster.receive(move |node, ask: M| {
            let drawn = owner.upgrade().map(|inner| serve(&inner, node, &ask)).unwrap_or_default();
            async move { drawn }
        });
        self
    }

    /// Updates which members are live, from what the cluster has heard of them, and drops idle
    /// buckets. Sends nothing.
    pub(crate) fn refresh(&self) {
        self.0.refresh_membership();
        let now = self.0.started.elapsed();
        if now.as_secs() >= self.0.next_sweep.load(Ordering::Relaxed) {
            self.0.next_sweep.store(now.as_secs() + SWEEP_INTERVAL, Ordering::Relaxed);
            self.0.buckets.lock().retain(|_, bucket| !bucket.is_idle(now));
        }
    }

    /// Number of members that have a share of each limit.
    pub(crate) fn nodes(&self) -> u64 {
        self.0.nodes.load(Ordering::Relaxed)
    }

    /// The time to add to a timeout for slow links and disks.
    pub(crate) fn allowance(&self) -> Duration {
        self.0.cluster.allowance()
    }
}

impl Owners for RateLimiter {
    fn start_draw(&self, draw: PendingDraw, ask: DrawRate) {
        let (inner, subject) = (Arc::clone(&self.0), draw.throttle.local.lock().subject);
        let mut task = Box::pin(async move {
            let result = if subject == Subject::Stage {
                inner.ask(&draw.throttle, &ask.draw, Inner::draw_throttle, |_| OWNER_TIMEOUT).await
            } else {
                inner.ask_for_key(&draw.throttle, ask).await
            };
            draw.end(&Self(inner), result);
        });
        // A draw from this node's own bucket ends at once, and needs no task.
        if task.as_mut().now_or_never().is_none() {
            tasks::spawn(task);
        }
    }

    fn members(&self) -> u64 {
        self.nodes()
    }

    fn share(&self) -> f64 {
        self.0.membership.load().share()
    }

    fn usual_delay(&self) -> Duration {
        self.allowance()
    }
}

impl Inner {
    async fn ask_for_key(
        self: &Arc<Self>,
        local: &SharedThrottle,
        ask: DrawRate,
    ) -> Result<Drawn, Unreachable> {
        // A slow owner still serves a draw that has timed out, and those tokens are lost. The draw
        // therefore waits until the owner would count as silent.
        let timeout = |owner| {
            let silence = self.cluster.silence(owner).unwrap_or(Duration::MAX);
            (REQUEST_TIMEOUT / 2).saturating_sub(silence).max(OWNER_TIMEOUT)
        };
        self.ask(local, &ask, Self::draw_rate, timeout).await
    }

    fn refresh_membership(&self) {
        let roster = self.cluster.roster();
        let mut candidates = self.candidates.lock();
        let before = self.membership.load_full();
        // A node that is joining or leaving is not in the roster, and keeps its last view.
        if roster.get(self.cluster.id()).is_some() {
            let members: Vec<_> = roster.members().iter().map(|it| (it.id, it.state)).collect();
            let after = before.updated(&members, roster.is_main_side());
            self.nodes.store(after.size().max(1) as u64, Ordering::Relaxed);
            self.membership.store(Arc::new(after));
        }
        candidates.update(&before, &self.membership.load());
    }

    /// Sends a request to a bucket's owner, or serves it if this node is the owner.
    ///
    /// If the owner's process has ended or is still starting, the next node in the bucket's order takes
    /// its place at once. All nodes find the same one. A silent owner is replaced when the roster says so.
    async fn ask<M: Message<Reply = Drawn> + Clone + Sync>(
        self: &Arc<Self>,
        local: &SharedThrottle,
        ask: &M,
        serve: fn(&Self, u64, &M) -> Drawn,
        timeout: impl Fn(u64) -> Duration,
    ) -> Result<Drawn, Unreachable> {
        let members = self.membership.load().size();
        let mut has_reconnected = false;
        for _ in 0..=members {
            let owner = self.choose_owner(local).ok_or(Unreachable)?;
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
                // A new connection shows whether the owner's process has ended.
                Err(SendError::Broken(_)) if !has_reconnected => has_reconnected = true,
                Err(_) => break,
            }
        }
        self.refresh_membership();
        Err(Unreachable)
    }

    /// The member to draw from. Starts the probe of a new member that should own the bucket.
    fn choose_owner(self: &Arc<Self>, local: &SharedThrottle) -> Option<u64> {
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

    fn draw_rate(&self, node: u64, ask: &DrawRate) -> Drawn {
        self.visit(node, &ask.draw.tokens, |bucket, visit| ask.serve(bucket, visit))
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
        let share = self.membership.load().share();
        let mut buckets = self.buckets.lock();
        let bucket =
            buckets.entry(ask.bucket.clone()).or_insert_with(|| SharedBucket::new(ask.rate, now));
        serve(bucket, Visit { node, process: self.process, share, now })
    }
}
