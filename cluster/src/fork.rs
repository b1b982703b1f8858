//! Private copies of a node's documents, on which changes can be tried.

use crate::Index;
use crate::cluster::Cluster;
use crate::state::State;
use crate::state_lock::StateLock;
use crate::transaction::{TransactError, Transaction};
use crate::view::View;

/// A copy of a node's documents. Its changes are neither stored nor replicated, and it does not
/// follow later commits. It shares the memory of all documents that neither side has changed.
pub struct Fork(StateLock<State>);

impl Cluster {
    /// Copies this node's documents as of its last commit.
    pub fn fork(&self) -> Fork {
        Fork(StateLock::new(self.read(|view| view.state.fork())))
    }

    /// Like [`read`](Self::read), but reads the documents of a fork if there is one.
    pub fn read_from<T>(&self, fork: Option<&Fork>, look: impl FnOnce(&View<'_>) -> T) -> T {
        let state = fork.map_or_else(|| self.inner.state.read(), |fork| fork.0.read());
        look(&View { state: &state })
    }
}

impl Fork {
    /// Applies a transaction to the copy, with the checks of [`Cluster::transact`].
    pub fn transact(&self, transaction: &Transaction) -> Result<Index, TransactError> {
        transaction.check()?;
        self.0.write().apply_locally(transaction)
    }
}
