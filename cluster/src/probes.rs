//! Probes, which show whether members are live, measure round-trip times, and carry each node's
//! state.
//!
//! In a small cluster every member probes every other one. In a larger one only the voters are
//! [monitors](Inner::monitors), so the number of probes grows linearly with the learners.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::network::{
    AskLevel, Introduction, MemberProcess, Ping, Probe, ProbeProcess, ProcessReport, Report,
    SendError, To,
};
use crate::node::{Inner, Probed, Progress};
use crate::release::ReleaseNumber;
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
        inner.probed.lock().retain(|node, _| is_member(*node));
        inner.records.known.lock().retain(is_member);

        for node in inner.probed_ids().into_iter().filter(|node| !hides_from(&inner, *node)) {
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

/// Probes the members whose release is not known yet, unless they are down.
pub(crate) async fn identify(inner: &Arc<Inner>) {
    let roster = roster::roster(inner);
    let unknown = roster.members().iter().filter(|member| {
        member.is_release_assumed && roster::address_if_up(inner, member.id).is_ok()
    });
    join_all(unknown.map(|member| probe(Arc::clone(inner), member.id))).await;
}

/// The result of a probe.
struct ProbeResult {
    process: MemberProcess,
    /// A node before 0.3.0 sends no report.
    report: Option<Report>,
    refusing: Vec<NodeId>,
    round_trip: Duration,
}

async fn probe(inner: Arc<Inner>, node: NodeId) {
    let Some(address) = inner.address_of(node) else { return };
    let (peers, revision) = (&inner.network.peers, roster::known(&inner, node).revision);
    let found = match ask(&inner, To::node(node, &address)).await {
        Ok(Some(found)) => found,
        Ok(None) => return,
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
    inner.records.known.lock().probed(node, revision, found.process);
    peers.timeouts.add_round_trip(node, found.round_trip);
    if set_absent(&inner, node, false) {
        tracing::info!(node, address, "a member is responding again");
    }
    let probed = found.report.map_or(Probed::Legacy, |mut report| {
        if let Some(silent) = report.silent.take() {
            peers.liveness.listed(node, silent, found.refusing);
        }
        if report.is_transferring && inner.leader().is_some_and(|(leader, _)| leader == node) {
            peers.timeouts.transferred();
        }
        Probed::Reported(Instant::now(), report)
    });
    inner.probed.lock().insert(node, probed);
}

/// Sends the latest kind of probe that a member knows. Returns `None` if the member is stopping.
async fn ask(inner: &Inner, to: To<'_>) -> Result<Option<ProbeResult>, SendError> {
    let sent = Instant::now();
    match inner.network.peers.send(to, &ProbeProcess(inner.records.process), TIMEOUT).await {
        Ok(response) => Ok(response.map(|ProcessReport { process, report, refusing }| {
            ProbeResult { process, report: Some(report), refusing, round_trip: sent.elapsed() }
        })),
        Err(error) if error.is_unknown_message() => ask_earlier(inner, to, sent.elapsed()).await,
        Err(error) => Err(error),
    }
}

/// Probes a node before 0.5.0, whose release shows only in the messages that it knows.
async fn ask_earlier(
    inner: &Inner,
    to: To<'_>,
    round_trip: Duration,
) -> Result<Option<ProbeResult>, SendError> {
    let peers = &inner.network.peers;
    let (report, level) =
        tokio::join!(peers.send(to, &Probe(), TIMEOUT), peers.send(to, &AskLevel(), TIMEOUT));
    let (report, level) = (unless_unknown(report)?, unless_unknown(level)?);
    let minor = match (&report, level) {
        (Some(None), _) => return Ok(None),
        (_, None) => 1,
        (None, Some(_)) => 2,
        (Some(_), Some(..=2)) => 3,
        (Some(_), Some(_)) => 4,
    };
    if report.is_none() {
        // A node before 0.3.0 takes only a ping as a sign of life.
        inner.peers.send(to, &Ping(), TIMEOUT).await?;
    }
    let process = MemberProcess { release: ReleaseNumber(0, minor, 0), run: None };
    Ok(Some(ProbeResult { process, report: report.flatten(), refusing: Vec::new(), round_trip }))
}

/// The reply, or `None` if the receiver does not know the message.
fn unless_unknown<R>(response: Result<R, SendError>) -> Result<Option<R>, SendError> {
    match response {
        Err(error) if error.is_unknown_message() => Ok(None),
        response => response.map(Some),
    }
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
    let revision = roster::known(inner, from).revision;
    inner.records.known.lock().probed(from, revision, process);
    let report = report(inner);
    let silent = report.silent.iter().flatten().map(|(node, _)| *node);
    let refusing = silent.filter(|node| inner.peers.liveness.refuses_this_node(*node)).collect();
    ProcessReport { process: inner.records.process, report, refusing }
}

/// Handles a ping, or the probe of a release before 0.5.0. If the sender is recorded as stopped, it
/// may be back with such a release, so it is probed at once.
pub(crate) fn heard(inner: &Arc<Inner>, from: NodeId) {
    inner.peers.liveness.heard(from);
    if roster::state_of(inner, from).is_stopped() {
        tasks::spawn(probe(Arc::clone(inner), from));
    }
}

/// This node's state, for the response to a probe.
pub(crate) fn report(inner: &Inner) -> Report {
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
