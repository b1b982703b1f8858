//! The connections of one node: by stage, and within a stage by id, group and principal.
//!
//! An actor registers its connection and holds the [`Registration`] that it gets. Through it the
//! connection joins and leaves groups; when it is dropped, everything that the registry stores of
//! the connection goes. No operation of the registry waits, and there is no global lock: a stage's
//! connections are spread over shards.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use foldhash::HashMap;
use parking_lot::Mutex;
use tokio::time::timeout;

use super::handle::{CloseConnection, ConnectionHandle};
use super::replication_log::{Removal, ReplicationLog};
use super::stage_connections::{Entry, StageConnections};
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

/// Timeout for finding out whether this node or another one runs a connection's `$disconnect`. It
/// is reached only by a node that is cut off from the others.
const OWNERSHIP_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The connections of this node. Clones are cheap and share their state.
#[derive(Clone, Default)]
pub struct Registry {
    inner: Arc<Inner>,
}

#[derive(Default)]
struct Inner {
    stages: ArcSwap<HashMap<ApiId, HashMap<StageName, Arc<StageConnections>>>>,
    /// Held while a stage is added or removed.
    changing: Mutex<()>,
    is_draining: AtomicBool,
    /// The number of the latest drain; earlier ones stop when they see that it has changed.
    drain: AtomicU64,
    /// Connections whose actors have not ended.
    live: AtomicUsize,
    /// Changes that are to be replicated to another node.
    replication_log: ReplicationLog,
    /// Tunnels and the sockets of resumable connections, which only a drain looks for.
    sockets: Mutex<HashMap<u64, Closer>>,
    last_socket: AtomicU64,
}

/// Closes a socket with the code 1001.
type Closer = Arc<dyn Fn() + Send + Sync>;

/// The entry of a tunnel, or of a resumable connection's socket.
pub(super) struct SocketRegistration {
    registry: Registry,
    connections: Arc<StageConnections>,
    key: u64,
}

impl Drop for SocketRegistration {
    fn drop(&mut self) {
        self.connections.metrics().closed();
        self.registry.inner.sockets.lock().remove(&self.key);
        self.registry.inner.live.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A connection that is to be registered.
pub struct NewConnection<'a> {
    /// Its id.
    pub id: ConnectionId,
    /// The API.
    pub api: &'a ApiId,
    /// The stage.
    pub stage: &'a StageName,
    /// The principal that an authorizer identified its client as.
    pub principal: Option<&'a str>,
    /// Groups that it joins at once.
    pub groups: &'a [Box<str>],
}

/// A connection's entry in the registry, held by its actor.
pub struct Registration {
    registry: Registry,
    connections: Arc<StageConnections>,
    id: ConnectionId,
    /// Set when the connection's end is in the replication log.
    removal: Cell<Option<Removal>>,
}

impl Registry {
    /// Registers a connection, which can be found until it is removed. Must be called in the actix
    /// arbiter of the connection's actor.
    pub fn register(&self, new: &NewConnection<'_>, handle: impl ConnectionHandle) -> Registration {
        self.inner.live.fetch_add(1, Ordering::AcqRel);
        let connections = self.insert(new, Entry::new(handle));
        for group in new.groups {
            connections.join_group(&new.id, group);
        }
        self.inner.replication_log.add(new.id, &connections);
        // The node may have begun to drain while the connection's `$connect` was running.
        if let Some(handle) = self.is_draining().then(|| connections.remove(&new.id)).flatten() {
            actix_web::rt::spawn(async move { handle.close(CloseConnection::going_away()).await });
        }
        Registration { registry: self.clone(), connections, id: new.id, removal: Cell::default() }
    }

