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
use crate::level::{FIRST, Level, RECORDED};
use crate::network::{AskLevel, To};
use crate::node::Inner;
use crate::proposal;
use crate::raft::Command;

/// Interval between two questions to each member.
const INTERVAL: Duration = Duration::from_secs(2);
/// Interval between checks of the monitors' reports, which send nothing.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout for an answer.
const ANSWER: Duration = Duration::from_secs(1);
/// Timeout for recording a level. The next round tries again.
const RECORD: Duration = Duration::from_secs(5);

/// Keeps up with the lowest level among the members, and records it while this node leads.
pub(crate) async fn watch(inner: Weak<Inner>) {
    loop {
        let Some(strong) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let asks = strong.probes_all();
        let lowest = if asks { lowest(&strong).await } else { reported(&strong) };
        strong.lowest_level.store(lowest, Ordering::Release);
        let recorded = strong.state.read().level();
        if strong.leads() && lowest >= RECORDED && lowest > recorded {
            let record = Command::Extension { level: lowest, body: ByteBuf::new() };
            let _ = proposal::propose(&strong, record, RECORD).await;
        }
        drop(strong);
        tokio::time::sleep(if asks { INTERVAL } else { REPORT_INTERVAL }).await;
    }
}

/// Records that the cluster uses what only nodes of this level can read; `false` while a member has
/// a lower one, or nothing can be recorded.
pub(crate) async fn require(inner: &Arc<Inner>, level: Level) -> bool {
    if inner.state.read().level() >= level {
        return true;
    }
    let record = Command::Extension { level, body: ByteBuf::new() };
    lowest(inner).await >= level && proposal::propose(inner, record, RECORD).await.is_ok()
}

/// The lowest level among the members. One that does not answer may have any: it keeps the level
/// from rising.
async fn lowest(inner: &Arc<Inner>) -> Level {
    let members = inner.members();
    let asked = members.iter().map(|(node, member)| level_of(inner, *node, &member.address));
    let before = inner.lowest_level.load(Ordering::Acquire);
    let levels = join_all(asked).await.into_iter().map(|level| level.unwrap_or(before));
    levels.fold(inner.level, Level::min)
}

/// The lowest level that the monitors have found among the members.
fn reported(inner: &Inner) -> Level {
    let reports = inner.monitors().into_iter().filter_map(|node| inner.report_of(node));
    let lowest = reports.map(|report| report.lowest_level).min();
    lowest.unwrap_or_else(|| inner.lowest_level.load(Ordering::Acquire)).min(inner.level)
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
