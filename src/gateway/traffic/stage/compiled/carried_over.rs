//! What is carried over when a stage is compiled again: the deployments that have not changed, its
//! token buckets, its response cache, the caches of its authorizers, and what is being measured.

use std::sync::Arc;

use super::authorizer::{CompiledAuthorizer, PermissionCache};
use super::deployed::Deployed;
use super::kept_deployments::{Inputs, Kept, KeptDeployments};
use super::method::StageSettings;
use super::monitoring::Logging;
use super::permission_caches::PermissionCaches;
use crate::stage::bucket::Bucket;
use crate::stage::cache::{self, Cache, CachePolicy, KeyChoice};
use crate::stage::canary::Side;
use crate::stage::measurement::Measurement;
use crate::stage::throttle::{Buckets, MethodSettings, setting};
use crate::stage::throttles::Throttles;
use crate::usage::AddressRates;
use turnpike_catalog::Error;
use turnpike_model::http::{self, RouteKey, RouteSettings};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{Canary, Flushes, Method, SnapshotResource, Strings, Trial};
use turnpike_model::service::RouteRate;
use turnpike_observe::method_metrics::{MethodLabels, cache_counters};

/// State of a stage that outlives its compiled form.
#[derive(Default)]
pub(crate) struct CarriedOver {
    deployments: KeptDeployments,
    buckets: Buckets,
    cache: Option<Arc<Cache>>,
    permissions: PermissionCaches,
    measurement: Option<Arc<Measurement>>,
}

/// What the methods of a deployment are compiled with, on one side of a stage. All of it is in the
/// [`Inputs`] of the result, but for the names of API and stage, which never change.
pub(super) struct SideContext<'a> {
    pub(super) api: &'a ApiId,
    pub(super) stage: &'a StageName,
    pub(super) settings: &'a MethodSettings,
    /// The side that the cache's hits are counted for. None if it is not used.
    pub(super) cached_as: Option<Side>,
    pub(super) cache_key: KeyChoice,
    pub(super) deployment: &'a DeploymentId,
    pub(super) variables: &'a Strings,
}

impl CarriedOver {
    /// The state of a stage that has not been compiled yet.
    pub(crate) fn new(throttles: Throttles, api: &ApiId, stage: &StageName) -> Self {
        Self { buckets: Buckets::new(throttles, api, stage), ..Self::default() }
    }

    /// Begins a compilation.
    pub(crate) fn begin(&mut self) {
        if self.buckets.follow_account() {
            // The methods of the kept deployments refer to the previous buckets.
            self.deployments = KeptDeployments::default();
        }
        self.deployments.begin();
    }

    /// Keeps the response cache if the stage still wants one of the same size.
    pub(crate) fn prepare(&mut self, gigabytes: Option<f64>, flushes: Flushes) {
        self.cache = cache::prepare(gigabytes, self.cache.take(), flushes.answers);
        self.permissions.flush(flushes.authorizers);
    }

    /// The deployment that was compiled from these inputs before, or else compiles it.
    pub(super) fn deployed(
        &mut self,
        inputs: Inputs,
        compile: impl FnOnce(&mut Self, &Inputs) -> Result<Deployed, Error>,
    ) -> Result<Arc<Deployed>, Error> {
        if let Some(deployed) = self.deployments.find(&inputs) {
            return Ok(deployed);
        }
        let deployed = Arc::new(compile(self, &inputs)?);
        self.deployments.add(inputs, &deployed);
        Ok(deployed)
    }

    /// The counters of a trial, if one is being measured.
    pub(super) fn measurement(&mut self, trial: Option<&Trial>) -> Option<Arc<Measurement>> {
        self.measurement = Measurement::of(trial, self.measurement.take());
        self.measurement.clone()
    }

    /// The size of the stage's response cache, if this side uses it.
    pub(super) fn cache_size(&self, canary: Option<&Canary>, side: Side) -> Option<u64> {
        let is_used = match side {
            Side::Base => true,
            Side::Canary => canary.is_some_and(|canary| canary.use_stage_cache),
        };
        self.cache.as_ref().filter(|_| is_used).map(|cache| cache.size)
    }

