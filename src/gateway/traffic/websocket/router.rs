//! Reaches the connections of the whole cluster from any node: this node's directly, those of
//! others in one hop.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::runtime::Handle;
use turnpike_cluster::{Cluster, Message, NodeId};

use super::batcher::{Batch, Batcher};
use super::dedup::{DedupRequest, ReplyCache, Sequenced, SlotTable};
use super::failure_detector::FailureDetector;
use super::local::LocalConnections;
use super::messages::{
    BroadcastCounts, Command, CommandError, ConnectionInfo, ListQuery, Listed, Post, StageKey,
};
use super::registry::Registry;
use super::resume::protocol::{self, Origin};
use super::resume::{Resumable, Shards};
use super::retry::send_with_retry;
use super::sdk_retries::Attempt;
use super::stage_connections::Audience;
use crate::execute::socket;
use turnpike_model::connection::ConnectionId;

/// Maximum number of commands and broadcasts in flight to one node.
const MAX_IN_FLIGHT: u16 = 256;

/// Reaches all connections of the cluster. Clones are cheap and share their state.
#[derive(Clone)]
pub struct ConnectionRouter {
    inner: Arc<Inner>,
}

struct Inner {
    detector: FailureDetector,
    local: LocalConnections,
    resumable: Resumable,
    peers: Mutex<HashMap<NodeId, Peer>>,
    /// Where batchers run.
    runtime: Handle,
}

/// Another node. Cheap to clone.
#[derive(Clone)]
struct Peer {
    batcher: Batcher,
    /// For everything that the batcher does not send.
    slots: Arc<SlotTable>,
}

/// Each node's result, or why it has none.
pub(super) type ByNode<T> = BTreeMap<NodeId, Result<T, CommandError>>;

/// A command for a connection of the receiving node.
#[derive(Clone, Serialize, Deserialize)]
struct RunCommand {
    stage: StageKey,
    id: ConnectionId,
    command: Command,
}

impl DedupRequest for RunCommand {
    const NAME: &'static str = "websocket/ask";
    type Reply = Result<Option<ConnectionInfo>, CommandError>;
}

/// A text message for an audience among the receiving node's connections.
#[derive(Clone, Serialize, Deserialize)]
struct Broadcast {
    stage: StageKey,
    audience: Audience,
    text: ByteBuf,
}

impl DedupRequest for Broadcast {
    const NAME: &'static str = "websocket/broadcast";
    type Reply = Result<BroadcastCounts, CommandError>;
}

/// Asks for the number of the receiving node's connections in an audience.
#[derive(Clone, Serialize, Deserialize)]
struct Count {
    stage: StageKey,
    audience: Audience,
}

impl Message for Count {
    const NAME: &'static str = "websocket/count";
    type Reply = u64;
}

/// Asks for a list of the receiving node's connections.
#[derive(Clone, Serialize, Deserialize)]
struct List {
    stage: StageKey,
    query: ListQuery,
}

impl Message for List {
    const NAME: &'static str = "websocket/list";
    type Reply = Vec<ConnectionInfo>;
}

impl ConnectionRouter {
    /// Starts the router of this node in the current runtime, and begins to answer other nodes.
    pub fn start(detector: FailureDetector, registry: Registry, resumable: Resumable) -> Self {
        let local = LocalConnections::new(registry);
        answer_peers(detector.cluster(), &local);
        let runtime = Handle::current();
        let inner = Inner { detector, local, resumable, peers: Mutex::default(), runtime };
        Self { inner: Arc::new(inner) }
    }

    /// Sends a text message to a connection on any node.
    pub(super) async fn post(
        &self,
        stage: StageKey,
        id: ConnectionId,
        text: Bytes,
        attempt: Option<Attempt>,
    ) -> Result<(), CommandError> {
        let node = NodeId::from(id.node());
        if node == self.own_id() {
            return self.inner.local.post(&stage, &id, &text, attempt).await;
        }
        let Ok(peer) = self.peer(node) else {
            return Box::pin(self.post_resumable(stage, id, text, attempt)).await;
        };
        peer.batcher.post(Post { stage, id, text: ByteBuf::from(text), attempt }).await
    }

