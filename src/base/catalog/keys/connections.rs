//! The keys of takeovers: which node runs `$disconnect` for the connections of a dead one.

use super::Key;
use turnpike_model::connection::Takeovers;

/// The recent takeovers of a node's connections.
pub fn connection_takeovers(node: u64) -> Key<Takeovers> {
    Key::new(format!("connections/claims/{node}"))
}
