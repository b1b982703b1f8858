//! A node's right to run one job, and the check that the node still has it.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

use turnpike_catalog::{Catalog, Document, Edit, Key, Stored};

/// Time for which a confirmation is valid. It is shorter than the time that a takeover needs, so a
/// node that is cut off starts no work once another node may have started.
const CONFIRMED_FOR: Duration = Duration::from_secs(3);
/// Pause between attempts to confirm a claim.
const RETRY: Duration = Duration::from_millis(500);

/// The document that names the node of a job.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Claim {
    /// The cluster's ID: a backup may bring the claims of another cluster's nodes.
    pub(crate) cluster: String,
    pub(crate) node: u64,
}

impl Document for Claim {}

/// A claim that this node holds. Cheap to clone.
#[derive(Clone)]
pub struct Lease(Rc<Inner>);

struct Inner {
    catalog: Catalog,
    key: Key<Claim>,
    claim: Stored<Claim>,
    ending: watch::Sender<bool>,
    confirmed: Cell<Option<Instant>>,
}

impl Lease {
    pub(crate) fn new(catalog: Catalog, key: Key<Claim>, claim: Stored<Claim>) -> Self {
        let ending = watch::Sender::new(false);
        Self(Rc::new(Inner { catalog, key, claim, ending, confirmed: Cell::new(None) }))
    }

    /// Waits until the cluster has recently confirmed the claim. Returns `false` if the job is
    /// ending. Call it before each step that another node must not take at the same time.
    pub async fn confirm(&self) -> bool {
        let Inner { catalog, confirmed, .. } = &*self.0;
        while !self.is_ending() {
            let valid = CONFIRMED_FOR + catalog.allowance();
            if confirmed.get().is_some_and(|at| at.elapsed() < valid) {
                return true;
            }
            let asked = Instant::now();
            let is_fresh = tokio::select! {
                fresh = catalog.fresh() => fresh.is_ok(),
                () = self.ending() => false,
            };
            if is_fresh && self.is_held() {
                confirmed.set(Some(asked));
            } else {
                self.sleep(RETRY).await;
            }
        }
        false
    }

    /// Resolves when the job must finish the work in progress and return.
    pub async fn ending(&self) {
        // The sender lives as long as this handle.
        let _ = self.0.ending.subscribe().wait_for(|is_ending| *is_ending).await;
    }

    /// Whether the job must finish the work in progress and return.
    pub fn is_ending(&self) -> bool {
        *self.0.ending.borrow()
    }

    /// Pauses. Returns `false` as soon as the job is ending.
    pub async fn sleep(&self, pause: Duration) -> bool {
        tokio::time::timeout(pause, self.ending()).await.is_err()
    }

    /// An edit that is committed only while this node holds the claim.
    pub fn fence(&self) -> Edit {
        Edit::new().rely_on(&self.0.key, &self.0.claim)
    }

    /// Whether this node's copy of the catalog still has the claim.
    pub(crate) fn is_held(&self) -> bool {
        let found = self.0.catalog.read(|documents| documents.pick(&self.0.key));
        found.is_some_and(|found| found.revision() == self.0.claim.revision)
    }

    /// The edit that gives up the claim.
    pub(crate) fn release(&self) -> Edit {
        Edit::new().delete(&self.0.key, &self.0.claim)
    }

    /// Asks the job to finish.
    pub(crate) fn end(&self) {
        self.0.ending.send_replace(true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_catalog::{Error, keys};
    use turnpike_cluster::Cluster;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_node_whose_claim_was_taken_cannot_commit() {
        let cluster = Cluster::start_alone().await;
        let catalog = Catalog::new(cluster.clone());
        let claim = async |node| {
            let (key, value) = (keys::claims().key("job"), Claim { cluster: String::new(), node });
            let revision = catalog.commit(Edit::new().put(&key, &value)).await.expect("a commit");
            Lease::new(catalog.clone(), key, Stored { revision, value })
        };
        let write = async |lease: &Lease| {
            let edit = lease.fence().put(&keys::event_progress("job"), &lease.0.claim.value);
            catalog.commit(edit).await
        };
        let first = claim(1).await;
        assert!(first.confirm().await && write(&first).await.is_ok());
        let second = claim(2).await;
        assert!(matches!(write(&first).await, Err(Error::Conflict { .. })));
        assert!(!first.is_held() && write(&second).await.is_ok());
        // The same node's later claim does not revive its earlier lease.
        let third = claim(1).await;
        assert!(write(&first).await.is_err() && write(&third).await.is_ok());
        cluster.stop().await;
    }
}
