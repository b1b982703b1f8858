//! The types that openraft works with.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::runtime::Runtime;
use crate::disk::File;
use crate::level::Level;
use crate::transaction::Transaction;
use crate::{Index, NodeId};

openraft::declare_raft_types!(
    /// Raft over our commands.
    pub(crate) RaftTypes:
        D = Command,
        R = Outcome,
        NodeId = NodeId,
        Node = Member,
        SnapshotData = File,
        AsyncRuntime = Runtime,
);

pub(crate) type Raft = openraft::Raft<RaftTypes>;
pub(crate) type LogId = openraft::LogId<NodeId>;
pub(crate) type Vote = openraft::Vote<NodeId>;
pub(crate) type Membership = openraft::StoredMembership<NodeId, Member>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<NodeId, Member>;
pub(crate) type StorageError = openraft::StorageError<NodeId>;

/// Address of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) address: String,
}

/// A command in the log. Its encoding is read by other releases: variants and their fields stay in
/// this order, and a new command is the body of an [`Extension`](Command::Extension).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// A transaction. `id` was drawn by its proposer, and `since` is what that had applied at the
    /// time: no earlier entry can hold the same transaction.
    Transact { id: u128, since: Index, transaction: Transaction },
    /// Allots a node id to an instance: a free one, or the wanted one unless another instance has it.
    AllotNode { wanted: Option<NodeId>, instance: u128 },
    /// Commands that were proposed together: one entry, one write to disk, one index. They are
    /// shared by the log, the replication to each member, and the state machine.
    Group(Arc<[Command]>),
    /// Records that all members have a release level, and carries what only releases from that
    /// level on can read. Nothing has a body yet. Every release from level 2 on can read the level.
    Extension { level: Level, body: ByteBuf },
}

impl Command {
    /// Approximate size in the log, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Transact { transaction, .. } => transaction.size(),
            Self::AllotNode { .. } => 0,
            Self::Group(commands) => commands.iter().map(Self::size).sum(),
            Self::Extension { body, .. } => body.len(),
        }
    }

    /// The lowest release level that can apply it.
    pub(crate) fn level(&self) -> Level {
        match self {
            Self::Transact { .. } | Self::AllotNode { .. } => 1,
            Self::Group(commands) => commands.iter().map(Self::level).max().unwrap_or(1),
            Self::Extension { level, .. } => *level,
        }
    }
}

/// Result of applying a command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// The entry has no result.
    Nothing,
    /// The transaction was committed.
    Committed { index: Index },
    /// A condition did not hold.
    Conflict { condition: usize, key: String, index: Index },
    /// The node has this id.
    Node(NodeId),
    /// Another instance has this id.
    NodeTaken(NodeId),
    /// The outcomes of a group's commands.
    Group(Vec<Outcome>),
    /// Nothing was changed: the transaction is older than the outcomes that are remembered, so it may
    /// have been committed before.
    Expired,
}
