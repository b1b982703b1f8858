//! The stage actor: compiles one stage, and publishes it for requests.

use std::sync::Arc;

use actix::{
    Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture,
};

use super::api_tags::ApiTags;
use super::cache;
use super::canary::Side;
use super::compiled::CarriedOver;
use super::compiled::{CompiledStage, Sides, Sources};
use super::directory::Slot;
use super::firewall;
use super::throttles::Throttles;
use super::web_acls::WebAcls;
use crate::balancers::{Balancers, PoolClaim};
use turnpike_catalog::{Catalog, Charge, Documents, EncodedIdentity, keys, stage_memory};
use turnpike_http::client::{Identity, Upstream};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{Flushes, STICKY_TAG};
use turnpike_model::service::DeployedApi;

/// A compiled stage, the size of its snapshots in bytes, and the pools of its service.
type Compiled = (CompiledStage, usize, Vec<PoolClaim>);

/// The components that all stages of a node share.
#[derive(Clone, Default)]
pub struct StageParts {
    /// Creates token buckets. The supervisor keeps its settings up to date.
    pub(super) throttles: Throttles,
    /// The web ACLs, which the supervisor keeps up to date too.
    pub(super) web_acls: WebAcls,
    /// The pools that services call.
    pub(super) balancers: Option<Balancers>,
}

impl StageParts {
    /// The parts of a node.
    pub fn new(throttles: &Throttles, web_acls: &WebAcls, balancers: &Balancers) -> Self {
        Self {
            throttles: throttles.clone(),
            web_acls: web_acls.clone(),
            balancers: Some(balancers.clone()),
        }
    }
}

/// Compiles a stage, and stores it where the [`Directory`](super::Directory) finds it.
pub(super) struct StageActor {
    api: ApiId,
    stage: StageName,
    catalog: Catalog,
    slot: Slot,
    upstream: Upstream,
    parts: StageParts,
    carried_over: CarriedOver,
    /// The pools that the served stage calls. Only their targets are checked.
    pools: Vec<PoolClaim>,
    /// The share of the served stage in the catalog's budget.
    charge: Option<Charge>,
}

/// Compiles the stage as a catalog has it. A service is returned instead of published, so that the
/// supervisor can switch it together with others.
#[derive(Message)]
#[rtype(result = "Option<Arc<CompiledStage>>")]
pub(super) struct Compile(pub(super) Catalog);

/// Flushes the stage's caches, if the catalog says so.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Flush;

/// Ends the actor, because its stage was deleted.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Close;

impl StageActor {
    pub(super) fn new(
        catalog: Catalog,
        upstream: Upstream,
        api: ApiId,
        stage: StageName,
        slot: Slot,
        parts: StageParts,
    ) -> Self {
        let carried_over = CarriedOver::new(parts.throttles.clone(), &api, &stage);
        Self {
            api,
            stage,
            catalog,
            slot,
            upstream,
            parts,
            carried_over,
            pools: Vec::new(),
            charge: None,
        }
    }

    /// Compiles the stage of an API of either version. None if the stage was deleted meanwhile, or
    /// has no deployment.
    fn compile(&mut self, catalog: &Catalog) -> Result<Option<Compiled>, turnpike_catalog::Error> {
        self.carried_over.begin();
        let key = keys::api_stage(&self.api, &self.stage);
        let mut compiled = match catalog.read(|documents| documents.exists(&key)) {
            true => self.compile_routes(catalog)?,
            false => self.compile_methods(catalog)?,
        };
        if let Some((stage, ..)) = &mut compiled {
            stage.api_tags = ApiTags::read(catalog, &stage.api)?;
            stage.stream_lifetime = stage.stream_lifetime.or(stage.api_tags.stream_lifetime);
            stage.web_acls.extend(self.parts.web_acls.of_stage(&stage.api, &stage.name));
        }
        Ok(compiled)
    }

    /// Reads stage and deployments of an HTTP or a WebSocket API, as of one commit.
    fn compile_routes(
        &mut self,
        catalog: &Catalog,
    ) -> Result<Option<Compiled>, turnpike_catalog::Error> {
        let api = &self.api;
        let found = catalog.read(|documents| {
            let Some(stage) = documents.get(&keys::api_stage(api, &self.stage))? else {
                return Ok(None);
            };
            let stage = stage.value;
            let snapshot = |id: &DeploymentId| {
                Some((id.clone(), documents.pick(&keys::deployed_api(api, id))?))
            };
            let base = stage.deployment.as_ref().and_then(snapshot);
            let canary = stage.canary.as_ref().and_then(|canary| snapshot(&canary.deployment));
            let certificate =
                stage.client_certificate_id.as_deref().and_then(|id| documents.client_identity(id));
            let flushes = flushes(documents, api, &stage.name)?;
            Ok(Some((stage, base, canary, certificate, flushes)))
        })?;
        let Some((mut stage, Some((deployment, base)), canary, certificate, flushes)) = found
        else {
            return Ok(None);
        };
        let sticky = stage.service.as_ref().and_then(|it| it.sticky.clone());
        stage.tags.extend(sticky.map(|it| (STICKY_TAG.to_owned(), it)));
        let sources = Sources {
            api,
            stage: &stage,
            base,
            canary: canary.map(|(_, snapshot)| snapshot),
            secrets: catalog.backend_secrets(api, &stage.name)?,
            upstream: &self.upstream,
            identity: self.identity(catalog, certificate.as_ref())?,
            certificate: certificate.as_ref().map(EncodedIdentity::revisions),
        };
        let sides = Sides::new(&sources.base, sources.canary.as_ref(), stage.service.is_some())?;
        let (mut cache, mut firewall, mut pools) = (stage.cache(), None, Vec::new());
        for (side, own) in
            stage.service.iter().flat_map(|it| [(Side::Canary, it), (Side::Base, it)])
        {
            let DeployedApi { snapshot, service: Some(service) } = sides.get(side)? else {
                continue;
            };
            cache = service.cache.clone().or(cache);
            let claim = |pool| self.parts.balancers.as_ref()?.claim(pool, &sources.secrets);
            pools.extend(service.pools.values().filter_map(claim));
            // Both sides have the same firewall.
            if side == Side::Base {
                firewall =
                    firewall::web_acl(service, &snapshot.api, &deployment, &own.firewall_arn);
            }
        }
        self.carried_over.prepare(cache.map(|cache| cache.size), flushes);
        let mut compiled =
            CompiledStage::of_routes(&sources, &sides, &deployment, &mut self.carried_over)?;
        compiled.web_acls.extend(firewall.map(|it| self.parts.web_acls.unstored(it)));
        compiled.set_hosts(stage.service.as_ref());
        Ok(Some((compiled, sources.size(), pools)))
    }

