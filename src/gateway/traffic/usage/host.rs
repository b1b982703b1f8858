//! What quotas need of the cluster, so that the simulation can take its place.

use std::time::Duration;

use turnpike_cluster::NodeId;

use super::report::Report;
use turnpike_catalog::{Documents, Edit, Error, keys};

/// The members, as one node sees them.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Members {
    /// All members. Empty while this node joins or leaves.
    pub(crate) all: Vec<NodeId>,
    /// The members that will not report. None is added without a majority, because this node may be
    /// the one that is cut off.
    pub(crate) down: Vec<NodeId>,
    /// The leader, if it has a majority.
    pub(crate) leader: Option<NodeId>,
    pub(crate) is_voter: bool,
}

/// The catalog and the other nodes.
pub(crate) trait Host {
    /// This node's ID.
    fn node(&self) -> NodeId;

    fn members(&self) -> Members;

    fn random(&self) -> u64;

    /// The time that slow links and disks add to a commit.
    fn delay(&self) -> Duration;

    /// Reads documents, all as of one commit.
    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T;

    /// Waits until reads see everything that was committed before, on any node.
    async fn fresh(&self) -> Result<(), Error>;

    /// Makes all of an edit's changes, or none.
    async fn commit(&self, edit: Edit) -> Result<u64, Error>;

    /// Passes a report to another node's bookkeeper. Returns whether that has processed it.
    async fn send(&self, to: NodeId, report: &Report) -> bool;
}

/// Whether any usage plan exists. Until then, nodes commit nothing for quotas.
pub(crate) fn has_plans(documents: &Documents<'_>) -> bool {
    !documents.piece(&keys::usage_plans(), None, 1).is_empty()
}
