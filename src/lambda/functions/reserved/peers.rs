//! The other nodes of a reservation, and the message that a round sends to them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::{Cluster, MemberState, Message, NodeId};

/// Timeout for a node's reply, on a local network.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
/// Silence after which a node's slots are used by the other nodes.
const LOST_AFTER: Duration = Duration::from_secs(10);

/// Announces invocations, and asks for the receiver's.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(super) function: String,
    /// Higher than all tickets that the sender has seen.
    pub(super) ticket: u64,
    /// The invocations that the sender runs or wants to start.
    pub(super) total: u32,
    /// The share of a node, as the sender computes it.
    pub(super) share: u32,
}

/// A node's invocations of one function.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Usage {
    /// The invocations that the node runs, or may start without regard to the claim.
    pub(super) counted: u32,
    /// The invocations that the node runs or wants to start.
    pub(super) total: u32,
}

impl Message for Claim {
    const NAME: &'static str = "functions/claim";
    type Reply = Usage;
}

/// The reason why a node has not reported its usage.
pub(crate) enum NoUsage {
    /// The node may still run invocations.
    Unknown,
    /// The node's process has ended, and its invocations with it. It keeps its share for a while,
    /// because a firewall that rejects connections looks the same.
    Ended,
    /// The node takes no part: it is lost, or runs no functions.
    Absent,
}

/// How recently a node has responded to a probe.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presence {
    Live,
    Silent,
    Lost,
}

/// The cluster as one node sees it. The simulation has its own implementation.
pub(crate) trait Peers: Send + Sync + 'static {
    /// This node's ID.
    fn id(&self) -> NodeId;
    /// The number of members that have not stopped cleanly; at least 1.
    fn nodes(&self) -> u32;
    /// Whether this node is on the majority's side of any partition.
    fn has_majority(&self) -> bool;
    /// The other members that have not stopped cleanly.
    fn others(&self) -> Vec<(NodeId, Presence)>;
    /// Sends a claim to another member.
    fn ask(
        &self,
        node: NodeId,
        claim: Claim,
    ) -> impl Future<Output = Result<Usage, NoUsage>> + Send;
}

impl Peers for Cluster {
    fn id(&self) -> NodeId {
        Self::id(self)
    }

    fn nodes(&self) -> u32 {
        self.roster().expected_ids().len().max(1) as u32
    }

    fn has_majority(&self) -> bool {
        self.roster().is_main_side()
    }

    fn others(&self) -> Vec<(NodeId, Presence)> {
        let (roster, lost_after) = (self.roster(), LOST_AFTER + self.allowance());
        let others = roster.members().iter().filter(|member| member.id != Self::id(self));
        let presence = |state: MemberState| match state {
            MemberState::Serving => Some(Presence::Live),
            MemberState::Stopped { .. } => None,
            MemberState::Silent { .. } if state.is_down_for(lost_after) => Some(Presence::Lost),
            MemberState::Silent { .. } => Some(Presence::Silent),
        };
        others.filter_map(|member| Some((member.id, presence(member.state)?))).collect()
    }

    async fn ask(&self, node: NodeId, claim: Claim) -> Result<Usage, NoUsage> {
        self.send(node, claim, REPLY_TIMEOUT).await.map_err(|error| match error {
            _ if error.is_unknown_message() => NoUsage::Absent,
            _ if error.is_gone() => NoUsage::Ended,
            _ => NoUsage::Unknown,
        })
    }
}
