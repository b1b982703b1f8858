//! Connections that outlive their sockets and their nodes
//! (docs/internals/apis.md#resumable-connections).
//!
//! The connections that one node has opened form a *shard*: a state machine ([`state`]) with a
//! replica on two nodes ([`shard`]). A connection never changes its shard, so a broadcast reaches
//! it once, wherever its client is. A client's socket can be on any node, and reaches the shard
//! through a [`Link`]. A [`Host`](host::Host) provides all I/O, so that the simulation runs the
//! same code.

mod cluster_host;
mod host;
mod link;
mod operation;
pub(super) mod protocol;
mod settings;
mod shard;
mod shards;
#[cfg(test)]
mod simulation;
mod state;

pub use cluster_host::Resumable;
pub(super) use cluster_host::UNAVAILABLE;
pub(super) use link::{Link, Turn};
pub(super) use operation::{Closure, Completion, Ending};
pub use settings::ResumeSettings;
pub(super) use shards::Shards;
