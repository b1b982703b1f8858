//! Follows the catalog's changes: starts and ends the stages' actors, and has them compile. Custom
//! domain names are so small that they are published here, without an actor.
//!
//! A commit is reported as processed only when every actor that it concerns has published. That is
//! what makes "deployed" mean "served by every node". Services and domain names are published in one
//! switch, so that a path can move from one service to another without a gap.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use actix::{Actor, Addr, ArbiterHandle};
use futures_util::StreamExt;
use futures_util::stream;
use tokio::sync::watch;
use turnpike_cluster::{Watch, WatchError};

use super::actor::{Close, Compile, Flush, StageActor, StageParts};
use super::api_tags::ApiTags;
use super::compiled::CompiledStage;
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

type Stage = (ApiId, StageName);

/// What some commits have changed.
#[derive(Default)]
struct Outdated {
    stages: BTreeSet<Stage>,
    deleted: BTreeSet<Stage>,
    /// The labels of domain names.
    names: BTreeSet<String>,
}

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
                match self.follow(&mut changes).await {
                    Ok(()) => {}
                    Err(WatchError::Lagged { .. }) => break,
                    Err(WatchError::Stopped) => return,
                }
            }
            tracing::info!("this node is too far behind the change feed; reading everything again");
        }
    }

    /// Brings everything up to date that the next commit has changed.
    async fn follow(&mut self, changes: &mut Watch) -> Result<(), WatchError> {
        let (mut commits, mut catalog) = (vec![changes.next().await?], self.catalog.clone());
        // The catalog may be ahead. Services are read from a copy, with all the commits that it has.
        if commits[0].keys.iter().any(|it| concerns_services(&it.key)) {
            catalog = catalog.fork();
            commits.extend(changes.until(catalog.read(|it| it.index())).await?);
        }
        let changed = commits.iter().flat_map(|it| &*it.keys).map(|it| &*it.key);
        let (usage, others): (Vec<&str>, Vec<&str>) = changed.partition(|key| keys::is_usage(key));
        let mut outdated = Outdated::default();
        if others.iter().any(|key| keys::is_waf(key)) {
            outdated.stages = self.parts.web_acls.reload(&self.catalog);
        }
        others.iter().for_each(|key| self.note(&catalog, key, &mut outdated));
        self.refresh(&catalog, outdated).await;
        for (api, stage) in others.iter().filter_map(|key| keys::parse_flushes(key)) {
            self.flush(&(api, stage)).await;
        }
        for listener in &self.listeners {
            others.iter().for_each(|key| listener.changed(key));
            usage.iter().for_each(|key| listener.usage_changed(key));
        }
        // The key of a deleted association does not spell out its domain name's label.
        let associations = keys::access_associations();
        if others.iter().any(|key| key.starts_with(associations.as_str())) {
            self.load_names(&catalog);
        }
        self.report(commits[commits.len() - 1].index);
        Ok(())
    }

    /// Notes what the change of a document makes outdated.
    fn note(&mut self, catalog: &Catalog, key: &str, outdated: &mut Outdated) {
        if let Some(stage) = keys::parse_stage(key).or_else(|| keys::parse_api_stage(key)) {
            let exists = catalog.read(|documents| {
                documents.exists(&keys::stage(&stage.0, &stage.1))
                    || documents.exists(&keys::api_stage(&stage.0, &stage.1))
            });
            if exists && !self.actors.contains_key(&stage) {
                self.open(vec![stage.clone()]);
            }
            if exists { &mut outdated.stages } else { &mut outdated.deleted }.insert(stage);
        } else if let Some(api) = keys::parse_api(key) {
            outdated.stages.extend(self.with_other_tags(catalog, &api));
            // The base paths of a transparent API match in another way.
            let mappings = catalog.values(&keys::mappings_of_api(&api)).unwrap_or_default();
            outdated.names.extend(mappings.into_iter().map(|it| it.domain));
            self.refresh_api(api);
        } else if let Some(api) = keys::parse_rest_api(key) {
            outdated.stages.extend(self.with_other_tags(catalog, &api));
        } else if let Some(id) = keys::parse_certificate(key) {
            outdated.stages.extend(self.with_certificate(id));
        } else if let Some(api) = keys::parse_service_credentials(key) {
            let stages = catalog.pick_all(&keys::api_stages(&api));
            outdated
                .stages
                .extend(stages.iter().map(|it| (api.clone(), StageName::new(it.name()))));
        } else if key.starts_with(keys::parameters::<()>().as_str()) {
            outdated.stages.extend(self.with_credential(key));
        } else if key == keys::throttling().as_str() && self.parts.throttles.reload(&self.catalog) {
            outdated.stages.extend(self.actors.keys().cloned());
        }
        outdated.names.extend(keys::parse_domain_name(key).map(str::to_owned));
    }

    /// Compiles what is outdated, and then switches the services and the domain names together.
    async fn refresh(&mut self, catalog: &Catalog, Outdated { stages, deleted, names }: Outdated) {
        if stages.is_empty() && deleted.is_empty() && names.is_empty() {
            return;
        }
        let services = self.compile_all(catalog, stages.difference(&deleted).cloned()).await;
        let names = names.into_iter().filter_map(|label| {
            let found = base_paths(catalog, &label).inspect_err(|error| {
                tracing::error!(label, %error, "failed to read a domain name; its previous configuration stays in use");
            });
            Some((label, found.ok()?))
        });
        let publish_names = self.directory.names().prepare(names);
        let replaced = self.directory.switch(|| {
            publish_names();
            deleted.iter().for_each(|(api, stage)| self.directory.close(api, stage));
            Vec::from_iter(
                services
                    .into_iter()
                    .map(|it| self.directory.slot(&it.api, &it.name).swap(Some(it))),
            )
        });
        if !replaced.is_empty() {
            tokio::task::spawn_blocking(move || drop(replaced));
        }
        for actor in Vec::from_iter(deleted.iter().filter_map(|it| self.actors.remove(it))) {
            let _ = actor.send(Close).await;
        }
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
        let (stages, catalog) = (BTreeSet::from_iter(wanted), self.catalog.clone());
        let deleted = self.actors.keys().filter(|stage| !stages.contains(stage)).cloned().collect();
        self.open(
            stages.iter().filter(|stage| !self.actors.contains_key(stage)).cloned().collect(),
        );
        self.refresh(&catalog, Outdated { stages, deleted, names: BTreeSet::new() }).await;
        self.load_apis();
        self.load_names(&catalog);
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

    /// The stages of an API whose tags have other settings now.
    fn with_other_tags(&self, catalog: &Catalog, api: &ApiId) -> Vec<Stage> {
        // If the API is unreadable, its stages' actors report the error.
        let tags = ApiTags::read(catalog, api).ok();
        let is_outdated = |stage: &StageName| {
            let served = self.directory.find(api.as_str(), stage.as_str());
            served.is_some_and(|it| Some(it.api_tags) != tags)
        };
        self.actors.keys().filter(|(id, stage)| id == api && is_outdated(stage)).cloned().collect()
    }

    /// Brings all custom domain names up to date, as of the commit that was read or a later one.
    fn load_names(&self, catalog: &Catalog) {
        let read = |name: Result<DomainName, _>| {
            let label = name?.label();
            Ok(base_paths(catalog, &label)?.map(|base_paths| (label, base_paths)))
        };
        let names = catalog.pick_all(&keys::domain_names());
        let names = names.iter().filter_map(|name| {
            read(name.read()).unwrap_or_else(|error: turnpike_catalog::Error| {
                tracing::error!(%error, "failed to read a domain name; it is not served");
                None
            })
        });
        self.directory.names().publish_all(names);
    }

    /// The stages that present an ACM certificate, which was re-imported or renewed.
    fn with_certificate(&self, id: &str) -> Vec<Stage> {
        let uses =
            self.catalog.read(|documents| documents.certificate_uses(id)).inspect_err(|error| {
                tracing::error!(
                    certificate = id, %error,
                    "failed to find the stages that use a certificate; they keep the previous one"
                );
            });
        uses.into_iter().flatten().map(|it| (it.api, it.stage)).collect()
    }

    /// The stages whose backend's credential is the parameter with this key.
    fn with_credential(&self, key: &str) -> Vec<Stage> {
        let stages = self.actors.keys().filter(|(api, stage)| {
            let served = self.directory.find(api.as_str(), stage.as_str());
            served.is_some_and(|it| it.needs_backend_credential())
                && keys::parameter::<()>(&credential_parameter(api.as_str())).as_str() == key
        });
        stages.cloned().collect()
    }

    /// Tells a stage that its caches may have been flushed.
    async fn flush(&self, stage: &(ApiId, StageName)) {
        if let Some(actor) = self.actors.get(stage) {
            let _ = actor.send(Flush).await;
        }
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

    /// Compiles these stages, many at the same time: the actors' threads share the work. Returns the
    /// services, which are not published yet.
    async fn compile_all(
        &mut self,
        catalog: &Catalog,
        stages: impl Iterator<Item = Stage>,
    ) -> Vec<Arc<CompiledStage>> {
        let asked = stages.filter_map(|stage| {
            let actor = self.actors.get(&stage)?.clone();
            Some(async move { actor.send(Compile(catalog.clone())).await.map_err(|_| stage) })
        });
        let mut services = Vec::new();
        for result in
            stream::iter(asked).buffer_unordered(MAX_COMPILATIONS).collect::<Vec<_>>().await
        {
            services.extend(match result {
                Ok(service) => service,
                Err(stage) => self.restart(catalog, stage).await,
            });
        }
        services
    }

    /// Replaces an actor that has panicked. The new one starts from the catalog alone.
    async fn restart(&mut self, catalog: &Catalog, key: Stage) -> Option<Arc<CompiledStage>> {
        tracing::error!(api = %key.0, stage = %key.1, "a stage actor has stopped; restarting it");
        self.actors.remove(&key);
        self.open(vec![key.clone()]);
        self.actors.get(&key)?.send(Compile(catalog.clone())).await.ok()?
    }

    fn report(&self, index: u64) {
        metrics::gauge_of(metrics::STAGES).set(self.actors.len() as f64);
        self.catalog.processed(index);
        self.reached.send_replace(index);
    }
}

/// Whether the change of a document may have a service compiled, or change where paths lead.
fn concerns_services(key: &str) -> bool {
    keys::parse_api_stage(key).is_some()
        || keys::parse_api(key).or_else(|| keys::parse_service_credentials(key)).is_some()
        || keys::parse_domain_name(key).is_some()
        || keys::is_waf(key)
}

/// What a domain name leads to. None if there is no such name.
fn base_paths(
    catalog: &Catalog,
    label: &str,
) -> Result<Option<BasePaths>, turnpike_catalog::Error> {
    // Only bytes are copied under the catalog's lock. They are parsed afterwards.
    let (domain, mappings, rules) = catalog.read(|documents| {
        let mappings = documents.piece(&keys::base_path_mappings(label), None, usize::MAX);
        let rules = documents.piece(&keys::routing_rules(label), None, usize::MAX);
        (documents.pick(&keys::domain_name(label)), mappings, rules)
    });
    let Some(domain) = domain.map(|domain| domain.read()).transpose()? else { return Ok(None) };
    let mut associations = Vec::new();
    if let Some(id) = &domain.id {
        let all = catalog.pick_all(&keys::access_associations());
        let own = all.iter().filter(|association| association.mentions(id));
        associations = own.map(|association| association.read()).collect::<Result<_, _>>()?;
    }
    let (private, mut targets) = (PrivateAccess::of(&domain, associations), Vec::new());
    for mapping in &mappings {
        let mapping = mapping.read()?;
        let is_transparent =
            catalog.get(&keys::api(&mapping.api))?.is_some_and(|it| it.value.is_transparent());
        targets.push((mapping, is_transparent));
    }
    let rules = rules.iter().map(|rule| rule.read()).collect::<Result<_, _>>()?;
    Ok(Some(BasePaths::new(&domain, targets, rules, private)))
}
