//! Applies the cluster's [`Throttling`] settings on one node.

use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::bucket::Bucket;
use crate::usage::{AddressRates, ThrottleCounter};
use turnpike_catalog::{Catalog, keys};
use turnpike_model::throttling::{ThrottleScope, Throttling};

/// Creates the token buckets of a node. Cheap to clone. The default belongs to no cluster, so its
/// buckets always count per node.
#[derive(Clone, Default)]
pub struct Throttles {
    counter: Option<Arc<ThrottleCounter>>,
    account: Arc<ArcSwapOption<Bucket>>,
    /// The counts for the limits of addresses.
    pub(super) addresses: AddressRates,
}

impl Throttles {
    /// Starts to take part in the cluster's throttles. Must be called in an actix arbiter.
    pub fn start(catalog: &Catalog) -> Self {
        let (counter, addresses) =
            (ThrottleCounter::start(catalog.cluster()), AddressRates::start(catalog.cluster()));
        Self { counter: Some(counter), addresses, ..Self::default() }
    }

    /// A full bucket. While the cluster counts throttles, nodes share the buckets of equal names.
    pub(crate) fn bucket(&self, name: &str, rate: f64, burst: i64) -> Bucket {
        let bucket = Bucket::new(rate, burst);
        match &self.counter {
            Some(counter) => bucket.shared(counter, name),
            None => bucket,
        }
    }

    /// The account's bucket, if the account has a limit.
    pub(super) fn account(&self) -> Option<Arc<Bucket>> {
        self.account.load_full()
    }

    /// Reads the settings. Returns `true` if the account's limit has changed, in which case all
    /// stages must be compiled again.
    pub(super) fn reload(&self, catalog: &Catalog) -> bool {
        let Throttling { scope, account } = match catalog.read(|it| it.get(&keys::throttling())) {
            Ok(found) => found.map(|found| found.value).unwrap_or_default(),
            Err(error) => {
                tracing::error!(%error, "failed to read the throttle settings; keeping the old ones");
                return false;
            }
        };
        if let Some(counter) = &self.counter {
            counter.set_shared(scope == ThrottleScope::Cluster);
        }
        let limits = account.map(|account| (account.rate_limit, i64::from(account.burst_limit)));
        if limits == self.account().map(|bucket| (bucket.rate(), bucket.burst())) {
            return false;
        }
        let bucket = limits.map(|(rate, burst)| self.bucket("account", rate, burst).of_account());
        self.account.store(bucket.map(Arc::new));
        true
    }
}
