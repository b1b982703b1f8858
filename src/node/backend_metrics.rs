//! The metrics of backend pools. Requests only count in the pools, which are read when metrics are
//! collected.

use std::collections::HashSet;
use std::sync::atomic::Ordering::Relaxed;

use metrics::{Label, counter, gauge};
use tokio::time::Instant;

use turnpike_observe::metrics::{
    BACKEND_ATTEMPTS, BACKEND_EJECTIONS, BACKEND_FAILURES, BACKEND_IN_FLIGHT, BACKEND_REJECTED,
    BACKEND_RETRIES, BACKEND_UP,
};
use turnpike_traffic::balancers::Balancers;
use turnpike_traffic::stage::Directory;

/// Maximum number of targets that have series. A URI with a placeholder in its host can name any
/// number.
const MAX_TARGETS: usize = 4096;

/// Updates the series, and returns their `pool` and `target` labels. Those of a pool have no target.
pub(super) fn record(
    balancers: &Balancers,
    directory: &Directory,
) -> HashSet<(String, Option<String>)> {
    let (now, mut labelled) = (Instant::now(), HashSet::new());
    for pool in balancers.pools().all() {
        let targets = pool.targets().into_iter().map(|target| (target, true));
        let targets = targets.chain(pool.draining().into_iter().map(|target| (target, false)));
        let mut targets = targets.filter(|(target, _)| !target.is_standby()).peekable();
        if labelled.len() >= MAX_TARGETS || targets.peek().is_none() {
            continue;
        }
        let has_failure = pool.targets().iter().any(|it| !it.is_up(now) || it.is_failing(now));
        if has_failure && directory.is_spare_pool(balancers, &pool.name) {
            continue;
        }
        let of_pool = Label::new("pool", pool.name.clone());
        for (metric, count) in
            [(BACKEND_RETRIES, &pool.retries), (BACKEND_REJECTED, &pool.rejected)]
        {
            counter!(metric.name, vec![of_pool.clone()]).increment(count.swap(0, Relaxed));
        }
        labelled.insert((pool.name.clone(), None));
        for (target, is_member) in targets {
            let address = target.address.to_string();
            let labels = vec![of_pool.clone(), Label::new("target", address.clone())];
            let metrics = [BACKEND_ATTEMPTS, BACKEND_FAILURES, BACKEND_EJECTIONS];
            for (metric, count) in metrics.into_iter().zip(target.take_counts()) {
                counter!(metric.name, labels.clone()).increment(count);
            }
            if labelled.insert((pool.name.clone(), Some(address))) {
                gauge!(BACKEND_IN_FLIGHT.name, labels.clone()).set(target.in_flight() as f64);
                if is_member {
                    gauge!(BACKEND_UP.name, labels)
                        .set(u8::from(target.is_up(now) && !target.is_failing(now)));
                }
            }
        }
    }
    labelled
}
