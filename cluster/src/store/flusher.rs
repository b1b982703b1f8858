//! Group commit: one task syncs the disk on behalf of all writers that are waiting.
//!
//! Writers that come while a sync runs wait for the next one, which serves all of them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::durable_index::DurableIndex;
use crate::disk::{Disk, Engine};
use crate::samples::Samples;
use crate::tasks;

/// Maximum number of waiting writers; further ones wait for a place in the queue.
const QUEUE: usize = 4096;

/// Called when everything that was written before is on disk.
type Waiter = Box<dyn FnOnce() + Send>;

/// A handle to the task. The task ends when the last handle is dropped.
#[derive(Clone)]
pub(super) struct Flusher {
    waiters: mpsc::Sender<Waiter>,
    times: Arc<Mutex<Samples>>,
}

impl Flusher {
    /// Starts the task on the current runtime.
    pub(super) fn start(
        disk: Arc<dyn Disk>,
        engine: Arc<dyn Engine>,
        durable_index: Arc<DurableIndex>,
    ) -> Self {
        let (waiters, queue) = mpsc::channel(QUEUE);
        let times = Arc::default();
        tasks::spawn(run(disk, engine, durable_index, queue, Arc::clone(&times)));
        Self { waiters, times }
    }

    /// The median time of the latest syncs.
    pub(super) fn sync_time(&self) -> Option<Duration> {
        self.times.lock().median()
    }

    /// Calls `then` once everything written so far is on disk.
    pub(super) async fn after(&self, then: impl FnOnce() + Send + 'static) -> io::Result<()> {
        self.waiters.send(Box::new(then)).await.map_err(|_| ended())
    }

    /// Waits until everything written so far is on disk.
    pub(super) async fn barrier(&self) -> io::Result<()> {
        let (done, waiting) = oneshot::channel();
        self.after(move || {
            let _ = done.send(());
        })
        .await?;
        waiting.await.map_err(|_| ended())
    }
}

fn ended() -> io::Error {
    io::Error::other("a disk write failed")
}

async fn run(
    disk: Arc<dyn Disk>,
    engine: Arc<dyn Engine>,
    durable_index: Arc<DurableIndex>,
    mut queue: mpsc::Receiver<Waiter>,
    times: Arc<Mutex<Samples>>,
) {
    while let Some(first) = queue.recv().await {
        let mut group = vec![first];
        while group.len() < QUEUE
            && let Ok(next) = queue.try_recv()
        {
            group.push(next);
        }
        let (engine, durable_index) = (Arc::clone(&engine), Arc::clone(&durable_index));
        let sync = move || {
            let begun = durable_index.begin();
            engine.sync()?;
            durable_index.synced(begun)
        };
        let started = Instant::now();
        if let Err(error) = disk.work(Box::new(sync)).await {
            disk.fail(&error);
            return;
        }
        times.lock().add(started.elapsed());
        for waiter in group {
            waiter();
        }
    }
}
