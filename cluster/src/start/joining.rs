//! Becoming a member: which node this is, how it gets the cluster's secret, and how it enters the
//! cluster.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::admission;
use crate::config::{Config, Start};
use crate::disk::{Directory, Disk};
use crate::ephemeral;
use crate::identity::{self, Identity};
use crate::membership::{self, JoinError};
use crate::network::{Allot, ChangeMembership, Hello, Join, MembershipChange, Peers, Refused, To};
use crate::node::Inner;
use crate::raft::Member;
use crate::removal_check;
use crate::repair;
use crate::replacement;
use crate::secret::Secret;
use crate::start_error::StartError;
use crate::{tasks, upgrade};

/// Timeout for another member to tell the leader this node's address.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(2);

/// How a node becomes a member.
pub(super) enum Entry {
    /// It is a member already.
    Resume,
    /// As the first member of a new cluster.
    Bootstrap,
    /// By asking one of these members, in this order.
    Join(Vec<String>),
}

/// The cluster's secret: configured, stored, generated at bootstrap, or received for a join token.
pub(super) async fn secret(config: &Config, disk: &dyn Disk) -> Result<Secret, StartError> {
    let in_directory = |source| StartError::Directory { path: config.data.clone(), source };
    if let Some(secret) = &config.secret {
        return Ok(secret.clone());
    }
    if let Some(secret) = identity::secret(disk).map_err(in_directory)? {
        return Ok(secret);
    }
    if config.start == Start::Bootstrap && Identity::read(disk).map_err(in_directory)?.is_none() {
        return identity::make_secret(disk).map_err(in_directory);
    }
    if let (Some(token), Start::Join(addresses)) = (&config.token, &config.start) {
        let begun = joining_identity(config, disk).map_err(in_directory)?;
        let asked =
            admission::request_secret(token, addresses, begun.instance, config.timing.join).await;
        let secret = asked.map_err(|error| StartError::Join(Box::new(error)))?;
        identity::keep_secret(disk, &secret).map_err(in_directory)?;
        return Ok(secret);
    }
    Err(StartError::NoSecret)
}

/// Prepares the directory of an ephemeral learner. If the cluster has removed the learner, its store
/// is discarded, so that it joins as a new member.
pub(super) async fn prepare_ephemeral(
    config: &Config,
    directory: &Directory,
    peers: &Peers,
) -> Result<(), StartError> {
    let known = Identity::read(directory).map_err(|it| StartError::of_store(&config.data, it))?;
    let (Start::Join(members), true) = (&config.start, config.learner) else {
        return Err(not_ephemeral());
    };
    let Some(known) = known else { return Ok(()) };
    if !known.learner {
        return Err(not_ephemeral());
    }
    if known.removed || known.member && ephemeral::was_removed(peers, members, &known).await {
        tracing::info!(node = known.node, "this learner was removed; joining as a new member");
        let in_directory = |source| StartError::Directory { path: config.data.clone(), source };
        // The identity goes last: if the process is killed, the next start discards the rest.
        Identity { removed: true, ..known }.write(directory).map_err(in_directory)?;
        directory.discard(&["reach"]).map_err(in_directory)?;
        directory.discard(&repair::files()).map_err(in_directory)?;
    }
    Ok(())
}

fn not_ephemeral() -> StartError {
    let why = "only a learner that joins a cluster can be ephemeral, never a voter; start this \
               node without that setting, or with an empty data directory";
    StartError::Join(why.into())
}

