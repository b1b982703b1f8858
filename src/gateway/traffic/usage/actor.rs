//! The usage plan actor: takes leases for the plan's keys that are in use on this node, and gives
//! back the tokens that idle.
//!
//! [`Leases`] decides what is taken and given back. The actor does it, one commit after the other.

use std::future::ready;
use std::sync::{Arc, Weak};
use std::time::Duration;

use actix::{
    Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, Message, MessageResult,
    ResponseActFuture, WrapFuture,
};
use serde::Serialize;
use tokio::time::Instant;

use super::cluster_store::ClusterStore;
use super::inbox::PlanInbox;
use super::lease_store::LeaseStore;
use super::quota::demand::REVIEW_INTERVAL;
use super::quota::leases::{Leases, Urgency};
use super::quota::ledger::Ledger;
use super::quota::pacing::Pacing;
use super::quota::round;
use super::quota::usage_changes::{Batch, UsageChange};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_observe::plan_metrics::CutOff;

/// Average interval between commits of leases on one node, for each member of the cluster: together
/// the members make fewer than twenty in a second.
const COMMIT_INTERVAL: Duration = Duration::from_millis(55);
/// The same while occasional callers are waiting.
const URGENT_INTERVAL: Duration = Duration::from_millis(4);
/// Time without an answer after which a plan counts as cut off from leases.
const CUT_OFF_AFTER: Duration = Duration::from_secs(2);
/// Delay before another attempt to take leases while the open day is not settled, or to close while
/// something is under way.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Takes and gives back the leases of one plan on this node.
pub(crate) struct PlanActor {
    /// None once the registry is gone: then the actor stops.
    store: Weak<ClusterStore>,
    plan: UsagePlanId,
    inbox: Arc<PlanInbox>,
    /// Removes a key from the registry, unless it is in use. Returns whether it did.
    forget: Box<dyn Fn(&ApiKeyId) -> bool + Send>,
    leases: Leases,
    /// Whether leases are being taken.
    is_renewing: bool,
    renewing_since: Instant,
    /// The usual and the urgent pace of commits, each with whether it has scheduled one.
    pacings: [(Pacing, bool); 2],
    rounds: u64,
    cut_off: CutOff,
}

/// Tells the actor to read its inbox.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Wake;

/// Gives back the tokens of a key that can be spared, because another node has none. Returns
/// whether any are on their way.
#[derive(Message)]
#[rtype(result = "bool")]
pub(crate) struct Recall(pub(crate) ApiKeyId);

/// Gives back all tokens of a key, as far as that is possible now. Returns whether none are left
/// here, nor on their way.
#[derive(Message)]
#[rtype(result = "bool")]
pub(crate) struct Withdraw(pub(crate) ApiKeyId);

/// Ends the pause of a key's leases after a [`Withdraw`].
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Resume(pub(crate) ApiKeyId);

/// Gives back all tokens of the plan, and stops the actor. Returns whether all usage is recorded.
#[derive(Message)]
#[rtype(result = "bool")]
pub(crate) struct Close;

/// Asks for the actor's state.
#[derive(Message)]
#[rtype(result = "Observed")]
pub(crate) struct Observe;

/// The state of a plan actor.
#[derive(Clone, Debug, Serialize)]
pub struct Observed {
    /// The plan.
    pub plan: String,
    /// Keys that are in use.
    pub keys: usize,
    /// Tokens that are held for them.
    pub held: u64,
    /// Rounds of leases so far.
    pub leases: u64,
}

impl PlanActor {
    pub(crate) fn new(
        store: Weak<ClusterStore>,
        plan: UsagePlanId,
        inbox: Arc<PlanInbox>,
        forget: impl Fn(&ApiKeyId) -> bool + Send + 'static,
    ) -> Self {
        Self {
            store,
            plan,
            inbox,
            forget: Box::new(forget),
            leases: Leases::default(),
            is_renewing: false,
            renewing_since: Instant::now(),
            pacings: [(Pacing::new(), false), (Pacing::new(), false)],
            rounds: 0,
            cut_off: CutOff::default(),
        }
    }

