//! The connections of one stage on one node, indexed by group and principal.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::handle::{ConnectionHandle, DeliveryError};
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::connection_metrics::ConnectionMetrics;

/// Number of shards of a stage's connections; each has its own lock.
const SHARDS: usize = 16;
/// Maximum number of groups that a connection is in.
pub(super) const MAX_GROUPS: usize = 64;
/// Maximum length of a group's name in bytes.
pub(super) const MAX_GROUP_NAME: usize = 128;

/// The connections of one stage.
pub(super) struct StageConnections {
    pub(super) api: ApiId,
    pub(super) stage: StageName,
    metrics: ConnectionMetrics,
    shards: [Mutex<Shard>; SHARDS],
}

#[derive(Default)]
struct Shard {
    /// Its keys are random and not chosen by callers, so a fast hash will do.
    entries: foldhash::HashMap<ConnectionId, Entry>,
    /// Whether the stage was removed from the registry: it takes no more connections.
    is_closed: bool,
    groups: Index,
    principals: Index,
}

/// Connections by the name of their group or principal.
type Index = HashMap<Arc<str>, HashSet<ConnectionId>>;

/// What is stored of a connection. It is kept small, because a node has very many.
pub(super) struct Entry {
    handle: Arc<dyn ConnectionHandle>,
    principal: Option<Arc<str>>,
    groups: Vec<Arc<str>>,
}

/// Selects connections of a stage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Audience {
    All,
    /// The members of a group.
    Group(Box<str>),
    /// The connections whose client an authorizer identified as this principal.
    Principal(Box<str>),
}

impl Entry {
    pub(super) fn new(handle: impl ConnectionHandle) -> Self {
        Self { handle: Arc::new(handle), principal: None, groups: Vec::new() }
    }
}

impl StageConnections {
    pub(super) fn new(api: ApiId, stage: StageName) -> Self {
        let metrics = ConnectionMetrics::new(api.as_str(), stage.as_str());
        Self { api, stage, metrics, shards: Default::default() }
    }

    /// The metrics of these connections.
    pub(super) fn metrics(&self) -> &ConnectionMetrics {
        &self.metrics
    }

    /// Adds a connection; gives it back if these connections are closed.
    pub(super) fn insert(
        &self,
        id: ConnectionId,
        mut entry: Entry,
        principal: Option<&str>,
    ) -> Result<(), Entry> {
        let mut shard = self.shard(&id);
        if shard.is_closed {
            return Err(entry);
        }
        entry.principal = principal.map(|principal| add(&mut shard.principals, principal, id));
        if shard.entries.insert(id, entry).is_none() {
            self.metrics.opened();
        }
        Ok(())
    }

    /// Takes no more connections from now on, unless there are some. Returns whether there are
    /// none.
    pub(super) fn close_if_empty(&self) -> bool {
        let mut shards: Vec<_> = self.shards.iter().map(Mutex::lock).collect();
        let is_empty = shards.iter().all(|shard| shard.entries.is_empty());
        shards.iter_mut().for_each(|shard| shard.is_closed |= is_empty);
        is_empty
    }

    /// Removes a connection from the stage and from its groups. Returns its handle if it was there.
    pub(super) fn remove(&self, id: &ConnectionId) -> Option<Arc<dyn ConnectionHandle>> {
        let mut shard = self.shard(id);
        let entry = shard.entries.remove(id)?;
        self.metrics.closed();
        for group in &entry.groups {
            remove(&mut shard.groups, group, id);
        }
        if let Some(principal) = &entry.principal {
            remove(&mut shard.principals, principal, id);
        }
        Some(entry.handle)
    }

    /// Adds a connection to a group. Returns whether it is a member now: it is not if it has ended,
    /// if the name is not valid, or if it is in [`MAX_GROUPS`] others.
    pub(super) fn join_group(&self, id: &ConnectionId, group: &str) -> bool {
        if !is_group_name(group) {
            return false;
        }
        let shard = &mut *self.shard(id);
        let Some(entry) = shard.entries.get_mut(id) else { return false };
        if entry.groups.iter().any(|known| **known == *group) {
            return true;
        }
        if entry.groups.len() >= MAX_GROUPS {
            return false;
        }
        entry.groups.push(add(&mut shard.groups, group, *id));
        true
    }