/// Determines which node this is: the one in the data directory, or a new one. A joining node asks
/// for its id first.
pub(super) async fn identify(
    config: &Config,
    known: Option<Identity>,
    disk: &dyn Disk,
    peers: &Peers,
) -> Result<(Identity, Entry), StartError> {
    match (known, &config.start) {
        (Some(known), _) if known.member => Ok((known, Entry::Resume)),
        // A bootstrap that was interrupted by a crash is resumed, as the same node of the same
        // cluster.
        (Some(begun), _) if begun.cluster != 0 => Ok((begun, Entry::Bootstrap)),
        (None | Some(_), Start::Bootstrap) => {
            let node = config.node_id.unwrap_or(1);
            let identity = Identity { node, cluster: rand::random(), ..Identity::anew(false) };
            Ok((identity, Entry::Bootstrap))
        }
        (None | Some(_), Start::Join(addresses)) => {
            let in_directory = |source| StartError::Directory { path: config.data.clone(), source };
            let begun = joining_identity(config, disk).map_err(in_directory)?;
            let wanted = Some(begun.node).filter(|node| *node != 0).or(config.node_id);
            let question = Allot((wanted, begun.instance));
            let asked = membership::ask_members(peers, addresses, &question, config.timing.join);
            let (node, member) =
                asked.await.map_err(|error: JoinError| StartError::Join(Box::new(error)))?;
            // The cluster's id is stored when the cluster has admitted this node. Until then a
            // restarted node asks again, as the same instance.
            let others = addresses.iter().filter(|address| **address != member).cloned();
            let members = std::iter::once(member.clone()).chain(others).collect();
            Ok((Identity { node, ..begun }, Entry::Join(members)))
        }
        (None | Some(_), Start::Resume) => Err(StartError::NotJoined { path: config.data.clone() }),
    }
}

/// The identity of a node that is about to join. It is written to disk before the first request, so
/// that a node that is killed and asks again is recognized as the same.
pub(super) fn joining_identity(config: &Config, disk: &dyn Disk) -> io::Result<Identity> {
    if let Some(begun) = Identity::read(disk)? {
        return Ok(begun);
    }
    let begun = Identity::anew(config.learner);
    begun.write(disk)?;
    Ok(begun)
}

/// Enters the cluster, records that this node is a member, and has it become a voter.
pub(super) async fn become_member(
    inner: &Arc<Inner>,
    identity: Identity,
    entry: Entry,
    address: String,
    hello: &Mutex<Hello>,
) -> Result<(), StartError> {
    let cluster = match entry {
        Entry::Resume => {
            // A learner may have been promoted since it joined.
            if inner.ephemeral.is_some()
                && inner.certain_voters(ANNOUNCE_TIMEOUT).await.contains(&identity.node)
            {
                return Err(not_ephemeral());
            }
            tasks::spawn(announce_address(Arc::downgrade(inner), address));
            identity.cluster
        }
        Entry::Bootstrap => {
            bootstrap(inner, &identity, address).await?;
            identity.cluster
        }
        Entry::Join(members) => request_admission(inner, &members, &identity, address).await?,
    };
    let learner = identity.learner;
    if !identity.member {
        let identity = Identity { cluster, member: true, ..identity };
        let written = identity.write(&*inner.disk);
        written.map_err(|source| StartError::Directory { path: inner.data.clone(), source })?;
        let introduction = super::introduction(&identity);
        *hello.lock() = introduction.clone();
        inner.peers.introduce(introduction.clone());
        inner.network.peers.introduce(introduction);
        *inner.identity.write() = identity;
    }
    if !learner {
        tasks::spawn(become_voter(Arc::downgrade(inner)));
    }
    Ok(())
}

/// Initializes Raft with this node as the only member.
async fn bootstrap(
    inner: &Arc<Inner>,
    identity: &Identity,
    address: String,
) -> Result<(), StartError> {
    let internal = |what: String| StartError::Internal(what);
    let members = BTreeMap::from([(identity.node, Member { address })]);
    if !inner.raft().is_initialized().await.map_err(|error| internal(error.to_string()))? {
        inner.raft().initialize(members).await.map_err(|error| internal(error.to_string()))?;
    }
    let elected = inner.raft().wait(Some(Duration::from_secs(20)));
    elected
        .current_leader(identity.node, "bootstrap")
        .await
        .map_err(|error| internal(format!("the first node did not become the leader: {error}")))?;
    // The first node's id is allotted like every other, so that no other node gets it.
    let allotted = membership::allot(inner, Some(identity.node), identity.instance).await;
    allotted.map_err(|refused| internal(refused.to_string()))?;
    // A new cluster has no earlier release to go back to.
    upgrade::raise(inner).await;
    Ok(())
}

