//! What nodes say to each other about connections: the types that `router` and `batcher` send and
//! `local` answers.
//!
//! They are encoded by bincode, which goes by position: nodes of different releases understand each
//! other only as long as the order and the types of fields and variants stay as they are.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::handle::Description;
use super::sdk_retries::Attempt;
use super::stage_connections::Audience;
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

/// Status of a connection whose end nobody has seen.
pub(super) const ABNORMAL: (u16, &str) = (1006, "Connection Closed Abnormally");
/// Status after `DeleteConnection`, as AWS gives it.
pub(super) const DELETED: (u16, &str) = (1000, "Connection Closed Normally");

/// Names a stage of an API.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct StageKey {
    pub(super) api: Box<str>,
    pub(super) stage: Box<str>,
}

impl StageKey {
    pub(super) fn new(api: &ApiId, stage: &StageName) -> Self {
        Self { api: api.as_str().into(), stage: stage.as_str().into() }
    }
}

/// `PostToConnection`: a text message for one connection.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Post {
    pub(super) stage: StageKey,
    pub(super) id: ConnectionId,
    pub(super) text: ByteBuf,
    /// Which attempt at the call this is, if an AWS SDK made it.
    pub(super) attempt: Option<Attempt>,
}

/// What is to be done with one connection.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Command {
    Describe,
    Close,
    JoinGroup(Box<str>),
    LeaveGroup(Box<str>),
}

/// Why a message or a command for a connection was not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CommandError {
    /// The connection does not exist, or no longer.
    Gone,
    /// Its send queue is full: the client reads too slowly.
    QueueFull,
    /// A node on the way is overloaded. Nothing was done.
    Busy,
    /// The connection's node did not answer: it may have been done or not.
    Unknown,
    /// The group's name is not valid, or the connection is in too many groups.
    InvalidGroup,
}

/// A connection's state, with its groups.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ConnectionInfo {
    pub(super) id: ConnectionId,
    pub(super) description: Description,
    pub(super) groups: Vec<Box<str>>,
}

/// The further state of a resumable connection.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Resumption {
    /// The node that has its socket; `None` while it waits for its client.
    pub(super) node: Option<u64>,
    pub(super) resumes: u64,
    /// The number of messages that the client has not acknowledged.
    pub(super) queued: usize,
}

/// A connection of either kind.
pub(super) type Listed = (ConnectionInfo, Option<Resumption>);

/// Which connections to list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ListQuery {
    pub(super) audience: Audience,
    /// Only connections of clients with this address.
    pub(super) source: Option<Box<str>>,
    /// Only connections with greater ids than this.
    pub(super) after: Option<ConnectionId>,
    /// Maximum number of connections.
    pub(super) limit: usize,
}

/// The result of a broadcast on one node, in connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BroadcastCounts {
    /// Have the message in their send queue.
    pub(super) delivered: u64,
    /// Had no room for it in their send queue.
    pub(super) full: u64,
    /// Ended during the broadcast.
    pub(super) gone: u64,
}

#[cfg(test)]
pub(super) mod tests {
    use bincode::Options;

    use super::*;

    /// A checksum (64-bit FNV-1a) of a value as it is sent to other nodes.
    pub(in super::super) fn checksum(value: &impl Serialize) -> u64 {
        let encoding = bincode::DefaultOptions::new().with_fixint_encoding();
        let bytes = encoding.serialize(value).expect("it can be encoded");
        bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        })
    }
}
