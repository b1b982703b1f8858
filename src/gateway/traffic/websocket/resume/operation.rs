//! The operations of a shard, and their results.
//!
//! Nodes exchange these types and the shard's state in bincode, and both replicas must compute the
//! same results. A change of a type or of its effect therefore needs a new message name.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::NodeId;

use crate::execute::ResumeRecord;
use crate::websocket::messages::{
    BroadcastCounts, Command, CommandError, ConnectionInfo, ListQuery, Resumption, StageKey,
};
use crate::websocket::sdk_retries::Attempt;
use crate::websocket::stage_connections::Audience;
use turnpike_model::connection::ConnectionId;

/// Size at which a message between nodes takes no further items, in bytes.
pub(super) const FULL_MESSAGE: usize = 1 << 20;
/// The memory of an operation without its payload, in bytes.
const OPERATION: usize = 512;

/// A message for clients, encoded except for its sequence number. All recipients share it.
pub(in crate::websocket) type Payload = Arc<str>;

/// One run of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Process {
    pub(super) node: NodeId,
    pub(super) run: u64,
}

/// Identifies one of a connection's successive sockets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct LinkId {
    pub(super) connection: ConnectionId,
    pub(super) process: Process,
    pub(super) serial: u64,
}

/// The close code and reason for `$disconnect`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::websocket) struct Ending {
    pub(in crate::websocket) code: u16,
    pub(in crate::websocket) reason: Box<str>,
}

impl Ending {
    pub(in crate::websocket) fn new((code, reason): (u16, &str)) -> Self {
        Self { code, reason: reason.into() }
    }
}

/// Why a socket has to close.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::websocket) enum Closure {
    /// The connection has ended.
    Ended(Ending),
    /// The socket has lost its connection. The client may resume.
    Interrupted,
}

/// The effects of a client's message. They are committed together.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(in crate::websocket) struct Completion {
    /// The acknowledgment ID that must not run again.
    pub(in crate::websocket) ack: Option<u64>,
    pub(in crate::websocket) reply: Option<Payload>,
    pub(in crate::websocket) join: Vec<Box<str>>,
    pub(in crate::websocket) leave: Vec<Box<str>>,
}

/// A query, or a change of the shard.
#[derive(Serialize, Deserialize)]
pub(super) enum Operation {
    Open {
        link: LinkId,
        token: u128,
        record: Arc<ResumeRecord>,
        groups: Vec<Box<str>>,
    },
    /// Returns the record, if the token is the connection's.
    Verify {
        id: ConnectionId,
        token: u128,
    },
    /// Replaces the connection's link.
    Attach {
        link: LinkId,
        source: IpAddr,
    },
    /// Releases a link. With an ending, the connection does not wait for its client.
    Detach {
        link: LinkId,
        ending: Option<Ending>,
    },
    /// Asks for the right to run a client's message.
    Begin {
        link: LinkId,
        ack: Option<u64>,
        length: usize,
    },
    Complete {
        link: LinkId,
        completion: Completion,
    },
    Post {
        stage: StageKey,
        id: ConnectionId,
        payload: Payload,
        attempt: Option<Attempt>,
    },
    Broadcast {
        stage: StageKey,
        audience: Audience,
        payload: Payload,
        except: Option<ConnectionId>,
    },
    Command {
        stage: StageKey,
        id: ConnectionId,
        command: Command,
    },
    Count {
        stage: StageKey,
        audience: Audience,
    },
    List {
        stage: StageKey,
        query: ListQuery,
    },
    End {
        id: ConnectionId,
        ending: Ending,
    },
    /// Takes up to this many ended connections, to run their `$disconnect`.
    Collect(usize),
}

impl Operation {
    /// Its approximate memory, in bytes.
    pub(super) fn size(&self) -> usize {
        OPERATION + bincode::serialized_size(self).map_or(0, |size| size as usize)
    }

    /// Its share of [`FULL_MESSAGE`], which also bounds the size of the results.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::List { .. } | Self::Collect(_) => FULL_MESSAGE,
            Self::Verify { .. } | Self::Command { command: Command::Describe, .. } => 8 << 10,
            _ => self.size(),
        }
    }
}

/// The result of a successful operation.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Output {
    Done,
    /// The client's message has run before.
    Duplicate,
    Record(Arc<ResumeRecord>),
    Counts(BroadcastCounts),
    Count(u64),
    Connections(Vec<(ConnectionInfo, Resumption)>),
    Ended(Vec<(Arc<ResumeRecord>, Ending)>),
}

/// The results of a submission's operations, in order.
pub(super) type Results = Vec<Result<Output, CommandError>>;

/// Operations from one process, which repeats them until it has their results. They run once.
#[derive(Serialize, Deserialize)]
pub(super) struct Submission {
    pub(super) from: Process,
    pub(super) sequence: u64,
    /// The highest sequence numbers that clients have acknowledged.
    pub(super) received: Vec<(ConnectionId, u64)>,
    pub(super) operations: Vec<Operation>,
}

/// How much of a node's memory for replicas is in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Pressure {
    #[default]
    Low,
    /// Posts to long queues are rejected.
    High,
    /// New connections are rejected, and the largest consumers lose theirs.
    Exceeded,
}

/// Everything outside the state that affects an operation. The owner supplies it to both replicas.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Conditions {
    /// The shard's own time. It stands still during an outage, and ignores the nodes' clocks.
    pub(super) now: Duration,
    /// Milliseconds since 1970, for display.
    pub(super) wall: u64,
    /// Maximum size of a queue, in bytes.
    pub(super) queue: usize,
    pub(super) pressure: Pressure,
}

/// The unit of replication.
#[derive(Serialize, Deserialize)]
pub(super) struct Batch {
    pub(super) index: u64,
    pub(super) conditions: Conditions,
    /// The owner's own decisions, such as timeouts. They run first.
    pub(super) upkeep: Vec<Operation>,
    pub(super) submissions: Vec<Arc<Submission>>,
}
