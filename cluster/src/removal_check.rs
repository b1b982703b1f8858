//! Removal check: a node that was removed from the cluster while it was away learns so from the
//! other members, and stops.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::NodeId;
use crate::identity::Identity;
use crate::network::{AskStanding, Standing, To};
use crate::node::Inner;
use crate::pace;
use crate::read;

/// Interval between checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a node is a member, by the committed membership; `None` if that can't be determined now.
pub(crate) async fn membership_of(
    inner: &Arc<Inner>,
    node: NodeId,
    instance: u128,
) -> Option<Standing> {
    // Only a removal has to be certain, for which the leader asks all voters: a member asks again.
    if !inner.position.read().has_member(node) {
        read::catch_up(inner).await?;
    }
    let known = inner.is_allotted(node, instance);
    let member = inner.position.read().has_member(node);
    match (known, member) {
        (true, true) => Some(Standing::Member),
        (true, false) => Some(Standing::Removed),
        // The id was never allotted to this instance, so nothing can be said about it.
        (false, _) => None,
    }
}

/// Asks the other members in turn whether this node is still one.
pub(crate) async fn watch(inner: Weak<Inner>) {
    let mut turn = 0;
    while let Some(inner) = pace::turn(&inner, CHECK_INTERVAL).await {
        let mut others = inner.member_ids();
        // Asking other learners would connect every member to every other one in the end.
        let monitors = inner.monitors();
        let asks_monitors = monitors.iter().any(|node| inner.is_live(*node));
        others.retain(|node| *node != inner.id() && (!asks_monitors || monitors.contains(node)));
        // A node that has not been admitted yet is no member, and was not removed either.
        let departing = inner.departing.load(Ordering::Acquire);
        if departing || inner.leads() || others.is_empty() || !inner.identity.read().member {
            continue;
        }
        turn += 1;
        let node = others[turn % others.len()];
        let Some(address) = inner.address_of(node) else { continue };
        let question = AskStanding((inner.id(), inner.identity.read().instance));
        if let Ok(Some(Standing::Removed)) =
            inner.peers.send(To::node(node, &address), &question, ANSWER_TIMEOUT).await
        {
            tracing::error!(
                node = inner.id(),
                "this node was removed from its cluster and is shutting down"
            );
            record(&inner);
            inner.end().await;
            inner.removed.send_replace(true);
            return;
        }
    }
}

/// Records that this node was removed: it does not start again on its data.
pub(crate) fn record(inner: &Inner) {
    let identity = Identity { removed: true, ..inner.identity.read().clone() };
    if let Err(error) = identity.write(&*inner.disk) {
        inner.disk.fail(&error);
    }
    *inner.identity.write() = identity;
}
