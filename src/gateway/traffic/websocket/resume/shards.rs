//! Reaches the resumable connections of the whole cluster from one node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use turnpike_cluster::NodeId;

use super::host::{Host, Readiness, Request, Response};
use super::link::Link;
use super::operation::{LinkId, Operation, Output, Payload};
use super::settings::ShardLimits;
use super::shard::{self, Channels, Node, wait};
use crate::execute::ResumeRecord;
use crate::websocket::messages::{
    BroadcastCounts, Command, CommandError, ListQuery, Listed, StageKey,
};
use crate::websocket::sdk_retries::Attempt;
use crate::websocket::stage_connections::Audience;
use turnpike_model::connection::{ConnectionId, Placement};

/// Time for which a stopping node waits for its peers. They then take over as after a crash.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which it waits in total, including its last `$disconnect` calls.
const STOP_TIMEOUT: Duration = Duration::from_secs(40);
/// Interval between checks of a stopping node.
const STOP_INTERVAL: Duration = Duration::from_millis(50);

/// The result from each shard, with its owner.
type ByOwner<T> = Vec<(NodeId, Result<T, CommandError>)>;

/// All shards that a node knows.
pub(in crate::websocket) struct Shards {
    node: Arc<Node>,
    known: Mutex<BTreeMap<u32, Arc<Channels>>>,
    serial: AtomicU64,
}

impl Shards {
    pub(super) fn new(host: Arc<dyn Host>, limits: ShardLimits) -> Self {
        let node = Arc::new(Node::new(host, limits));
        Self { node, known: Mutex::default(), serial: AtomicU64::new(0) }
    }

    pub(super) fn observe(&self, placement: Placement) {
        if !placement.replicas.is_empty() || self.known.lock().contains_key(&placement.shard) {
            self.get(placement.shard).shard.observe(placement);
        }
    }

    pub(super) async fn respond(&self, shard: u32, request: Request) -> Response {
        self.get(shard).shard.respond(request).await
    }

    fn get(&self, number: u32) -> Arc<Channels> {
        Arc::clone(
            self.known.lock().entry(number).or_insert_with(|| shard::start(&self.node, number)),
        )
    }

    /// The shard that an ID names. Callers can make up IDs, so only members get new shards.
    fn find(&self, number: u32) -> Result<Arc<Channels>, CommandError> {
        let is_known = self.known.lock().contains_key(&number);
        let exists = is_known || self.node.host.members().contains(&Placement::home(number));
        exists.then(|| self.get(number)).ok_or(CommandError::Gone)
    }

    /// The shards that have an owner.
    fn placed(&self) -> Vec<Arc<Channels>> {
        self.known.lock().values().filter(|it| it.shard.owner().is_some()).cloned().collect()
    }

    /// The numbers of the shards that may have connections, with their owners.
    pub(in crate::websocket) fn owners(&self) -> Vec<(u64, NodeId)> {
        self.placed()
            .iter()
            .filter_map(|it| Some((it.shard.number.into(), it.shard.owner()?)))
            .collect()
    }

    async fn link(
        &self,
        connection: ConnectionId,
        operation: impl FnOnce(LinkId) -> Operation,
    ) -> Result<Link, CommandError> {
        let serial = self.serial.fetch_add(1, Ordering::Relaxed);
        let id = LinkId { connection, process: self.node.host.process(), serial };
        Link::attach(self.find(connection.node())?, id, operation(id)).await
    }

    /// Whether a shard takes handshakes now.
    pub(super) fn has_room(&self, shard: u32) -> bool {
        self.find(shard).is_ok_and(|it| it.uplink.check_room_for_handshake().is_ok())
    }

    /// Opens a connection in this node's shard. After an unknown outcome it may exist, and expires.
    pub(in crate::websocket) async fn open(
        &self,
        record: Arc<ResumeRecord>,
        token: u128,
        groups: Vec<Box<str>>,
    ) -> Result<Link, CommandError> {
        self.link(record.id, |link| Operation::Open { link, token, record, groups }).await
    }

    /// The record of a connection, for the holder of its token.
    pub(in crate::websocket) async fn verify(
        &self,
        id: ConnectionId,
        token: u128,
    ) -> Result<Arc<ResumeRecord>, CommandError> {
        let channels = self.find(id.node())?;
        channels.uplink.check_room_for_handshake()?;
        match channels.uplink.call(Operation::Verify { id, token }).await? {
            Output::Record(record) => Ok(record),
            _ => Err(CommandError::Unknown),
        }
    }

    /// Gives a connection to a verified client. Its previous socket is closed.
    pub(in crate::websocket) async fn resume(
        &self,
        id: ConnectionId,
        source: IpAddr,
    ) -> Result<Link, CommandError> {
        self.link(id, |link| Operation::Attach { link, source }).await
    }

    pub(in crate::websocket) async fn post(
        &self,
        stage: StageKey,
        id: ConnectionId,
        payload: Payload,
        attempt: Option<Attempt>,
    ) -> Result<(), CommandError> {
        self.find(id.node())?
            .uplink
            .call(Operation::Post { stage, id, payload, attempt })
            .await
            .map(drop)
    }