    /// Removes a connection from a group. Returns whether the connection exists, even if it was not
    /// a member.
    pub(super) fn leave_group(&self, id: &ConnectionId, group: &str) -> bool {
        let shard = &mut *self.shard(id);
        let Some(entry) = shard.entries.get_mut(id) else { return false };
        if let Some(at) = entry.groups.iter().position(|known| **known == *group) {
            let group = entry.groups.swap_remove(at);
            remove(&mut shard.groups, &group, id);
        }
        true
    }

    /// The handle of a connection.
    pub(super) fn handle(&self, id: &ConnectionId) -> Option<Arc<dyn ConnectionHandle>> {
        self.shard(id).entries.get(id).map(|entry| Arc::clone(&entry.handle))
    }

    /// The groups that a connection is in, sorted by name.
    pub(super) fn groups(&self, id: &ConnectionId) -> Vec<Box<str>> {
        let shard = self.shard(id);
        let groups = shard.entries.get(id).into_iter().flat_map(|entry| &entry.groups);
        let mut groups: Vec<Box<str>> = groups.map(|group| Box::from(&**group)).collect();
        groups.sort_unstable();
        groups
    }

    /// Puts frames into a connection's send queue. The shard's lock is released before the future
    /// is awaited.
    pub(super) fn deliver(
        &self,
        id: &ConnectionId,
        frames: Bytes,
    ) -> BoxFuture<'static, Result<(), DeliveryError>> {
        match self.handle(id) {
            Some(handle) => handle.deliver(frames),
            None => Box::pin(std::future::ready(Err(DeliveryError::Gone))),
        }
    }

    /// The handles of all connections in an audience.
    pub(super) fn handles(&self, audience: &Audience) -> Vec<Arc<dyn ConnectionHandle>> {
        let mut handles = Vec::with_capacity(self.count(audience));
        let handle = |entry: &Entry| Arc::clone(&entry.handle);
        for shard in &self.shards {
            let shard = shard.lock();
            match shard.members(audience) {
                Some(members) => {
                    let entries = members.iter().filter_map(|id| shard.entries.get(id));
                    handles.extend(entries.map(handle));
                }
                None => handles.extend(shard.entries.values().map(handle)),
            }
        }
        handles
    }

    /// The number of connections in an audience.
    pub(super) fn count(&self, audience: &Audience) -> usize {
        let of = |shard: &Mutex<Shard>| {
            let shard = shard.lock();
            shard.members(audience).map_or(shard.entries.len(), HashSet::len)
        };
        match audience {
            Audience::All => self.shards.iter().map(|shard| shard.lock().entries.len()).sum(),
            Audience::Group(_) | Audience::Principal(_) => self.shards.iter().map(of).sum(),
        }
    }

    /// The first `limit` ids of an audience that are greater than `after`, sorted.
    pub(super) fn ids(
        &self,
        audience: &Audience,
        after: Option<ConnectionId>,
        limit: usize,
    ) -> Vec<ConnectionId> {
        let is_later = |id: &&ConnectionId| after.is_none_or(|after| **id > after);
        let mut ids = Vec::new();
        for shard in &self.shards {
            let shard = shard.lock();
            match shard.members(audience) {
                Some(members) => ids.extend(members.iter().filter(is_later).copied()),
                None => ids.extend(shard.entries.keys().filter(is_later).copied()),
            }
        }
        if ids.len() > limit {
            ids.select_nth_unstable(limit);
            ids.truncate(limit);
        }
        ids.sort_unstable();
        ids
    }

    fn shard(&self, id: &ConnectionId) -> MutexGuard<'_, Shard> {
        self.shards[id.spread() % SHARDS].lock()
    }
}

impl Shard {
    /// The shard's connections in an audience; `None` stands for all of them.
    fn members(&self, audience: &Audience) -> Option<&HashSet<ConnectionId>> {
        static NOBODY: std::sync::LazyLock<HashSet<ConnectionId>> =
            std::sync::LazyLock::new(HashSet::new);
        match audience {
            Audience::All => None,
            Audience::Group(group) => Some(self.groups.get(&**group).unwrap_or(&NOBODY)),
            Audience::Principal(principal) => {
                Some(self.principals.get(&**principal).unwrap_or(&NOBODY))
            }
        }
    }
}