    /// Registers a tunnel or the socket of a resumable connection. A drain calls `close`.
    pub(super) fn register_socket(
        &self,
        api: &ApiId,
        stage: &StageName,
        close: impl Fn() + Send + Sync + 'static,
    ) -> SocketRegistration {
        self.inner.live.fetch_add(1, Ordering::AcqRel);
        let connections = self.open_stage(api, stage);
        connections.metrics().opened();
        let key = self.inner.last_socket.fetch_add(1, Ordering::Relaxed);
        let close: Closer = Arc::new(close);
        self.inner.sockets.lock().insert(key, Arc::clone(&close));
        if self.is_draining() {
            close();
        }
        SocketRegistration { registry: self.clone(), connections, key }
    }

    /// The tunnels, and the sockets of resumable connections.
    pub(super) fn sockets(&self) -> Vec<Closer> {
        self.inner.sockets.lock().values().cloned().collect()
    }

    /// Whether the node is draining or stopping, and takes no new connections.
    pub fn is_draining(&self) -> bool {
        self.inner.is_draining.load(Ordering::Acquire)
    }

    /// The number of connections whose actors have not ended, including those whose `$disconnect`
    /// is running.
    pub fn live_connections(&self) -> usize {
        self.inner.live.load(Ordering::Acquire)
    }

    /// The connections of a stage; `None` if it has never had one.
    pub(super) fn stage(&self, api: &str, stage: &str) -> Option<Arc<StageConnections>> {
        self.inner.stages.load().get(api)?.get(stage).map(Arc::clone)
    }

    /// The connections of every stage.
    pub(super) fn stages(&self) -> Vec<Arc<StageConnections>> {
        self.inner.stages.load().values().flat_map(HashMap::values).map(Arc::clone).collect()
    }

    /// The changes that are to be replicated to another node.
    pub(super) fn replication_log(&self) -> &ReplicationLog {
        &self.inner.replication_log
    }

    /// Refuses new connections from now on.
    pub fn begin_draining(&self) {
        self.inner.is_draining.store(true, Ordering::Release);
    }

    /// Accepts new connections again, and stops the drain that is running.
    pub fn end_draining(&self) {
        self.next_drain();
        self.inner.is_draining.store(false, Ordering::Release);
    }

    /// Starts the next drain and returns its number. Drains that are running stop.
    pub(super) fn next_drain(&self) -> u64 {
        self.inner.drain.fetch_add(1, Ordering::AcqRel) + 1
    }

    /// Whether no later drain has started.
    pub(super) fn is_latest_drain(&self, drain: u64) -> bool {
        self.inner.drain.load(Ordering::Acquire) == drain
    }

    /// Removes the stages that do not exist and have no connections.
    pub fn remove_stages(&self, exists: impl Fn(&str, &str) -> bool) {
        let is_gone = |one: &StageConnections| !exists(one.api.as_str(), one.stage.as_str());
        if !self.stages().iter().any(|one| is_gone(one)) {
            return;
        }
        let _changing = self.inner.changing.lock();
        let mut stages = HashMap::clone(&self.inner.stages.load());
        stages.retain(|_, of_api| {
            of_api.retain(|_, one| !is_gone(one) || !one.close_if_empty());
            !of_api.is_empty()
        });
        self.inner.stages.store(Arc::new(stages));
    }

    /// Adds a connection to its stage's.
    fn insert(&self, new: &NewConnection<'_>, mut entry: Entry) -> Arc<StageConnections> {
        loop {
            let connections = self.open_stage(new.api, new.stage);
            match connections.insert(new.id, entry, new.principal) {
                Ok(()) => return connections,
                Err(refused) => entry = refused,
            }
            // The stage is being removed, and is made again when that is done.
            drop(self.inner.changing.lock());
        }
    }

    /// The connections of a stage, which is added if it is new.
    pub(super) fn open_stage(&self, api: &ApiId, stage: &StageName) -> Arc<StageConnections> {
        if let Some(connections) = self.stage(api.as_str(), stage.as_str()) {
            return connections;
        }
        let _changing = self.inner.changing.lock();
        let mut stages = HashMap::clone(&self.inner.stages.load());
        let connections = stages.entry(api.clone()).or_default().entry(stage.clone());
        let connections = Arc::clone(
            connections
                .or_insert_with(|| Arc::new(StageConnections::new(api.clone(), stage.clone()))),
        );
        self.inner.stages.store(Arc::new(stages));
        connections
    }
}

impl Registration {
    /// Adds the connection to a group. Does nothing if the name is not valid or the connection is
    /// in too many groups.
    pub fn join_group(&self, group: &str) {
        self.connections.join_group(&self.id, group);
    }

