//! What leases need of the cluster, so that the simulation can take its place.

use super::days::calendar::Reading;
use super::days::clocks::ClockReplies;
use turnpike_catalog::{Documents, Edit};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// The catalog in which leases are recorded, and the other nodes, which have leases as well.
pub(crate) trait LeaseStore {
    /// This node's id.
    fn node(&self) -> u64;

    /// Number of members that have a share of each limit.
    fn nodes(&self) -> u64;

    /// Whether a node is a member of the cluster.
    fn is_member(&self, _node: u64) -> bool {
        true
    }

    /// A number that this node has used for nothing else.
    fn unique_number(&self) -> u64;

    /// Reads documents, all as of one commit.
    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T;

    /// Waits until reads see everything that was committed before, on any node.
    async fn fresh(&self) -> Result<(), turnpike_catalog::Error>;

    /// Makes all of an edit's changes, or none.
    async fn commit(&self, edit: Edit) -> Result<u64, turnpike_catalog::Error>;

    /// Asks all other nodes to give back tokens of these keys that they can spare. Returns whether
    /// one did.
    async fn recall(&self, plan: &UsagePlanId, keys: &[&ApiKeyId]) -> bool;

    /// Asks all other nodes for their time, to compare it with this reading.
    async fn ask_clocks(&self, reading: Reading) -> ClockReplies;
}
