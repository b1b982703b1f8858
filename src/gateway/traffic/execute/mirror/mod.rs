//! A rollout's mirror step: runs copies of callers' requests through the canary, and compares the
//! responses.
//!
//! A copy starts after the caller has the base's response, in a task of its own. If the canary's
//! response looks worse and the method is safe, the request is repeated on both sides in random
//! order. Only these repetitions count as evidence: they show which fields vary anyway, and they
//! prove a fault on a route that has had a single request. Other methods are never repeated.
//! Copies and repetitions are paid from one [`CopyBudget`].

mod capture;
pub mod compare;
mod load;
mod replay;
mod structure;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use http::Method;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use super::monitoring::trial;
use super::state::{Compared, Located, Outcome, Responded, Waiting};
use crate::message::Refusal;
use crate::stage::{CopyBudget, MirroredResponse, RouteRecorder, Side};
use compare::Round;
use load::Slot;
use replay::Original;
use turnpike_http::Reply;
use turnpike_model::rest::Mirror;
use turnpike_observe::mirror_figures::{Difference, Kind};
use turnpike_observe::per_thread::Local;
use turnpike_observe::route_figures::Served;

pub(super) use replay::Worker;

/// Until a node has this many successful copies of a route, it mirrors more than the sample if the
/// budget allows.
const FIRST_PER_ROUTE: u64 = 24;
/// Maximum number of repetitions of one request. It suffices to prove a fault.
const MAX_REPETITIONS: u32 = 24;
/// Once a node has compared this many responses of a route, it repeats a request only once.
const REPEAT_UNTIL: u64 = 200;
/// Bodies that are larger together, or compressed, are compared on another thread.
const MAX_INLINE: usize = 8 * 1024;
/// Maximum size of the base's previous body that is kept for a route whose requests are not
/// repeated.
const MAX_KEPT: usize = 4 * 1024;

/// A request that was selected for mirroring.
pub(super) struct Job {
    original: Original,
    settings: Arc<Mirror>,
    route: Arc<RouteRecorder>,
    response: oneshot::Receiver<Responded>,
    slot: Slot,
    budget: Arc<CopyBudget>,
}

/// Decides whether a request is mirrored, and keeps what its copy needs.
pub(super) fn select(located: &mut Located, outcome: &Outcome) -> Option<Job> {
    let settings = Arc::clone(located.stage.trial()?.mirror.as_ref()?);
    let compared = outcome.context().compared.as_ref().filter(|it| it.is_routed_by_base)?;
    let (route, verb) =
        (Local::shared(&compared.route), trial::verb(&located.stage, &located.request));
    // A lost route needs no copy, so it is found for all methods. CORS may replace `OPTIONS`
    // routes.
    if compared.is_lost && verb != Method::OPTIONS {
        compared.mirror.set(Some(Waiting::LostRoute));
        return None;
    }
    if outcome.is_handshake() || !settings.methods.iter().any(|method| method == verb) {
        return None;
    }
    let budget = Arc::clone(located.stage.trial()?.copies());
    // Only a route's very first copy waits for the budget. If others did, they would fill the slots,
    // and leave nothing for the methods that cannot wait.
    let is_first = route.figures.lock().mirror.compared == 0 && route.copies.load(Relaxed) == 0;
    // The coin keeps callers with a fixed order of requests from giving one route the whole budget.
    let is_extra = !budget.is_empty() && is_new(route) && rand::random();
    if !is_first && !is_extra && rand::random::<f64>() * 100.0 >= settings.sample {
        return None;
    }
    let Some(slot) =
        (is_first || !budget.is_empty()).then(|| Slot::take(route, is_first)).flatten()
    else {
        route.figures.lock().mirror.dropped += 1;
        return None;
    };
    let (sender, response) = oneshot::channel();
    compared.mirror.set(Some(Waiting::Copy(sender)));
    let original = Original::of(located, outcome.context());
    Some(Job { original, settings, route: Arc::clone(route), response, slot, budget })
}

