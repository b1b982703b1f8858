//! Reports when the first certificate expires of those that clients are shown, so that an alert
//! fires before.

use std::sync::Arc;
use std::time::Duration;

use super::certificates::Deadlines;
use super::chosen::Chosen;
use super::domains::Domains;
use turnpike_observe::metrics;

/// Interval between looks at the certificates from files.
const INTERVAL: Duration = Duration::from_secs(5);
/// Number of these intervals between looks at all certificates of domain names: five minutes.
const ROUNDS: usize = 60;

/// Reports without an end.
pub(super) async fn report(files: Option<Arc<Chosen>>, domains: Arc<Domains>) {
    let mut of_domains = None;
    for round in (0..ROUNDS).cycle() {
        if round == 0 {
            let domains = Arc::clone(&domains);
            let looked = tokio::task::spawn_blocking(move || domains.first_expiry()).await;
            of_domains = looked.unwrap_or(of_domains);
        }
        set(files.as_ref().and_then(|files| files.first_expiry()).into_iter().chain(of_domains));
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Reports the earliest of these deadlines.
pub(super) fn set(deadlines: impl Iterator<Item = Deadlines>) {
    let first = deadlines.reduce(Deadlines::earliest);
    let set = |metric, time: Option<i64>| {
        metrics::gauge_of(metric).set(time.map_or(f64::INFINITY, |seconds| seconds as f64));
    };
    set(metrics::LISTENER_CERTIFICATE_EXPIRY, first.map(|it| it.expires));
    set(metrics::LISTENER_CERTIFICATE_OVERDUE, first.map(|it| it.overdue));
}
