//! Leaving: a node that ends for good hands leadership over and has itself removed from the
//! members.
//!
//! Its data directory can be used again: a node that is told to join there begins as a new one.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::disk::{self, Directory, Disk};
use crate::identity::Identity;
use crate::membership::{self, MembershipError};
use crate::network::MembershipChange;
use crate::node::Inner;
use crate::{leadership, read, removal_check, repair};

/// File that marks the directory of a node that has left.
const MARKER_FILE: &str = "left";

/// Whether a node is the only member. It has nobody to leave.
fn is_last(inner: &Inner) -> bool {
    matches!(inner.members()[..], [(only, _)] if only == inner.id())
}

/// Checks that the cluster goes on without this node: a majority of the other voters has to answer,
/// now and not only of late.
pub(crate) async fn check(inner: &Inner) -> Result<(), MembershipError> {
    let (id, voters) = (inner.id(), inner.voters());
    let rest = &voters - &BTreeSet::from([id]);
    // A node that has just joined knows no members yet.
    if voters.is_empty() || is_last(inner) {
        return Ok(());
    }
    if rest.is_empty() {
        return Err(MembershipError::Refused(format!(
            "node {id} is the only voter, and the learners can't run without a voter; promote a \
             learner first"
        )));
    }
    let live = membership::answering(inner, &rest).await;
    if live > rest.len() / 2 {
        return Ok(());
    }
    Err(MembershipError::Refused(format!(
        "without node {id} the cluster would have no majority: only {live} of the other {} voters \
         are reachable",
        rest.len()
    )))
}

/// Leaves the cluster; says whether there was anybody to leave.
pub(crate) async fn leave(inner: &Arc<Inner>) -> Result<bool, MembershipError> {
    if inner.identity.read().removed {
        return Ok(true);
    }
    check(inner).await?;
    if read::catch_up(inner).await.is_none() {
        return Err(MembershipError::Unavailable(inner.timing.read));
    }
    if is_last(inner) {
        return Ok(false);
    }
    check(inner).await?;
    leadership::hand_over(inner).await;
    // Its removal is no surprise.
    inner.departing.store(true, Ordering::Release);
    if let Err(error) = membership::change(inner, MembershipChange::Remove(inner.id())).await {
        inner.departing.store(false, Ordering::Release);
        return Err(error);
    }
    removal_check::record(inner);
    if let Err(error) = disk::write(&*inner.disk, MARKER_FILE, &inner.id()) {
        tracing::warn!(%error,
            "this node has left its cluster, and its data directory can't be reused; start with \
             an empty directory");
    }
    Ok(true)
}

/// Removes what a node has left behind that has left its cluster.
pub(crate) fn forget(directory: &Directory) -> io::Result<()> {
    if directory.open(MARKER_FILE)?.is_some() {
        // A node that was not removed is another one, which has begun here since.
        if Identity::read(directory)?.is_none_or(|identity| identity.removed) {
            directory.discard(&repair::files())?;
        }
        directory.discard(&[MARKER_FILE])?;
    }
    Ok(())
}