/// Whether a route has had too few copies for a verdict.
fn is_new(route: &RouteRecorder) -> bool {
    let figures = route.figures.lock();
    figures.canary.figures.latencies.total() < FIRST_PER_ROUTE
        && figures.mirror.compared < REPEAT_UNTIL
}

/// Adds a request to the budget if it has put load on an integration. Cache hits count only for a
/// route's first copies, without which the step could not end on a cached stage.
fn earn(compared: &Compared, outcome: &Outcome) {
    if let Some(trial) = outcome.context().stage().and_then(|stage| stage.trial())
        && let Some(settings) = &trial.mirror
        && (outcome.is_integrated || outcome.was_cached == Some(true) && is_new(&compared.route))
    {
        trial.copies().earn(settings.sample);
    }
}

/// Cancels the copy of a request that the base's own checks have rejected. The response's status
/// does not reveal that, because a gateway response can replace it.
#[inline]
pub(super) fn observe_rejection(refusal: &Refusal, outcome: &Outcome) {
    if let Some(compared) = &outcome.context().compared
        && refusal.status.is_client_error()
    {
        compared.mirror.set(None);
    }
}

/// Passes the base's response to the mirror step, if that waits for it.
#[inline]
pub(super) fn observe(reply: &mut Reply, outcome: &Outcome) {
    if let Some(compared) = &outcome.context().compared {
        pass_on(compared, reply, outcome);
    }
}

#[cold]
fn pass_on(compared: &Compared, reply: &mut Reply, outcome: &Outcome) {
    earn(compared, outcome);
    match (compared.mirror.take(), reply.status.as_u16()) {
        // A caller whom the base has rejected must not reach a backend through the canary.
        (None, _) | (_, 401 | 403 | 429 | 499) | (Some(Waiting::LostRoute), 400..) => {}
        (Some(Waiting::LostRoute), _) => {
            let (subject, base, canary) = Default::default();
            let mirror = &mut compared.route.figures.lock().mirror;
            mirror.compared += 1;
            mirror.add(&Difference { kind: Kind::LostRoute, subject, base, canary }, 1, 0);
        }
        (Some(Waiting::Copy(sender)), _) => {
            let (served, headers) = (trial::served(outcome, reply.status), reply.headers.clone());
            let body = capture::tee(&mut reply.body);
            let _ = sender.send(Responded { served, headers, body });
        }
    }
}

impl Job {
    /// Waits for the base's response, runs the copy, and records the differences.
    pub(super) async fn run(mut self, worker: &dyn Worker) {
        let Ok(Ok(responded)) = tokio::time::timeout(replay::TIMEOUT, &mut self.response).await
        else {
            return;
        };
        self.route.figures.lock().mirror.started += 1;
        let Responded { served, headers, body } = responded;
        let body = capture::finished(body).await;
        let Some(served) = self.original.ended_as(served) else { return };
        let base = Arc::new(compare::response(&self.settings, served, &headers, body));
        if !self.original.has_body().await || !self.may_send(1, worker).await {
            self.route.figures.lock().mirror.dropped += 1;
            return;
        }
        let canary = self.replay(Side::Canary, worker, false).await;
        let previous = self.previous(&base);
        let mut first = self.compare(previous, &base, &canary).await;
        let needs_plain = !compare::is_decodable(&base) || !compare::is_decodable(&canary);
        let is_comparable = base.served.latency.and(canary.served.latency).is_some();
        let served = [base.served, canary.served]
            .map(|it| Served { latency: it.latency.filter(|_| is_comparable), ..it });
        let mut repeated = None;
        if self.original.is_safe {
            let proven = self.proven_in(&first);
            if proven.is_empty() && (needs_plain || first.has_regression()) {
                if !self.budget.spend(2).await {
                    self.route.figures.lock().mirror.dropped += 1;
                    return;
                }
                repeated = Some(self.repeat(base, worker, needs_plain).await);
            }
            first.forget_regressions(&proven);
        }
        {
            // Until here, the route counts as unchecked.
            let mut figures = self.route.figures.lock();
            figures.base.record(served[0]);
            figures.canary.record(served[1]);
            first.record(&mut figures.mirror);
            repeated.iter().for_each(|(round, _)| round.record(&mut figures.mirror));
        }
        for _ in 1..MAX_REPETITIONS {
            let Some((round, before)) = repeated.filter(|(round, _)| round.has_regression()) else {
                return;
            };
            let is_wanted = self.route.figures.lock().mirror.compared < REPEAT_UNTIL;
            if !is_wanted || !self.proven_in(&round).is_empty() || !self.may_send(2, worker).await {
                return;
            }
            let next = self.repeat(before, worker, needs_plain).await;
            next.0.record(&mut self.route.figures.lock().mirror);
            repeated = Some(next);
        }
    }

