//! The interface between shards and their node, and the messages that they exchange.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use turnpike_cluster::NodeId;

use super::operation::{
    Batch, Closure, Ending, LinkId, Payload, Pressure, Process, Results, Submission,
};
use crate::execute::ResumeRecord;
use crate::websocket::messages::StageKey;
use turnpike_http::memory::Charge;
use turnpike_model::connection::Placement;

/// A node's view of the cluster, and its I/O. Every future has a timeout.
pub(super) trait Host: Send + Sync + 'static {
    fn process(&self) -> Process;
    fn readiness(&self) -> Readiness;
    /// All members, sorted.
    fn members(&self) -> Vec<NodeId>;
    /// Whether this node can commit without any other.
    fn is_only_voter(&self) -> bool;
    /// Whether this node has not heard from a node lately. Safety never depends on it.
    fn is_silent(&self, node: NodeId) -> bool;
    /// Whether this node is Raft's leader.
    fn leads(&self) -> bool;
    /// Whether a majority has not heard from a node lately.
    fn is_dead(&self, node: NodeId) -> BoxFuture<'_, bool>;
    fn random(&self) -> u64;
    /// Milliseconds since 1970.
    fn wall(&self) -> u64;
    fn spawn(&self, task: BoxFuture<'static, ()>);
    fn send(&self, node: NodeId, shard: u32, request: Request) -> BoxFuture<'_, Response>;
    /// Reads a placement linearizably.
    fn read(&self, shard: u32) -> BoxFuture<'_, Option<Placement>>;
    /// Commits a placement if the stored one is its predecessor. After `false`, it may still commit.
    fn write(&self, placement: Placement) -> BoxFuture<'_, bool>;
    /// Whether a stage is certainly deleted or no longer resumable.
    fn is_disabled<'a>(&'a self, stage: &'a StageKey) -> BoxFuture<'a, bool>;
    /// Runs `$disconnect`.
    fn disconnect(&self, record: Arc<ResumeRecord>, ending: Ending) -> BoxFuture<'static, ()>;
    /// Charges the size of all replicas to the node's budget. Returns whether it had room.
    fn charge(&self, bytes: usize) -> bool;
    /// Charges a state in transit, if there is room. A repair must not wait for memory.
    fn reserve(&self, bytes: usize) -> Charge;
    /// Publishes the numbers of waiting connections in a shard that this node owns.
    fn report(&self, shard: u32, waiting: BTreeMap<StageKey, u64>);
}

/// How suitable a node is for replicas. The best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Readiness {
    Serving,
    /// It is starting or drained.
    Reserve,
    Stopping,
}

/// A message about one shard.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Request {
    Status,
    /// To the owner: commit these operations.
    Submit(Arc<Submission>),
    /// To the owner: wait for updates of the sender's links.
    Poll(Poll),
    /// From the owner: apply the next batch.
    Append {
        replica: u64,
        term: u64,
        batch: Arc<Batch>,
    },
    /// From the owner: a part of the whole state.
    Install(Part),
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Poll {
    pub(super) from: Process,
    /// The ticket of the previous response. Without it, the owner sends everything again.
    pub(super) ticket: Option<u64>,
    /// Links whose closure the sender could have missed.
    pub(super) check: Vec<LinkId>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) transfer: u64,
    pub(super) term: u64,
    pub(super) offset: usize,
    pub(super) total: usize,
    pub(super) bytes: ByteBuf,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Response {
    Status(Process, Readiness),
    Submitted(Results),
    Polled(Updates),
    Appended(Pressure),
    /// The part is stored. The last part returns the ID of the replica.
    Installed(Option<u64>),
    /// The receiver does not have the role or the state that the request needs.
    Rejected,
    /// No process that has shards runs on the node.
    Absent,
    /// No response arrived. The request may have been processed.
    Lost,
}

/// The messages and closures for the sockets of one process.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Updates {
    pub(super) ticket: u64,
    /// Whether earlier updates may have been lost.
    pub(super) is_restart: bool,
    /// Each message appears once, however many links receive it.
    pub(super) payloads: BTreeMap<u64, Payload>,
    pub(super) links: Vec<Update>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Update {
    pub(super) serial: u64,
    /// Sequence numbers, with keys of [`Updates::payloads`].
    pub(super) messages: Vec<(u64, u64)>,
    pub(super) closure: Option<Closure>,
}
