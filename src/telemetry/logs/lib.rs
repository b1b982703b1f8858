//! Log groups as CloudWatch Logs has them.
//!
//! The catalog says which groups there are. Their events never pass through Raft: each node writes
//! its own into files (`writer`, `store`), and a search asks all nodes (`peers`, `query`).

mod deliveries;
mod pattern;
mod peers;
mod query;
mod store;
mod writer;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use turnpike_cluster::Cluster;

use peers::{Peers, Sizes};
use query::PageBuilder;
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::logs::{DAY, LogGroup};
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::{Destination, LogEvent};
use turnpike_observe::queue::Queue;
use writer::Writer;

pub use pattern::{InvalidPattern, Pattern};
pub use query::{EVENT_OVERHEAD, Event, MAX_BYTES, Page, Position, Query, Scope, Times};
pub use store::{MAX_GROUPS, Settings};
pub use writer::new_group;

/// The logs of the cluster, as one node reaches them. Cheap to clone.
#[derive(Clone)]
pub struct Logs {
    writer: Arc<Writer>,
    peers: Peers,
}

/// A log stream.
pub struct Stream {
    /// When it was created, in milliseconds since 1970.
    pub created: i64,
    /// The times of its events, if it has any.
    pub times: Option<Times>,
}

impl Logs {
    /// Opens this node's files, and starts tasks in the current runtime. Each of `forwards` gets a
    /// copy of this node's events.
    pub fn start(
        settings: Settings,
        cluster: &Cluster,
        catalog: Catalog,
        clock: Clock,
        forwards: Vec<Queue<LogEvent>>,
    ) -> Self {
        let writer = Writer::start(settings, cluster.id(), catalog, clock, forwards);
        Self { peers: Peers::start(cluster.clone(), Arc::clone(&writer)), writer }
    }

    /// The queue for this node's events. Their groups are created as needed.
    pub fn queue(&self) -> Queue<LogEvent> {
        self.writer.queue.clone()
    }

    /// The time before which nothing was stored that is still in a file, in milliseconds since 1970.
    pub fn stored_from(&self) -> i64 {
        // A segment spans a day, and goes some time after its last event has expired.
        self.writer.clock.millis() - (i64::from(self.writer.settings.days) + 2) * DAY
    }

    /// All streams of a group.
    pub fn scope(&self, group: &LogGroup) -> Result<Scope, Error> {
        let deleted =
            self.writer.catalog.read(|it| it.list(&keys::deleted_log_streams(&group.name)))?;
        Ok(Scope {
            group: group.name.clone(),
            id: group.id,
            kept_from: group.kept_from(self.writer.clock.millis()),
            deleted: deleted.into_iter().map(|it| (it.value.name, it.value.at)).collect(),
            ..Scope::default()
        })
    }

    /// Writes times and messages to a stream on this node. Fails if the disk does not take them.
    pub fn put(
        &self,
        scope: Scope,
        stream: String,
        events: Vec<(i64, String)>,
    ) -> BoxFuture<'_, io::Result<()>> {
        // The clock of the node that deleted an earlier stream of this name may be ahead.
        let ingested =
            self.writer.clock.millis().max(scope.deleted.get(&stream).map_or(0, |at| at + 1));
        let to = Destination::new(scope.group, Some(stream));
        let events: Vec<_> =
            events.into_iter().map(|(at, text)| LogEvent::new(&to, at, text)).collect();
        let written = self.writer.blocking(move |writer| writer.put(&events, ingested));
        Box::pin(async { written.await.ok_or(io::ErrorKind::Interrupted)? })
    }

    /// A page of the events of all nodes, and the nodes that did not answer.
    pub fn search<'a>(&'a self, query: &'a Query) -> BoxFuture<'a, (Page, Vec<u64>)> {
        Box::pin(async move {
            let (pages, mut missing) = self.peers.ask(query).await;
            missing.extend(self.peers.stopped_since(*query.time.start()));
            let mut merged = PageBuilder::new(query);
            for page in pages {
                page.end.into_iter().for_each(|end| merged.cut(end));
                page.events.into_iter().for_each(|event| merged.add(event));
            }
            (merged.finish(), missing)
        })
    }

    /// The streams that were created, or have events on a node that answers, by their names.
    pub fn streams<'a>(
        &'a self,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Stream>, Error>> {
        Box::pin(async move {
            let mut written = BTreeMap::new();
            for (name, times) in self.peers.ask(scope).await.0.into_iter().flatten() {
                times.add_to(&mut written, &name);
            }
            let stream = |times: Times| Stream { created: times.first, times: Some(times) };
            let mut streams: BTreeMap<_, _> =
                written.into_iter().map(|(name, times)| (name, stream(times))).collect();
            let created =
                self.writer.catalog.read(|it| it.list(&keys::log_streams(&scope.group)))?;
            for record in
                created.into_iter().map(|it| it.value).filter(|it| scope.has_name(&it.name))
            {
                let times = streams.get(&record.name).and_then(|stream| stream.times);
                streams.insert(record.name, Stream { created: record.at, times });
            }
            Ok(streams)
        })
    }

    /// The bytes that each group has on the nodes that answer.
    pub fn sizes(&self, groups: &[LogGroup]) -> BoxFuture<'_, Vec<u64>> {
        let question = Sizes(groups.iter().map(|group| (group.name.clone(), group.id)).collect());
        Box::pin(async move {
            let (answers, _) = self.peers.ask(&question).await;
            let sum = |at: usize| answers.iter().filter_map(|sizes| sizes.get(at)).sum();
            (0..question.0.len()).map(sum).collect()
        })
    }

    /// Writes what is queued, and waits for the disk.
    pub async fn sync(&self) {
        self.writer.blocking(Writer::sync).await;
    }
}
