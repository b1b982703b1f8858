//! Runs shards on a real node.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{Arbiter, ArbiterHandle};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use turnpike_cluster::{Cluster, Message, NodeId};

use super::host::{Host, Readiness, Request, Response};
use super::operation::{Ending, Process};
use super::settings::{ResumeSettings, ShardLimits};
use super::shards::Shards;
use crate::execute::{Execute, ResumeRecord};
use crate::stage::Directory;
use crate::websocket::failure_detector::FailureDetector;
use crate::websocket::limits::Limits;
use crate::websocket::messages::StageKey;
use crate::websocket::registry::Registry;
use turnpike_catalog::{Catalog, ChangeListener, Edit, Error, keys};
use turnpike_http::memory::{Budget, Charge, Holder};
use turnpike_model::connection::{Placement, is_resumable};
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::clock::Clock;
use turnpike_observe::{connection_metrics, job_failed, metrics, tasks};

/// Time without a sign of life after which a node loses its roles. A mistake costs only a copy.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// Timeout for a message, a commit or a linearizable read on a local network.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Replicas may take this fraction of the budget for callers.
const MEMORY_SHARE: usize = 2;
/// Why a handshake fails while its shard does not respond.
pub(in crate::websocket) const UNAVAILABLE: &str =
    "the nodes that store the connection are unreachable or overloaded";

#[derive(Serialize, Deserialize)]
struct Envelope(u32, Request);

impl Message for Envelope {
    const NAME: &'static str = "websocket/resume/1";
    type Reply = Response;
}

/// A `$disconnect` to run. The sender is dropped when it has run.
type Disconnect = (Arc<ResumeRecord>, Ending, oneshot::Sender<()>);

/// A node's part in resumable connections. Clones are cheap and share their state.
#[derive(Clone)]
pub struct Resumable {
    pub(in crate::websocket) shards: Arc<Shards>,
    host: Arc<ClusterHost>,
    disconnects: Arc<tokio::sync::Mutex<mpsc::Receiver<Disconnect>>>,
}

struct ClusterHost {
    process: Process,
    catalog: Catalog,
    detector: FailureDetector,
    registry: Registry,
    directory: Directory,
    clock: Clock,
    /// All shards run on one thread, apart from the listeners and Raft.
    thread: ArbiterHandle,
    phase: Mutex<Readiness>,
    budget: Budget,
    charge: Mutex<Charge>,
    disconnects: mpsc::Sender<Disconnect>,
    waiting: Mutex<BTreeMap<u32, BTreeMap<StageKey, u64>>>,
}

impl Resumable {
    /// Starts to respond to other nodes. Must be called in an actix system.
    pub fn start(
        (catalog, clock): (&Catalog, &Clock),
        (detector, registry, directory): (&FailureDetector, &Registry, &Directory),
        (limits, resume, budget): (&Limits, ResumeSettings, &Budget),
    ) -> Self {
        connection_metrics::register_resumes();
        let (sender, disconnects) = mpsc::channel(1);
        let host = Arc::new(ClusterHost {
            process: Process { node: catalog.cluster().id(), run: rand::random() },
            catalog: catalog.clone(),
            detector: detector.clone(),
            registry: registry.clone(),
            directory: directory.clone(),
            clock: clock.clone(),
            thread: Arbiter::new().handle(),
            phase: Mutex::new(Readiness::Reserve),
            budget: budget.clone(),
            charge: Mutex::new(budget.charge(Holder::TRUSTED)),
            disconnects: sender,
            waiting: Mutex::default(),
        });
        let limits = ShardLimits {
            resume,
            lifetime: limits.lifetime,
            idle: (!limits.pings_count).then_some(limits.idle),
            memory: budget.capacity() / MEMORY_SHARE,
        };
        let shards = Arc::new(Shards::new(Arc::clone(&host) as Arc<dyn Host>, limits));
        let responding = Arc::downgrade(&shards);
        let thread = host.thread.clone();
        catalog.cluster().receive(move |_, Envelope(shard, request)| {
            let (sender, response) = oneshot::channel();
            if let Some(shards) = responding.upgrade() {
                thread
                    .spawn(async move { drop(sender.send(shards.respond(shard, request).await)) });
            }
            response.map(|response| response.unwrap_or(Response::Absent))
        });
        let resumable = Self { shards, host, disconnects: Arc::new(disconnects.into()) };
        resumable.reload();
        resumable
    }

