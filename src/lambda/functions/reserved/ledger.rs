//! One node's knowledge of one function's invocations in the cluster. Pure arithmetic.

use std::collections::HashMap;

use turnpike_cluster::NodeId;

use super::peers::{Claim, NoUsage, Usage};

/// Decides how many invocations this node may run.
#[derive(Default)]
pub(super) struct Ledger {
    /// The share that this node may use without a round; 0 while another node may exceed its share.
    free: u32,
    round: Option<Round>,
    /// The latest total of each other node, which stands in if the node does not respond.
    known: HashMap<NodeId, u32>,
    /// The totals that were claimed since the last round started. Its replies may be older.
    claimed: HashMap<NodeId, u32>,
}

/// This node's round in progress.
#[derive(Clone, Copy, Default)]
struct Round {
    ticket: u64,
    /// Invocations that the round wants to start.
    wanted: u32,
    /// The value of [`Ledger::free`] after the round, if no node exceeds its share.
    free: u32,
}

impl Ledger {
    /// Whether another invocation may start without a round.
    pub(super) fn is_free(&self, running: u32, share: u32) -> bool {
        self.free == share && running + self.round.unwrap_or_default().wanted < share
    }

    /// The latest total of another node.
    pub(super) fn known(&self, node: NodeId) -> u32 {
        self.claimed.get(&node).or(self.known.get(&node)).copied().unwrap_or_default()
    }

    /// Responds to the round of `node`. This node has the ID `own`.
    pub(super) fn respond(
        &mut self,
        own: NodeId,
        running: u32,
        node: NodeId,
        claim: &Claim,
    ) -> Usage {
        self.claimed.insert(node, claim.total);
        // The shares differ if the reservation or the members have changed.
        let revoke = |free: &mut u32| {
            if claim.total > claim.share || *free != claim.share {
                *free = 0;
            }
        };
        revoke(&mut self.free);
        let (mut counted, mut total) = (running, running);
        if let Some(round) = &mut self.round {
            revoke(&mut round.free);
            total += round.wanted;
            if (round.ticket, own) < (claim.ticket, node) {
                counted = total.max(round.free);
            }
        }
        Usage { counted: counted.max(self.free), total }
    }

    /// Records that this node asks for `wanted` more invocations.
    pub(super) fn start_round(&mut self, ticket: u64, wanted: u32, share: u32) {
        self.known.extend(self.claimed.drain());
        self.round = Some(Round { ticket, wanted, free: share });
    }

    /// Returns the number of invocations that the round has claimed, and the number that this node
    /// may run in total. Without `usages`, the node is cut off and uses its share, rounded up.
    pub(super) fn end_round(
        &mut self,
        reserved: u32,
        nodes: u32,
        usages: Option<Vec<(NodeId, Result<Usage, NoUsage>)>>,
    ) -> (u32, u32) {
        let Round { wanted, free, .. } = self.round.take().unwrap_or_default();
        let Some(usages) = usages else {
            self.free = 0;
            return (wanted, reserved.div_ceil(nodes));
        };
        let (share, mut limit) = (reserved / nodes, reserved);
        let mut known = HashMap::with_capacity(usages.len());
        for (node, usage) in usages {
            let assumed = |total: u32| Usage { counted: total.max(share), total };
            let Usage { counted, total } = match usage {
                Ok(usage) => usage,
                Err(NoUsage::Unknown) => assumed(self.known(node)),
                Err(NoUsage::Ended) => assumed(0),
                Err(NoUsage::Absent) => Usage::default(),
            };
            limit = limit.saturating_sub(counted);
            known.insert(node, total);
        }
        self.free = if known.values().all(|total| *total <= free) { free } else { 0 };
        self.known = known;
        (wanted, limit)
    }
}