    /// Carries out a command. Only [`Command::Describe`] has a result.
    pub(in crate::websocket) async fn run(
        &self,
        stage: StageKey,
        id: ConnectionId,
        command: Command,
    ) -> Result<Option<Listed>, CommandError> {
        let output =
            self.find(id.node())?.uplink.call(Operation::Command { stage, id, command }).await?;
        Ok(listed(output).pop())
    }

    pub(in crate::websocket) async fn list(
        &self,
        shard: u32,
        stage: StageKey,
        query: ListQuery,
    ) -> Result<Vec<Listed>, CommandError> {
        self.find(shard)?.uplink.call(Operation::List { stage, query }).await.map(listed)
    }

    /// Queues a broadcast for all shards, or for none if one is overloaded.
    pub(in crate::websocket) fn broadcast(
        &self,
        stage: &StageKey,
        audience: &Audience,
        payload: &Payload,
        except: Option<ConnectionId>,
    ) -> Result<impl Future<Output = ByOwner<BroadcastCounts>> + use<>, CommandError> {
        let operation = || {
            let payload = Payload::clone(payload);
            Operation::Broadcast {
                stage: stage.clone(),
                audience: audience.clone(),
                payload,
                except,
            }
        };
        self.ask_all(&operation, |output| match output {
            Output::Counts(counts) => counts,
            _ => BroadcastCounts::default(),
        })
    }

    pub(in crate::websocket) async fn count(
        &self,
        stage: &StageKey,
        audience: &Audience,
    ) -> Result<ByOwner<u64>, CommandError> {
        let operation = || Operation::Count { stage: stage.clone(), audience: audience.clone() };
        let counts =
            self.ask_all(&operation, |it| if let Output::Count(count) = it { count } else { 0 })?;
        Ok(counts.await)
    }

    fn ask_all<T>(
        &self,
        operation: &dyn Fn() -> Operation,
        read: fn(Output) -> T,
    ) -> Result<impl Future<Output = ByOwner<T>> + use<T>, CommandError> {
        let shards = self.placed();
        let size = operation().size();
        shards.iter().try_for_each(|it| it.uplink.check_room(size))?;
        let queued: Vec<_> =
            shards.into_iter().map(|it| (it.uplink.push(operation()), it)).collect();
        let results = join_all(queued.into_iter().map(move |(result, channels)| async move {
            let result = wait(result).await.map(read);
            // A shard that has become vacant has no connections.
            Some((channels.shard.owner()?, result))
        }));
        Ok(async { results.await.into_iter().flatten().collect() })
    }

    /// Waits until peers hold this stopping node's replicas. Without a peer, it ends the connections.
    pub(super) async fn stop(&self) {
        let started = Instant::now();
        while started.elapsed() < STOP_TIMEOUT {
            let can_hand_over = self.can_hand_over().await;
            let mut needs_peers = can_hand_over;
            let mut is_closing = false;
            for channels in self.placed() {
                is_closing |= channels.shard.set_closing(!can_hand_over)
                    || self.is_needed_by(&channels).await;
                needs_peers |= !channels.uplink.is_idle() || self.owns_connections(&channels);
            }
            let waits_for_peers = needs_peers && started.elapsed() < HANDOVER_TIMEOUT;
            if !waits_for_peers && !is_closing && !self.node.is_disconnecting() {
                return;
            }
            sleep(STOP_INTERVAL).await;
        }
        tracing::warn!("the node stops before $disconnect has run for all resumable connections");
    }

    fn owns_connections(&self, Channels { shard, .. }: &Channels) -> bool {
        shard.owner() == Some(self.node.host.process().node) && shard.has_connections()
    }

    /// Whether this node is the backup of an owner that may stop too, and has connections to end.
    async fn is_needed_by(&self, Channels { shard, .. }: &Channels) -> bool {
        let owner = shard.owner().filter(|owner| *owner != self.node.host.process().node);
        let Some(owner) = owner.filter(|_| shard.is_placed_here() && shard.has_connections())
        else {
            return false;
        };
        let status = shard.send(owner, Request::Status).await;
        matches!(status, Response::Status(_, Readiness::Reserve | Readiness::Stopping))
    }

    /// Whether this node has a role that a peer can take.
    async fn can_hand_over(&self) -> bool {
        let host = &self.node.host;
        let own = host.process().node;
        let held: Vec<_> =
            self.placed().into_iter().filter(|it| it.shard.is_placed_here()).collect();
        let Some(first) = held.first() else { return false };
        let mut needed = if held.iter().any(|it| self.owns_connections(it)) { 1 } else { 2 };
        for node in host.members().into_iter().filter(|it| *it != own && !host.is_silent(*it)) {
            let status = first.shard.send(node, Request::Status).await;
            if !matches!(status, Response::Absent | Response::Status(_, Readiness::Stopping)) {
                needed -= 1;
            }
            if needed == 0 {
                return true;
            }
        }
        false
    }
}

fn listed(output: Output) -> Vec<Listed> {
    let Output::Connections(connections) = output else { return Vec::new() };
    connections.into_iter().map(|(info, resumption)| (info, Some(resumption))).collect()
}
