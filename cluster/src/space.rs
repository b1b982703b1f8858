//! Free disk space: writes are refused while there is too little, so that the store never runs into
//! a full disk.
//!
//! The reserve is for what a node can't refuse: votes, entries that the cluster has committed, and
//! the next snapshot. An application can exempt small changes that its own service depends on: they
//! may use most of it. A leader without space would refuse writes for the whole cluster, so it
//! transfers leadership to a voter that has some.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::NodeId;
use crate::disk::Disk;
use crate::leadership;
use crate::member_records::MEMBER_RECORDS;
use crate::network::{AskRoom, To};
use crate::node::Inner;
use crate::pace;
use crate::raft::Command;
use crate::start_error::StartError;
use crate::store::SNAPSHOT;
use crate::transaction::NoSpace;

/// A node starts if at least the reserve divided by this is free. Starting writes little, and a
/// node with less than its reserve still serves its documents.
const START_FRACTION: u64 = 8;
/// Fraction of the reserve that must be free for changes that are exempt from it.
const EXEMPT_FRACTION: u64 = 4;
/// Interval between the leader's checks of its disk.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Time within which a leader without disk space has transferred leadership, if another voter has
/// space.
pub(crate) const HAND_OVER_TIME: Duration = Duration::from_secs(1);
/// Timeout for a voter's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(250);
/// Bytes beyond what is needed from which on the disk is not asked for each write.
const AMPLE: u64 = 1024 * 1024 * 1024;
/// Time for which it is not asked then: too short to fill that much.
pub(crate) const AMPLE_TIME: Duration = Duration::from_millis(10);

/// Checks whether this node has space for new writes.
pub(crate) fn check(inner: &Inner) -> Result<(), NoSpace> {
    let now = Instant::now();
    if now < *inner.ample_until.lock() {
        return Ok(());
    }
    if spare(inner, required(inner))? >= AMPLE {
        *inner.ample_until.lock() = now + AMPLE_TIME;
    }
    Ok(())
}

/// The free bytes that new writes need. The next snapshot is written beside the last one.
pub(crate) fn required(inner: &Inner) -> u64 {
    inner.reserve.saturating_add(inner.disk.size(SNAPSHOT))
}

/// Checks whether this node has space for a command.
pub(crate) fn check_command(inner: &Inner, command: &Command) -> Result<(), NoSpace> {
    if is_exempt(inner, command) {
        spare(inner, inner.reserve / EXEMPT_FRACTION).map(drop)
    } else {
        check(inner)
    }
}

/// Whether a command changes only documents that are exempt from the reserve.
fn is_exempt(inner: &Inner, command: &Command) -> bool {
    let (Some(exempt), Command::Transact { transaction, .. }) = (inner.exempt.get(), command)
    else {
        return false;
    };
    let is_exempt = |key: &str| {
        key.starts_with(MEMBER_RECORDS) || exempt.iter().any(|start| key.starts_with(start))
    };
    transaction.changes.iter().all(|change| is_exempt(change.key()))
}

/// Checks whether this node has space for a file, beside its reserve.
pub(crate) fn check_file(inner: &Inner, bytes: u64) -> Result<(), NoSpace> {
    spare(inner, inner.reserve.saturating_add(bytes)).map(drop)
}

/// The free bytes beyond those that are wanted.
fn spare(inner: &Inner, wanted: u64) -> Result<u64, NoSpace> {
    let free = inner.disk.free();
    if free >= wanted {
        return Ok(free - wanted);
    }
    Err(NoSpace { node: inner.id(), directory: inner.data.display().to_string(), free, wanted })
}

/// Checks whether a node has the space to start.
pub(crate) fn check_start(disk: &dyn Disk, data: &Path, reserve: u64) -> Result<(), StartError> {
    let (free, wanted) = (disk.free(), reserve / START_FRACTION);
    if free >= wanted {
        Ok(())
    } else {
        Err(StartError::NoSpace { path: data.to_owned(), free, wanted })
    }
}

/// Transfers leadership while this node leads and has no space. Only voters with space are
/// considered, so that leadership does not move back and forth.
pub(crate) async fn watch(inner: Weak<Inner>) {
    while let Some(inner) = pace::turn(&inner, CHECK_INTERVAL).await {
        if !inner.leads() {
            continue;
        }
        let Err(why) = check(&inner) else { continue };
        let voters_with_space = voters_with_space(&inner).await;
        if !voters_with_space.is_empty() {
            tracing::warn!(%why, "transferring leadership because this node is rejecting writes");
            leadership::hand_over_to_one_of(&inner, &voters_with_space).await;
        }
    }
}

/// The other voters that have space.
async fn voters_with_space(inner: &Arc<Inner>) -> BTreeSet<NodeId> {
    let voters = inner.voters();
    let others = inner
        .members()
        .into_iter()
        .filter(|(node, _)| *node != inner.id() && voters.contains(node));
    let asked = others.map(|(node, member)| async move {
        let has_room =
            inner.peers.send(To::node(node, &member.address), &AskRoom(), ANSWER_TIMEOUT).await;
        has_room.unwrap_or(false).then_some(node)
    });
    join_all(asked).await.into_iter().flatten().collect()
}
