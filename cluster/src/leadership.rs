//! Leadership transfer, and takeover from a leader that has ended, without waiting for an election
//! timeout.
//!
//! Raft's voters ignore a candidate while they may still have a leader, so that a badly connected
//! node can't unseat it. Where it is certain that the leader is leaving or has ended, they are
//! asked to *let go* of it: each raises its vote to the next term, for the successor. That neither
//! gives the successor a vote nor promises anything to another candidate. The successor then asks
//! for votes as any candidate does, and its log decides.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{CommittedLeaderId, LogId};
use tokio::time::Instant;

use crate::NodeId;
use crate::network::{Elect, LetGo, Ping, SendError, To};
use crate::node::Inner;
use crate::pace;
use crate::raft::Vote;
use crate::tasks;

/// Interval between checks of the leader's process.
const CHECK_INTERVAL: Duration = Duration::from_millis(150);
/// Timeout for an answer to such a check. A slow answer proves nothing.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(250);
/// Delay between the attempts of successive voters to take over, so that they don't compete.
const TAKEOVER_DELAY: Duration = Duration::from_millis(60);
/// Timeout for the successor to replicate the whole log, and again for its election.
const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(1000);
/// Timeout for the write in progress, which never ends without a majority.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between checks of the successor's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Transfers leadership to another voter, if this node leads. Proposals wait meanwhile and are then
/// sent to the successor.
pub(crate) async fn hand_over(inner: &Arc<Inner>) {
    hand_over_to_one_of(inner, &inner.voters()).await;
}

