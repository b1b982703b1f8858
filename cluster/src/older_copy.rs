//! Older copies: a node that was started on an older copy of its data, such as a snapshot of its
//! disk, has forgotten votes and entries that it acknowledged. If it took part, the cluster could
//! elect two leaders for a term, or commit something else in the place of a committed entry.
//!
//! Before a node votes or acknowledges anything it asks the other members what it has acknowledged
//! to the leader. The leader knows that for its own term. A node that has forgotten it does not
//! start. Nobody waits for members that don't answer. So an older copy is not noticed when there is
//! no leader, or when another one was elected since the node stopped.

use std::io;
use std::path::Path;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::StorageHelper;
use openraft::storage::RaftLogStorage;

use crate::network::{AskAcknowledged, Peers, To};
use crate::node::{Inner, MAX_MESH};
use crate::raft::{Member, StorageError};
use crate::start_error::StartError;
use crate::store::Stores;
use crate::{Index, NodeId};

/// Timeout for the answers of the other members.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// How far a node has followed the cluster: the term of a leader, and an entry of the log.
pub(crate) type Progress = (u64, Index);

/// What a member has acknowledged to this node, if this node leads.
pub(crate) fn acknowledged_by(inner: &Inner, node: NodeId) -> Option<Progress> {
    let metrics = inner.raft().metrics().borrow().clone();
    let last = (*metrics.replication?.get(&node)?)?;
    Some((metrics.current_term, last.index))
}

/// Refuses the start of a node whose data lacks something that it has acknowledged.
pub(crate) async fn check(
    data: &Path,
    node: NodeId,
    peers: &Peers,
    stores: &mut Stores,
) -> Result<(), StartError> {
    let (stored, members) =
        look(stores).await.map_err(|error| StartError::of_store(data, io::Error::other(error)))?;
    let others = members.iter().filter(|(other, _)| *other != node);
    let mut asked: FuturesUnordered<_> = others
        .map(|(other, member)| async move {
            let to = To::node(*other, &member.address);
            peers.send(to, &AskAcknowledged(), ANSWER_TIMEOUT).await.ok().flatten()
        })
        .collect();
    while let Some(answer) = asked.next().await {
        if answer.is_some_and(|acknowledged| has_forgotten(stored, acknowledged)) {
            return Err(StartError::OlderCopy { path: data.to_owned(), node });
        }
    }
    Ok(())
}

/// Whether a node with this much in its store has forgotten what it acknowledged. In a later term
/// than the leader's it may have removed entries that were not committed.
fn has_forgotten((term, last): Progress, (leaders_term, acknowledged): Progress) -> bool {
    term < leaders_term || term == leaders_term && last < acknowledged
}

/// How far the stores reach, and the members that may lead.
#[expect(clippy::result_large_err, reason = "the type is openraft's")]
async fn look(stores: &mut Stores) -> Result<(Progress, Vec<(NodeId, Member)>), StorageError> {
    let term = stores.log.read_vote().await?.map_or(0, |vote| vote.leader_id().term);
    let logged = stores.log.get_log_state().await?.last_log_id;
    // A snapshot may have been stored, and the log before its end not yet removed.
    let last = logged.max(stores.machine.applied()).map_or(0, |id| id.index);
    let mut stored = StorageHelper::new(&mut stores.log, &mut stores.machine);
    let membership = stored.get_membership().await?;
    let effective = membership.effective().membership();
    let voters: Vec<_> = effective.voter_ids().collect();
    let is_small = effective.nodes().count() <= MAX_MESH;
    // In a large cluster a restart of all nodes would connect each one to every other one.
    let nodes = effective.nodes().filter(|(node, _)| is_small || voters.contains(node));
    Ok(((term, last), nodes.map(|(node, member)| (*node, member.clone())).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_acknowledged_in_the_nodes_own_term_or_a_later_one_can_be_missing() {
        for (stored, acknowledged, expected) in [
            ((3, 10), (3, 10), false),
            ((3, 11), (3, 10), false),
            ((3, 9), (3, 10), true),
            ((2, 10), (3, 10), true),
            ((4, 9), (3, 10), false),
        ] {
            let found = has_forgotten(stored, acknowledged);
            assert_eq!(found, expected, "{stored:?} of {acknowledged:?}");
        }
    }
}