    /// Waits until the budget and the worker's load allow more copies.
    async fn may_send(&self, count: u32, worker: &dyn Worker) -> bool {
        // A late copy with side effects could undo a caller's next request.
        let is_paid = if self.original.is_safe {
            self.budget.spend(count).await
        } else {
            self.budget.try_spend()
        };
        is_paid && self.slot.may_run(worker.backends(), count > 1).await
    }

    /// The regressions of a round that the route's figures already prove, and that need no repetition.
    fn proven_in(&self, round: &Round) -> Vec<Difference> {
        let figures = self.route.figures.lock();
        let is_known = |found: &Difference| {
            let known = figures.mirror.differences.iter().find(|it| it.difference == *found);
            known.is_some_and(|it| it.noise == 0 && it.count >= u64::from(MAX_REPETITIONS))
        };
        round
            .differences()
            .iter()
            .filter(|it| it.kind.is_regression() && is_known(it))
            .cloned()
            .collect()
    }

    /// For a request that can't be repeated, returns the base's previous response on the route, and
    /// keeps this one in its place.
    fn previous(&self, base: &MirroredResponse) -> Option<Arc<MirroredResponse>> {
        if self.original.is_safe {
            return None;
        }
        let body = base.body.clone().filter(|body| body.len() <= MAX_KEPT);
        self.route.previous.lock().replace(Arc::new(MirroredResponse { body, ..base.clone() }))
    }

    /// Repeats the request on both sides. Returns the comparison, and the base's response.
    async fn repeat(
        &self,
        before: Arc<MirroredResponse>,
        worker: &dyn Worker,
        is_plain: bool,
    ) -> (Round, Arc<MirroredResponse>) {
        // With a fixed order, alternating backends or expiring data would favor one side.
        let is_base_first: bool = rand::random();
        let [first, second] =
            if is_base_first { [Side::Base, Side::Canary] } else { [Side::Canary, Side::Base] };
        let first = self.replay(first, worker, is_plain).await;
        let second = self.replay(second, worker, is_plain).await;
        let (base, canary) = if is_base_first { (first, second) } else { (second, first) };
        (self.compare(Some(before), &base, &canary).await, base)
    }

    async fn replay(&self, side: Side, on: &dyn Worker, is_plain: bool) -> Arc<MirroredResponse> {
        Arc::new(Box::pin(self.original.replay(side, on, &self.settings, is_plain)).await)
    }

    async fn compare(
        &self,
        before: Option<Arc<MirroredResponse>>,
        base: &Arc<MirroredResponse>,
        canary: &Arc<MirroredResponse>,
    ) -> Round {
        let all = || before.iter().chain([base, canary]);
        let size: usize = all().filter_map(|it| Some(it.body.as_ref()?.len())).sum();
        let is_small = size <= MAX_INLINE && all().all(|it| it.encoding.is_none());
        let (base, canary) = (Arc::clone(base), Arc::clone(canary));
        let (settings, is_safe) = (Arc::clone(&self.settings), self.original.is_safe);
        let compare = move || Round::of(&settings, is_safe, before.as_deref(), &base, &canary);
        if is_small { compare() } else { spawn_blocking(compare).await.unwrap_or_default() }
    }
}