    /// Offers this node for replicas, and runs `$disconnect` for as long as the node runs.
    pub fn run(self, execute: Execute) -> LocalBoxFuture<'static, ()> {
        *self.host.phase.lock() = Readiness::Serving;
        let execute = Rc::new(execute);
        Box::pin(async move {
            while let Some((record, ending, done)) = self.disconnects.lock().await.recv().await {
                let execute = Rc::clone(&execute);
                tasks::spawn_local(async move {
                    connection_metrics::ended(
                        record.api.as_str(),
                        record.stage.as_str(),
                        ending.code,
                    );
                    let connection = Rc::new(execute.restore(&record));
                    execute.disconnect(&connection, ending.code, &ending.reason).await;
                    drop(done);
                });
            }
        })
    }

    /// Hands this node's replicas to its peers. Call it when the node's sockets are closed.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        *self.host.phase.lock() = Readiness::Stopping;
        self.shards.stop().boxed()
    }

    /// Checks that this node can open a connection in its shard. The error is the reason.
    pub(in crate::websocket) fn check_available(&self, shard: u32) -> Result<(), &'static str> {
        self.shards.has_room(shard).then_some(()).ok_or(UNAVAILABLE)
    }

    /// Whether a stage has resumable connections.
    pub(in crate::websocket) fn is_enabled(&self, stage: &StageKey) -> bool {
        self.host.is_enabled(stage)
    }
}

impl ChangeListener for Resumable {
    fn changed(&self, key: &str) {
        if key.starts_with(keys::CONNECTION_SHARDS) {
            self.reload();
        }
    }

    fn reload(&self) {
        match self.host.catalog.values(&keys::connection_shards()) {
            Ok(placements) => placements.into_iter().for_each(|it| self.shards.observe(it)),
            Err(error) => {
                tracing::error!(%error, "can't read where resumable connections are stored")
            }
        }
    }
}

impl ClusterHost {
    fn cluster(&self) -> &Cluster {
        self.catalog.cluster()
    }

    fn is_enabled(&self, stage: &StageKey) -> bool {
        self.directory.find(&stage.api, &stage.stage).is_some_and(|stage| stage.is_resumable)
    }

    async fn fresh(&self) -> Option<()> {
        timeout(TIMEOUT + self.catalog.allowance(), self.catalog.fresh()).await.ok()?.ok()
    }

    async fn commit(&self, placement: &Placement) -> Option<()> {
        let key = keys::connection_shard(placement.shard);
        let found = self.catalog.get(&key).ok()?;
        let stored = found.as_ref().map(|found| &found.value);
        (stored.map_or(0, |stored| stored.version) + 1 == placement.version).then_some(())?;
        let commit = self.catalog.commit(Edit::new().upsert(&key, found.as_ref(), placement));
        let index = match timeout(TIMEOUT + self.catalog.allowance(), commit).await {
            Ok(Ok(index)) => index,
            Ok(Err(Error::Conflict { .. })) => return None,
            failed => {
                let error = failed.ok().and_then(Result::err).map(|error| error.to_string());
                let error = error.as_deref().unwrap_or("no majority responded in time");
                job_failed!("resume", error, "can't move resumable connections between nodes yet");
                return None;
            }
        };
        if stored.is_none_or(|stored| stored.replicas.is_empty()) {
            // A node's broadcasts reach only the shards that it knows.
            self.catalog.settled(index, TIMEOUT).await;
        }
        let nodes: Vec<_> = placement.replicas.iter().map(|replica| replica.node).collect();
        let opened_on = Placement::home(placement.shard);
        tracing::info!(opened_on, ?nodes, "the nodes that store resumable connections changed");
        Some(())
    }
}

