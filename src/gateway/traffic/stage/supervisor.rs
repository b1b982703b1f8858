//! Follows the catalog's changes: starts and ends the stages' actors, and has them compile. Custom
//! domain names are so small that they are published here, without an actor.
//!
//! A commit is reported as processed only when every actor that it concerns has published. That is
//! what makes "deployed" mean "served by every node".

use std::collections::{BTreeSet, HashMap};

use actix::{Actor, Addr, ArbiterHandle};
use futures_util::StreamExt;
use futures_util::future::ready;
use futures_util::stream;
use tokio::sync::watch;
use turnpike_cluster::{Changed, WatchError};

use super::actor::{Close, Compile, Flush, StageActor, StageParts};
use super::api_tags::ApiTags;
use super::directory::Directory;
use super::domain_names::BasePaths;
use super::private_access::PrivateAccess;
use turnpike_catalog::{Catalog, ChangeListener, keys};
use turnpike_http::client::Upstream;
use turnpike_model::http::{DEFAULT, Protocol};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::DomainName;
use turnpike_model::transparent::credential_parameter;
use turnpike_observe::metrics;

/// Maximum number of stages that are compiled at the same time.
const MAX_COMPILATIONS: usize = 64;

/// Starts and ends the stage actors of this node.
pub struct StageSupervisor {
    catalog: Catalog,
    directory: Directory,
    upstream: Upstream,
    /// Threads for the stages' actors; at least one.
    threads: Vec<ArbiterHandle>,
    actors: HashMap<(ApiId, StageName), Addr<StageActor>>,
    reached: watch::Sender<u64>,
    /// Others that follow the catalog's changes. A commit is processed when they have seen it.
    listeners: Vec<Box<dyn ChangeListener>>,
    parts: StageParts,
}

impl StageSupervisor {
    /// A supervisor without actors, which will run in `first` and the other threads. The receiver
    /// has the latest commit up to which all stages are published.
    pub fn new(
        catalog: Catalog,
        directory: Directory,
        upstream: Upstream,
        first: ArbiterHandle,
        others: impl IntoIterator<Item = ArbiterHandle>,
        listeners: Vec<Box<dyn ChangeListener>>,
    ) -> (Self, watch::Receiver<u64>) {
        let (reached, receiver) = watch::channel(0);
        let threads = std::iter::once(first).chain(others).collect();
        (
            Self {
                catalog,
                directory,
                upstream,
                threads,
                actors: HashMap::new(),
                reached,
                listeners,
                parts: StageParts::default(),
            },
            receiver,
        )
    }

    /// Compiles stages with these parts.
    #[must_use]
    pub fn with_parts(self, parts: StageParts) -> Self {
        Self { parts, ..self }
    }

    /// Follows the catalog until the cluster stops. Must run in an actix arbiter.
    pub async fn run(mut self) {
        loop {
            let index = self.load().await;
            self.report(index);
            let mut changes = self.catalog.watch(index);
            loop {
                match changes.next().await {
                    Ok(changed) => self.follow(&changed).await,
                    Err(WatchError::Lagged { .. }) => break,
                    Err(WatchError::Stopped) => return,
                }
            }
            tracing::info!("this node is too far behind the change feed; reading everything again");
        }
    }

    /// Brings everything up to date that a commit has changed.
    async fn follow(&mut self, changed: &Changed) {
        let (usage, others): (Vec<&str>, Vec<&str>) =
            changed.keys.iter().map(|key| &*key.key).partition(|key| keys::is_usage(key));
        if others.iter().any(|key| keys::is_waf(key)) {
            self.compile_all(self.parts.web_acls.reload(&self.catalog)).await;
        }
        let throttling = keys::throttling();
        for &key in &others {
            let stage = keys::parse_stage(key).or_else(|| keys::parse_api_stage(key));
            if let Some((api, stage)) = stage {
                self.refresh(api, stage).await;
            } else if let Some(api) = keys::parse_api(key) {
                self.refresh_tags(&api).await;
                self.refresh_api(api);
            } else if let Some(api) = keys::parse_rest_api(key) {
                self.refresh_tags(&api).await;
            } else if let Some(id) = keys::parse_certificate(key) {
                self.refresh_certificate(id).await;
            } else if let Some(api) = keys::parse_service_credentials(key) {
                let stages = self.catalog.pick_all(&keys::api_stages(&api));
                let stages = stages.iter().map(|it| (api.clone(), StageName::new(it.name())));
                self.compile_all(stages.collect::<Vec<_>>()).await;
            } else if key.starts_with(keys::parameters::<()>().as_str()) {
                self.refresh_credential(key).await;
            } else if key == throttling.as_str() && self.parts.throttles.reload(&self.catalog) {
                self.compile_all(self.actors.keys().cloned().collect::<Vec<_>>()).await;
            }
        }
        for (api, stage) in others.iter().filter_map(|key| keys::parse_flushes(key)) {
            self.flush(&(api, stage)).await;
        }
        for listener in &self.listeners {
            others.iter().for_each(|key| listener.changed(key));
            usage.iter().for_each(|key| listener.usage_changed(key));
        }
        let names = others.iter().filter_map(|key| keys::parse_domain_name(key));
        for name in names.collect::<BTreeSet<_>>() {
            self.refresh_name(name);
        }
        // The key of a deleted association does not spell out its domain name's label.
        let associations = keys::access_associations();
        if others.iter().any(|key| key.starts_with(associations.as_str())) {
            self.load_names();
        }
        self.report(changed.index);
    }

