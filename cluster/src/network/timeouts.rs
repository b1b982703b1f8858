//! Timeouts that adapt to the network and the disks.
//!
//! Every timeout in this crate is written for a local network. Two things extend it. The
//! *allowance* is a multiple of the measured round-trip and sync times. And a [`Deadline`] restarts
//! while a large log entry or a snapshot is being transferred, because commits wait behind it.

use std::collections::{BTreeSet, HashMap};
use std::pin::pin;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::NodeId;
use crate::samples::Samples;

/// Multiple of a delay that is added to timeouts. A request on a new connection takes four round
/// trips: TCP, TLS, the greeting and the request itself.
const FACTOR: u32 = 4;
/// Round-trip time that is assumed for a node before the first measurement.
const ASSUMED_ROUND_TRIP: Duration = Duration::from_millis(250);
/// Maximum delay that timeouts adapt to.
const MAX_DELAY: Duration = Duration::from_secs(5);
/// Maximum time by which transfers postpone a deadline.
const MAX_POSTPONEMENT: Duration = Duration::from_secs(120);
/// Time after its last progress for which a transfer counts as running.
const TRANSFER_PAUSE: Duration = Duration::from_secs(2);

/// The measurements that timeouts adapt to.
#[derive(Default)]
pub(crate) struct Timeouts {
    /// The operator's value, which replaces all measurements.
    fixed: Option<Duration>,
    round_trips: Mutex<HashMap<NodeId, Samples>>,
    voters: Mutex<BTreeSet<NodeId>>,
    /// Round-trip time plus sync time of the slowest live voter.
    voter_delay: Mutex<Duration>,
    /// When a transfer that commits wait for last made progress.
    transferred: Mutex<Option<Instant>>,
}

impl Timeouts {
    pub(crate) fn new(fixed: Option<Duration>) -> Self {
        Self { fixed, ..Self::default() }
    }

    pub(crate) fn add_round_trip(&self, node: NodeId, sample: Duration) {
        self.round_trips.lock().entry(node).or_default().add(sample);
    }

    /// The round-trip time to a node, if it was measured.
    pub(crate) fn round_trip(&self, node: NodeId) -> Option<Duration> {
        self.round_trips.lock().get(&node)?.median()
    }

    /// Drops the measurements of nodes that are no longer members.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.round_trips.lock().retain(|node, _| is_member(*node));
    }

    pub(crate) fn set_voters(&self, voters: BTreeSet<NodeId>, delay: Duration) {
        *self.voters.lock() = voters;
        *self.voter_delay.lock() = delay.min(MAX_DELAY);
    }

    /// The time to add to a timeout for a commit, a linearizable read or an election.
    pub(crate) fn allowance(&self) -> Duration {
        FACTOR * self.fixed.unwrap_or_else(|| *self.voter_delay.lock())
    }

    /// The time to add to the timeout of a request to a node, whose handler may commit.
    pub(crate) fn allowance_for(&self, node: Option<NodeId>) -> Duration {
        if self.fixed.is_some() {
            return self.allowance();
        }
        let round_trip = node.and_then(|node| self.round_trip(node));
        self.allowance() + FACTOR * round_trip.unwrap_or(ASSUMED_ROUND_TRIP).min(MAX_DELAY)
    }

    /// Records progress of a transfer that commits wait for.
    pub(crate) fn transferred(&self) {
        *self.transferred.lock() = Some(Instant::now());
    }

    /// Records progress of a transfer to a node. Commits do not wait for learners.
    pub(super) fn transferred_to(&self, node: NodeId) {
        if self.voters.lock().contains(&node) {
            self.transferred();
        }
    }

    pub(crate) fn is_transferring(&self) -> bool {
        self.transferred.lock().is_some_and(|last| last.elapsed() < TRANSFER_PAUSE)
    }

    /// A deadline that starts now.
    pub(crate) fn deadline(&self, within: Duration) -> Deadline<'_> {
        Deadline { timeouts: self, started: Instant::now(), within }
    }
}

/// The deadline of a wait for replication.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'a> {
    timeouts: &'a Timeouts,
    started: Instant,
    within: Duration,
}

impl Deadline<'_> {
    fn expires(&self) -> Instant {
        let transferred = self.timeouts.transferred.lock().unwrap_or(self.started);
        let restarted = transferred.clamp(self.started, self.started + MAX_POSTPONEMENT);
        restarted + self.within + self.timeouts.allowance()
    }

    pub(crate) fn has_expired(&self) -> bool {
        Instant::now() >= self.expires()
    }

    /// Runs a future; `None` if the deadline expires first.
    pub(crate) async fn limit<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        until(|| self.expires(), future).await
    }
}

/// Runs a future until a deadline that may move; `None` if the deadline expires first.
pub(super) async fn until<T>(
    expires: impl Fn() -> Instant,
    future: impl Future<Output = T>,
) -> Option<T> {
    let mut future = pin!(future);
    loop {
        match tokio::time::timeout_at(expires(), &mut future).await {
            Ok(output) => return Some(output),
            Err(_) if Instant::now() >= expires() => return None,
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn the_setting_replaces_all_measurements() {
        for (fixed, node, expected) in
            [(None, 1, 12), (None, 2, 9), (Some(3 * SECOND), 1, 12), (Some(Duration::ZERO), 2, 0)]
        {
            let timeouts = Timeouts::new(fixed);
            timeouts.add_round_trip(1, SECOND);
            timeouts.set_voters(BTreeSet::new(), 2 * SECOND);
            assert_eq!(timeouts.allowance_for(Some(node)), expected * SECOND, "{fixed:?}, {node}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_transfer_postpones_a_deadline_up_to_a_limit() {
        for (transfer, expected) in [(0, 10), (30, 40), (500, MAX_POSTPONEMENT.as_secs() + 10)] {
            let (timeouts, started) = (Timeouts::default(), Instant::now());
            let transferring = async {
                for _ in 0..transfer {
                    tokio::time::sleep(SECOND).await;
                    timeouts.transferred();
                }
                std::future::pending::<()>().await;
            };
            assert_eq!(timeouts.deadline(10 * SECOND).limit(transferring).await, None);
            assert_eq!(started.elapsed().as_secs(), expected);
        }
    }
}
