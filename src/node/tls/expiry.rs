//! Reports when the first certificate expires of those that clients are shown, so that an alert
//! fires before.

use super::certificates::Deadlines;
use turnpike_observe::metrics;

/// Reports the earliest of these deadlines.
pub(crate) fn set<'a>(named: impl Iterator<Item = &'a (String, Deadlines)>) {
    let first = named.map(|(_, deadlines)| *deadlines).reduce(Deadlines::earliest);
    let set = |metric, time: Option<i64>| {
        metrics::gauge_of(metric).set(time.map_or(f64::INFINITY, |seconds| seconds as f64));
    };
    set(metrics::LISTENER_CERTIFICATE_EXPIRY, first.map(|it| it.expires));
    set(metrics::LISTENER_CERTIFICATE_OVERDUE, first.map(|it| it.overdue));
}
