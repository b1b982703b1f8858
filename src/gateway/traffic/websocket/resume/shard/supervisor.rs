//! Watches other nodes for a shard: takes over from a failed owner, ranks the candidates for the
//! replicas, and removes lost replicas from the placement.

use std::time::Duration;

use futures_util::future::{join_all, join3};
use tokio::time::{Instant, timeout};

use super::shared::Shard;
use crate::websocket::resume::host::{Readiness, Request, Response};
use turnpike_model::connection::Placement;

/// Interval between checks.
const INTERVAL: Duration = Duration::from_millis(500);
/// Number of consecutive checks that must find all replicas' nodes dead before the shard is given
/// up. It covers the 30 seconds for which clients try to resume.
const LOST_CHECKS: u32 = 60;
/// Time after which a copy that the placement does not name is freed.
const UNUSED_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which a former owner takes over only from a dead node. Otherwise, two nodes that cannot
/// reach each other would depose each other forever.
const HOLD_BACK: Duration = Duration::from_secs(10);
/// Time without a part after which a transfer is abandoned.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of serving nodes at which a survey stops: an owner, a backup and a spare.
const CANDIDATES: usize = 3;

pub(super) async fn run(shard: &Shard) {
    let mut dead_checks = 0;
    let mut holds_back_until = Instant::now();
    loop {
        let moved = shard.moved.notified();
        let placement = shard.placement();
        let held = shard.local.lock().replica.as_ref().map(|replica| shard.id_of(replica));
        let own = shard.host().process().node;
        let mut is_dead = false;
        match placement.replicas.iter().position(|replica| replica.node == own) {
            Some(at) if Some(placement.replicas[at]) != held => {
                let mut rest = placement.replicas.clone();
                rest.remove(at);
                shard.place(&placement, rest).await;
            }
            Some(0) => {
                join3(survey(shard, &placement), find_exits(shard), check_stages(shard)).await;
                retire(shard, &placement).await;
                holds_back_until = Instant::now() + HOLD_BACK;
            }
            Some(_) => watch_owner(shard, &placement, Instant::now() < holds_back_until).await,
            None if !shard.host().leads() => {}
            None => {
                let checks = placement.replicas.iter().map(|it| shard.host().is_dead(it.node));
                is_dead =
                    !placement.replicas.is_empty() && !join_all(checks).await.contains(&false);
            }
        }
        dead_checks = if is_dead { dead_checks + 1 } else { 0 };
        // A restored backup names nodes that were never members.
        let has_member =
            || placement.replicas.iter().any(|it| shard.host().members().contains(&it.node));
        let is_lost = is_dead && (dead_checks >= LOST_CHECKS || !has_member());
        if is_lost && shard.place(&placement, Vec::new()).await {
            let node = Placement::home(shard.number);
            tracing::warn!(node, "both copies of a node's resumable connections are lost");
        }
        if free_unused(shard).await && placement.replicas.is_empty() {
            moved.await;
        } else {
            let _ = timeout(INTERVAL, moved).await;
        }
    }
}

/// Swaps the roles if the owner has failed. The new owner then replaces its backup.
async fn watch_owner(shard: &Shard, placement: &Placement, holds_back: bool) {
    let owner = placement.replicas[0].node;
    let host = shard.host();
    let is_lost =
        async || if holds_back { host.is_dead(owner).await } else { host.is_silent(owner) };
    let has_failed = is_lost().await
        || matches!(shard.send(owner, Request::Status).await, Response::Absent)
        || is_lost().await;
    if has_failed {
        shard.place(placement, placement.replicas.iter().rev().copied().collect()).await;
    }
}

/// Ranks the nodes by readiness, and then in a ring that starts at the shard's home.
async fn survey(shard: &Shard, placement: &Placement) {
    let mut members = shard.host().members();
    let home = members.partition_point(|node| *node < Placement::home(shard.number));
    members.rotate_left(home);
    let mut ranking = Vec::new();
    let previous = shard.owned(|_, ownership| ownership.ranking.clone()).unwrap_or_default();
    let position = |node| placement.replicas.iter().position(|replica| replica.node == node);
    for node in members.into_iter().filter(|node| !shard.host().is_silent(*node)) {
        match shard.send(node, Request::Status).await {
            Response::Status(_, readiness) => ranking.push((node, readiness)),
            // One lost response is no reason to move a replica.
            Response::Lost if position(node).is_some() => {
                ranking.extend(previous.iter().find(|(known, _)| *known == node));
            }
            _ => {}
        }
        if ranking.iter().filter(|(_, it)| *it == Readiness::Serving).count() >= CANDIDATES {
            break;
        }
    }
    // Among nodes that do not serve, a move gains nothing.
    ranking.sort_by_key(|&(node, readiness)| {
        (readiness, (readiness != Readiness::Serving).then(|| position(node).unwrap_or(usize::MAX)))
    });
    shard.owned(|_, ownership| ownership.ranking = ranking);
    shard.work.notify_one();
}

/// Finds the processes that have certainly exited, whose links need not time out.
async fn find_exits(shard: &Shard) {
    let overdue = shard.owned(|replica, it| it.feeds.overdue(&replica.state));
    let checks = overdue.into_iter().flatten().map(|process| async move {
        let has_exited = match shard.send(process.node, Request::Status).await {
            Response::Status(current, _) => current != process,
            response => matches!(response, Response::Absent),
        };
        if has_exited {
            shard.owned(|_, ownership| ownership.feeds.exited(process));
        }
    });
    join_all(checks).await;
}

async fn check_stages(shard: &Shard) {
    let mut disabled = Vec::new();
    for stage in shard.owned(|replica, _| replica.state.stages()).unwrap_or_default() {
        if shard.host().is_disabled(&stage).await {
            disabled.push(stage);
        }
    }
    shard.owned(|_, ownership| ownership.disabled = disabled);
}

/// Vacates the empty shard of a node that has left the cluster.
async fn retire(shard: &Shard, placement: &Placement) {
    let is_member = shard.host().members().contains(&Placement::home(shard.number));
    if !is_member && shard.owned(|replica, _| replica.state.is_empty()) == Some(true) {
        // The replica goes first, so that no connection opens while the outcome is unknown.
        shard.local.lock().replica = None;
        shard.place(placement, Vec::new()).await;
    }
}

/// Frees an abandoned transfer or replica. Returns whether this node holds nothing of the shard.
async fn free_unused(shard: &Shard) -> bool {
    let is_old = |updated: Instant| updated.elapsed() >= UNUSED_TIMEOUT;
    let is_unused = || {
        !shard.is_placed_here()
            && shard.local.lock().replica.as_ref().is_some_and(|it| is_old(it.updated))
    };
    if is_unused() && shard.refresh().await && is_unused() {
        shard.local.lock().replica = None;
    }
    shard.account();
    let mut local = shard.local.lock();
    local.transfer.take_if(|transfer| transfer.updated.elapsed() >= TRANSFER_TIMEOUT);
    local.replica.is_none() && local.transfer.is_none()
}