    /// Brings all stages up to date. Returns the commit that was read.
    async fn load(&mut self) -> u64 {
        let (index, wanted) = self.catalog.read(|documents| {
            let urls = documents.piece(&keys::function_urls(), None, usize::MAX);
            let mut stages = documents.all_stage_keys();
            stages.extend(urls.iter().map(|url| (ApiId::new(url.name()), StageName::new(DEFAULT))));
            (documents.index(), stages)
        });
        self.parts.throttles.reload(&self.catalog);
        self.parts.web_acls.reload(&self.catalog);
        let gone: Vec<_> =
            self.actors.keys().filter(|stage| !wanted.contains(stage)).cloned().collect();
        for (api, stage) in gone {
            self.close(&api, &stage).await;
        }
        let fresh: Vec<_> =
            wanted.iter().filter(|stage| !self.actors.contains_key(stage)).cloned().collect();
        self.open(fresh);
        self.compile_all(wanted).await;
        self.load_apis();
        self.load_names();
        self.listeners.iter().for_each(|listener| listener.reload());
        index
    }

    /// Tells the directory which APIs are HTTP APIs.
    fn load_apis(&self) {
        let stored =
            self.catalog.read(|documents| documents.piece(&keys::apis(), None, usize::MAX));
        let stored = stored.iter().filter_map(|api| Some(api.read().ok()?.id));
        stored.chain(self.directory.http_apis()).for_each(|api| self.refresh_api(api));
    }

    fn refresh_api(&self, api: ApiId) {
        let found = self.catalog.read(|documents| documents.get(&keys::api(&api)));
        let is_http =
            found.ok().flatten().is_some_and(|found| found.value.protocol == Protocol::Http);
        self.directory.set_http_api(api, is_http);
    }

    /// Compiles the stages of an API again if the settings in its tags have changed.
    async fn refresh_tags(&mut self, api: &ApiId) {
        // If the API is unreadable, its stages' actors report the error.
        let tags = ApiTags::read(&self.catalog, api).ok();
        let is_outdated = |stage: &StageName| {
            let served = self.directory.find(api.as_str(), stage.as_str());
            served.is_some_and(|it| Some(it.api_tags) != tags)
        };
        let stages = self.actors.keys().filter(|(id, stage)| id == api && is_outdated(stage));
        self.compile_all(stages.cloned().collect::<Vec<_>>()).await;
    }

    /// Brings all custom domain names up to date, as of the commit that was read or a later one.
    fn load_names(&self) {
        let names =
            self.catalog.read(|documents| documents.piece(&keys::domain_names(), None, usize::MAX));
        let read = |name: Result<DomainName, _>| {
            let label = name?.label();
            Ok(self.base_paths(&label)?.map(|base_paths| (label, base_paths)))
        };
        let names = names.iter().filter_map(|name| {
            read(name.read()).unwrap_or_else(|error: turnpike_catalog::Error| {
                tracing::error!(%error, "failed to read a domain name; it is not served");
                None
            })
        });
        self.directory.names().publish_all(names);
    }

    /// Recompiles the stages that present an ACM certificate, which was re-imported or renewed.
    async fn refresh_certificate(&mut self, id: &str) {
        match self.catalog.read(|documents| documents.certificate_uses(id)) {
            Ok(uses) => self.compile_all(uses.into_iter().map(|it| (it.api, it.stage))).await,
            Err(error) => tracing::error!(
                certificate = id, %error,
                "failed to find the stages that use a certificate; they keep the previous one"
            ),
        }
    }

    /// Recompiles the stages whose backend's credential is the parameter with this key.
    async fn refresh_credential(&mut self, key: &str) {
        let stages = self.actors.keys().filter(|(api, stage)| {
            let served = self.directory.find(api.as_str(), stage.as_str());
            served.is_some_and(|it| it.needs_backend_credential())
                && keys::parameter::<()>(&credential_parameter(api.as_str())).as_str() == key
        });
        self.compile_all(stages.cloned().collect::<Vec<_>>()).await;
    }

