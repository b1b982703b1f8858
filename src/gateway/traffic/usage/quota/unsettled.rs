//! Keeps a quota [unsettled](super::settlement) while one of its changes is in flight.

use std::ops::Deref;
use std::sync::Arc;

use super::local_quota::LocalQuota;

/// A quota with a change in flight. The value must exist from before the node's counters or the
/// catalog change until both have changed.
pub(crate) struct Unsettled(Arc<LocalQuota>);

impl Unsettled {
    pub(crate) fn new(quota: &Arc<LocalQuota>) -> Self {
        quota.settlement.begin();
        Self(Arc::clone(quota))
    }
}

impl Clone for Unsettled {
    fn clone(&self) -> Self {
        Self::new(&self.0)
    }
}

impl Drop for Unsettled {
    fn drop(&mut self) {
        self.0.settlement.end();
    }
}

impl Deref for Unsettled {
    type Target = LocalQuota;

    fn deref(&self) -> &LocalQuota {
        &self.0
    }
}
