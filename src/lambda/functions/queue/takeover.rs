//! Finds events that no task is working on: this node's events after a restart, and the events of
//! nodes that have died or left the cluster.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::delivery;
use super::store::{self, Pending};
use crate::{Inner, metrics};
use turnpike_catalog::{Edit, Error, Protection, Stored, keys};
use turnpike_model::invoke_config::MAX_AGE_SECONDS;
use turnpike_observe::job_failed;

/// Mean interval between checks. Intervals vary, so that nodes rarely compete for the same events.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time without a response after which a node loses its events.
const SILENCE: Duration = Duration::from_secs(10);
/// Time without a majority after which this node no longer attempts to store events.
const CUT_OFF: Duration = Duration::from_secs(5);
/// Age at which even a live node loses its events, in seconds: it no longer runs functions.
const ABANDONED_SECONDS: i64 = MAX_AGE_SECONDS as i64 + 3600;
/// Maximum number of events that are read at a time, or moved in one commit.
const BATCH: usize = 1000;

/// Runs until the node stops.
pub(crate) async fn run(inner: Arc<Inner>) {
    let mut last_majority = Instant::now();
    while !inner.queue.turns.is_closed() {
        let has_majority = inner.catalog.cluster().health().has_majority;
        if has_majority {
            last_majority = Instant::now();
        }
        let is_cut_off = last_majority.elapsed() > CUT_OFF + inner.catalog.allowance();
        inner.queue.is_cut_off.store(is_cut_off, Ordering::Relaxed);
        if has_majority && let Err(error) = take_over(&inner).await {
            job_failed!("invocations", %error, "failed to take over asynchronous invocations");
        }
        resume(&inner);
        tokio::time::sleep(INTERVAL.mul_f64(rand::random_range(0.5..1.5))).await;
    }
}

/// Starts a task for each event in this node's queue that has none.
fn resume(inner: &Arc<Inner>) {
    let node = inner.catalog.cluster().id().to_string();
    let own = inner.catalog.read(|it| it.count(&keys::queued_events_of::<Pending>(&node)));
    metrics::set_queued_events(own);
    if own <= inner.queue.running.lock().len() as u64 {
        return;
    }
    let (start, all) = (format!("{node}:"), keys::queued_events::<Pending>());
    let mut after = start.clone();
    loop {
        let found = inner.catalog.read(|documents| documents.piece(&all, Some(&after), BATCH));
        for event in &found {
            let Some(id) = event.name().strip_prefix(&start) else { return };
            delivery::start(inner, id.to_owned(), false);
        }
        let Some(last) = found.last() else { return };
        last.name().clone_into(&mut after);
    }
}

/// Moves one batch of events from each lost node to this node's queue.
async fn take_over(inner: &Arc<Inner>) -> Result<(), Error> {
    let (cluster, all) = (inner.catalog.cluster(), keys::queued_events::<Pending>());
    let piece = |after: &str, limit| inner.catalog.read(|it| it.piece(&all, Some(after), limit));
    let mut after = String::new();
    while let Some(oldest) = piece(&after, 1).pop() {
        let owner = oldest.name().split(':').next().unwrap_or_default();
        let start = format!("{owner}:");
        // A semicolon sorts directly after a colon, so this skips the rest of the owner's events.
        after = format!("{owner};");
        let Some(node) = owner.parse().ok().filter(|node| *node != cluster.id()) else { continue };
        let is_lost = cluster.is_down_for(node, SILENCE + cluster.allowance());
        let is_abandoned =
            |it: &Pending| inner.clock.seconds() - it.accepted / 1000 > ABANDONED_SECONDS;
        if !is_lost && !is_abandoned(&oldest.read()?)
            || matches!(inner.catalog.protection()?, Protection::Locked(_))
        {
            continue;
        }
        let (mut edit, mut events) = (Edit::new(), Vec::new());
        for found in piece(&start, BATCH).iter().filter(|it| it.name().starts_with(&start)) {
            let stored = Stored { revision: found.revision(), value: found.read()? };
            if is_lost || is_abandoned(&stored.value) {
                edit = edit.delete(&all.key(found.name()), &stored);
                edit = edit.put(&store::own_key(inner, &stored.value.id()), &stored.value);
                events.push(stored.value.id());
            }
        }
        if !events.is_empty() {
            inner.catalog.commit(edit).await?;
            let count = events.len();
            tracing::info!(node, count, "took over another node's asynchronous invocations");
            events.into_iter().for_each(|id| delivery::start(inner, id, false));
        }
    }
    Ok(())
}
