//! IDs of WebSocket connections, and the documents that say which nodes are responsible for them.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU32;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE as BASE64;
use serde::{Deserialize, Serialize};

/// The tag that makes a stage's connections resumable: `on` or `off`.
pub const RESUME_TAG: &str = "turnpike:websocket-resume";
/// The tag that lets WebSocket connections pass through a REST or HTTP stage: `on` or `off`.
pub const PASSTHROUGH_TAG: &str = "turnpike:websocket-passthrough";
/// The tag of an API or a stage that limits the duration of its streams and connections.
pub const STREAM_LIFETIME_TAG: &str = "turnpike:max-stream-seconds";
/// Marks an `@connections` call, so that the route of a REST or HTTP API does not forward it.
pub const MANAGEMENT_HEADER: &str = "x-turnpike-connections";
/// The subprotocol with which a client asks for a resumable connection.
pub const RESUME_PROTOCOL: &str = "json.reliable.webpubsub.azure.v1";

/// Whether a stage's tags enable resumable connections.
pub fn is_resumable(tags: &BTreeMap<String, String>) -> bool {
    tags.get(RESUME_TAG).is_some_and(|value| value == "on")
}

/// The limit in [`STREAM_LIFETIME_TAG`], if the tag has a valid value.
pub fn stream_lifetime(tags: &BTreeMap<String, String>) -> Option<Duration> {
    let seconds: NonZeroU32 = tags.get(STREAM_LIFETIME_TAG)?.parse().ok()?;
    Some(Duration::from_secs(seconds.get().into()))
}

/// Length of an ID, in bytes: four for the node and seven random ones.
const BYTES: usize = 11;
/// Number of bytes for the node.
const NODE: usize = 4;

/// The ID of a WebSocket connection, in AWS's format: eleven bytes as sixteen characters, the last
/// of which is `=`.
///
/// The ID says which node has the connection, so there is no directory of connections. The node's
/// bytes are mixed with the random ones, so that IDs of one node look as different from each other
/// as AWS's do. Security does not depend on that: requests that use an ID must be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConnectionId([u8; BYTES]);

impl ConnectionId {
    /// Creates an ID for a connection of a node.
    pub fn random(node: u32) -> Self {
        loop {
            let id = Self::of(node, rand::random());
            if !starts_like_a_flag(id.0[0]) {
                return id;
            }
        }
    }

    /// The ID with these random bytes.
    pub fn of(node: u32, nonce: [u8; BYTES - NODE]) -> Self {
        let mut bytes = [0; BYTES];
        bytes[NODE..].copy_from_slice(&nonce);
        bytes[..NODE].copy_from_slice(&(node ^ mixer(&nonce)).to_be_bytes());
        Self(bytes)
    }

    /// The node that has or had the connection, or the [shard](Placement) of a resumable one. It is
    /// an arbitrary number if the ID was made up.
    pub fn node(&self) -> u32 {
        let (node, nonce) = self.0.split_at(NODE);
        let node = node.iter().fold(0, |sum, byte| sum << 8 | u32::from(*byte));
        node ^ mixer(nonce)
    }

    /// A uniformly distributed number, for choosing a shard.
    pub fn spread(&self) -> usize {
        usize::from(self.0[BYTES - 1])
    }

    /// The ID's bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Parses an ID; returns nothing if the format is wrong.
    pub fn parse(text: &str) -> Option<Self> {
        let mut bytes = [0; BYTES + 1];
        let length = BASE64.decode_slice(text, &mut bytes).ok()?;
        Some(Self(bytes[..length].try_into().ok()?))
    }
}

/// Which nodes have taken over the connections of a node, by epoch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Takeovers {
    /// The most recent takeovers; the latest is the last.
    #[serde(default, rename = "claims")]
    pub takeovers: Vec<Takeover>,
}

impl Takeovers {
    /// Maximum number of takeovers that are remembered. A node begins only a few epochs in the time
    /// in which another one can still take it for dead.
    const MAX_REMEMBERED: usize = 16;

    /// The node that has taken over an epoch.
    pub fn holder(&self, epoch: u64) -> Option<u64> {
        self.takeovers.iter().find(|takeover| takeover.epoch == epoch).map(|takeover| takeover.by)
    }

