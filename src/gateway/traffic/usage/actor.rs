//! The usage plan actor: looks after the leases and the keys of one plan on this node. Requests never
//! wait in its mailbox.

use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, ActorContext, AsyncContext, Context, Handler, Message, MessageResult};
use serde::Serialize;

use super::cluster_host::ClusterLedger;
use turnpike_model::id::UsagePlanId;
use turnpike_observe::plan_metrics::CutOff;

/// Interval between reviews of the plan's leases.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// Time without a request after which a key may be forgotten.
const IDLE_TIME: Duration = Duration::from_secs(600);

pub(super) struct PlanActor {
    pub(super) ledger: Arc<ClusterLedger>,
    pub(super) plan: UsagePlanId,
    /// Removes the keys that were not used since the last call.
    pub(super) forget_idle_keys: Box<dyn Fn() + Send>,
    pub(super) cut_off: CutOff,
}

/// Asks for the actor's state.
#[derive(Message)]
#[rtype(result = "Observed")]
pub(super) struct Observe;

/// The state of a plan actor.
#[derive(Clone, Debug, Serialize)]
pub struct Observed {
    /// The plan.
    pub plan: String,
    /// Keys that are in use.
    pub keys: usize,
    /// The unspent amount of their leases.
    pub held: u64,
    /// Number of reports that have renewed this node's allowances and leases.
    pub leases: u64,
}

impl Actor for PlanActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        context.run_interval(REVIEW_INTERVAL, |actor, context| {
            // The registry drops the address of a deleted plan.
            if !context.connected() {
                return context.stop();
            }
            actor.ledger.review(&actor.plan);
            actor.cut_off.set(actor.ledger.is_cut_off());
        });
        context.run_interval(IDLE_TIME, |actor, _| (actor.forget_idle_keys)());
    }
}

impl Handler<Observe> for PlanActor {
    type Result = MessageResult<Observe>;

    fn handle(&mut self, _: Observe, _: &mut Self::Context) -> Self::Result {
        let ((keys, held), leases) = self.ledger.totals(&self.plan);
        MessageResult(Observed { plan: self.plan.to_string(), keys, held, leases })
    }
}