    fn read_inbox(&mut self, context: &mut Context<Self>) {
        // Taken first, so that each of these keys has been added.
        let wanting = self.inbox.take_wanting();
        self.inbox.take_added().into_iter().for_each(|quota| self.leases.add(quota));
        wanting.into_iter().for_each(|quota| self.leases.want(quota));
        self.leases.add_pending(self.inbox.take_returned());
        if self.inbox.take_changed() {
            self.record_pending(context);
        }
        if self.inbox.is_deleted() {
            // The plan's usage was deleted with it: there is nothing to record.
            return context.stop();
        }
        self.plan_renewal(context);
    }

    /// Schedules the next commit of leases, if a key wants tokens.
    fn plan_renewal(&mut self, context: &mut Context<Self>) {
        let Some(store) = self.store.upgrade() else { return };
        let (index, interval) = match self.leases.urgency() {
            Urgency::Later => return,
            Urgency::Soon => (0, COMMIT_INTERVAL),
            Urgency::Now => (1, URGENT_INTERVAL),
        };
        let (pacing, is_scheduled) = &mut self.pacings[index];
        if self.is_renewing || std::mem::replace(is_scheduled, true) {
            return;
        }
        let interval = interval * u32::try_from(store.nodes()).unwrap_or(u32::MAX);
        context.run_later(pacing.reserve(interval), move |actor, context| {
            actor.pacings[index].1 = false;
            if !actor.is_renewing && actor.leases.is_wanting() {
                (actor.is_renewing, actor.renewing_since) = (true, Instant::now());
                actor.renew(context);
            }
        });
    }

    fn renew(&mut self, context: &mut Context<Self>) {
        let Some(store) = self.store.upgrade() else { return };
        if !store.calendar.is_settled() {
            context.run_later(RETRY_DELAY, Self::renew);
            return;
        }
        self.rounds += 1;
        let today = store.calendar.open_day();
        self.leases.set_nodes(store.nodes());
        let requests = self.leases.requests(today);
        let (plan, allowance) = (self.plan.clone(), store.cluster.allowance());
        let renewal = async move { round::renew(&*store, &plan, requests, today).await };
        context.spawn(renewal.into_actor(self).map(move |is_available, actor, context| {
            // Nodes whose leases conflicted with this one need the time to try again. Otherwise the
            // node with the fastest commits would always win.
            actor.pacings.iter_mut().for_each(|(pacing, _)| pacing.pause(allowance / 2));
            actor.cut_off.set(!is_available);
            actor.leases.renewed();
            actor.is_renewing = false;
            actor.plan_renewal(context);
        }));
    }

    /// Gives back idle tokens, records requests that were served without one, and forgets idle
    /// keys.
    fn review(&mut self, context: &mut Context<Self>) {
        self.read_inbox(context);
        let Some(store) = self.store.upgrade() else { return context.stop() };
        let allowance = store.cluster.allowance();
        self.leases.set_allowance(allowance);
        if self.is_renewing && self.renewing_since.elapsed() > CUT_OFF_AFTER + 2 * allowance {
            self.cut_off.set(true);
        } else if !self.is_renewing && self.cut_off.is_set() {
            self.check_availability(store.clone(), context);
        }
        let changes = self.leases.review(store.calendar.open_day());
        for key in self.leases.idle_keys() {
            if (self.forget)(&key) {
                self.leases.remove(&key);
            }
        }
        self.record(changes, context);
        self.plan_renewal(context);
    }

    /// Finds out whether leases can be had again, where no key wants any just now.
    fn check_availability(&self, store: Arc<ClusterStore>, context: &mut Context<Self>) {
        let check = async move { store.fresh().await.is_ok() };
        context.spawn(check.into_actor(self).map(|is_available, actor, _| {
            if is_available {
                actor.cut_off.set(false);
            }
        }));
    }

    /// Records changes, or first the batch that is unfinished.
    fn record(&mut self, changes: Vec<UsageChange>, context: &mut Context<Self>) {
        let Some(recording) = self.recording(changes) else { return };
        context.spawn(
            recording
                .into_actor(self)
                .map(|unfinished, actor, context| actor.end_batch(unfinished, context)),
        );
    }

