//! Leases in the real cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use turnpike_cluster::Cluster;

use super::days::calendar::{Calendar, Reading};
use super::days::clocks::ClockReplies;
use super::lease_store::LeaseStore;
use super::peers;
use super::rates::rate_limiter::RateLimiter;
use turnpike_catalog::{Catalog, Documents, Edit, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// The catalog and the cluster, as the actors of all plans use them.
pub(crate) struct ClusterStore {
    pub(crate) catalog: Catalog,
    pub(crate) cluster: Cluster,
    pub(crate) calendar: Arc<Calendar>,
    pub(crate) limiter: RateLimiter,
    /// Starts at random, so that numbers of before a restart don't come again.
    numbers: AtomicU64,
}

impl ClusterStore {
    pub(crate) fn new(catalog: Catalog, cluster: Cluster, calendar: Calendar) -> Self {
        let limiter = RateLimiter::new(&cluster);
        let numbers = AtomicU64::new(rand::random());
        Self { catalog, cluster, calendar: Arc::new(calendar), limiter, numbers }
    }

    /// Reads which day is open. What is known stays if that can't be read.
    pub(crate) fn refresh_open_day(&self) {
        if let Ok(found) = self.catalog.read(|documents| documents.get(&keys::open_day())) {
            self.calendar.open.set(found.map(|found| found.value));
        }
    }
}

impl LeaseStore for ClusterStore {
    fn node(&self) -> u64 {
        self.cluster.id()
    }

    fn nodes(&self) -> u64 {
        self.limiter.nodes()
    }

    fn is_member(&self, node: u64) -> bool {
        self.cluster.address_of(node).is_some()
    }

    fn unique_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.catalog.read(look)
    }

    async fn fresh(&self) -> Result<(), turnpike_catalog::Error> {
        self.catalog.fresh().await
    }

    async fn commit(&self, edit: Edit) -> Result<u64, turnpike_catalog::Error> {
        self.catalog.commit(edit).await
    }

    async fn recall(&self, plan: &UsagePlanId, keys: &[&ApiKeyId]) -> bool {
        peers::recall(&self.cluster, plan, keys).await
    }

    async fn ask_clocks(&self, reading: Reading) -> ClockReplies {
        peers::ask_clocks(&self.cluster, reading).await
    }
}