    /// Removes the connection from a group.
    pub fn leave_group(&self, group: &str) {
        self.connections.leave_group(&self.id, group);
    }

    /// Removes the connection from the registry: nobody finds it any more. Its actor may still have
    /// work to do, such as `$disconnect`, before it drops the registration.
    pub fn remove(&self) {
        self.connections.remove(&self.id);
        if self.removal.get().is_none() {
            self.removal.set(Some(self.registry.inner.replication_log.remove(self.id)));
        }
    }

    /// Removes the connection and returns whether this node has to run its `$disconnect`. Resolves
    /// when no other node can run it on this one's behalf any more, or when one has. `$disconnect`
    /// is not run if that takes longer than [`OWNERSHIP_TIMEOUT`].
    pub fn owns_disconnect(&self) -> impl Future<Output = bool> + use<> {
        self.remove();
        let (registry, removal) = (self.registry.clone(), self.removal.get());
        async move {
            let Some(removal) = removal else { return true };
            let owned = registry.inner.replication_log.is_ours(removal);
            timeout(OWNERSHIP_TIMEOUT, owned).await.unwrap_or_else(|_| {
                tracing::warn!(
                    "skipping $disconnect: the cluster is unreachable, and another node may have \
                     run it already"
                );
                false
            })
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.remove();
        self.registry.inner.live.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::super::handle::tests::StubHandle;
    use super::super::stage_connections::Audience;
    use super::*;

    #[test]
    fn a_connection_is_found_until_it_is_removed() {
        let registry = Registry::default();
        let (api, stage) = (ApiId::new("a"), StageName::new("s"));
        let id = ConnectionId::random(1);
        let new = NewConnection {
            id,
            api: &api,
            stage: &stage,
            principal: Some("ann"),
            groups: &["room".into()],
        };
        assert!(registry.stage("a", "s").is_none());
        let registration = registry.register(&new, StubHandle);
        let connections = registry.stage("a", "s").expect("the stage has a connection");
        assert!(connections.handle(&id).is_some() && registry.stage("a", "other").is_none());
        let room = Audience::Group("room".into());
        assert_eq!((registry.live_connections(), connections.count(&room)), (1, 1));
        registration.remove();
        assert!(connections.handle(&id).is_none());
        assert_eq!(registry.live_connections(), 1, "its actor has not ended");
        drop(registration);
        assert_eq!((registry.live_connections(), connections.count(&Audience::All)), (0, 0));
    }

    #[test]
    fn a_deleted_stage_is_removed_after_its_last_connection() {
        let registry = Registry::default();
        let (api, stage) = (ApiId::new("a"), StageName::new("s"));
        let connect = || {
            let id = ConnectionId::random(1);
            let new = NewConnection { id, api: &api, stage: &stage, principal: None, groups: &[] };
            registry.register(&new, StubHandle)
        };
        let first = connect();
        registry.remove_stages(|_, _| false);
        assert!(registry.stage("a", "s").is_some(), "it has a connection");
        drop(first);
        registry.remove_stages(|api, stage| (api, stage) == ("a", "s"));
        let before = registry.stage("a", "s").expect("it exists");
        registry.remove_stages(|_, _| false);
        assert!(registry.stages().is_empty());
        let entry = || Entry::new(StubHandle);
        assert!(before.insert(ConnectionId::random(1), entry(), None).is_err());
        let _second = connect();
        let after = registry.stage("a", "s").expect("it has a connection again");
        assert_eq!((before.count(&Audience::All), after.count(&Audience::All)), (0, 1));
    }
}
