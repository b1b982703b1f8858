//! openraft, configured for this crate: its types, its runtime, and its network.

mod network;
mod runtime;
mod types;

pub(crate) use network::Network;
pub(crate) use runtime::SeededRandom;
pub(crate) use types::{
    Command, LogId, Member, Membership, Outcome, Raft, RaftTypes, SnapshotMeta, StorageError, Vote,
};