    fn end_batch(&mut self, unfinished: Option<Batch>, context: &mut Context<Self>) {
        if self.leases.end_batch(unfinished) {
            self.record_pending(context);
        }
    }

    fn record_pending(&mut self, context: &mut Context<Self>) {
        let changes = self.leases.take_pending();
        self.record(changes, context);
    }

    /// The future that records changes, or first the batch that is unfinished. Returns the batch if
    /// it could not be recorded whole.
    fn recording(
        &mut self,
        changes: Vec<UsageChange>,
    ) -> Option<impl Future<Output = Option<Batch>> + use<>> {
        let store = self.store.upgrade()?;
        let mut batch = self.leases.begin_batch(changes, || store.unique_number())?;
        let plan = self.plan.clone();
        Some(async move {
            let is_recorded = Ledger { store: &*store, plan: &plan }.record(&mut batch).await;
            (!is_recorded).then_some(batch)
        })
    }
}

impl Actor for PlanActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        context.run_interval(REVIEW_INTERVAL, Self::review);
    }
}

impl Handler<Wake> for PlanActor {
    type Result = ();

    fn handle(&mut self, _: Wake, context: &mut Self::Context) {
        self.read_inbox(context);
    }
}

impl Handler<Recall> for PlanActor {
    type Result = bool;

    fn handle(&mut self, Recall(key): Recall, context: &mut Self::Context) -> bool {
        self.read_inbox(context);
        let is_returning = self.leases.spare(&key);
        self.record_pending(context);
        is_returning
    }
}

impl Handler<Withdraw> for PlanActor {
    type Result = ResponseActFuture<Self, bool>;

    fn handle(&mut self, Withdraw(key): Withdraw, context: &mut Self::Context) -> Self::Result {
        self.read_inbox(context);
        self.leases.withdraw(&key);
        let changes = self.leases.take_pending();
        match self.recording(changes) {
            Some(recording) => {
                Box::pin(recording.into_actor(self).map(move |unfinished, actor, context| {
                    actor.end_batch(unfinished, context);
                    actor.leases.is_free_of(&key)
                }))
            }
            None => Box::pin(ready(self.leases.is_free_of(&key)).into_actor(self)),
        }
    }
}

impl Handler<Resume> for PlanActor {
    type Result = ();

    fn handle(&mut self, Resume(key): Resume, context: &mut Self::Context) {
        self.leases.resume(&key);
        self.read_inbox(context);
    }
}

impl Handler<Close> for PlanActor {
    type Result = ResponseActFuture<Self, bool>;

    fn handle(&mut self, _: Close, context: &mut Self::Context) -> Self::Result {
        self.read_inbox(context);
        if !self.leases.close() {
            // Tries again until nothing is under way.
            let own = context.address();
            let again = async move {
                tokio::time::sleep(RETRY_DELAY).await;
                own.send(Close).await.unwrap_or(false)
            };
            return Box::pin(again.into_actor(self));
        }
        let store = self.store.upgrade();
        let last = store
            .as_ref()
            .map(|store| self.leases.last_batches(|| store.unique_number()))
            .unwrap_or_default();
        let plan = self.plan.clone();
        let recording = async move {
            let Some(store) = store else { return false };
            let is_recorded = Ledger { store: &*store, plan: &plan }.record_last(last).await;
            if !is_recorded {
                tracing::warn!(%plan, "timed out while recording a usage plan's final usage");
            }
            is_recorded
        };
        Box::pin(recording.into_actor(self).map(|is_recorded, _, context: &mut Context<Self>| {
            context.stop();
            is_recorded
        }))
    }
}

impl Handler<Observe> for PlanActor {
    type Result = MessageResult<Observe>;

    fn handle(&mut self, _: Observe, context: &mut Self::Context) -> Self::Result {
        self.read_inbox(context);
        let (keys, held) = self.leases.totals();
        MessageResult(Observed { plan: self.plan.to_string(), keys, held, leases: self.rounds })
    }
}
