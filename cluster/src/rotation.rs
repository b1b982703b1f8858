//! Rotation of the cluster secret.
//!
//! The operator gives every node the next secret. Nodes then accept each other with either secret,
//! and one transaction switches the [record](Record). A node stops accepting the old secret when it
//! restarts without it. No secret is sent between members, so the old one never leads to the new.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};

use crate::cluster::Cluster;
use crate::network::{AskSecrets, Port, SecretIds, SendError, To};
use crate::node::Inner;
use crate::secrets::{RECORD, Record};
use crate::transaction::{Condition, Transaction};
use crate::view::View;
use crate::{NodeId, disk, identity, roster};

/// Timeout for a member's response.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between checks for a switch, while a node has two secrets.
const INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of retired secrets that the record remembers.
const MAX_RETIRED: usize = 64;

/// The cluster's secrets as one node knows them, by their IDs.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SecretState {
    /// The secret in use.
    pub current: String,
    /// The secrets that rotations have replaced, newest first.
    pub retired: Vec<String>,
    /// This node's secret, followed by its next secret if it has one.
    pub held: Vec<String>,
    /// Whether the cluster has recorded its secret, which it does when a rotation first begins.
    pub is_recorded: bool,
}

/// The secrets that a member has.
#[derive(Clone, Debug, PartialEq)]
pub enum HeldSecrets {
    /// Their IDs.
    Ids(Vec<String>),
    /// The member did not respond.
    Unknown,
}

/// A node does not have the secret that its cluster uses.
#[derive(Debug, thiserror::Error)]
pub enum WrongSecret {
    /// The cluster uses another secret.
    #[error("the cluster uses the secret with the ID {current}, but this node has {held}")]
    Unused {
        /// The ID of the secret in use.
        current: String,
        /// The IDs of this node's secrets.
        held: String,
    },
    /// A rotation has replaced the node's secret.
    #[error(
        "this node's cluster secret (ID {held}) was replaced by the secret with the ID {current}"
    )]
    Retired {
        /// The ID of the secret in use.
        current: String,
        /// The ID of this node's secret.
        held: String,
    },
    /// The node's two secrets are in the wrong order.
    #[error("the cluster uses the secret that this node has as its next secret")]
    Swapped,
    /// The handshake with most voters fails.
    #[error("the other members reject this node's cluster secret")]
    Rejected,
}

impl Cluster {
    /// The state of the cluster's secret. No other node is asked.
    pub fn secret_state(&self) -> SecretState {
        let (record, secrets) = (Record::read(&self.inner.state.read()), &self.inner.secrets);
        let is_recorded = record.is_some();
        let Record { current, retired } = record
            .unwrap_or_else(|| Record { current: secrets.first.id.clone(), retired: Vec::new() });
        SecretState { current, retired, held: secrets.ids(), is_recorded }
    }

    /// Like [`Cluster::derive_key`], from the secret that is in use as of `view`.
    pub fn derive_key_at(&self, view: &View<'_>, label: &str) -> [u8; 32] {
        self.inner.secrets.current(view.state).key(label)
    }

    /// The keys of all secrets that this node has, in the order of [`SecretState::held`].
    pub fn derive_keys(&self, label: &str) -> Vec<[u8; 32]> {
        self.inner.secrets.all().map(|named| named.key(label)).collect()
    }

    /// Returns a function that returns the same keys, with that of the secret in use first.
    pub fn key_source(&self, label: &str) -> impl Fn() -> Vec<[u8; 32]> + Send + Sync + use<> {
        // The application may keep the function in a message handler, which the node owns.
        let (state, secrets) = (Arc::clone(&self.inner.state), self.inner.secrets.clone());
        let keys = self.derive_keys(label);
        move || {
            let mut keys = keys.clone();
            if keys.len() > 1 && secrets.current(&state.read()).id != secrets.first.id {
                keys.reverse();
            }
            keys
        }
    }

