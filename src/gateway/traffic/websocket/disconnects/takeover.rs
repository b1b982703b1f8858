//! Decides which node runs `$disconnect` for the connections of an epoch. The decision is a
//! document in the catalog, so that Raft lets only one node make it.

use turnpike_cluster::NodeId;

use turnpike_catalog::{Catalog, Edit, keys};
use turnpike_model::connection::{Takeover, Takeovers};

/// Takes over an epoch of a node's connections, unless that has happened. Returns the node that has
/// it now. A call can be repeated if its outcome is unknown: the result is the same.
pub(super) async fn take_over(
    catalog: &Catalog,
    node: NodeId,
    epoch: u64,
    by: NodeId,
) -> Result<NodeId, turnpike_catalog::Error> {
    let key = keys::connection_takeovers(node);
    loop {
        let found = catalog.read(|documents| documents.get(&key))?;
        if let Some(by) = found.as_ref().and_then(|found| found.value.holder(epoch)) {
            return Ok(by);
        }
        let takeover = Takeover { epoch, by };
        let edit = match &found {
            Some(found) => Edit::new().update(&key, found, &found.value.with(takeover)),
            None => Edit::new().create(&key, &Takeovers::default().with(takeover)),
        };
        match catalog.commit(edit).await {
            Ok(_) => return Ok(by),
            Err(turnpike_catalog::Error::Conflict { .. }) => catalog.fresh().await?,
            Err(error) => return Err(error),
        }
    }
}