    /// An ID that names no member may name a shard.
    async fn post_resumable(
        &self,
        stage: StageKey,
        id: ConnectionId,
        text: Bytes,
        attempt: Option<Attempt>,
    ) -> Result<(), CommandError> {
        let payload = protocol::payload(&socket::Message::Text(text), Origin::default());
        let result = self.shards().post(stage.clone(), id, payload, attempt).await;
        let is_full = result == Err(CommandError::QueueFull);
        self.inner.local.count_deliveries(&stage, result.is_ok().into(), is_full.into());
        result
    }

    pub(super) fn resumable(&self) -> &Resumable {
        &self.inner.resumable
    }

    pub(super) fn shards(&self) -> &Shards {
        &self.inner.resumable.shards
    }

    /// Carries out a command for a connection on any node. Only [`Command::Describe`] has a result.
    pub(super) async fn run(
        &self,
        stage: StageKey,
        id: ConnectionId,
        command: Command,
    ) -> Result<Option<Listed>, CommandError> {
        let node = NodeId::from(id.node());
        let info = if node == self.own_id() {
            self.inner.local.run(&stage, &id, command).await?
        } else if self.peer(node).is_ok() {
            self.send(node, RunCommand { stage, id, command }).await??
        } else {
            return Box::pin(self.shards().run(stage, id, command)).await;
        };
        Ok(info.map(|info| (info, None)))
    }

    /// Sends a message to an audience, without the resumable connection `except`. It fails unless
    /// two nodes have the message for each resumable connection.
    pub(super) async fn broadcast(
        &self,
        stage: &StageKey,
        audience: &Audience,
        message: &socket::Message,
        origin: Origin<'_>,
        except: Option<ConnectionId>,
    ) -> Result<ByNode<BroadcastCounts>, CommandError> {
        let text = match message {
            socket::Message::Text(text) => text.clone(),
            socket::Message::Bytes(bytes) => BASE64.encode(bytes).into(),
        };
        let ordinary = self.broadcast_ordinary(stage, audience, text);
        if !self.inner.resumable.is_enabled(stage) {
            let results = ordinary.await;
            let is_busy = results.values().all(|counts| *counts == Err(CommandError::Busy));
            return if is_busy { Err(CommandError::Busy) } else { Ok(results) };
        }
        let group = if let Audience::Group(group) = audience { Some(&**group) } else { None };
        let payload = protocol::payload(message, Origin { group, ..origin });
        let resumable = self.shards().broadcast(stage, audience, &payload, except)?;
        let (mut results, resumable) = futures_util::join!(ordinary, resumable);
        for (owner, counts) in resumable {
            let BroadcastCounts { delivered, full, .. } = counts?;
            self.inner.local.count_deliveries(stage, delivered, full);
            if let Some(Ok(sum)) = results.get_mut(&owner) {
                sum.delivered += delivered;
                sum.full += full;
            }
        }
        Ok(results)
    }

    async fn broadcast_ordinary(
        &self,
        stage: &StageKey,
        audience: &Audience,
        text: Bytes,
    ) -> ByNode<BroadcastCounts> {
        let broadcast = Broadcast {
            stage: stage.clone(),
            audience: audience.clone(),
            text: ByteBuf::from(text.clone()),
        };
        let others = self.ask_others(|node| {
            let broadcast = broadcast.clone();
            async move { self.send(node, broadcast).await? }
        });
        let own = self.inner.local.broadcast(stage, audience, &text);
        let (own, others) = futures_util::join!(own, others);
        others.into_iter().chain([(self.own_id(), own)]).collect()
    }

    /// Counts an audience on all nodes.
    pub(super) async fn count(
        &self,
        stage: &StageKey,
        audience: &Audience,
    ) -> Result<ByNode<u64>, CommandError> {
        let count = Count { stage: stage.clone(), audience: audience.clone() };
        let own = self.inner.local.count(stage, audience);
        let ask = |node| send_with_retry(&self.inner.detector, node, count.clone());
        let others = self.ask_others(ask).await;
        let mut results: ByNode<u64> =
            others.into_iter().chain([(self.own_id(), Ok(own))]).collect();
        if self.inner.resumable.is_enabled(stage) {
            for (owner, count) in self.shards().count(stage, audience).await? {
                let sum = results.entry(owner).or_insert(Ok(0));
                *sum = sum.and_then(|sum| Ok(sum + count?));
            }
        }
        Ok(results)
    }

