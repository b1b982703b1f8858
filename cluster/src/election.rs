//! The election timer, with a pre-vote, and the heartbeats that hold it back.
//!
//! openraft's own timer is fixed when a node starts, and its heartbeats wait behind appends and
//! behind the leader's disk. This timer adapts to the measured delays. A voter whose timer expires
//! first asks whether a majority has lost the leader too, so one slow link causes no election.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::NodeId;
use crate::network::{Heartbeat, PreVote, To};
use crate::node::{Inner, is_majority};
use crate::pace;
use crate::raft::{LogId, SeededRandom, Vote};
use crate::tasks;

/// Interval between a learner's checks whether it has become a voter.
const LEARNER_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for a pre-vote or a heartbeat.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Number of vote changes without a leader after which the election timeout doubles.
const CHANGES_PER_DOUBLING: u32 = 3;
/// Maximum number of such doublings.
const MAX_DOUBLINGS: u32 = 4;
/// Time for which a leader sends heartbeats while its Raft waits for the disk. After that the other
/// voters may replace it.
const DISK_TIMEOUT: Duration = Duration::from_secs(1);
/// Write speed that is assumed for extending [`DISK_TIMEOUT`], in bytes per second.
const MIN_WRITE_SPEED: u32 = 1024 * 1024;

/// Records a request from the leader with this vote, unless this node knows a later vote.
pub(crate) fn heard_from_leader(inner: &Inner, vote: Vote) {
    if vote.is_committed() && vote >= inner.published_vote() {
        *inner.leader_heard.lock() = Instant::now();
        inner.has_lost_leader.store(false, Ordering::Release);
    }
}

/// Starts an election whenever this node is a voter and the leader has been silent for too long.
pub(crate) async fn run_timer(inner: Weak<Inner>) {
    let (mut known, mut restarted, mut changes) = (Vote::default(), Instant::now(), 0);
    let mut drawn = None;
    loop {
        let Some(inner) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let (timing, vote) = (&inner.timing, inner.published_vote());
        let is_voter = inner.configurations().iter().any(|voters| voters.contains(&inner.id()));
        if vote != known || !is_voter || inner.leads() {
            changes = if vote.is_committed() { 0 } else { changes + u32::from(vote != known) };
            (known, restarted, drawn) = (vote, Instant::now(), None);
            inner.has_lost_leader.store(false, Ordering::Release);
        }
        let timeout = *drawn.get_or_insert_with(|| {
            let doublings = MAX_DOUBLINGS.min(changes / CHANGES_PER_DOUBLING);
            SeededRandom::between(timing.election_min, timing.election_max) * (1 << doublings)
        });
        // Voters reject candidates until the leader's lease has expired.
        let lease = if vote.is_committed() { timing.election_max } else { Duration::ZERO };
        let heard = *inner.leader_heard.lock();
        let deadline = restarted.max(heard + lease) + timeout + inner.allowance();
        if Instant::now() >= deadline {
            inner.has_lost_leader.store(true, Ordering::Release);
            let wins = wins_pre_vote(&inner).await;
            if *inner.leader_heard.lock() != heard {
                inner.has_lost_leader.store(false, Ordering::Release);
            } else if wins && inner.vote().await.is_some_and(|(now, _)| now == vote) {
                let _ = inner.raft().trigger().elect().await;
            }
            (restarted, drawn) = (Instant::now(), None);
            continue;
        }
        let interval = match (is_voter, vote.is_committed()) {
            (false, _) => LEARNER_INTERVAL,
            (true, false) => timing.heartbeat / 2,
            (true, true) => pace::among_peers(&inner, timing.heartbeat),
        };
        let next = pace::next(inner.started, interval);
        // The deadline of a leader or a learner moves with each turn.
        let next = if is_voter && !inner.leads() { next.min(deadline) } else { next };
        drop(inner);
        tokio::time::sleep_until(next).await;
    }
}

/// Whether a majority would vote for this node.
async fn wins_pre_vote(inner: &Inner) -> bool {
    let Ok(last) = inner.log.last_id() else { return false };
    let (configurations, mut granted) = (inner.configurations(), BTreeSet::from([inner.id()]));
    let others = &configurations.iter().flatten().copied().collect::<BTreeSet<_>>() - &granted;
    let ask = async |node| {
        let address = inner.address_of(node)?;
        let to = To::node(node, &address);
        let response = inner.network.peers.send(to, &PreVote(last), RESPONSE_TIMEOUT).await;
        response.ok()?.then_some(node)
    };
    let mut responses: FuturesUnordered<_> = others.into_iter().map(ask).collect();
    while !is_majority(&configurations, &granted) {
        let Some(response) = responses.next().await else { return false };
        granted.extend(response);
    }
    true
}

/// Whether this node would vote for a candidate with this last log entry.
pub(crate) fn grants_pre_vote(inner: &Inner, theirs: Option<LogId>) -> bool {
    let lease = inner.timing.election_max + inner.allowance() / 2;
    let has_leader = if inner.leads() {
        !inner.network.is_muted()
    } else {
        inner.published_vote().is_committed() && inner.leader_heard.lock().elapsed() < lease
    };
    !has_leader && inner.log.last_id().is_ok_and(|own| theirs >= own)
}

/// Sends heartbeats to the voters that Raft is too busy to send any, while this node leads.
///
/// A leader that reaches no majority sends nothing to the voters, or those that it still reaches
/// would never help to elect another one.
pub(crate) async fn send_heartbeats(inner: Weak<Inner>) {
    // A request to Raft that shows whether it is waiting for the disk, and when it was made.
    let mut check: Option<(Instant, JoinHandle<_>)> = None;
    loop {
        let Some(inner) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let (interval, voters, vote) =
            (inner.timing.heartbeat, inner.voters(), inner.published_vote());
        let is_muted = !inner.reaches_majority(2 * inner.timing.liveness);
        inner.network.set_voters(voters.clone(), is_muted);
        check.take_if(|(_, request)| request.is_finished());
        // A leader that was removed from the voters steps down and keeps its vote.
        let is_leader = inner.leads() && vote.leader_id().voted_for() == Some(inner.id());
        let is_due =
            |node: &NodeId| *node != inner.id() && !inner.network.has_appended(*node, 2 * interval);
        for node in voters.into_iter().filter(|node| is_leader && !is_muted && is_due(node)) {
            let (asked, _) = check.get_or_insert_with(|| {
                let inner = Arc::clone(&inner);
                (Instant::now(), tasks::spawn(async move { inner.vote().await }))
            });
            let writing = Duration::from_secs(inner.writing_bytes.load(Ordering::Relaxed) as u64);
            if asked.elapsed() < DISK_TIMEOUT + inner.allowance() + writing / MIN_WRITE_SPEED {
                tasks::spawn(send_heartbeat(Arc::clone(&inner), node, vote));
            }
        }
        let next = pace::next(inner.started, pace::among_peers(&inner, interval));
        drop(inner);
        tokio::time::sleep_until(next).await;
    }
}

async fn send_heartbeat(inner: Arc<Inner>, node: NodeId, vote: Vote) {
    let Some(address) = inner.address_of(node) else { return };
    let (peers, to) = (&inner.network.peers, To::node(node, &address));
    let _ = peers.send(to, &Heartbeat(vote), RESPONSE_TIMEOUT).await;
}
