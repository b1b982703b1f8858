//! Records a release level in the log as soon as all members have it.
//!
//! What only nodes of a level can read is sent and written once that level is recorded. Until then,
//! a node can go back to the previous release. A recorded level never falls.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use serde_bytes::ByteBuf;

use crate::level::{self, Level, RECORDED};
use crate::network::{AskLevel, Refused, To, TooOld};
use crate::node::Inner;
use crate::raft::Command;
use crate::{NodeId, pace, proposal, roster};

/// Interval between two questions to each member.
const INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for an answer.
const ANSWER: Duration = Duration::from_secs(1);
/// Timeout for recording a level. The next round tries again.
const RECORD: Duration = Duration::from_secs(5);

/// Raises the recorded level while this node leads.
pub(crate) async fn watch(inner: Weak<Inner>) {
    while let Some(inner) = pace::turn(&inner, INTERVAL).await {
        if inner.leads()
            && let Some(level) = raise(&inner).await
        {
            tracing::info!(
                release_level = level,
                "the cluster now uses formats that earlier releases can't read"
            );
        }
    }
}

/// Records the lowest level of the members, if that is higher than the recorded one, and returns it.
/// Every member must respond: one that is down may return with an earlier release, and would then
/// be locked out.
pub(crate) async fn raise(inner: &Arc<Inner>) -> Option<Level> {
    let recorded = inner.recorded_level();
    if recorded >= inner.level {
        return None;
    }
    let ask = async |node| level_of(inner, node, &roster::address_if_up(inner, node).ok()?).await;
    let members = inner.member_ids();
    let levels = join_all(members.iter().copied().map(ask)).await;
    let level = levels.into_iter().min().flatten()?;
    // A node that has joined meanwhile was not asked.
    if level < RECORDED || level <= recorded || members != inner.member_ids() {
        return None;
    }
    let record = Command::Extension { level, body: ByteBuf::new() };
    proposal::propose(inner, record, RECORD).await.ok().map(|_| level)
}

/// Rejects a new node whose release is too old, or could not read the cluster's log.
pub(crate) async fn check_new(inner: &Inner, node: NodeId, address: &str) -> Result<(), Refused> {
    let checked = inner.peers.check_release(To::node(node, address), ANSWER).await;
    if checked.is_err_and(|error| error.is_too_old()) {
        return Err(Refused::Final(TooOld.to_string()));
    }
    let Some(own) = level_of(inner, node, address).await else { return Ok(()) };
    level::check("the cluster", inner.recorded_level(), own)
        .map_err(|error| Refused::Final(error.to_string()))
}

/// The release level of a member, if it answers.
pub(crate) async fn level_of(inner: &Inner, node: NodeId, address: &str) -> Option<Level> {
    if node == inner.id() {
        return Some(inner.level);
    }
    inner.peers.send(To::node(node, address), &AskLevel(), ANSWER).await.ok()
}