    /// Lists the connections of one of the [`Self::holders`].
    pub(super) async fn list(
        &self,
        node: NodeId,
        stage: StageKey,
        query: ListQuery,
    ) -> Result<Vec<Listed>, CommandError> {
        let listed = if node == self.own_id() {
            self.inner.local.list(&stage, &query).await
        } else if let (Err(_), Ok(shard)) = (self.peer(node), u32::try_from(node)) {
            return self.shards().list(shard, stage, query).await;
        } else {
            send_with_retry(&self.inner.detector, node, List { stage, query }).await?
        };
        Ok(listed.into_iter().map(|info| (info, None)).collect())
    }

    /// The numbers of all nodes and shards that the IDs of a stage may name, each with the node
    /// that responds for it.
    pub(super) fn holders(&self, stage: &StageKey) -> BTreeMap<NodeId, NodeId> {
        let nodes = self.inner.detector.cluster().roster().expected_ids();
        let nodes = nodes.into_iter().map(|node| (node, node));
        let shards = self.inner.resumable.is_enabled(stage).then(|| self.shards().owners());
        shards.into_iter().flatten().chain(nodes).collect()
    }

    fn own_id(&self) -> NodeId {
        self.inner.detector.cluster().id()
    }

    /// Asks all other nodes concurrently. Silent ones are reported as gone and not waited for, and
    /// stopped ones are left out.
    async fn ask_others<T, F>(
        &self,
        ask: impl Fn(NodeId) -> F,
    ) -> Vec<(NodeId, Result<T, CommandError>)>
    where
        F: Future<Output = Result<T, CommandError>>,
    {
        let cluster = self.inner.detector.cluster();
        let mut others = cluster.roster().expected_ids();
        others.retain(|node| *node != cluster.id());
        let asked = others.into_iter().map(|node| {
            let reply = ask(node);
            async move {
                let is_down = cluster.is_down_for(node, Duration::ZERO);
                (node, if is_down { Err(CommandError::Gone) } else { reply.await })
            }
        });
        join_all(asked).await
    }

    /// Has another node process a request exactly once.
    async fn send<R: DedupRequest>(
        &self,
        node: NodeId,
        request: R,
    ) -> Result<R::Reply, CommandError> {
        let slot = self.peer(node)?.slots.try_acquire().ok_or(CommandError::Busy)?;
        slot.send(&self.inner.detector, node, request).await
    }

    /// The peer for a member of the cluster. Callers can make up ids with any node number, so peers
    /// are created for members only.
    fn peer(&self, node: NodeId) -> Result<Peer, CommandError> {
        let mut peers = self.inner.peers.lock();
        if let Some(peer) = peers.get(&node) {
            return Ok(peer.clone());
        }
        if self.inner.detector.cluster().address_of(node).is_none() {
            return Err(CommandError::Gone);
        }
        let _entered = self.inner.runtime.enter();
        let peer = Peer {
            batcher: Batcher::start(self.inner.detector.clone(), node),
            slots: SlotTable::new(MAX_IN_FLIGHT),
        };
        peers.insert(node, peer.clone());
        Ok(peer)
    }
}

/// Registers the handlers for requests of other nodes.
fn answer_peers(cluster: &Cluster, local: &LocalConnections) {
    answer_once(cluster, local, |local, Batch(posts)| async move {
        join_all(posts.iter().map(|post| local.forwarded_post(post))).await
    });
    answer_once(cluster, local, |local, RunCommand { stage, id, command }| async move {
        local.run(&stage, &id, command).await
    });
    answer_once(cluster, local, |local, Broadcast { stage, audience, text }| async move {
        local.broadcast(&stage, &audience, &text).await
    });
    let counting = local.clone();
    cluster.receive(move |_, Count { stage, audience }| {
        let count = counting.count(&stage, &audience);
        async move { count }
    });
    let listing = local.clone();
    cluster.receive(move |_, List { stage, query }| {
        let local = listing.clone();
        async move { local.list(&stage, &query).await }
    });
}