    /// Reads stage and deployments of a REST API, as of one commit.
    fn compile_methods(
        &mut self,
        catalog: &Catalog,
    ) -> Result<Option<Compiled>, turnpike_catalog::Error> {
        let api = &self.api;
        // Only bytes are copied under the catalog's lock. Parsing a deployment takes long, and
        // comes afterwards.
        let found = catalog.read(|documents| {
            let Some(stage) = documents.get(&keys::stage(api, &self.stage))? else {
                return Ok(None);
            };
            let stage = stage.value;
            let snapshot = |id: &DeploymentId| documents.pick(&keys::snapshot(api, id));
            let base = snapshot(&stage.deployment);
            let canary = stage.canary.as_ref().and_then(|canary| snapshot(&canary.deployment));
            let certificate =
                stage.client_certificate_id.as_deref().and_then(|id| documents.client_identity(id));
            let flushes = flushes(documents, api, &stage.name)?;
            Ok(Some((stage, base, canary, certificate, flushes)))
        })?;
        let Some((stage, Some(base), canary, certificate, flushes)) = found else {
            return Ok(None);
        };
        self.carried_over.prepare(cache::gigabytes(&stage), flushes);
        let sources = Sources {
            api,
            stage: &stage,
            base,
            canary,
            secrets: Default::default(),
            upstream: &self.upstream,
            identity: self.identity(catalog, certificate.as_ref())?,
            certificate: certificate.as_ref().map(EncodedIdentity::revisions),
        };
        Ok(Some((
            CompiledStage::new(&sources, &mut self.carried_over)?,
            sources.size(),
            Vec::new(),
        )))
    }

    /// The client certificate that backends get from this stage.
    fn identity(
        &self,
        catalog: &Catalog,
        picked: Option<&EncodedIdentity>,
    ) -> Result<Option<Identity>, turnpike_catalog::Error> {
        let Some(picked) = picked else { return Ok(None) };
        let identity = picked.open(catalog)?.and_then(|it| Identity::read(&it.chain, &it.key));
        if identity.is_none() {
            let (api, stage) = (&self.api, &self.stage);
            tracing::error!(
                %api,
                %stage,
                "failed to decrypt a client certificate's key: it was restored from a cluster \
                 with a different secret"
            );
        }
        Ok(identity)
    }
}

fn flushes(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &StageName,
) -> Result<Flushes, turnpike_catalog::Error> {
    let found = documents
        .get(&keys::flushes(api, stage))?
        .or(documents.get(&keys::api_flushes(api, stage))?);
    Ok(found.map(|found| found.value).unwrap_or_default())
}

impl Actor for StageActor {
    type Context = Context<Self>;
}

impl Handler<Compile> for StageActor {
    type Result = Option<Arc<CompiledStage>>;

    fn handle(&mut self, Compile(catalog): Compile, context: &mut Self::Context) -> Self::Result {
        let mut service = None;
        match self.compile(&catalog) {
            Ok(Some((compiled, size, pools))) => {
                let canary =
                    compiled.canary.as_ref().map_or(0, |_| compiled.deployed(Side::Canary).size);
                let methods = compiled.base.size + canary;
                self.charge = Some(self.catalog.charge(stage_memory(methods, size)));
                match compiled.base.service {
                    Some(_) => service = Some(Arc::new(compiled)),
                    None => self.slot.store(Some(Arc::new(compiled))),
                }
                self.pools = pools;
            }
            Ok(None) => {
                self.slot.store(None);
                (self.charge, self.pools) = (None, Vec::new());
            }
            Err(error) => {
                let (api, stage) = (&self.api, &self.stage);
                tracing::error!(
                    %api, %stage, %error,
                    "failed to compile a stage; its previous configuration stays in use"
                );
                return None;
            }
        }
        // Dropping thousands of methods takes a while, which neither requests nor the next change
        // have to wait for.
        let unused = self.carried_over.take_unused();
        let dropped = tokio::task::spawn_blocking(move || drop(unused)).into_actor(self);
        context.spawn(dropped.map(|_, actor, _| actor.carried_over.drop_unused()));
        service
    }
}

impl Handler<Flush> for StageActor {
    type Result = ();

    fn handle(&mut self, _: Flush, _: &mut Self::Context) {
        let (api, stage) = (&self.api, &self.stage);
        match self.catalog.read(|documents| flushes(documents, api, stage)) {
            Ok(flushes) => self.carried_over.flush(flushes),
            Err(error) => tracing::error!(%api, %stage, %error, "failed to read a cache flush"),
        }
    }
}

impl Handler<Close> for StageActor {
    type Result = ();

    fn handle(&mut self, _: Close, context: &mut Self::Context) {
        self.slot.store(None);
        (self.charge, self.pools) = (None, Vec::new());
        context.stop();
    }
}