/// Asks the members to admit this node, and returns the cluster's id.
async fn request_admission(
    inner: &Arc<Inner>,
    members: &[String],
    identity: &Identity,
    address: String,
) -> Result<u128, StartError> {
    if let Some(timeout) = inner.ephemeral {
        let marked = ephemeral::request_mark(inner, members, timeout).await;
        marked.map_err(|error| StartError::Join(Box::new(error)))?;
    }
    let deadline = Instant::now() + inner.timing.join;
    // One member after the other: any of them may fail meanwhile.
    let mut asked = members.iter().cycle();
    loop {
        let request = Join((identity.node, identity.instance, address.clone()));
        let member = asked.next().map_or("", String::as_str);
        let result = inner.peers.send(To::any(member), &request, Duration::from_secs(20)).await;
        let failure: Box<dyn std::error::Error + Send + Sync> = match result {
            Ok(Ok(joined)) => return Ok(joined.cluster),
            Ok(Err(error @ Refused::Final(_))) => return Err(StartError::Join(Box::new(error))),
            Ok(Err(error)) => Box::new(error),
            Err(error) => Box::new(error),
        };
        if Instant::now() >= deadline {
            return Err(StartError::Join(failure));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Tells the cluster this node's address, if it has changed.
async fn announce_address(inner: Weak<Inner>, address: String) {
    loop {
        let Some(strong) = inner.upgrade() else { return };
        let id = strong.id();
        let known = strong.members().into_iter().find(|(node, _)| *node == id);
        // A node that finds itself no member has been removed, or has not replicated its membership
        // yet; in the second case the leader will send it.
        if strong.is_stopped()
            || known.as_ref().is_some_and(|(_, member)| member.address == address)
        {
            return;
        }
        if known.is_some() {
            let instance = strong.identity.read().instance;
            let request = Join((id, instance, address.clone()));
            let announced = if strong.leader().is_none() {
                announce_to_others(&strong, &request).await
            } else {
                membership::join(&strong, &request).await.map(drop)
            };
            match announced {
                Ok(()) => {}
                Err(refused) if replacement::is_of_copy(&refused) => {
                    tracing::error!(address, "this node is shutting down: {refused}");
                    removal_check::record(&strong);
                    strong.end().await;
                    strong.removed.send_replace(true);
                    return;
                }
                Err(error) => {
                    tracing::warn!(%error, address, "the cluster has not accepted this node's new address yet");
                }
            }
        }
        drop(strong);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Has other members tell the leader this node's address. A leader that looks for this node at an
/// outdated address can't make itself known to it. Only a refusal that is final is an error.
async fn announce_to_others(inner: &Inner, request: &Join) -> Result<(), Refused> {
    for (node, member) in inner.members() {
        if node != inner.id() {
            let sent =
                inner.peers.send(To::node(node, &member.address), request, ANNOUNCE_TIMEOUT).await;
            if let Ok(Err(refused @ Refused::Final(_))) = sent {
                return Err(refused);
            }
        }
    }
    Ok(())
}

/// Asks to become a voter until this node is one.
async fn become_voter(inner: Weak<Inner>) {
    loop {
        let Some(strong) = inner.upgrade() else { return };
        if strong.is_stopped() || strong.voters().contains(&strong.id()) {
            return;
        }
        let change = ChangeMembership(MembershipChange::Promote(strong.id()));
        match membership::request_change(&strong, &change).await {
            // It has to catch up first, or there is no leader at the moment.
            Ok(()) | Err(Refused::NotLeader) => {}
            Err(why) => {
                tracing::warn!(%why, "this node was not promoted to voter");
                return;
            }
        }
        drop(strong);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}
