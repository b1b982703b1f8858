//! The check of a peer's release. Only nodes from [`ReleaseNumber::OLDEST_PEER`] on may share a
//! cluster with this one, because older nodes would ignore settings silently.
//!
//! The handshake names no release, so a peer counts as too old if it does not know the message
//! [`ProbeProcess`]. Stored records never decide, because a stopped member may return with any release.
//!
//! - A peer that is too old is sent only probes, and counts as unreachable (`peers.rs`).
//! - Its requests fail with the reason, which its own log then shows (`handlers.rs`).
//! - Raft sends nothing to a member that has not passed the check since its last failure (`raft.rs`).
//! - A joining node and the leader check each other before the admission (`membership.rs`).

use std::collections::BTreeMap;
use std::io;

use parking_lot::Mutex;

use super::{MemberProcess, Message, ProbeProcess, SendError, To};
use crate::NodeId;
use crate::release::ReleaseNumber;

/// The reason for refusing a peer. Both sides show it, so the text names neither as "this node".
#[derive(Debug, thiserror::Error)]
#[error(
    "a node of a release before {oldest} can't share a cluster with a node of {own}; upgrade all \
     older nodes to {oldest} first, or stop all nodes and start them with {own}",
    oldest = ReleaseNumber::OLDEST_PEER,
    own = ReleaseNumber::own()
)]
pub(crate) struct TooOld;

impl TooOld {
    /// The error of a request to the peer at an address.
    pub(super) fn at(address: &str) -> SendError {
        let source = io::Error::new(io::ErrorKind::Unsupported, Self);
        SendError::Unreachable { address: address.to_owned(), source }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum PeerRelease {
    Supported,
    TooOld,
}

/// The result of the check for each peer.
pub(crate) struct ReleaseCheck {
    /// This node's process, which its probes name.
    pub(crate) process: MemberProcess,
    peers: Mutex<BTreeMap<NodeId, PeerRelease>>,
}

impl Default for ReleaseCheck {
    fn default() -> Self {
        let process = MemberProcess { release: ReleaseNumber::own(), run: Some(rand::random()) };
        Self { process, peers: Mutex::default() }
    }
}

impl ReleaseCheck {
    /// Whether a peer has passed the check, and no request to it has failed since.
    pub(super) fn has_passed(&self, node: NodeId) -> bool {
        self.peers.lock().get(&node) == Some(&PeerRelease::Supported)
    }

    /// Whether a message to or from a peer is refused. A probe never is, because probes show when the
    /// peer has been upgraded.
    pub(super) fn refuses(&self, node: NodeId, name: &str) -> bool {
        name != ProbeProcess::NAME && self.peers.lock().get(&node) == Some(&PeerRelease::TooOld)
    }

    /// The peers that are running and too old, in order.
    pub(crate) fn too_old(&self) -> Vec<NodeId> {
        let peers = self.peers.lock();
        let refused = peers.iter().filter(|(_, release)| **release == PeerRelease::TooOld);
        refused.map(|(node, _)| *node).collect()
    }

    /// Records that a peer has sent a probe, or has responded to one.
    pub(crate) fn pass(&self, node: NodeId) {
        self.peers.lock().insert(node, PeerRelease::Supported);
    }

    /// Updates a peer's result from its response to a message. Returns the response, or [`TooOld`].
    pub(super) fn observe(
        &self,
        to: To<'_>,
        name: &str,
        response: Result<Vec<u8>, SendError>,
    ) -> Result<Vec<u8>, SendError> {
        let Some(node) = to.node else { return response };
        let is_probe = name == ProbeProcess::NAME;
        match &response {
            Ok(_) if is_probe => self.pass(node),
            Err(error) if is_probe && error.is_unknown_message() => {
                let before = self.peers.lock().insert(node, PeerRelease::TooOld);
                if before != Some(PeerRelease::TooOld) {
                    tracing::error!(node, address = to.address, "refusing a peer: {TooOld}");
                }
                return Err(TooOld::at(to.address));
            }
            Ok(_) | Err(SendError::Failed(_)) => {}
            // The peer may have stopped, and may return with another release.
            Err(_) => drop(self.peers.lock().remove(&node)),
        }
        response
    }

    /// Forgets the nodes that are not members.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.peers.lock().retain(|node, _| is_member(*node));
    }
}
