//! Finds stages by API and name, and custom domain names by host, without a lock.

use std::hash::BuildHasher;
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use foldhash::fast::FixedState;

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
    apis: Arc<Shards<Stages>>,
    /// All HTTP APIs, with or without stages.
    http_apis: Arc<Shards<()>>,
    names: DomainNames,
}

struct Shards<T>([ArcSwap<Table<ApiId, T>>; SHARDS]);

impl<T> Default for Shards<T> {
    fn default() -> Self {
        Self(std::array::from_fn(|_| ArcSwap::default()))
    }
}

fn shard_of(api: &str) -> usize {
    FixedState::default().hash_one(api) as usize % SHARDS
}

type Stages = Table<StageName, Slot>;

/// One stage: its actor writes, requests read. Empty until the stage is compiled.
pub(super) type Slot = Arc<ArcSwapOption<CompiledStage>>;

impl Directory {
    /// An empty one; each API has its ID as its name below `domain`, if there is one.
    pub fn with_apis_below(domain: Option<&str>) -> Self {
        Self { names: DomainNames::with_apis_below(domain), ..Self::default() }
    }

    /// A stage as it is served now.
    pub fn find(&self, api: &str, stage: &str) -> Option<Arc<CompiledStage>> {
        self.apis.0[shard_of(api)].load().get(api)?.get(stage)?.load_full()
    }

    /// Like [`find`](Self::find), for a request on this thread.
    pub(crate) fn find_locally(&self, api: &str, stage: &str) -> Option<Local<CompiledStage>> {
        self.apis.0[shard_of(api)].load().get(api)?.get(stage)?.load().as_ref().map(Local::of)
    }

    /// All stages that are served now.
    pub(super) fn stages(&self) -> Vec<Arc<CompiledStage>> {
        let mut stages = Vec::new();
        for shard in &self.apis.0 {
            let apis = shard.load();
            stages.extend(apis.values().flat_map(Table::values).filter_map(|it| it.load_full()));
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
                let apis = changed.entry(shard).or_insert_with(|| self.copy(shard));
                apis.entry(api).or_default().insert(stage, Arc::clone(&slot));
                slot
            })
            .collect();
        for (shard, apis) in changed {
            self.apis.0[shard].store(Arc::new(apis));
        }
        slots
    }

    /// Removes a stage: requests no longer find it.
    pub(super) fn close(&self, api: &ApiId, stage: &StageName) {
        let shard = shard_of(api.as_str());
        let mut apis = self.copy(shard);
        if let Some(stages) = apis.get_mut(api) {
            stages.remove(stage);
            if stages.is_empty() {
                apis.remove(api);
            }
        }
        self.apis.0[shard].store(Arc::new(apis));
    }

    fn copy(&self, shard: usize) -> Table<ApiId, Stages> {
        Table::clone(&self.apis.0[shard].load())
    }
}