/// Transfers leadership to one of these voters, if this node leads.
pub(crate) async fn hand_over_to_one_of(inner: &Arc<Inner>, voters: &BTreeSet<NodeId>) {
    if !inner.leads() {
        return;
    }
    inner.handing_over.store(true, Ordering::Release);
    // Wait for the write in progress: a successor must have the whole log. Without a majority, that
    // write cannot end.
    let deadline = Instant::now() + WRITE_TIMEOUT + inner.allowance();
    let hopeless = async {
        while inner.has_leader() && Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let is_written = tokio::select! {
        biased;
        _ = inner.writing.lock() => true,
        () = hopeless => false,
    };
    if !is_written {
        inner.handing_over.store(false, Ordering::Release);
        return;
    }
    let term = inner.term();
    if let Some(successor) = successor(inner, voters).await {
        let request = LetGo { term, leader: inner.id(), successor, gone: false };
        // The successor raises its own vote when it asks for the others'.
        let others =
            inner.voters().into_iter().filter(|node| ![inner.id(), successor].contains(node));
        ask(inner, others.collect(), request.clone()).await;
        let_go(inner, inner.id(), request).await;
        if let Some(address) = inner.address_of(successor) {
            let _ =
                inner.peers.send(To::node(successor, &address), &Elect(term), ANSWER_TIMEOUT).await;
        }
        let deadline = Instant::now() + HAND_OVER_TIMEOUT + inner.allowance();
        let elected = || inner.leader().is_some_and(|(node, _)| node != inner.id());
        while !elected() && Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        tracing::info!(successor, elected = elected(), "transferred leadership");
    }
    inner.handing_over.store(false, Ordering::Release);
}

/// The one of these voters that has replicated most of the log, once it has all of it.
async fn successor(inner: &Inner, voters: &BTreeSet<NodeId>) -> Option<NodeId> {
    let deadline = Instant::now() + HAND_OVER_TIMEOUT + inner.allowance();
    let last = inner.log.last().ok()?;
    loop {
        let others =
            voters.iter().copied().filter(|node| *node != inner.id() && inner.is_live(*node));
        let (has, node) = others.filter_map(|node| Some((inner.has_log(node)?, node))).max()?;
        if has >= last {
            return Some(node);
        }
        if Instant::now() >= deadline || !inner.leads() {
            return None;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Asks voters to let go of the leader, and returns how many did.
async fn ask(inner: &Arc<Inner>, voters: Vec<NodeId>, request: LetGo) -> usize {
    let asked: Vec<_> = voters
        .into_iter()
        .filter_map(|node| Some((node, inner.address_of(node)?)))
        .map(|(node, address)| {
            let (inner, request) = (Arc::clone(inner), request.clone());
            tasks::spawn(async move {
                let sent = inner.peers.send(To::node(node, &address), &request, 2 * ANSWER_TIMEOUT);
                sent.await.unwrap_or(false)
            })
        })
        .collect();
    let mut count = 0;
    for answer in asked {
        count += usize::from(answer.await.unwrap_or(false));
    }
    count
}

/// Lets go of the leader, if it is still the one in the request, and either the leader itself asks
/// for it or this node also finds that its process has ended.
pub(crate) async fn let_go(inner: &Arc<Inner>, from: NodeId, request: LetGo) -> bool {
    let LetGo { term, leader, successor, gone } = request;
    let known =
        inner.vote().await.is_some_and(|(vote, _)| vote == Vote::new_committed(term, leader));
    let certain =
        if gone { known && is_gone(inner, leader).await } else { known && from == leader };
    if !certain {
        return false;
    }
    // No node has this entry. Raft raises the vote before it rejects the request, which changes
    // nothing else.
    let nowhere = LogId::new(CommittedLeaderId::new(term + 1, successor), u64::MAX - 1);
    let request = AppendEntriesRequest {
        vote: Vote::new(term + 1, successor),
        prev_log_id: Some(nowhere),
        entries: Vec::new(),
        leader_commit: None,
    };
    matches!(inner.raft().append_entries(request).await, Ok(AppendEntriesResponse::Conflict))
}

/// Starts an election, if this node is still in the given term or has let go of that term's leader.
pub(crate) async fn elect(inner: &Inner, term: u64) {
    if inner.term() <= term + 1 && !inner.leads() {
        let _ = inner.raft().trigger().elect().await;
    }
}

/// Whether a member's process has ended: its machine refuses the connection. Silence is not enough.
async fn is_gone(inner: &Inner, node: NodeId) -> bool {
    let Some(address) = inner.address_of(node) else { return false };
    for _ in 0..2 {
        match inner.peers.send(To::node(node, &address), &Ping(), ANSWER_TIMEOUT).await {
            Err(error @ SendError::Unreachable { .. }) => return error.is_gone(),
            // The existing connection has just been closed; the next attempt opens a new one.
            Err(SendError::Broken(_)) => {}
            Ok(()) | Err(_) => return false,
        }
    }
    false
}

/// Checks the leader regularly. Takes over when its process has ended and a majority of the voters
/// agree.
pub(crate) async fn watch_leader(inner: Weak<Inner>) {
    let mut interval = CHECK_INTERVAL;
    while let Some(inner) = pace::turn(&inner, interval).await {
        interval = pace::among_peers(&inner, CHECK_INTERVAL);
        let Some((leader, _)) = inner.leader().filter(|(node, _)| *node != inner.id()) else {
            continue;
        };
        let voters = inner.voters();
        if !voters.contains(&inner.id()) || !is_gone(&inner, leader).await {
            continue;
        }
        let others: Vec<_> = voters.iter().copied().filter(|node| *node != leader).collect();
        let turn = others.iter().position(|node| *node == inner.id()).unwrap_or_default();
        tokio::time::sleep((TAKEOVER_DELAY + inner.allowance() / 2) * turn as u32).await;
        let term = inner.term();
        if inner.leader().is_none_or(|(node, _)| node != leader) || !is_gone(&inner, leader).await {
            continue;
        }
        let request = LetGo { term, leader, successor: inner.id(), gone: true };
        let asked = others.into_iter().filter(|node| *node != inner.id()).collect();
        // This node counts as well.
        let agree = 1 + ask(&inner, asked, request).await;
        if agree > voters.len() / 2 {
            tracing::info!(leader, term, "the leader's process has exited; starting an election");
            elect(&inner, term).await;
        }
    }
}
