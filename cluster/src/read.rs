//! Linearizable reads: up to which index this node must have applied the log before a read of its
//! own copy is as good as the leader's.
//!
//! A round asks the leader once on behalf of all readers that came before it began. Readers that
//! come while it runs wait for the next one. A round takes one round trip from any node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::{CommittedLeaderId, RaftState};
use tokio::sync::{Semaphore, mpsc};

use crate::network::{Observation, Observe, ReadIndex, To};
use crate::node::{Inner, Reader, is_majority};
use crate::raft::{Member, Vote};
use crate::tasks;
use crate::{Index, NodeId};

/// Maximum number of readers that wait for a round.
pub(crate) const MAX_READERS: usize = 64 * 1024;
/// Timeout for one request to the leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(1000);
/// Interval between attempts to find a leader.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Time after which the next round starts although the last one is still running. On a slow link a
/// reader would otherwise wait for two round trips.
const ROUND_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum number of concurrent rounds.
const MAX_ROUNDS: usize = 32;

/// A linearizable read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// There is no leader, or it can't be reached.
    #[error("no leader responded within {seconds} s")]
    Unavailable {
        /// How long the node has tried, in seconds.
        seconds: u64,
    },
    /// This node has stopped.
    #[error("this node has stopped")]
    Stopped,
}

/// Runs rounds until the node is dropped.
pub(crate) async fn run(inner: std::sync::Weak<Inner>, mut readers: mpsc::Receiver<Reader>) {
    let rounds = Arc::new(Semaphore::new(MAX_ROUNDS));
    while let Some(first) = readers.recv().await {
        let permit = Arc::clone(&rounds).acquire_owned().await;
        let mut round = vec![first];
        while let Ok(next) = readers.try_recv() {
            round.push(next);
        }
        let Some(inner) = inner.upgrade() else { return };
        let running = tasks::spawn(async move {
            let index = catch_up(&inner).await;
            for reader in round {
                let _ = reader.send(index);
            }
            drop(permit);
        });
        let _ = tokio::time::timeout(ROUND_INTERVAL, running).await;
    }
}

/// Asks the leader for the read index and waits until this node has applied it; `None` if that does
/// not happen in time.
pub(crate) async fn catch_up(inner: &Arc<Inner>) -> Option<Index> {
    let (deadline, mut waiting) = (inner.deadline(inner.timing.read), None);
    let index = loop {
        let attempt = async {
            match inner.leader()? {
                (node, _) if node == inner.id() => read_index_here(inner).await,
                // A leader that hangs is replaced before the request times out.
                (node, address) => inner.while_led_by(node, ask(inner, node, &address)).await?,
            }
        };
        // Raft does not respond while it waits for the disk.
        let within = ATTEMPT_TIMEOUT + inner.allowance();
        match tokio::time::timeout(within, attempt).await.unwrap_or_default() {
            Some(index) => break index,
            None if deadline.has_expired() || inner.is_stopped() => return None,
            None => waiting.get_or_insert_with(|| inner.start_waiting()),
        };
        tokio::time::sleep(RETRY_INTERVAL).await;
    };
    let mut needed = index;
    loop {
        inner.wait_applied(needed, deadline).await.then_some(())?;
        let mut promised = inner.promised.lock();
        promised.take_if(|promised| *promised <= needed);
        let Some(later) = *promised else { return Some(needed) };
        needed = later;
    }
}

/// Asks the leader for the read index. The request carries this node's vote as it is now, after the
/// readers have come.
async fn ask(inner: &Inner, leader: NodeId, address: &str) -> Option<Index> {
    let configurations = inner.configurations();
    if !is_majority(&configurations, &BTreeSet::from([inner.id(), leader]))
        && let Some(index) = ask_voters(inner, &configurations).await
    {
        return Some(index);
    }
    let (vote, _) = inner.vote().await?;
    let to = To::node(leader, address);
    inner.peers.send(to, &ReadIndex(vote), ATTEMPT_TIMEOUT).await.unwrap_or_default()
}

