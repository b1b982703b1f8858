//! Follows the release levels of the members while their nodes are replaced.
//!
//! What only nodes from a level on can read is sent and written once all members have that level.
//! The leader then records it in the log, from where on it never falls.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use serde_bytes::ByteBuf;

use crate::NodeId;
use crate::level::{self, FIRST, Level, RECORDED, SHARED_VALUES};
use crate::network::{AskLevel, Refused, To};
use crate::node::Inner;
use crate::pace;
use crate::proposal;
use crate::raft::Command;
use crate::roster;

/// Interval between two questions to each member.
const INTERVAL: Duration = Duration::from_secs(2);
/// Interval between checks of the monitors' reports, which send nothing.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout for an answer.
const ANSWER: Duration = Duration::from_secs(1);
/// Timeout for recording a level. The next round tries again.
const RECORD: Duration = Duration::from_secs(5);
/// Size of the copies in a snapshot from which the cluster records [`SHARED_VALUES`], in bytes. A
/// smaller saving is not worth the end of downgrades.
const MAX_COPIED: u64 = 8 * 1024 * 1024;

/// Keeps up with the lowest level among the members, and records it while this node leads.
pub(crate) async fn watch(inner: Weak<Inner>) {
    let mut copied = None;
    loop {
        let Some(strong) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let asks = strong.probes_all();
        let lowest = if asks { lowest(&strong).await } else { reported(&strong) };
        strong.lowest_level.store(lowest, Ordering::Release);
        let may_record = strong.leads() && lowest > strong.state.read().level();
        let before = copied;
        copied = (may_record && lowest >= SHARED_VALUES)
            .then(|| strong.state.read().documents().copied());
        // Only a new copy counts. An upgrade alone must leave the way back open, because it may fail.
        let saves_space =
            before.zip(copied).is_some_and(|(before, now)| now > before && now >= MAX_COPIED);
        if saves_space || may_record && lowest >= RECORDED {
            record_if_confirmed(&strong, lowest).await;
        }
        let next = pace::next(strong.started, if asks { INTERVAL } else { REPORT_INTERVAL });
        drop(strong);
        tokio::time::sleep_until(next).await;
    }
}

/// Records a level if every member reports it now. A member that is down may return with an earlier
/// release, and would then be locked out.
async fn record_if_confirmed(inner: &Arc<Inner>, level: Level) {
    if levels(inner).await.into_iter().all(|it| it >= Some(level)) && record(inner, level).await {
        tracing::info!(
            release_level = level,
            "the cluster now uses formats that earlier releases can't read"
        );
    }
}

async fn record(inner: &Arc<Inner>, level: Level) -> bool {
    let record = Command::Extension { level, body: ByteBuf::new() };
    proposal::propose(inner, record, RECORD).await.is_ok()
}

/// Records that the cluster uses what only nodes of this level can read; `false` while a member has
/// a lower one, or nothing can be recorded.
pub(crate) async fn require(inner: &Arc<Inner>, level: Level) -> bool {
    if inner.state.read().level() >= level {
        return true;
    }
    lowest(inner).await >= level && record(inner, level).await
}

/// The lowest level among the members. One that does not answer may have any: it keeps the level
/// from rising.
async fn lowest(inner: &Arc<Inner>) -> Level {
    let before = inner.lowest_level.load(Ordering::Acquire);
    let levels = levels(inner).await.into_iter().map(|level| level.unwrap_or(before));
    levels.fold(inner.level, Level::min)
}

/// Asks each member for its level.
async fn levels(inner: &Inner) -> Vec<Option<Level>> {
    let ask = async |node| level_of(inner, node, &roster::address_if_up(inner, node).ok()?).await;
    join_all(inner.member_ids().into_iter().map(ask)).await
}

/// The lowest level that the monitors have found among the members.
fn reported(inner: &Inner) -> Level {
    let reports = inner.monitors().into_iter().filter_map(|node| inner.report_of(node));
    let lowest = reports.map(|report| report.lowest_level).min();
    lowest.unwrap_or_else(|| inner.lowest_level.load(Ordering::Acquire)).min(inner.level)
}

/// Rejects a new node that could not read the cluster's log.
pub(crate) async fn check_new(inner: &Inner, node: NodeId, address: &str) -> Result<(), Refused> {
    let needed = inner.state.read().level();
    if needed >= SHARED_VALUES
        && let Some(own) = level_of(inner, node, address).await
    {
        level::check("the cluster", needed, own)
            .map_err(|error| Refused::Final(error.to_string()))?;
    }
    Ok(())
}

/// The release level of a member, if it answers.
pub(crate) async fn level_of(inner: &Inner, node: NodeId, address: &str) -> Option<Level> {
    if node == inner.id() {
        return Some(inner.level);
    }
    match inner.peers.send(To::node(node, address), &AskLevel(), ANSWER).await {
        Ok(level) => Some(level),
        Err(error) if error.is_unknown_message() => Some(FIRST),
        Err(_) => None,
    }
}
