//! A catalog without a cluster, for tests, which decide which edits are committed and when a node
//! sees them.

use turnpike_cluster::{Replica, Transaction};

use super::{Documents, Edit, Error};

/// The catalog of one simulated node.
#[derive(Default)]
pub struct TestCatalog(Replica);

/// An edit that has been proposed and not committed yet.
#[derive(Clone)]
pub struct Proposal(Transaction);

impl TestCatalog {
    /// Reads documents, all as of one commit.
    pub fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.0.read(|view| look(&Documents::new(view, &Default::default())))
    }

    /// Commits the next edit in the agreed order.
    pub fn apply(&mut self, proposal: &Proposal) -> Result<u64, Error> {
        self.0.apply(&proposal.0).map(|committed| committed.index).map_err(Error::of)
    }
}

impl Edit {
    /// Turns the edit into a proposal.
    pub fn propose(self) -> Result<Proposal, Error> {
        self.into_transaction().map(Proposal)
    }
}