    /// Adds a takeover and forgets the oldest ones.
    pub fn with(&self, takeover: Takeover) -> Self {
        let forgotten = (self.takeovers.len() + 1).saturating_sub(Self::MAX_REMEMBERED);
        let takeovers = self.takeovers.iter().skip(forgotten).cloned();
        Self { takeovers: takeovers.chain([takeover]).collect() }
    }
}

/// The right of a node to run `$disconnect` for the connections of an epoch, which were another
/// node's or its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Takeover {
    /// The epoch of the node that had the connections: a random number when the node starts, and
    /// one more after each takeover.
    #[serde(rename = "start")]
    pub epoch: u64,
    /// The node that has taken them over.
    pub by: u64,
}

/// The nodes that store a shard: the resumable connections that one node, its home, has opened.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Placement {
    /// The number in the connections' IDs.
    pub shard: u32,
    /// Increases with each change.
    pub version: u64,
    /// Increases with each change of the owner.
    pub term: u64,
    /// The owner's replica, and then the backup's. A shard without replicas is vacant.
    pub replicas: Vec<ReplicaId>,
}

/// Identifies a copy of a shard in a node's memory.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReplicaId {
    /// The node.
    pub node: u64,
    /// A random number. A node that restarts no longer has the copy with this number.
    pub id: u64,
}

impl Placement {
    /// Distinguishes a shard's number from its home's. Real node IDs do not differ in this way.
    const SHARD_BITS: u32 = 0xa5c3_0000;

    /// The shard of the connections that a node opens.
    pub fn shard_of(node: u32) -> u32 {
        node ^ Self::SHARD_BITS
    }

    /// The node that opens a shard's connections.
    pub fn home(shard: u32) -> u64 {
        (shard ^ Self::SHARD_BITS).into()
    }

    /// The placement of a shard that has never been used.
    pub fn vacant(shard: u32) -> Self {
        Self { shard, ..Self::default() }
    }

    /// The successor with other replicas.
    pub fn next(&self, replicas: Vec<ReplicaId>) -> Self {
        let term = self.term + u64::from(replicas.first() != self.replicas.first());
        Self { shard: self.shard, version: self.version + 1, term, replicas }
    }
}

/// Whether an ID with this first byte starts with `-`, which command lines would take for a flag.
pub fn starts_like_a_flag(first: u8) -> bool {
    const DASH: u8 = 62;
    first >> 2 == DASH
}

/// The value that the node's bytes are mixed with.
fn mixer(nonce: &[u8]) -> u32 {
    // FNV-1a; any hash function would do.
    nonce.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

impl fmt::Display for ConnectionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64.encode(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_the_form_of_awss_and_says_its_node() {
        for node in [0, 1, 3, 65_536, u32::MAX] {
            let id = ConnectionId::random(node);
            let text = id.to_string();
            assert_eq!((text.len(), text.ends_with('='), id.node()), (16, true, node), "{text}");
            assert_eq!(ConnectionId::parse(&text), Some(id));
        }
        for first in 0..=u8::MAX {
            let id = ConnectionId([first, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
            assert_eq!(starts_like_a_flag(first), id.to_string().starts_with('-'));
        }
    }

    #[test]
    fn awss_ids_are_read_and_what_is_none_is_not() {
        for (text, expected) in [
            ("R1kmxc2VNjMCFIA=", true),
            ("eHrdFcnvvHcCE-w=", true),
            ("", false),
            ("R1kmxc2VNjMCFIA", false),
            ("R1kmxc2VNjMCFI==", false),
            ("R1kmxc2VNjMCFIA=x", false),
            ("R1kmxc2V+jMCFIA=", false),
            ("../../etc/passwd", false),
        ] {
            assert_eq!(ConnectionId::parse(text).is_some(), expected, "{text}");
        }
    }

    #[test]
    fn recent_takeovers_are_remembered() {
        let mut takeovers = Takeovers::default();
        for epoch in 0..20 {
            takeovers = takeovers.with(Takeover { epoch, by: epoch % 3 });
        }
        assert_eq!(
            (takeovers.takeovers.len(), takeovers.holder(3), takeovers.holder(4)),
            (16, None, Some(1))
        );
        assert_eq!((takeovers.holder(19), takeovers.holder(20)), (Some(1), None));
    }
}
