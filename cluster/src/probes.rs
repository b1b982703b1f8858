//! Probes, which show whether members are live, measure round-trip times, and carry each node's
//! state.
//!
//! In a small cluster every member probes every other one. In a larger one only the voters are
//! [monitors](Inner::monitors), so the number of probes grows linearly with the learners.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::level::OLDEST_PEER_LEVEL;
use crate::network::{MemberProcess, ProbeProcess, ProcessReport, Report, To};
use crate::node::{Inner, Probed};
use crate::{NodeId, health, pace, roster, tasks};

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
        inner.peers.releases.retain(is_member);
        inner.probed.lock().retain(|node, _| is_member(*node));
        inner.records.known.lock().retain(is_member);

        for node in inner.probed_ids() {
            tasks::spawn(probe(Arc::clone(&inner), node));
        }
        let others = members.iter().copied().filter(|node| *node != inner.id());
        let has_list = monitors.contains(&inner.id()) && monitors.len() < members.len();
        let silent = others.filter(|node| inner.silence(*node) >= LISTED_AFTER);
        *inner.silent.lock() = has_list.then(|| silent.collect());
        timeouts.set_voters(inner.voters(), voter_delay(&inner));
        watcher.check(&inner);
        let next = pace::next(inner.started, INTERVAL);
        drop(inner);
        tokio::time::sleep_until(next).await;
    }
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

/// Probes the members whose release is not known yet, unless they are down.
pub(crate) async fn identify(inner: &Arc<Inner>) {
    let roster = roster::roster(inner);
    let unknown = roster.members().iter().filter(|member| {
        member.is_release_assumed && roster::address_if_up(inner, member.id).is_ok()
    });
    join_all(unknown.map(|member| probe(Arc::clone(inner), member.id))).await;
}

async fn probe(inner: Arc<Inner>, node: NodeId) {
    let Some(address) = inner.address_of(node) else { return };
    let (peers, revision) = (&inner.network.peers, roster::known(&inner, node).revision);
    let (question, sent) = (ProbeProcess(peers.releases.process), Instant::now());
    let response = peers.send(To::node(node, &address), &question, TIMEOUT).await;
    let ProcessReport { process, mut report, refusing } = match response {
        Ok(Some(found)) => found,
        // The member is stopping.
        Ok(None) => return,
        // The check has logged the reason.
        Err(error) if error.is_too_old() => return,
        Err(error) => {
            if !inner.is_live(node) && !set_absent(&inner, node, true) {
                if roster::state_of(&inner, node).is_stopped() {
                    tracing::info!(node, address, "a member has stopped cleanly");
                } else {
                    let error = error.cause();
                    tracing::warn!(node, address, error, "a member has stopped responding");
                }
            }
            return;
        }
    };
    inner.records.known.lock().probed(node, revision, process);
    peers.timeouts.add_round_trip(node, sent.elapsed());
    if set_absent(&inner, node, false) {
        tracing::info!(node, address, "a member is responding again");
    }
    if let Some(silent) = report.silent.take() {
        peers.liveness.listed(node, silent, refusing);
    }
    if report.is_transferring && inner.leader().is_some_and(|(leader, _)| leader == node) {
        peers.timeouts.transferred();
    }
    inner.probed.lock().insert(node, Probed::Reported(Instant::now(), report));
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
pub(crate) fn respond(inner: &Inner, from: NodeId, process: MemberProcess) -> ProcessReport {
    inner.peers.liveness.heard(from);
    inner.peers.releases.pass(from);
    let revision = roster::known(inner, from).revision;
    inner.records.known.lock().probed(from, revision, process);
    let report = report(inner);
    let silent = report.silent.iter().flatten().map(|(node, _)| *node);
    let refusing = silent.filter(|node| inner.peers.liveness.refuses_this_node(*node)).collect();
    ProcessReport { process: inner.peers.releases.process, report, refusing }
}

/// This node's state, for the response to a probe.
fn report(inner: &Inner) -> Report {
    let silent = inner.silent.lock().clone();
    Report {
        reaches_majority: inner.reaches_majority(inner.timing.liveness),
        sync: inner.log.sync_time().unwrap_or_default(),
        stalled: health::stalled_here(inner),
        is_transferring: inner.peers.timeouts.is_transferring(),
        lowest_level: inner.recorded_level().max(OLDEST_PEER_LEVEL),
        silent: silent.map(|nodes| nodes.into_iter().map(|it| (it, inner.silence(it))).collect()),
    }
}