impl Host for ClusterHost {
    fn process(&self) -> Process {
        self.process
    }

    fn readiness(&self) -> Readiness {
        let phase = *self.phase.lock();
        if self.registry.is_draining() { phase.max(Readiness::Reserve) } else { phase }
    }

    fn members(&self) -> Vec<NodeId> {
        self.cluster().member_ids()
    }

    fn is_only_voter(&self) -> bool {
        let cluster = self.cluster();
        cluster.other_ids().is_empty() || (cluster.leads() && cluster.metrics().voters.members == 1)
    }

    fn is_silent(&self, node: NodeId) -> bool {
        node != self.process.node && self.cluster().is_down_for(node, SILENT_AFTER)
    }

    fn leads(&self) -> bool {
        self.cluster().leads()
    }

    fn is_dead(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(self.detector.is_dead(node))
    }

    fn random(&self) -> u64 {
        rand::random()
    }

    fn wall(&self) -> u64 {
        self.clock.since_epoch().as_millis() as u64
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.thread.spawn(task);
    }

    fn send(&self, node: NodeId, shard: u32, request: Request) -> BoxFuture<'_, Response> {
        let sent = self.cluster().send(node, Envelope(shard, request), TIMEOUT);
        Box::pin(sent.map(|result| match result {
            Ok(response) => response,
            Err(error) if error.is_gone() || error.is_too_early() => Response::Absent,
            Err(_) => Response::Lost,
        }))
    }

    fn read(&self, shard: u32) -> BoxFuture<'_, Option<Placement>> {
        Box::pin(async move {
            self.fresh().await?;
            let found = self.catalog.get(&keys::connection_shard(shard)).ok()?;
            Some(found.map_or_else(|| Placement::vacant(shard), |found| found.value))
        })
    }

    fn write(&self, placement: Placement) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.commit(&placement).await.is_some() })
    }

    fn is_disabled<'a>(&'a self, stage: &'a StageKey) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            // This node's directory may lag behind the node that opened the connections.
            if self.is_enabled(stage) || self.fresh().await.is_none() {
                return false;
            }
            let key = keys::api_stage(&ApiId::new(&*stage.api), &StageName::new(&*stage.stage));
            self.catalog.get(&key).is_ok_and(|it| it.is_none_or(|it| !is_resumable(&it.value.tags)))
        })
    }

    fn disconnect(&self, record: Arc<ResumeRecord>, ending: Ending) -> BoxFuture<'static, ()> {
        let disconnects = self.disconnects.clone();
        Box::pin(async move {
            let (done, finished) = oneshot::channel();
            if disconnects.send((record, ending, done)).await.is_ok() {
                let _ = finished.await;
            }
        })
    }

    fn charge(&self, bytes: usize) -> bool {
        metrics::gauge_of(metrics::WEBSOCKET_RESUME_MEMORY).set(bytes as f64);
        let mut charge = self.charge.lock();
        charge.bytes() == bytes || charge.set(bytes)
    }

    fn reserve(&self, bytes: usize) -> Charge {
        let mut charge = self.budget.charge(Holder::TRUSTED);
        let _ = charge.set(bytes);
        charge
    }

    fn report(&self, shard: u32, waiting: BTreeMap<StageKey, u64>) {
        let mut shards = self.waiting.lock();
        let previous = shards.insert(shard, waiting).unwrap_or_default();
        for stage in previous.keys().chain(shards[&shard].keys()) {
            let count = shards.values().filter_map(|waiting| waiting.get(stage)).sum();
            connection_metrics::set_waiting(&stage.api, &stage.stage, count);
        }
    }
}