    /// Asks all members which secrets they have.
    pub fn held_secrets(&self) -> BoxFuture<'_, Vec<(NodeId, HeldSecrets)>> {
        Box::pin(async move {
            let is_up = |node: &NodeId| roster::address_if_up(&self.inner, *node).is_ok();
            let (up, down): (Vec<_>, Vec<_>) = self.member_ids().into_iter().partition(is_up);
            let responses = self.ask(up).await.into_iter();
            let held = responses.map(|(node, response)| match response {
                Ok(ids) => (node, HeldSecrets::Ids(ids.held)),
                Err(_) => (node, HeldSecrets::Unknown),
            });
            let down = down.into_iter().map(|node| (node, HeldSecrets::Unknown));
            let mut all: Vec<_> = held.chain(down).collect();
            all.sort_by_key(|(node, _)| *node);
            all
        })
    }

    /// Checks that this node has the secret in use, according to its own copy of the documents.
    pub fn has_current_secret(&self) -> Result<(), WrongSecret> {
        let SecretState { current, retired, held, .. } = self.secret_state();
        if held.contains(&current) {
            return Ok(());
        }
        Err(match held.iter().find(|id| retired.contains(id)) {
            Some(held) => WrongSecret::Retired { current, held: held.clone() },
            None => WrongSecret::Unused { current, held: held.join(" and ") },
        })
    }

    /// Checks the secrets of a node that has started and has tried to catch up. If the node begins
    /// a rotation, the secret in use is recorded, so that a node which drops it too early notices.
    pub fn check_secrets(&self) -> BoxFuture<'_, Result<(), WrongSecret>> {
        Box::pin(async move {
            self.has_current_secret()?;
            let state = self.secret_state();
            if state.held[0] != state.current && !state.retired.contains(&state.held[0]) {
                return Err(WrongSecret::Swapped);
            }
            let is_beginning = !state.is_recorded && state.held.len() > 1;
            if !is_beginning && self.inner.has_leader() {
                return Ok(());
            }
            let others = self.inner.voters().into_iter().filter(|node| *node != self.id());
            let responses = self.ask(others.collect()).await;
            let responses = || responses.iter().map(|(_, response)| response);
            let foreign = responses().filter(|it| it.as_ref().is_err_and(SendError::is_foreign));
            if foreign.count() > responses().count() / 2 {
                return Err(WrongSecret::Rejected);
            }
            if !is_beginning {
                return Ok(());
            }
            if responses().flatten().any(|ids| state.held.get(1) == Some(&ids.current)) {
                return Err(WrongSecret::Swapped);
            }
            let record = Record { current: state.current, retired: Vec::new() };
            if self.inner.has_leader() {
                // The next node that starts tries again.
                let _ = self.commit(write(&record, Condition::Absent(RECORD.to_owned()))).await;
            }
            Ok(())
        })
    }

    /// The transaction that switches to this node's next secret, unless that is missing, in use or
    /// retired as of `view`. Every member must have the secret. The application adds whatever has to
    /// change together with its keys.
    pub fn secret_switch(&self, view: &View<'_>) -> Option<Transaction> {
        let secrets = &self.inner.secrets;
        let (next, current) = (secrets.next.as_ref()?, secrets.current(view.state));
        let mut retired = Record::read(view.state).map(|it| it.retired).unwrap_or_default();
        retired.insert(0, current.id.clone());
        if retired.contains(&next.id) {
            return None;
        }
        retired.truncate(MAX_RETIRED);
        let unchanged = match view.get(RECORD) {
            Some(found) => Condition::Revision(RECORD.to_owned(), found.revision),
            None => Condition::Absent(RECORD.to_owned()),
        };
        Some(write(&Record { current: next.id.clone(), retired }, unchanged))
    }

    async fn ask(&self, nodes: Vec<NodeId>) -> Vec<(NodeId, Result<SecretIds, SendError>)> {
        let inner = Arc::clone(&self.inner);
        let asking = async move {
            let inner = &*inner;
            join_all(nodes.into_iter().map(|node| async move { (node, ask(inner, node).await) }))
                .await
        };
        self.inner.run(asking).await.unwrap_or_default()
    }
}

fn write(record: &Record, condition: Condition) -> Transaction {
    let value = disk::pack(record).expect("strings can be encoded");
    Transaction::new().when(condition).put(RECORD, value)
}

async fn ask(inner: &Inner, node: NodeId) -> Result<SecretIds, SendError> {
    if node == inner.id() {
        return Ok(report(inner));
    }
    // A member that rejects this node's secret looks silent, and only its own error says why.
    let address = inner.address_of(node).ok_or(SendError::UnknownNode(node))?;
    inner.peers.send(To::node(node, &address), &AskSecrets(), TIMEOUT).await
}

/// Responds to [`AskSecrets`]. The command that switches asks last of all, so the new secret is
/// stored when that command returns.
pub(crate) fn report(inner: &Inner) -> SecretIds {
    store_next(inner);
    let current = inner.secrets.current(&inner.state.read()).id.clone();
    SecretIds { current, held: inner.secrets.ids() }
}

/// Waits for the switch on a node that has two secrets, and then connects with the new one first.
pub(crate) async fn watch(inner: Weak<Inner>, port: Arc<dyn Port>) {
    while let Some(strong) = inner.upgrade().filter(|inner| !inner.is_stopped()) {
        if store_next(&strong) {
            return port.prefer_next_secret();
        }
        drop(strong);
        tokio::time::sleep(INTERVAL).await;
    }
}

/// If the next secret is in use, replaces a secret that is stored in the data directory. Returns
/// whether the next secret is in use, and nothing remains to be stored.
fn store_next(inner: &Inner) -> bool {
    let current = inner.secrets.current(&inner.state.read());
    if current.id == inner.secrets.first.id {
        return false;
    }
    let stored = identity::secret(&*inner.disk).and_then(|stored| match stored {
        Some(stored) if stored.bytes() != current.secret.bytes() => {
            identity::keep_secret(&*inner.disk, &current.secret)
        }
        Some(_) | None => Ok(()),
    });
    stored
        .inspect_err(|error| tracing::warn!(%error, "failed to store the new cluster secret"))
        .is_ok()
}
