//! Moves events from the node's queue into its store, and keeps store and catalog in step.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::deliveries;
use crate::store::{Block, Listed, MAX_GROUPS, Settings, Store};
use turnpike_catalog::{Catalog, Edit, keys};
use turnpike_model::logs::LogGroup;
use turnpike_model::rest::Strings;
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::{LogEvent, by_destination};
use turnpike_observe::metrics::{LOG_BYTES, gauge_of};
use turnpike_observe::queue::{Item, Queue};
use turnpike_observe::tasks;

/// Time for which events gather before they are written; a process that is killed loses these.
const GATHER: Duration = Duration::from_millis(100);
/// Interval between syncs of the files, and between removals of what has expired.
const UPKEEP: Duration = Duration::from_secs(5);
/// Size of the events that are written together, in bytes.
const BATCH: usize = 1 << 20;

/// The logs of this node.
pub(crate) struct Writer {
    pub(crate) node: u64,
    pub(crate) catalog: Catalog,
    pub(crate) clock: Clock,
    pub(crate) settings: Settings,
    pub(crate) queue: Queue<LogEvent>,
    /// The queues of other destinations, which get a copy of each event.
    forwards: Vec<Queue<LogEvent>>,
    store: Mutex<Store>,
    /// Signals events of a group that the catalog lacks.
    has_unlisted: Notify,
    /// Whether a failure was logged since the last upkeep.
    has_warned: AtomicBool,
}

/// A group without retention or tags.
pub fn new_group(name: String, clock: &Clock) -> LogGroup {
    LogGroup {
        name,
        id: rand::random(),
        created: clock.millis(),
        retention_days: None,
        tags: Strings::new(),
    }
}

impl Writer {
    /// Opens the store, and starts the tasks in the current runtime.
    pub(crate) fn start(
        settings: Settings,
        node: u64,
        catalog: Catalog,
        clock: Clock,
        forwards: Vec<Queue<LogEvent>>,
    ) -> Arc<Self> {
        let writer = Arc::new(Self {
            node,
            catalog,
            clock,
            store: Mutex::new(Store::open(settings.clone())),
            settings,
            queue: Queue::new("disk"),
            forwards,
            has_unlisted: Notify::new(),
            has_warned: AtomicBool::new(false),
        });
        tasks::spawn(Arc::clone(&writer).keep_writing());
        tasks::spawn(Arc::clone(&writer).keep_listing());
        tasks::spawn(Arc::clone(&writer).keep_tidy());
        writer
    }

    /// Runs work that blocks in another thread. There is no result if the node is stopping.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Option<T> {
        let writer = Arc::clone(self);
        tokio::task::spawn_blocking(move || work(&writer)).await.ok()
    }

    /// The store with all events that were queued before this call. So a reader who goes on from
    /// the time of one node's latest event misses none that another node has held back.
    pub(crate) fn flushed(&self) -> MutexGuard<'_, Store> {
        let mut store = self.store.lock();
        for _ in 0..self.queue.size().div_ceil(BATCH) {
            let events = deliveries::apply(&self.catalog, self.queue.take(BATCH));
            self.forward(&events);
            if let Err(error) = self.write(&mut store, events, self.clock.millis())
                && !self.has_warned.swap(true, Ordering::Relaxed)
            {
                tracing::warn!(%error, "dropping log events");
            }
        }
        store
    }

    /// Stores a client's events. They are forwarded only then, because it repeats a call that fails.
    pub(crate) fn put(&self, events: &[LogEvent], ingested: i64) -> io::Result<()> {
        self.write(&mut self.store.lock(), events.to_vec(), ingested)?;
        self.forward(events);
        Ok(())
    }

    /// Writes what is queued, and waits for the disk.
    pub(crate) fn sync(&self) {
        let files = self.flushed().take_unsynced();
        for file in files.iter().filter_map(|path| File::open(path).ok()) {
            if let Err(error) = file.sync_data() {
                tracing::warn!(%error, "can't sync a file of a log group");
            }
        }
    }

    fn forward(&self, events: &[LogEvent]) {
        for queue in &self.forwards {
            events.iter().for_each(|event| queue.push(event.clone()));
        }
    }

    /// Stores as many events as it can, and counts them.
    fn write(&self, store: &mut Store, events: Vec<LogEvent>, ingested: i64) -> io::Result<()> {
        if self.settings.bytes == 0 {
            return Ok(());
        }
        let room = store.make_room(events.iter().map(|event| event.size() as u64).sum());
        room.inspect_err(|_| self.queue.count(events.len(), events.len()))?;
        let mut result = Ok(());
        for list in by_destination(events) {
            let to = &list[0].destination;
            let events = list.iter().map(|event| (event.timestamp, &*event.message)).collect();
            let block = Block { stream: &to.stream_on(self.node), ingested, events };
            let listed = self.listed(&to.group);
            let written = store.append(&to.group, &listed, &block);
            if written.is_ok() && listed.group.is_none() {
                self.has_unlisted.notify_one();
            }
            self.queue.count(list.len(), if written.is_ok() { 0 } else { list.len() });
            result = result.and(written);
        }
        result
    }

    fn listed(&self, name: &str) -> Listed {
        self.catalog.read(|documents| match documents.get(&keys::log_group(name)) {
            Ok(found) => Listed { group: found.map(|it| it.value), commit: documents.index() },
            // A document that can't be read must not look like a deletion.
            Err(_) => Listed { group: None, commit: 0 },
        })
    }

    async fn keep_writing(self: Arc<Self>) {
        loop {
            self.queue.filled().await;
            tokio::time::sleep(GATHER).await;
            self.blocking(|writer| drop(writer.flushed())).await;
        }
    }

    /// Creates the groups that events were written to.
    async fn keep_listing(self: Arc<Self>) {
        loop {
            self.has_unlisted.notified().await;
            let names = self.blocking(|writer| writer.store.lock().unlisted()).await;
            for name in names.unwrap_or_default() {
                if !self.create(&name).await {
                    tokio::time::sleep(UPKEEP).await;
                    break;
                }
                self.blocking(move |it| it.store.lock().follow(&name, &it.listed(&name))).await;
            }
        }
    }

    /// Whether the group is in the catalog afterwards.
    async fn create(&self, name: &str) -> bool {
        if self.catalog.read(|documents| documents.has_at_least(&keys::log_groups(), MAX_GROUPS)) {
            return false;
        }
        let edit =
            Edit::new().create(&keys::log_group(name), &new_group(name.to_owned(), &self.clock));
        matches!(
            self.catalog.commit(edit).await,
            Ok(_) | Err(turnpike_catalog::Error::Conflict { .. })
        )
    }

    async fn keep_tidy(self: Arc<Self>) {
        loop {
            tokio::time::sleep(UPKEEP).await;
            self.blocking(Self::tidy).await;
        }
    }

    fn tidy(&self) {
        self.has_warned.store(false, Ordering::Relaxed);
        self.sync();
        let names = self.store.lock().names();
        for name in names {
            let (mut store, listed) = (self.store.lock(), self.listed(&name));
            store.follow(&name, &listed);
            store.expire(&name, &listed, self.clock.millis());
            if listed.group.is_none() {
                self.has_unlisted.notify_one();
            }
        }
        let mut store = self.store.lock();
        // Others may have filled the disk. If no logs are left to give way, nothing can be done.
        let _ = store.make_room(0);
        gauge_of(LOG_BYTES).set(store.size() as f64);
    }
}
