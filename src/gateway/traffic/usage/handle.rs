//! The way to a plan's actor: notices without waiting, and messages with an answer.

use std::sync::Arc;

use actix::Addr;

use super::actor::{PlanActor, Wake};
use super::inbox::PlanInbox;
use super::quota::local_quota::LocalQuota;
use super::quota::usage_changes::UsageChange;

/// A handle to a plan's actor. Cheap to clone.
#[derive(Clone)]
pub(crate) struct PlanHandle {
    pub(crate) actor: Addr<PlanActor>,
    pub(crate) inbox: Arc<PlanInbox>,
}

impl PlanHandle {
    /// A key has come into use. The actor reads this when it next runs.
    pub(crate) fn add_key(&self, quota: &Arc<LocalQuota>) {
        self.inbox.add_key(quota);
    }

    /// A key needs more tokens.
    pub(crate) fn want_tokens(&self, quota: &Arc<LocalQuota>) {
        self.inbox.want_tokens(quota);
        self.wake();
    }

    /// The plan has changed. Tokens of the plan before, which nobody can spend any more, are given
    /// back.
    pub(crate) fn plan_changed(&self, returned: Vec<UsageChange>) {
        self.inbox.plan_changed(returned);
        self.wake();
    }

    /// The plan was deleted.
    pub(crate) fn plan_deleted(&self) {
        self.inbox.plan_deleted();
        self.wake();
    }

    fn wake(&self) {
        // Where the mailbox is full, the actor reads its inbox with the messages that are in it.
        let _ = self.actor.try_send(Wake);
    }
}
