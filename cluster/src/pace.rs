//! Paces a node's periodic work. All intervals count from the node's start, so tasks that are due at
//! the same time share one wake-up of a thread.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::node::Inner;

/// Interval of the checks that have no peer to look at.
const QUIET_INTERVAL: Duration = Duration::from_millis(500);

/// The first time after now that is a whole number of intervals after `origin`.
pub(crate) fn next(origin: Instant, interval: Duration) -> Instant {
    let now = Instant::now();
    let past = (now - origin).as_nanos().checked_rem(interval.as_nanos()).unwrap_or(0);
    now + interval - Duration::from_nanos(past as u64)
}

/// Waits for at most `interval`. Returns the node, unless it has stopped.
pub(crate) async fn turn(inner: &Weak<Inner>, interval: Duration) -> Option<Arc<Inner>> {
    let origin = inner.upgrade()?.started;
    sleep_until(next(origin, interval)).await;
    inner.upgrade().filter(|inner| !inner.is_stopped())
}

/// `interval`, or a longer one if this node is the leader and the only member.
pub(crate) fn among_peers(inner: &Inner, interval: Duration) -> Duration {
    let is_alone = inner.leads() && inner.member_ids().len() == 1;
    if is_alone { interval.max(QUIET_INTERVAL) } else { interval }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn turns_fall_on_multiples_of_their_interval() {
        let origin = Instant::now();
        for (now, interval, expected) in
            [(0, 500, 500), (499, 500, 500), (500, 500, 1000), (730, 150, 750), (2100, 0, 2100)]
        {
            sleep_until(origin + Duration::from_millis(now)).await;
            let next = next(origin, Duration::from_millis(interval));
            assert_eq!(next - origin, Duration::from_millis(expected), "{now} {interval}");
        }
    }
}