    /// Tells a stage that its caches may have been flushed.
    async fn flush(&self, stage: &(ApiId, StageName)) {
        if let Some(actor) = self.actors.get(stage) {
            let _ = actor.send(Flush).await;
        }
    }

    /// Brings one custom domain name up to date.
    fn refresh_name(&self, label: &str) {
        match self.base_paths(label) {
            Ok(base_paths) => self.directory.names().publish(label, base_paths),
            Err(error) => {
                tracing::error!(
                    label, %error,
                    "failed to read a domain name; its previous configuration stays in use"
                );
            }
        }
    }

    /// What a domain name leads to now. None if there is no such name.
    fn base_paths(&self, label: &str) -> Result<Option<BasePaths>, turnpike_catalog::Error> {
        // Only bytes are copied under the catalog's lock. They are parsed afterwards.
        let (domain, mappings, rules) = self.catalog.read(|documents| {
            let mappings = documents.piece(&keys::base_path_mappings(label), None, usize::MAX);
            let rules = documents.piece(&keys::routing_rules(label), None, usize::MAX);
            (documents.pick(&keys::domain_name(label)), mappings, rules)
        });
        let Some(domain) = domain.map(|domain| domain.read()).transpose()? else { return Ok(None) };
        let mut associations = Vec::new();
        if let Some(id) = &domain.id {
            let all = keys::access_associations();
            let all = self.catalog.read(|documents| documents.piece(&all, None, usize::MAX));
            let own = all.iter().filter(|association| association.mentions(id));
            associations = own.map(|association| association.read()).collect::<Result<_, _>>()?;
        }
        let private = PrivateAccess::of(&domain, associations);
        let mappings = mappings.iter().map(|mapping| mapping.read()).collect::<Result<_, _>>()?;
        let rules = rules.iter().map(|rule| rule.read()).collect::<Result<_, _>>()?;
        Ok(Some(BasePaths::new(&domain, mappings, rules, private)))
    }

    /// Brings one stage up to date.
    async fn refresh(&mut self, api: ApiId, stage: StageName) {
        let exists = self.catalog.read(|documents| {
            documents.exists(&keys::stage(&api, &stage))
                || documents.exists(&keys::api_stage(&api, &stage))
        });
        if !exists {
            return self.close(&api, &stage).await;
        }
        let stage = (api, stage);
        if !self.actors.contains_key(&stage) {
            self.open(vec![stage.clone()]);
        }
        self.compile(&stage).await;
    }

    fn open(&mut self, stages: Vec<(ApiId, StageName)>) {
        let slots = self.directory.open(stages.iter().cloned());
        for ((api, stage), slot) in stages.into_iter().zip(slots) {
            let actor = StageActor::new(
                self.catalog.clone(),
                self.upstream.clone(),
                api.clone(),
                stage.clone(),
                slot,
                self.parts.clone(),
            );
            let thread = &self.threads[self.actors.len() % self.threads.len()];
            let actor = StageActor::start_in_arbiter(thread, |_| actor);
            self.actors.insert((api, stage), actor);
        }
    }

    /// Compiles these stages, many at the same time: the actors' threads share the work.
    async fn compile_all(&mut self, stages: impl IntoIterator<Item = (ApiId, StageName)>) {
        let asked = stages.into_iter().filter_map(|stage| {
            let actor = self.actors.get(&stage)?.clone();
            Some(async move { (stage, actor.send(Compile).await.is_ok()) })
        });
        let gone = stream::iter(asked)
            .buffer_unordered(MAX_COMPILATIONS)
            .filter_map(|(stage, done)| ready((!done).then_some(stage)));
        for stage in gone.collect::<Vec<_>>().await {
            self.compile(&stage).await;
        }
    }

    async fn compile(&mut self, key: &(ApiId, StageName)) {
        let Some(actor) = self.actors.get(key) else { return };
        if actor.send(Compile).await.is_err() {
            // Actors don't end by themselves, so this one has panicked. The new one starts from the
            // catalog alone.
            let (api, stage) = key;
            tracing::error!(%api, %stage, "a stage actor has stopped; restarting it");
            self.actors.remove(key);
            self.open(vec![key.clone()]);
            if let Some(actor) = self.actors.get(key) {
                let _ = actor.send(Compile).await;
            }
        }
    }

    async fn close(&mut self, api: &ApiId, stage: &StageName) {
        self.directory.close(api, stage);
        if let Some(actor) = self.actors.remove(&(api.clone(), stage.clone())) {
            let _ = actor.send(Close).await;
        }
    }

    fn report(&self, index: u64) {
        metrics::gauge_of(metrics::STAGES).set(self.actors.len() as f64);
        self.catalog.processed(index);
        self.reached.send_replace(index);
    }
}
