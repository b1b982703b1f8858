//! Deletes purged log entries in small steps: a thousand deletions at once would delay every
//! commit.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::flusher::Flusher;
use super::keys;
use crate::Index;
use crate::disk::{self, Batch, Disk, Engine};
use crate::tasks;

/// Number of entries deleted in one step.
const STEP_ENTRIES: usize = 32;
/// Delay between two steps, which leaves the disk to others.
const STEP_DELAY: Duration = Duration::from_millis(2);

/// A handle to the task, to tell it what was purged. The task ends when the last handle is dropped.
#[derive(Clone)]
pub(super) struct Sweeper {
    first: Arc<watch::Sender<Index>>,
}

impl Sweeper {
    /// Starts the task on the current runtime. It first continues what a crash has interrupted.
    pub(super) fn start(
        disk: Arc<dyn Disk>,
        engine: Arc<dyn Engine>,
        flusher: Flusher,
        first: Index,
    ) -> Self {
        let (sender, receiver) = watch::channel(first);
        tasks::spawn(run(disk, engine, flusher, receiver));
        Self { first: Arc::new(sender) }
    }

    /// Has every entry before `first` deleted.
    pub(super) fn sweep(&self, first: Index) {
        self.first.send_replace(first);
    }
}

async fn run(
    disk: Arc<dyn Disk>,
    engine: Arc<dyn Engine>,
    flusher: Flusher,
    mut first: watch::Receiver<Index>,
) {
    loop {
        let end = *first.borrow_and_update();
        loop {
            let engine = Arc::clone(&engine);
            match disk::work(&*disk, move || step(&*engine, end)).await {
                Ok(true) => {
                    // Wait for the disk. Otherwise more and more would be deleted while a slow sync
                    // runs, and make the next one even slower.
                    if flusher.barrier().await.is_err() {
                        return;
                    }
                    tokio::time::sleep(STEP_DELAY).await;
                }
                Ok(false) => break,
                Err(error) => {
                    // Nothing waits for this, and nothing is lost. A failing disk is reported by
                    // its other users.
                    tracing::warn!(%error, "purged log entries stay on disk until the next start");
                    return;
                }
            }
            if first.has_changed().is_err() {
                return;
            }
        }
        if first.changed().await.is_err() {
            return;
        }
    }
}

/// Deletes the first entries before `end`, and returns whether there may be more.
fn step(engine: &dyn Engine, end: Index) -> io::Result<bool> {
    let mut batch = Batch::default();
    let mut count = 0;
    for pair in engine.range(keys::ENTRIES.0, &keys::entry(end)).take(STEP_ENTRIES) {
        batch.remove(pair?.0);
        count += 1;
    }
    if count > 0 {
        engine.apply(batch)?;
    }
    Ok(count == STEP_ENTRIES)
}
