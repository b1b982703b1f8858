//! Finds stages by API and name, and custom domain names by host, without a lock.

use std::collections::HashSet;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use arc_swap::{ArcSwap, ArcSwapOption};
use foldhash::fast::FixedState;
use parking_lot::Mutex;
use smallvec::SmallVec;

use super::Table;
use super::compiled::CompiledStage;
use super::domain_names::DomainNames;
use super::measurement::Measured;
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::per_thread::Local;

/// Number of tables that the APIs are spread over. A stage that comes or goes has one of them copied.
const SHARDS: usize = 256;

/// All stages and custom domain names that this node serves. Clones share their contents.
#[derive(Clone, Default)]
pub struct Directory {
    stages: Arc<Shards<StageKey, Slot>>,
    /// All HTTP APIs, with or without stages.
    http_apis: Arc<Shards<ApiId, ()>>,
    names: DomainNames,
    /// Twice the number of switches, which is odd during one, and the lock that a switch holds.
    switches: Arc<(AtomicU64, Mutex<()>)>,
    pub(super) exported: Arc<Mutex<Exported>>,
}

/// The failure counters that scrapes show. A stage can't record that itself, because each change
/// replaces its metrics.
#[derive(Default)]
pub(super) struct Exported {
    /// The labels of each side.
    pub(super) sides: HashSet<[String; 2]>,
    /// Whether the previous scrape has left out an idle stage.
    pub(super) has_omitted: bool,
}

struct Shards<K, V>([ArcSwap<Table<K, V>>; SHARDS]);

impl<K, V> Default for Shards<K, V> {
    fn default() -> Self {
        Self(std::array::from_fn(|_| ArcSwap::default()))
    }
}

fn shard_of(api: &str) -> usize {
    FixedState::default().hash_one(api) as usize % SHARDS
}

/// An API's ID and a stage's name. A usual key is stored in the table itself, because with thousands
/// of APIs each pointer that a lookup follows is a cache miss.
type StageKey = SmallVec<u8, 32>;

#[inline(always)]
fn key_of(api: &str, stage: &str) -> StageKey {
    let mut key = StageKey::from(api.as_bytes());
    // UTF-8 never contains this byte.
    key.push(0xff);
    key.extend_from_slice_copy(stage.as_bytes());
    key
}

/// One stage: its actor writes, requests read. Empty until the stage is compiled.
pub(crate) type Slot = Arc<ArcSwapOption<CompiledStage>>;

impl Directory {
    /// An empty one; each API has its ID as its name below `domain`, if there is one.
    pub fn with_apis_below(domain: Option<&str>) -> Self {
        Self { names: DomainNames::with_apis_below(domain), ..Self::default() }
    }

    /// A stage as it is served now.
    pub fn find(&self, api: &str, stage: &str) -> Option<Arc<CompiledStage>> {
        self.stages.0[shard_of(api)].load().get(&key_of(api, stage))?.load_full()
    }

    /// Like [`find`](Self::find), for a request on this thread.
    pub(crate) fn find_locally(&self, api: &str, stage: &str) -> Option<Local<CompiledStage>> {
        self.stages.0[shard_of(api)].load().get(&key_of(api, stage))?.load().as_ref().map(Local::of)
    }

    /// Returns a number for [`has_switched`](Self::has_switched), after a running switch has ended.
    #[inline]
    pub(crate) fn switches(&self) -> u64 {
        let count = self.switches.0.load(SeqCst);
        if count % 2 == 1 {
            let _ended = self.switches.1.lock();
            return self.switches.0.load(SeqCst);
        }
        count
    }

    /// Whether the look-ups since [`switches`](Self::switches) may have seen parts of two commits.
    #[inline]
    pub(crate) fn has_switched(&self, since: u64) -> bool {
        self.switches.0.load(SeqCst) != since
    }

    /// Makes changes that requests must see together. Requests wait meanwhile, so it has to be quick.
    pub(super) fn switch<T>(&self, change: impl FnOnce() -> T) -> T {
        let _running = self.switches.1.lock();
        self.switches.0.fetch_add(1, SeqCst);
        let replaced = change();
        self.switches.0.fetch_add(1, SeqCst);
        replaced
    }

    /// The slot that follows a stage. After the stage's deletion, it stays empty.
    pub(crate) fn slot(&self, api: &ApiId, stage: &StageName) -> Slot {
        let shard = self.stages.0[shard_of(api.as_str())].load();
        shard.get(&key_of(api.as_str(), stage.as_str())).cloned().unwrap_or_default()
    }

    /// All stages that are served now.
    pub fn stages(&self) -> Vec<Arc<CompiledStage>> {
        let mut stages = Vec::new();
        for shard in &self.stages.0 {
            stages.extend(shard.load().values().filter_map(|it| it.load_full()));
        }
        stages
    }

    /// The API IDs and names of the stages of WebSocket APIs: all, or those with this name.
    pub fn websocket_stages(&self, name: Option<&str>) -> Vec<(String, String)> {
        let stages = self.stages().into_iter().filter(|stage| {
            stage.base.routes.is_some() && name.is_none_or(|name| stage.name.as_str() == name)
        });
        stages.map(|stage| (stage.api.to_string(), stage.name.to_string())).collect()
    }

    /// Whether there is an HTTP API with this ID.
    pub fn is_http_api(&self, api: &str) -> bool {
        self.http_apis.0[shard_of(api)].load().contains_key(api)
    }

    /// The IDs of all HTTP APIs.
    pub(super) fn http_apis(&self) -> Vec<ApiId> {
        self.http_apis.0.iter().flat_map(|shard| Table::clone(&shard.load()).into_keys()).collect()
    }

    /// Records whether there is an HTTP API with this ID. Only called by the supervisor.
    pub(super) fn set_http_api(&self, api: ApiId, exists: bool) {
        let shard = &self.http_apis.0[shard_of(api.as_str())];
        let mut apis = Table::clone(&shard.load());
        if exists {
            apis.insert(api, ())
        } else {
            apis.remove(&api)
        };
        shard.store(Arc::new(apis));
    }

    /// What this node has counted of a stage's trial. None if nothing is being measured.
    pub fn measured(&self, api: &ApiId, stage: &StageName) -> Option<Measured> {
        Some(self.find(api.as_str(), stage.as_str())?.trial()?.read())
    }

    /// The custom domain names.
    pub fn names(&self) -> &DomainNames {
        &self.names
    }

    /// Adds slots for stages. Only called by the supervisor, so that no stage is added twice.
    pub(super) fn open(&self, stages: impl IntoIterator<Item = (ApiId, StageName)>) -> Vec<Slot> {
        let mut changed = Table::default();
        let slots = stages
            .into_iter()
            .map(|(api, stage)| {
                let (shard, slot) = (shard_of(api.as_str()), Slot::default());
                let table = changed.entry(shard).or_insert_with(|| self.copy(shard));
                table.insert(key_of(api.as_str(), stage.as_str()), Arc::clone(&slot));
                slot
            })
            .collect();
        for (shard, table) in changed {
            self.stages.0[shard].store(Arc::new(table));
        }
        slots
    }

    /// Removes a stage: requests no longer find it.
    pub(super) fn close(&self, api: &ApiId, stage: &StageName) {
        let shard = shard_of(api.as_str());
        let mut table = self.copy(shard);
        table.remove(&key_of(api.as_str(), stage.as_str()));
        self.stages.0[shard].store(Arc::new(table));
    }

    fn copy(&self, shard: usize) -> Table<StageKey, Slot> {
        Table::clone(&self.stages.0[shard].load())
    }
}
