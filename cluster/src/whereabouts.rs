//! How members find each other after a change of address, without a leader and without DNS.
//!
//! A node announces its location to each member that it probes: once after its start, and again
//! whenever that member does not call it. While a member does not respond, the node also announces
//! itself at every address that may lead to one: those of `--join`, those that it has stored, and
//! those that other members know.
//!
//! An announcement changes nothing if the member responds at its address in the membership.
//! Otherwise, its messages take a detour to an announced address at which the same process responds.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::network::{Addresses, AskRun, Here, Location, To, Whereabouts, is_host_name, reachable};
use crate::node::Inner;
use crate::tasks;
use crate::{NodeId, disk, pace};

/// The file with the monitors' last known addresses. After a rolling restart, DNS may have outdated
/// records for all of them.
const FILE: &str = "addresses";
/// Interval between rounds of announcements.
const INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for an announcement, and for the DNS lookups that find this node's IP address.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for the check whether a member responds at an address.
const CHECK_TIMEOUT: Duration = Duration::from_millis(500);

/// Announces this node's location wherever that is needed. `seeds` are the addresses of `--join`.
pub(crate) async fn run(inner: Weak<Inner>, seeds: Vec<String>) {
    let mut stored = Addresses::new();
    for round in 0.. {
        let Some(inner) = inner.upgrade().filter(|inner| !inner.is_stopped()) else { return };
        let book = &inner.peers.book;
        if round == 0 {
            // The file holds only hints, so a damaged one is ignored.
            stored = disk::read(&*inner.disk, FILE).ok().flatten().unwrap_or_default();
            stored.iter().for_each(|(node, hints)| book.add_hints(*node, hints.clone()));
            find_ip_address(&inner, &seeds).await;
        }
        announce(&inner, &seeds, round);
        let (members, monitors) = (inner.member_ids(), inner.monitors());
        // A joining node knows no members yet.
        if !members.is_empty() {
            book.retain(|node| members.binary_search(&node).is_ok());
            let current = book.addresses(|node| monitors.contains(&node));
            if current != stored {
                stored.clone_from(&current);
                store(&inner, current).await;
            }
        }
        let next = pace::next(inner.started, INTERVAL);
        drop(inner);
        tokio::time::sleep_until(next).await;
    }
}

async fn store(inner: &Inner, addresses: Addresses) {
    let target = Arc::clone(&inner.disk);
    let written = disk::work(&*inner.disk, move || disk::write(&*target, FILE, &addresses)).await;
    if let Err(error) = written {
        tracing::warn!(%error, "failed to store the addresses of the other members");
    }
}

/// Adds this node's IP address to its location, if it advertises a host name. An advertised IP
/// address is the operator's choice of a network, and gets no alternative.
async fn find_ip_address(inner: &Inner, seeds: &[String]) {
    if !inner.location.lock().addresses.iter().all(|address| is_host_name(address)) {
        return;
    }
    let members = inner.monitors().into_iter().filter(|node| *node != inner.id());
    let others = members.filter_map(|node| inner.address_of(node)).chain(seeds.iter().cloned());
    let others: Vec<_> = others.collect();
    let own = match tokio::time::timeout(TIMEOUT, reachable(inner.address, &others)).await {
        Ok(own) => own,
        Err(_) => reachable(inner.address, &[]).await,
    };
    inner.location.lock().addresses.push(own.to_string());
}

