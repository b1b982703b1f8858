//! Probes, which show whether members are live, measure round-trip times, and carry each node's
//! state.
//!
//! In a small cluster every member probes every other one. In a larger one only the voters are
//! [monitors](Inner::monitors), so the number of probes grows linearly with the learners.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;

use crate::network::{Introduction, Ping, Probe, Report, To};
use crate::node::{Inner, Probed, Progress};
use crate::tasks;
use crate::{NodeId, health};

/// Interval between probes of a member. Probes overlap, so the interval between responses does not
/// depend on the round-trip time.
const INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for a probe.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Silence after which a monitor lists a member as silent.
const LISTED_AFTER: Duration = Duration::from_secs(1);

/// Probes members regularly, and updates everything that depends on the results.
pub(crate) async fn run(inner: Weak<Inner>) {
    let mut watcher = health::Watcher::default();
    loop {
        let Some(inner) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let (members, monitors) = (inner.member_ids(), inner.monitors());
        let (liveness, timeouts) = (&inner.peers.liveness, &inner.peers.timeouts);
        let is_member = |node| members.binary_search(&node).is_ok();
        liveness.update(monitors.clone(), is_member);
        timeouts.retain(is_member);
        inner.probed.lock().retain(|node, _| is_member(*node));

        for node in inner.probed_ids().into_iter().filter(|node| !hides_from(&inner, *node)) {
            tasks::spawn(probe(Arc::clone(&inner), node));
        }
        let others = members.iter().copied().filter(|node| *node != inner.id());
        let has_list = monitors.contains(&inner.id()) && monitors.len() < members.len();
        let silent = others.filter(|node| inner.silence(*node) >= LISTED_AFTER);
        *inner.silent.lock() = has_list.then(|| silent.collect());
        timeouts.set_voters(inner.voters(), voter_delay(&inner));
        watcher.check(&inner);
        drop(inner);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Whether a member before 0.4.0 has yet to reach this starting node. A probe would make it count
/// this node as live, and its deployments would then wait for this node in vain.
fn hides_from(inner: &Inner, node: NodeId) -> bool {
    *inner.progress.lock() == Progress::Starting
        && inner.peers.book.introduction(node) == Some(Introduction::Unsupported)
        && inner.peers.liveness.since_call(node).is_none()
}

/// Round-trip time plus sync time of the slowest live voter, or this node's sync time.
fn voter_delay(inner: &Inner) -> Duration {
    let live = inner.voters().into_iter().filter(|node| inner.is_live(*node));
    let own = inner.log.sync_time().unwrap_or_default();
    let delays = live.filter_map(|node| {
        let sync = inner.report_of(node).map_or(own, |report| own.max(report.sync));
        Some(inner.peers.timeouts.round_trip(node)? + sync)
    });
    delays.fold(own, Duration::max)
}

async fn probe(inner: Arc<Inner>, node: NodeId) {
    let Some(address) = inner.address_of(node) else { return };
    let (peers, to, sent) = (&inner.network.peers, To::node(node, &address), Instant::now());
    let report = match peers.send(to, &Probe(), TIMEOUT).await {
        Ok(Some(report)) => Some(report),
        // A node before 0.3.0 takes only a ping as a sign of life.
        Err(error) if error.is_unknown_message() => {
            let (inner, address) = (Arc::clone(&inner), address.clone());
            let ping =
                async move { inner.peers.send(To::node(node, &address), &Ping(), TIMEOUT).await };
            tasks::spawn(ping);
            None
        }
        Ok(None) => return,
        Err(error) => {
            if !inner.is_live(node) && !set_absent(&inner, node, true) {
                let error = error.cause();
                tracing::warn!(node, address, error, "a member has stopped responding");
            }
            return;
        }
    };
    peers.timeouts.add_round_trip(node, sent.elapsed());
    if set_absent(&inner, node, false) {
        tracing::info!(node, address, "a member is responding again");
    }
    let probed = report.map_or(Probed::Legacy, |mut report| {
        if let Some(silent) = report.silent.take() {
            peers.liveness.listed(node, silent);
        }
        if report.is_transferring && inner.leader().is_some_and(|(leader, _)| leader == node) {
            peers.timeouts.transferred();
        }
        Probed::Reported(Instant::now(), report)
    });
    inner.probed.lock().insert(node, probed);
}

/// Records whether a member's absence was logged, and returns the previous value.
fn set_absent(inner: &Inner, node: NodeId, is_absent: bool) -> bool {
    let mut probed = inner.probed.lock();
    let was_absent = matches!(probed.get(&node), Some(Probed::Absent));
    if is_absent {
        probed.insert(node, Probed::Absent);
    } else if was_absent {
        probed.remove(&node);
    }
    was_absent
}

/// Responds to another node's probe.
pub(crate) fn report(inner: &Inner, from: NodeId) -> Report {
    inner.peers.liveness.heard(from);
    let silent = inner.silent.lock().clone();
    Report {
        reaches_majority: inner.reaches_majority(inner.timing.liveness),
        sync: inner.log.sync_time().unwrap_or_default(),
        stalled: health::stalled_here(inner),
        is_transferring: inner.peers.timeouts.is_transferring(),
        lowest_level: inner.lowest_level.load(Ordering::Acquire),
        silent: silent.map(|nodes| nodes.into_iter().map(|it| (it, inner.silence(it))).collect()),
    }
}
