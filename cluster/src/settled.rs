//! Waiting until all members have processed a commit.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::network::{Settle, To};
use crate::node::{Inner, Progress};
use crate::raft::Member;
use crate::{Index, NodeId, roster, tasks};

/// Maximum time by which a member's transfer extends the wait for it. Clients commonly give up after
/// a minute, and then repeat their call.
const MAX_EXTENSION: Duration = Duration::from_secs(40);

/// Which members have not processed a commit. The commit is settled when no live member lags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settled {
    /// Live members that did not process it in time.
    pub lagging: Vec<NodeId>,
    /// Members that do not respond, and have not stopped cleanly.
    pub absent: Vec<NodeId>,
}

/// Waits until every live member has processed everything up to `index`.
pub(crate) async fn settled(inner: &Arc<Inner>, index: Index, within: Duration) -> Settled {
    let deadline = inner.deadline(within);
    let others = inner.members().into_iter().filter(|(node, _)| *node != inner.id());
    let asked: Vec<_> = others
        .map(|(node, member)| {
            (node, tasks::spawn(ask_settled(Arc::clone(inner), node, member, index, within)))
        })
        .collect();
    let mut settled = Settled::default();
    if !inner.has_processed(index, deadline).await {
        settled.lagging.push(inner.id());
    }
    for (node, task) in asked {
        match task.await.unwrap_or(Answer::Absent) {
            Answer::There => {}
            Answer::Lagging => settled.lagging.push(node),
            Answer::Absent if roster::state_of(inner, node).is_stopped() => {}
            Answer::Absent => settled.absent.push(node),
        }
    }
    settled
}

/// Like [`settled`], for a stopping node, whose own application processes no further commits.
pub(crate) async fn settled_elsewhere(inner: &Arc<Inner>, index: Index, within: Duration) {
    let others = inner.members().into_iter().filter(|(node, _)| *node != inner.id());
    let asked =
        others.map(|(node, member)| ask_settled(Arc::clone(inner), node, member, index, within));
    let _ = tokio::time::timeout(within + inner.allowance(), join_all(asked)).await;
}

/// Waits until this node has processed everything up to `index`, for another node.
///
/// A node that is still receiving its first copy serves nothing yet, and may take minutes. It promises
/// to apply the index before its first linearizable read returns.
pub(crate) async fn confirm(inner: &Inner, index: Index, within: Duration) -> bool {
    // It catches up once more before it serves.
    if *inner.progress.lock() == Progress::Starting {
        return true;
    }
    let is_starting = inner.tracks_processing && *inner.processed.borrow() == 0;
    if is_starting
        && inner.peers.timeouts.is_transferring()
        && let Some(promised) = inner.promised.lock().as_mut()
    {
        *promised = index.max(*promised);
        return true;
    }
    let processed = inner.has_processed(index, inner.deadline(inner.timing.transact));
    tokio::time::timeout(within, processed).await.unwrap_or(false)
}

enum Answer {
    There,
    Lagging,
    Absent,
}

/// Asks one member repeatedly until it has processed the index, is found absent, or the time is
/// over.
async fn ask_settled(
    inner: Arc<Inner>,
    node: NodeId,
    member: Member,
    index: Index,
    within: Duration,
) -> Answer {
    let started = Instant::now();
    let mut restarted = started;
    loop {
        if roster::address_if_up(&inner, node).is_err() {
            return Answer::Absent;
        }
        if inner.report_of(node).is_some_and(|report| report.is_transferring) {
            restarted = Instant::now().min(started + MAX_EXTENSION);
        }
        let deadline = restarted + within + inner.allowance();
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Answer::Lagging;
        }
        // Short requests, so that a member that stops answering is found absent by its silence and
        // not only at the deadline.
        let within = left.min(inner.timing.liveness);
        let question = Settle((index, within.as_millis() as u64));
        match inner
            .peers
            .send(To::node(node, &member.address), &question, within + Duration::from_millis(250))
            .await
        {
            Ok(true) => return Answer::There,
            Ok(false) => {}
            Err(error) if error.is_gone() => return Answer::Absent,
            Err(_) if !inner.is_live(node) => return Answer::Absent,
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}