    /// The stage's settings for one of its methods.
    pub(super) fn method_settings(
        &mut self,
        context: &SideContext<'_>,
        resource: &SnapshotResource,
        method: &Method,
    ) -> StageSettings {
        let SideContext { api, stage, settings, cached_as, cache_key, deployment, variables } =
            *context;
        let cache = self.cache.as_ref().zip(cached_as).and_then(|(cache, side)| {
            let policy = CachePolicy::of(
                cache,
                settings,
                deployment.as_str(),
                &resource.path,
                method,
                variables,
                cache_key,
            )?;
            Some(policy.counted(cache_counters(&MethodLabels {
                api: api.as_str(),
                stage: &side.counted(stage),
                method: method.verb.as_str(),
                resource: &resource.path,
            })))
        });
        let setting = setting(settings, &resource.path, method.verb);
        StageSettings {
            is_traced: setting.is_some_and(|setting| setting.data_trace_enabled),
            logging: setting.map(Logging::of_method).unwrap_or_default(),
            cache,
            throttle: self.buckets.of(settings, &resource.path, method.verb),
            has_own_metrics: setting.is_some_and(|setting| setting.metrics_enabled),
        }
    }

    /// The stage's settings for a route.
    pub(super) fn route_settings(
        &mut self,
        stage: &http::Stage,
        key: &str,
    ) -> (StageSettings, RouteSettings) {
        let settings = stage.settings_of(key);
        let staged = StageSettings {
            is_traced: settings.is_traced(),
            logging: Logging::of_route(&settings),
            cache: None,
            throttle: self.buckets.of_route(stage.settings_key(key), &settings),
            has_own_metrics: settings.detailed_metrics_enabled == Some(true),
        };
        (staged, settings)
    }

    /// The bucket of a service, or of some of its routes.
    pub(super) fn service_bucket(&mut self, rate: &RouteRate) -> Option<Arc<Bucket>> {
        self.buckets.of_service(rate)
    }

    /// The node's counts for the limits of addresses.
    pub(super) fn address_rates(&self) -> AddressRates {
        self.buckets.throttles.addresses.clone()
    }

    /// How the stage caches the responses of an HTTP API's route. Not at all if its authorizer has no
    /// identity sources, so that callers can't be told apart.
    pub(super) fn route_cache(
        &self,
        (api, stage): (&ApiId, &StageName),
        (inputs, settings): (&Inputs, &http::ResponseCache),
        key: &str,
        authorizer: Option<&CompiledAuthorizer>,
    ) -> Option<CachePolicy> {
        let (_, side) = inputs.cache?;
        if authorizer.is_some_and(|authorizer| authorizer.sources.is_empty()) {
            return None;
        }
        let (verb, resource) = RouteKey::parse(key)?.as_method();
        let labels = MethodLabels {
            api: api.as_str(),
            stage: &side.counted(stage),
            method: verb.as_str(),
            resource,
        };
        let Inputs { deployment, variables, restriction, .. } = inputs;
        let scope = format!("{deployment}\n{variables:?}\n{restriction:?}\n{settings:?}\n{key}");
        Some(
            CachePolicy::of_route(self.cache.as_ref()?, settings, scope)
                .counted(cache_counters(&labels)),
        )
    }

    /// Gives away the deployments that the published stage does not use.
    pub(crate) fn take_unused(&mut self) -> Vec<Kept> {
        self.deployments.take_unused()
    }

    /// Drops the buckets and caches that no compiled deployment uses any more.
    pub(crate) fn drop_unused(&mut self) {
        self.buckets.drop_unused();
        self.permissions.drop_unused();
    }

    /// The cache for the answers of an authorizer.
    pub(super) fn permission_cache(
        &mut self,
        deployment: &DeploymentId,
        authorizer: &CompiledAuthorizer,
    ) -> Arc<PermissionCache> {
        self.permissions.of(deployment, authorizer)
    }

    /// Flushes the caches, unless these flushes were applied before.
    pub(crate) fn flush(&mut self, flushes: Flushes) {
        self.permissions.flush(flushes.authorizers);
        if let Some(cache) = &self.cache {
            cache.flush(flushes.answers);
        }
    }
}