/// Registers a handler that processes each request once, however often it is received.
fn answer_once<R, F>(
    cluster: &Cluster,
    local: &LocalConnections,
    handle: impl Fn(LocalConnections, R) -> F + Clone + Send + Sync + 'static,
) where
    R: DedupRequest,
    F: Future<Output = R::Reply> + Send + 'static,
{
    let (local, replies) = (local.clone(), Arc::new(ReplyCache::<R>::default()));
    cluster.receive(move |from, request: Sequenced<R>| {
        let (local, replies, handle) = (local.clone(), Arc::clone(&replies), handle.clone());
        async move { replies.reply(from, request, |request| handle(local, request)).await }
    });
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::super::handle::Description;
    use super::super::messages::tests::checksum;
    use super::*;

    fn id() -> ConnectionId {
        ConnectionId::parse("AQEBAQEBAQEBAQE=").expect("an id")
    }

    fn stage() -> StageKey {
        StageKey { api: "api".into(), stage: "stage".into() }
    }

    /// The checksums are those of release e5a54ed, whose nodes take part in the same cluster.
    #[test]
    fn requests_have_the_encoding_of_the_first_release() {
        let text = || ByteBuf::from("text");
        let post = |attempt| Post { stage: stage(), id: id(), text: text(), attempt };
        let batch = Batch(vec![post(Some(Attempt { call: 1, number: 2 })), post(None)]);
        let commands = [
            Command::Describe,
            Command::Close,
            Command::JoinGroup("g".into()),
            Command::LeaveGroup("g".into()),
        ];
        let commands = commands.map(|command| RunCommand { stage: stage(), id: id(), command });
        let audiences =
            [Audience::All, Audience::Group("g".into()), Audience::Principal("p".into())];
        let broadcasts =
            audiences.map(|audience| Broadcast { stage: stage(), audience, text: text() });
        let (source, after) = (Some("::1".into()), Some(id()));
        let query = ListQuery { audience: Audience::All, source, after, limit: 5 };
        for (what, found, released) in [
            ("messages", checksum(&batch), 0xd4ca_5d0c_b46d_e91f),
            ("commands", checksum(&commands), 0x78df_93b6_773e_6461),
            ("broadcasts", checksum(&broadcasts), 0x6418_48f0_dccd_63e4),
            (
                "a count",
                checksum(&Count { stage: stage(), audience: Audience::All }),
                0xd574_ed96_cd2c_2de3,
            ),
            ("a list", checksum(&List { stage: stage(), query }), 0x1a94_7806_ff3f_b165),
        ] {
            assert_eq!(found, released, "the encoding of {what} has changed");
        }
    }

    #[test]
    fn replies_have_the_encoding_of_the_first_release() {
        let errors = [
            CommandError::Gone,
            CommandError::QueueFull,
            CommandError::Busy,
            CommandError::Unknown,
            CommandError::InvalidGroup,
        ];
        let description = Description {
            connected_at: 1,
            last_active_at: 2,
            source: IpAddr::from([127, 0, 0, 1]),
            user_agent: Some("agent".into()),
            principal: None,
            messages_in: 3,
            messages_out: 4,
            bytes_in: 5,
            bytes_out: 6,
        };
        let info = ConnectionInfo { id: id(), description, groups: vec!["g".into()] };
        let counts = BroadcastCounts { delivered: 1, full: 2, gone: 3 };
        for (what, found, released) in [
            ("errors", checksum(&errors), 0xeb29_754b_740c_25f1),
            ("a connection", checksum(&info), 0x2ed0_3e96_a3a2_6abb),
            ("the result of a broadcast", checksum(&counts), 0xda2b_fb22_5e0d_1f05),
        ] {
            assert_eq!(found, released, "the encoding of {what} has changed");
        }
    }
}
