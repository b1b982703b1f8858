//! The pools of a node, and the settings that they share.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::dns::Resolver;
use super::in_flight::InFlight;
use super::{Endpoint, Policy, Pool};
use crate::client::{Destinations, Origin};

/// Time for which a pool that no worker uses is kept, with the last addresses of its name.
const KEPT: Duration = Duration::from_secs(3600);
/// Maximum number of such pools. A URI with a placeholder in its host can name any number.
const MAX_UNUSED: usize = 1024;

/// How a node calls backends.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Time after which an idle connection is closed.
    pub idle_timeout: Duration,
    /// Time without data in either direction after which a gRPC call ends.
    pub grpc_idle_timeout: Duration,
    /// Maximum number of requests in flight to one pool.
    pub max_requests: u32,
    /// The maximum for a pool with HTTP/2, whose requests share connections.
    pub max_streams: u32,
    /// The name servers. If there are none, those of `/etc/resolv.conf` are used.
    pub name_servers: Vec<SocketAddr>,
    /// The addresses that may be called.
    pub destinations: Destinations,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            // Many servers close theirs after 60 to 75 seconds.
            idle_timeout: Duration::from_secs(50),
            grpc_idle_timeout: Duration::from_secs(600),
            max_requests: u32::MAX,
            max_streams: u32::MAX,
            name_servers: Vec::new(),
            destinations: Destinations::any(),
        }
    }
}

/// A set of pools. Cheap to clone.
#[derive(Clone)]
pub struct Pools(Arc<Shared>);

struct Shared {
    settings: Settings,
    resolver: Arc<Resolver>,
    /// The pools of host names and addresses, with the last time that each was seen in use.
    of_origins: Mutex<HashMap<Endpoint, (Arc<Pool>, Instant)>>,
    all: Mutex<HashMap<String, Weak<Pool>>>,
}

impl Pools {
    /// An empty set.
    pub fn new(settings: Settings) -> Self {
        let resolver = Arc::new(Resolver::new(settings.name_servers.clone()));
        let (of_origins, all) = Default::default();
        Self(Arc::new(Shared { settings, resolver, of_origins, all }))
    }

    /// The pools of the services that the operator has configured, such as AWS's.
    pub(in crate::client) fn of_services() -> Self {
        static POOLS: LazyLock<Pools> = LazyLock::new(|| Pools::new(Settings::default()));
        POOLS.clone()
    }

    /// The settings.
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// The pool with this name, or a new one without endpoints. It exists as long as it is used.
    pub fn named(&self, name: &str) -> Arc<Pool> {
        let mut all = self.0.all.lock();
        if let Some(pool) = all.get(name).and_then(Weak::upgrade) {
            return pool;
        }
        let pool = Arc::new(Pool {
            name: name.to_owned(),
            members: Mutex::default(),
            version: 1.into(),
            resolver: Arc::clone(&self.0.resolver),
            wanted: Arc::default(),
            resolved: tokio::sync::Notify::new(),
            in_flight: InFlight::default(),
            wanted_samples: 0.into(),
            retries: 0.into(),
            rejected: 0.into(),
        });
        if all.len() == all.capacity() {
            all.retain(|_, pool| pool.strong_count() > 0);
        }
        all.insert(name.to_owned(), Arc::downgrade(&pool));
        pool
    }

    /// All pools that exist.
    pub fn all(&self) -> Vec<Arc<Pool>> {
        self.forget_unused();
        self.0.all.lock().values().filter_map(Weak::upgrade).collect()
    }

    /// The pool of an origin's host and port.
    pub(in crate::client) fn of(&self, origin: &Origin) -> Arc<Pool> {
        let endpoint = Endpoint { host: origin.host.to_ascii_lowercase(), port: origin.port };
        let mut pools = self.0.of_origins.lock();
        let (pool, used) = pools.entry(endpoint).or_insert_with_key(|endpoint| {
            let pool = self.named(&endpoint.to_string());
            pool.set(vec![endpoint.clone()], Policy::default());
            (pool, Instant::now())
        });
        *used = Instant::now();
        let (pool, is_crowded) = (Arc::clone(pool), pools.len() == pools.capacity());
        drop(pools);
        if is_crowded {
            self.forget_unused();
        }
        pool
    }

    fn forget_unused(&self) {
        let (now, mut unused) = (Instant::now(), 0);
        self.0.of_origins.lock().retain(|_, (pool, used)| {
            if Arc::strong_count(pool) > 1 {
                *used = now;
                return true;
            }
            // A name without addresses has nothing to remember.
            let is_kept = now < *used + KEPT && !pool.members.lock().targets.is_empty();
            unused += usize::from(is_kept);
            is_kept && unused <= MAX_UNUSED
        });
    }
}

impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}
