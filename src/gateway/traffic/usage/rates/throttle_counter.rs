//! Connects this node's throttles with the other nodes, if the cluster counts them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use turnpike_cluster::Cluster;
use turnpike_observe::tasks::next_turn;

use super::local_tokens::Shortage;
use super::rate_limiter::RateLimiter;
use super::shared_throttle::SharedThrottle;

/// Interval between updates of the members.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// The state that all throttles of a node have in common.
pub(crate) struct ThrottleCounter {
    limiter: RateLimiter,
    /// Whether the throttles' scope is the cluster.
    is_shared: AtomicBool,
}

impl ThrottleCounter {
    /// Starts to serve other nodes' draws. Must be called in an actix arbiter.
    pub(crate) fn start(cluster: &Cluster) -> Arc<Self> {
        let counter = Arc::new(Self {
            limiter: RateLimiter::for_throttles(cluster),
            is_shared: AtomicBool::new(false),
        });
        counter.limiter.refresh();
        let weak = Arc::downgrade(&counter);
        actix_web::rt::spawn(async move {
            while weak.upgrade().inspect(|counter| counter.limiter.refresh()).is_some() {
                next_turn(REFRESH_INTERVAL).await;
            }
        });
        counter
    }

    /// Switches between counting in the cluster and counting per node.
    pub(crate) fn set_shared(&self, is_shared: bool) {
        self.is_shared.store(is_shared, Ordering::Relaxed);
    }

    /// Whether this node shares its throttles with any other node.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared.load(Ordering::Relaxed) && self.limiter.nodes() > 1
    }

    /// Takes a token from a shared throttle.
    pub(crate) async fn take(&self, throttle: &Arc<SharedThrottle>) -> Result<(), Shortage> {
        throttle.take(&self.limiter, || ()).await
    }
}