/// Whether a text is a valid group name: not empty, at most [`MAX_GROUP_NAME`] bytes, and without
/// control characters.
pub(super) fn is_group_name(text: &str) -> bool {
    !text.is_empty() && text.len() <= MAX_GROUP_NAME && !text.chars().any(char::is_control)
}

/// Adds a connection under a name. Returns the name as the index stores it, so that all entries
/// share one copy.
fn add(index: &mut Index, name: &str, id: ConnectionId) -> Arc<str> {
    let name = match index.get_key_value(name) {
        Some((name, _)) => Arc::clone(name),
        None => Arc::from(name),
    };
    index.entry(Arc::clone(&name)).or_default().insert(id);
    name
}

/// Removes a connection from a name, and the name with its last connection.
fn remove(index: &mut Index, name: &str, id: &ConnectionId) {
    let Some(members) = index.get_mut(name) else { return };
    members.remove(id);
    if members.is_empty() {
        index.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::super::handle::tests::StubHandle;
    use super::*;

    /// 200 connections, each in one of three groups and every second one of a principal.
    fn connections() -> (StageConnections, Vec<ConnectionId>) {
        let connections = StageConnections::new(ApiId::new("a"), StageName::new("s"));
        let ids: Vec<_> = (0..200).map(|_| ConnectionId::random(1)).collect();
        for (number, id) in ids.iter().enumerate() {
            let principal = (number % 2 == 0).then_some("even");
            assert!(connections.insert(*id, Entry::new(StubHandle), principal).is_ok());
            connections.join_group(id, &format!("third-{}", number % 3));
        }
        (connections, ids)
    }

    #[test]
    fn audiences_hold_open_connections_only() {
        let (connections, ids) = connections();
        let group = Audience::Group("third-0".into());
        let principal = Audience::Principal("even".into());
        for (audience, expected) in [
            (&Audience::All, 200),
            (&group, 67),
            (&principal, 100),
            (&Audience::Group("even".into()), 0),
            (&Audience::Principal("odd".into()), 0),
        ] {
            assert_eq!(
                (connections.count(audience), connections.handles(audience).len()),
                (expected, expected),
                "{audience:?}"
            );
        }
        for id in &ids[..100] {
            assert!(connections.remove(id).is_some());
            assert!(connections.remove(id).is_none() && connections.handle(id).is_none());
            assert!(!connections.join_group(id, "x"));
        }
        let counts = [&Audience::All, &group, &principal].map(|all| connections.count(all));
        assert_eq!(counts, [100, 33, 50]);
        ids.iter().for_each(|id| drop(connections.remove(id)));
        let is_empty = |shard: &Mutex<Shard>| {
            let shard = shard.lock();
            shard.entries.is_empty() && shard.groups.is_empty() && shard.principals.is_empty()
        };
        assert!(connections.shards.iter().all(is_empty), "removed connections leave nothing");
    }

    #[test]
    fn a_connection_joins_and_leaves_a_limited_number_of_groups() {
        let (connections, ids) = connections();
        let id = &ids[0];
        assert!(connections.join_group(id, "third-0"));
        assert!(connections.join_group(id, "a") && connections.join_group(id, "a"));
        assert_eq!(connections.groups(id), ["a".into(), "third-0".into()]);
        assert!(connections.leave_group(id, "a") && connections.leave_group(id, "a"));
        assert!(connections.leave_group(id, "never"));
        assert_eq!(
            (connections.groups(id), connections.count(&Audience::Group("a".into()))),
            (vec!["third-0".into()], 0)
        );
        for name in ["", "a\nb", &"x".repeat(MAX_GROUP_NAME + 1)] {
            assert!(!connections.join_group(id, name), "{name}");
        }
        let names = (0..2 * MAX_GROUPS).map(|number| number.to_string());
        let joined = names.filter(|name| connections.join_group(id, name)).count();
        assert_eq!(joined, MAX_GROUPS - 1);
    }

    #[test]
    fn ids_are_listed_in_order_and_by_page() {
        let (connections, mut ids) = connections();
        ids.sort_unstable();
        let (mut listed, mut after) = (Vec::new(), None);
        loop {
            let page = connections.ids(&Audience::All, after, 30);
            let Some(last) = page.last() else { break };
            after = Some(*last);
            listed.extend(page);
        }
        assert_eq!(listed, ids);
        let even = Audience::Principal("even".into());
        assert_eq!(connections.ids(&even, None, 1000).len(), 100);
    }
}
