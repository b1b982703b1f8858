//! What requests and the registry leave for a plan's actor.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::quota::local_quota::LocalQuota;
use super::quota::usage_changes::UsageChange;

/// Notices for a plan's actor, which reads them with every message that it gets.
///
/// They are not messages themselves, so that none is lost when the actor's mailbox is full.
#[derive(Default)]
pub(crate) struct PlanInbox {
    added: Mutex<Vec<Arc<LocalQuota>>>,
    wanting: Mutex<Vec<Arc<LocalQuota>>>,
    returned: Mutex<Vec<UsageChange>>,
    is_changed: AtomicBool,
    is_deleted: AtomicBool,
}

impl PlanInbox {
    pub(crate) fn add_key(&self, quota: &Arc<LocalQuota>) {
        self.added.lock().push(Arc::clone(quota));
    }

    pub(crate) fn want_tokens(&self, quota: &Arc<LocalQuota>) {
        self.wanting.lock().push(Arc::clone(quota));
    }

    pub(crate) fn plan_changed(&self, returned: Vec<UsageChange>) {
        self.returned.lock().extend(returned);
        self.is_changed.store(true, Ordering::Release);
    }

    pub(crate) fn plan_deleted(&self) {
        self.is_deleted.store(true, Ordering::Release);
    }

    /// The keys that have come into use since the last call.
    pub(crate) fn take_added(&self) -> Vec<Arc<LocalQuota>> {
        std::mem::take(&mut *self.added.lock())
    }

    /// The keys that have wanted tokens since the last call.
    pub(crate) fn take_wanting(&self) -> Vec<Arc<LocalQuota>> {
        std::mem::take(&mut *self.wanting.lock())
    }

    /// The tokens that were given back since the last call.
    pub(crate) fn take_returned(&self) -> Vec<UsageChange> {
        std::mem::take(&mut *self.returned.lock())
    }

    /// Whether the plan has changed since the last call.
    pub(crate) fn take_changed(&self) -> bool {
        self.is_changed.swap(false, Ordering::AcqRel)
    }

    /// Whether the plan was deleted.
    pub(crate) fn is_deleted(&self) -> bool {
        self.is_deleted.load(Ordering::Acquire)
    }
}
