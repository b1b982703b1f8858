//! The keys that say which nodes are responsible for WebSocket connections.

use super::{Key, Prefix};
use turnpike_model::connection::{Placement, Takeovers};

/// The recent takeovers of a node's connections.
pub fn connection_takeovers(node: u64) -> Key<Takeovers> {
    Key::new(format!("connections/claims/{node}"))
}

/// The start of the keys of [`connection_shards`].
pub const CONNECTION_SHARDS: &str = "connections/shards/";

/// The placements of all shards of resumable connections.
pub fn connection_shards() -> Prefix<Placement> {
    Prefix::new(CONNECTION_SHARDS.to_owned())
}

/// The placement of one shard. It is never deleted, because its term must not start again.
pub fn connection_shard(shard: u32) -> Key<Placement> {
    Key::new(format!("{CONNECTION_SHARDS}{shard}"))
}
