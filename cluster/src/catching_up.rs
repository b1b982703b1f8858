//! The wait of a starting node until it takes part in its cluster.

use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::node::{Inner, Progress};
use crate::read::{self, ReadError};
use crate::{announcements, tasks};

/// Interval between checks of the other members.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until this node has caught up. Returns `false` instead if it has data, and reaches no
/// majority.
pub(crate) async fn wait(inner: Arc<Inner>) -> Result<bool, ReadError> {
    *inner.progress.lock() = Progress::Starting;
    let mut has_caught_up = attempt(&inner).await?;
    if has_caught_up {
        announcements::record_start(&inner).await;
        // Commits have not waited for this node so far.
        *inner.progress.lock() = Progress::CaughtUp;
        has_caught_up = attempt(&inner).await?;
    }
    if !has_caught_up {
        *inner.progress.lock() = Progress::Alone;
        tasks::spawn(watch(Arc::downgrade(&inner)));
    }
    Ok(has_caught_up)
}

async fn attempt(inner: &Arc<Inner>) -> Result<bool, ReadError> {
    while read::catch_up(inner).await.is_none() {
        if inner.is_stopped() {
            return Err(ReadError::Stopped);
        }
        // A node that has just joined has no data of its own.
        if inner.was_new || inner.peers.timeouts.is_transferring() {
            tracing::info!("still catching up with the cluster");
        } else if inner.reaches_majority(inner.timing.liveness) {
            tracing::warn!(
                address = inner.address_of(inner.id()),
                "this node reaches a majority, but has not caught up and is not ready; check that \
                 the cluster has a leader that can connect to this node's address"
            );
        } else {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Catches up once a majority responds, for a node that has started without one.
async fn watch(inner: Weak<Inner>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(inner) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let has_majority = || inner.reaches_majority(inner.timing.liveness);
        if !has_majority() {
            *inner.progress.lock() = Progress::Alone;
        } else if read::catch_up(&inner).await.is_some() {
            announcements::record_start(&inner).await;
            *inner.progress.lock() = Progress::CaughtUp;
            return;
        } else if has_majority() {
            // An election has had its time during the attempt.
            *inner.progress.lock() = Progress::Behind;
        }
    }
}
