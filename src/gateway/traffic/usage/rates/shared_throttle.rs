//! One node's side of a rate limit that the cluster counts: starts draws, and lets requests wait for
//! them. A draw belongs to no request, so a caller that disconnects cannot cancel it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::draw_messages::{DrawRate, Drawn, Unreachable};
use super::local_tokens::{
    LocalTokens, Moment, REQUEST_TIMEOUT, RETRY_DELAY, Shortage, Subject, Verdict,
};
use super::waiters::Waiter;
use crate::usage::limits::Rate;

/// Maximum number of requests that wait for one bucket.
const MAX_WAITING: usize = 10_000;

/// The nodes that own shared buckets. The simulation has its own implementation.
pub(crate) trait Owners {
    /// Sends a draw to the bucket's owner in the background.
    fn start_draw(&self, draw: PendingDraw, ask: DrawRate);

    /// Number of members that have a share of each limit.
    fn members(&self) -> u64;

    /// The share of a limit that this node's side of the cluster has.
    fn share(&self) -> f64;

    /// The time that slow links add to a draw.
    fn usual_delay(&self) -> Duration;
}

/// A stage's throttle or a key's rate limit on this node.
pub(crate) struct SharedThrottle {
    /// The name of the shared bucket, the same on all nodes.
    pub(crate) bucket: Box<str>,
    pub(crate) local: Mutex<LocalTokens>,
    /// The member that has served the latest draw.
    pub(crate) last_owner: AtomicU64,
    started: Instant,
    waiting: AtomicUsize,
    draw_ended: Notify,
}

/// A draw in progress. Dropping it stores the result and wakes the waiting requests.
pub(crate) struct PendingDraw {
    pub(crate) throttle: Arc<SharedThrottle>,
    result: Result<Drawn, Unreachable>,
    began: Moment,
    usual_delay: Duration,
}

impl SharedThrottle {
    /// A stage's throttle. All nodes that use the same name and limits share one bucket.
    pub(crate) fn of_stage(name: &str, per_second: f64, burst: i64) -> Arc<Self> {
        // With the limits in the name, nodes that disagree on them cannot reset each other's bucket.
        Self::new(
            format!("{name} {per_second:e} {burst}"),
            Subject::Stage,
            Rate { per_second, burst },
        )
    }

    pub(crate) fn new(bucket: String, subject: Subject, rate: Rate) -> Arc<Self> {
        Arc::new(Self {
            bucket: bucket.into(),
            local: Mutex::new(LocalTokens::new(subject, rate)),
            last_owner: AtomicU64::new(0),
            started: Instant::now(),
            waiting: AtomicUsize::new(0),
            draw_ended: Notify::new(),
        })
    }

    /// Takes a token. Calls `on_wait` if the request has to wait for another node.
    pub(crate) async fn take(
        self: &Arc<Self>,
        owners: &impl Owners,
        on_wait: impl FnOnce(),
    ) -> Result<(), Shortage> {
        let verdict = match self.decide(owners, false) {
            Verdict::Wait => Box::pin(self.wait(owners, on_wait)).await,
            verdict => verdict,
        };
        if verdict == Verdict::Pass {
            return Ok(());
        }
        Err(self.local.lock().shortage(owners.share(), self.moment(owners)))
    }

    fn decide(self: &Arc<Self>, owners: &impl Owners, is_waiting: bool) -> Verdict {
        let mut local = self.local.lock();
        let mut at = self.moment(owners);
        at.waiting -= u64::from(is_waiting);
        let (verdict, should_draw) = local.decide(at);
        if should_draw {
            at.waiting += u64::from(verdict == Verdict::Wait);
            self.draw(owners, local, at);
        }
        verdict
    }

    fn draw(
        self: &Arc<Self>,
        owners: &impl Owners,
        mut local: MutexGuard<'_, LocalTokens>,
        at: Moment,
    ) {
        let usual_delay = owners.usual_delay();
        let ask = local.begin_draw(&self.bucket, at, usual_delay);
        drop(local);
        let (throttle, result) = (Arc::clone(self), Err(Unreachable));
        owners.start_draw(PendingDraw { throttle, result, began: at, usual_delay }, ask);
    }

    async fn wait(self: &Arc<Self>, owners: &impl Owners, on_wait: impl FnOnce()) -> Verdict {
        let Some(_waiter) = Waiter::join(&self.waiting, MAX_WAITING) else {
            return Verdict::Reject;
        };
        let deadline = Instant::now() + REQUEST_TIMEOUT + owners.usual_delay();
        let mut on_wait = Some(on_wait);
        loop {
            let ended = self.draw_ended.notified();
            match self.decide(owners, true) {
                Verdict::Wait if Instant::now() >= deadline => return Verdict::Reject,
                Verdict::Wait => {}
                verdict => return verdict,
            }
            if let Some(on_wait) = on_wait.take() {
                on_wait();
            }
            // Time alone can change the verdict: a draw becomes overdue, or a retry becomes due.
            timeout(RETRY_DELAY, ended).await.ok();
        }
    }

    /// The member that has served the latest draw, unless the bucket has been idle since.
    pub(crate) fn recent_owner(&self) -> Option<u64> {
        self.local.lock().is_busy(self.now()).then(|| self.last_owner.load(Ordering::Relaxed))
    }

    fn moment(&self, owners: &impl Owners) -> Moment {
        let waiting = self.waiting.load(Ordering::Relaxed) as u64;
        Moment { now: self.now(), nodes: owners.members(), waiting }
    }

    /// Nanoseconds since the throttle was created.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

impl PendingDraw {
    /// Ends the draw with the owner's response.
    pub(crate) fn end(mut self, owners: &impl Owners, result: Result<Drawn, Unreachable>) {
        self.result = result;
        let throttle = Arc::clone(&self.throttle);
        drop(self);
        // Credit that was used meanwhile is reported now. Later, it would burden a refilled bucket.
        let local = throttle.local.lock();
        if result.is_ok() && local.has_unreported_debt() {
            throttle.draw(owners, local, throttle.moment(owners));
        }
    }
}

impl Drop for PendingDraw {
    fn drop(&mut self) {
        let at = Moment { now: self.throttle.now(), ..self.began };
        self.throttle.local.lock().end_draw(self.result, at, self.usual_delay);
        self.throttle.draw_ended.notify_waiters();
    }
}