/// Asks all voters at once, which saves the round trip in which the leader would ask them.
///
/// If a majority still has the leader's vote after the readers have come, no later leader had been
/// elected by then, so the leader's commit index covers every earlier commit.
async fn ask_voters(inner: &Inner, configurations: &[BTreeSet<NodeId>]) -> Option<Index> {
    let ask = async |node| {
        if node == inner.id() {
            return Some((node, observe(inner).await?));
        }
        let address = inner.address_of(node).filter(|_| inner.is_live(node))?;
        let asked = inner.peers.send(To::node(node, &address), &Observe(), ATTEMPT_TIMEOUT).await;
        Some((node, asked.ok()??))
    };
    let voters: BTreeSet<_> = configurations.iter().flatten().copied().collect();
    let mut responses: FuturesUnordered<_> = voters.into_iter().map(ask).collect();
    let mut observed: Vec<(NodeId, Observation)> = Vec::new();
    // Half of the attempt is left for the leader, which may reach voters that this node does not.
    let deadline = tokio::time::Instant::now() + (ATTEMPT_TIMEOUT + inner.allowance()) / 2;
    while let Ok(Some(response)) = tokio::time::timeout_at(deadline, responses.next()).await {
        observed.extend(response);
        for (_, leader) in &observed {
            let Some((index, configurations)) = &leader.committed else { continue };
            let agreeing = observed.iter().filter(|(_, other)| other.vote == leader.vote);
            if is_majority(configurations, &agreeing.map(|(node, _)| *node).collect()) {
                return Some(*index);
            }
        }
    }
    None
}

/// This node's vote, and its commit index if it leads.
pub(crate) async fn observe(inner: &Inner) -> Option<Observation> {
    let (id, led_until) = (inner.id(), inner.led_until);
    let look = move |state: &RaftState<NodeId, Member, _>| {
        let vote = *state.vote_ref();
        let term = vote.leader_id().term;
        let is_leader = vote.is_committed() && vote.leader_id().voted_for() == Some(id);
        // A leader knows the commit index only once an entry of its own term is committed.
        let own = CommittedLeaderId::new(term, id);
        let committed = state.committed.filter(|committed| is_leader && committed.leader_id == own);
        let committed = committed.map(|committed| {
            let membership = state.membership_state.effective().membership();
            let index = committed.index.max(led_before(led_until, term));
            (index, membership.get_joint_config().clone())
        });
        Observation { vote, committed }
    };
    inner.raft().with_raft_state(look).await.ok()
}

/// The read index for another node, if this node leads.
///
/// The other node's vote is as good as its answer to a heartbeat: when its readers came, it had not
/// voted for a later leader. Where the two nodes are a majority, as in a cluster of three, there
/// was no other leader at that time, and no other node has to be asked.
pub(crate) async fn read_index_for(inner: &Inner, other: NodeId, vote: Vote) -> Option<Index> {
    let own = observe(inner).await?;
    let both = BTreeSet::from([inner.id(), other]);
    match own.committed {
        Some((index, voters)) if own.vote == vote && is_majority(&voters, &both) => Some(index),
        _ => read_index_here(inner).await,
    }
}

/// The read index, if this node leads and a majority confirms it.
///
/// A node that resumes as the leader it was does not know yet which of its entries are committed,
/// and openraft then returns an index that is too low. Everything in its log may be committed, so
/// readers wait for all of it.
pub(crate) async fn read_index_here(inner: &Inner) -> Option<Index> {
    // From Raft's own state: the published metrics are still empty in the first moments after a
    // start.
    let (vote, _) = inner.vote().await?;
    let term = vote.leader_id().term;
    let (read, _) = inner.raft().get_read_log_id().await.ok()?;
    Some(read.map_or(0, |id| id.index).max(led_before(inner.led_until, term)))
}

/// The last log index of this node when it stopped, if it was the leader of this term.
fn led_before(led_until: Option<(u64, Index)>, term: u64) -> Index {
    led_until.filter(|(led, _)| *led == term).map_or(0, |(_, last)| last)
}
