//! openraft, configured for this crate: its types and its runtime.

mod runtime;
mod types;

pub(crate) use runtime::SeededRandom;
pub(crate) use types::{
    Command, LogId, Member, Membership, Outcome, Raft, RaftTypes, SnapshotMeta, StorageError, Vote,
};