/// Starts the announcements of one round.
fn announce(inner: &Arc<Inner>, seeds: &[String], round: usize) {
    let (book, liveness) = (&inner.peers.book, &inner.peers.liveness);
    let recently = inner.recently();
    let (responding, missing): (Vec<_>, Vec<_>) =
        inner.probed_ids().into_iter().partition(|node| liveness.responds(*node));
    let is_unaware = |node: &NodeId| {
        !book.is_introduced(*node)
            || liveness.since_call(*node).is_none_or(|since| since > recently)
    };
    let mut members: BTreeSet<_> = responding.iter().copied().filter(is_unaware).collect();
    let mut places = BTreeSet::new();
    let is_joining = inner.member_ids().is_empty();
    if is_joining || !missing.is_empty() {
        if round == 0 {
            members.extend(&missing);
        }
        // It may know where the missing ones are.
        members.extend(round.checked_rem(responding.len()).map(|turn| responding[turn]));
        let hints = book.addresses(|node| is_joining || missing.contains(&node));
        places.extend(hints.into_values().flatten().chain(seeds.iter().cloned()));
        // Members may have exchanged their addresses, so this node's former one counts too.
        let former = missing.iter().copied().chain([inner.id()]);
        places.extend(former.filter_map(|node| inner.address_of(node)));
        let known = responding.iter().filter_map(|node| inner.address_of(*node));
        for address in known.chain(inner.location.lock().addresses.clone()) {
            places.remove(&address);
        }
    }
    for node in missing.iter().filter(|node| liveness.unresponsive_for(**node) > 2 * recently) {
        book.end_detour(*node, 2 * recently);
    }
    let members = members.into_iter().filter_map(|it| Some((Some(it), inner.address_of(it)?)));
    for (node, address) in members.chain(places.into_iter().map(|address| (None, address))) {
        tasks::spawn(announce_at(Arc::clone(inner), node, address, missing.clone()));
    }
}

async fn announce_at(
    inner: Arc<Inner>,
    node: Option<NodeId>,
    address: String,
    missing: Vec<NodeId>,
) {
    let to = node.map_or(To::any(&address), |node| To::node(node, &address));
    let (book, own) = (&inner.peers.book, inner.location.lock().clone());
    let response = inner.peers.send(to, &Here((own, missing)), TIMEOUT).await;
    if let Ok(Some(Whereabouts { node, location, others })) = response
        && node != inner.id()
    {
        book.set_introduced(node);
        for (other, hints) in others {
            if other != inner.id() && !inner.peers.liveness.responds(other) {
                book.add_hints(other, hints);
            }
        }
        locate(&inner, node, &location).await;
    }
}

/// Handles another node's announcement.
pub(crate) fn respond(
    inner: Arc<Inner>,
    from: NodeId,
    Here((theirs, wanted)): Here,
) -> Whereabouts {
    let selected: BTreeSet<_> = inner.monitors().into_iter().chain(wanted).collect();
    let mut others = inner.peers.book.addresses(|node| selected.contains(&node));
    for node in selected {
        others.entry(node).or_insert_with(|| Vec::from_iter(inner.address_of(node)));
    }
    let (node, location) = (inner.id(), inner.location.lock().clone());
    if from != node {
        tasks::spawn(async move { locate(&inner, from, &theirs).await });
    }
    Whereabouts { node, location, others }
}

/// Records a member's location, and takes a detour to it if necessary.
async fn locate(inner: &Inner, node: NodeId, Location { run, addresses }: &Location) {
    let Some(recorded) = inner.address_of(node) else { return };
    inner.peers.book.set_addresses(node, addresses);
    // If another process responds there, one of the two runs on a copy of the data directory. The
    // one that is known keeps its place.
    if run_at(inner, node, &recorded).await.is_some() {
        return;
    }
    inner.peers.book.end_detour(node, CHECK_TIMEOUT + inner.allowance());
    for address in addresses.iter().filter(|address| **address != recorded) {
        if run_at(inner, node, address).await == Some(*run) {
            if inner.peers.book.set_detour(node, &recorded, address) {
                let instead_of = recorded;
                tracing::info!(node, address, instead_of, "found a member at a new address");
            }
            return;
        }
    }
}

/// The number of the member's process at an address, if both sets of connections reach it. Each
/// makes its own DNS lookup.
async fn run_at(inner: &Inner, node: NodeId, address: &str) -> Option<u128> {
    let to = To::node(node, address);
    let (run, for_raft) = tokio::join!(
        inner.peers.send(to, &AskRun(), CHECK_TIMEOUT),
        inner.network.peers.send(to, &AskRun(), CHECK_TIMEOUT)
    );
    for_raft.and(run).ok()
}
