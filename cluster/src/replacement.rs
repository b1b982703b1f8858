//! Replacement: a node that has lost its data joins as a new one, at the address of the member that
//! it was, and takes that member's place.
//!
//! A learner is removed when the new node joins, a voter just before the new node gets its vote:
//! until then it is not certain that there will be as many voters again. A member that is live
//! keeps its place, and its address.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use crate::NodeId;
use crate::network::{AskRun, AskSecrets, Ping, Refused, To};
use crate::node::Inner;
use crate::secrets::Record;

/// How the refusal of a node begins whose data directory was copied. The node recognizes it, and
/// stops: it stays as it is.
const RUNS_TWICE: &str = "the data directory is a copy: ";
/// Timeout for a ping to a member whose address another node has.
const PING_TIMEOUT: Duration = Duration::from_millis(500);
/// Interval between such pings.
const PING_INTERVAL: Duration = Duration::from_millis(100);

/// The learners that a node replaces which joins with this address. Refuses the address if a member
/// has it that is live.
pub(crate) async fn learners_replaced_by(
    inner: &Inner,
    node: NodeId,
    address: &str,
) -> Result<BTreeSet<NodeId>, Refused> {
    let former = others_at(inner, node, address);
    for other in &former {
        if !is_silent(inner, *other, address).await {
            return Err(Refused::Final(format!(
                "node {other} is already running at {address}; give this node a different address \
                 with --advertise, or stop node {other} if this node is its replacement"
            )));
        }
    }
    Ok(&former - &inner.voters())
}

/// Refuses a member's new address if another process answers as this member at its former one: a
/// data directory was copied, and both would vote under one id.
pub(crate) async fn check_runs_once(
    inner: &Inner,
    node: NodeId,
    addresses: [&String; 2],
) -> Result<(), Refused> {
    let run_at = |address| async move {
        inner.peers.send(To::node(node, address), &AskRun(), PING_TIMEOUT).await
    };
    let (before, now) = tokio::join!(run_at(addresses[0]), run_at(addresses[1]));
    match (before, now) {
        (Ok(before), Ok(now)) if before != now => Err(Refused::Final(format!(
            "{RUNS_TWICE}node {node} is already running at {}; start this node with an empty data \
             directory",
            addresses[0]
        ))),
        // It lives at its former address. The process at the other one has to answer first.
        (Ok(_), Err(_)) => Err(Refused::NotLeader),
        _ => Ok(()),
    }
}

/// Rejects a new node that could not read the cluster's data. During a rotation, the handshake
/// accepts a secret that is not in use.
pub(crate) async fn check_secret(
    inner: &Inner,
    node: NodeId,
    address: &str,
) -> Result<(), Refused> {
    let Some(record) = Record::read(&inner.state.read()) else { return Ok(()) };
    match inner.peers.send(To::node(node, address), &AskSecrets(), PING_TIMEOUT).await {
        Ok(ids) if !ids.held.contains(&record.current) => Err(Refused::Final(format!(
            "the cluster uses the secret with the ID {}, which this node does not have; give the \
             node the same secrets as the members",
            record.current
        ))),
        // A node that does not respond checks its secrets itself when it has caught up.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Whether a node was refused because it runs twice.
pub(crate) fn is_of_copy(refused: &Refused) -> bool {
    matches!(refused, Refused::Final(why) if why.starts_with(RUNS_TWICE))
}

/// The voters that a learner replaces when it gets its vote.
pub(crate) async fn voters_replaced_by(inner: &Inner, node: NodeId) -> BTreeSet<NodeId> {
    let mut replaced = BTreeSet::new();
    let Some(address) = inner.address_of(node) else { return replaced };
    for other in &others_at(inner, node, &address) & &inner.voters() {
        if is_silent(inner, other, &address).await {
            tracing::info!(node, replaced = other, address, "a new node is replacing a voter");
            replaced.insert(other);
        }
    }
    replaced
}

/// The other members that are known at an address.
fn others_at(inner: &Inner, node: NodeId, address: &str) -> BTreeSet<NodeId> {
    let members = inner.members().into_iter();
    let others = members.filter(|(other, member)| *other != node && member.address == address);
    others.map(|(other, _)| other).collect()
}

/// Whether a member is not live. One that has just ended counts as live for a moment, which is
/// waited for.
async fn is_silent(inner: &Inner, node: NodeId, address: &str) -> bool {
    if node == inner.id() {
        return false;
    }
    let begun = Instant::now();
    loop {
        let ping = inner.peers.send(To::node(node, address), &Ping(), PING_TIMEOUT).await;
        if ping.is_ok() {
            return false;
        }
        if !inner.is_live(node) {
            return true;
        }
        // The allowance grows while a node that has just started measures its links.
        if begun.elapsed() >= 2 * (inner.timing.liveness + inner.allowance()) {
            return false;
        }
        tokio::time::sleep(PING_INTERVAL).await;
    }
}
