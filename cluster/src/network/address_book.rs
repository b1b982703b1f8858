//! Where members have said that they are, and the detours to those that do not respond at the
//! address in the membership.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::To;
use crate::NodeId;

/// Maximum number of addresses that are kept for one member.
const MAX_ADDRESSES: usize = 4;

/// Addresses by member.
pub(crate) type Addresses = BTreeMap<NodeId, Vec<String>>;

/// The members' announced addresses, which supplement those in the membership.
#[derive(Default)]
pub(crate) struct AddressBook(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// Unverified, newest first.
    addresses: Addresses,
    detours: HashMap<NodeId, Detour>,
    /// The members that have accepted this node's announcement of its location.
    introduced: HashSet<NodeId>,
}

struct Detour {
    /// The address in the membership. If that changes, the detour no longer applies.
    instead_of: String,
    address: Arc<str>,
    since: Instant,
}

impl AddressBook {
    /// The address to dial instead of the given one, if there is a detour.
    pub(super) fn detour(&self, to: To<'_>) -> Option<Arc<str>> {
        let (node, entries) = (to.node?, self.0.lock());
        let detour = entries.detours.get(&node).filter(|it| it.instead_of == to.address)?;
        Some(Arc::clone(&detour.address))
    }

    /// Sends a member's messages to an address at which it has responded. Returns whether that is a
    /// change.
    pub(crate) fn set_detour(&self, node: NodeId, instead_of: &str, address: &str) -> bool {
        let (instead_of, since) = (instead_of.to_owned(), Instant::now());
        let detour = Detour { instead_of, address: address.into(), since };
        self.0.lock().detours.insert(node, detour).is_none_or(|old| *old.address != *address)
    }

    /// Ends a member's detour, if it is at least this old.
    pub(crate) fn end_detour(&self, node: NodeId, age: Duration) {
        self.0.lock().detours.retain(|of, detour| *of != node || detour.since.elapsed() < age);
    }

    /// Replaces a member's addresses with those that it has announced itself.
    pub(crate) fn set_addresses(&self, node: NodeId, addresses: &[String]) {
        let addresses = addresses.iter().take(MAX_ADDRESSES).cloned().collect();
        self.0.lock().addresses.insert(node, addresses);
    }

    /// Adds addresses that another source has for a member. They may be outdated.
    pub(crate) fn add_hints(&self, node: NodeId, hints: Vec<String>) {
        let mut entries = self.0.lock();
        let known = entries.addresses.entry(node).or_default();
        for hint in hints {
            if !known.contains(&hint) {
                known.insert(0, hint);
            }
        }
        known.truncate(MAX_ADDRESSES);
    }

    /// The known addresses of the selected members.
    pub(crate) fn addresses(&self, is_selected: impl Fn(NodeId) -> bool) -> Addresses {
        let entries = self.0.lock();
        let selected = entries.addresses.iter().filter(|(node, _)| is_selected(**node));
        selected.map(|(node, addresses)| (*node, addresses.clone())).collect()
    }

    pub(crate) fn is_introduced(&self, node: NodeId) -> bool {
        self.0.lock().introduced.contains(&node)
    }

    pub(crate) fn set_introduced(&self, node: NodeId) {
        self.0.lock().introduced.insert(node);
    }

    /// Drops the entries of nodes that are no longer members.
    pub(crate) fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        let mut entries = self.0.lock();
        entries.addresses.retain(|node, _| is_member(*node));
        entries.detours.retain(|node, _| is_member(*node));
        entries.introduced.retain(|node| is_member(*node));
    }
}
