//! Writes a service's API, stage, deployments and pools.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::found::{self, Found, Takeover};
use crate::staged::{Staged, base_name};
use turnpike_api_file::{SettingDifference, WantedApi};
use turnpike_apigateway::openapi::bound;
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::Error;
use turnpike_model::http::{Api, Deployment, RouteSettings, ServiceStage, Stage};
use turnpike_model::id::{ApiId, DeploymentId, StageName, lowercase_alphanumeric};
use turnpike_model::json::text;
use turnpike_model::rest::{AccessLog, Canary, History, Strings};
use turnpike_model::service::{PoolTls, Service, ServiceDeployment, ServicePool, ServiceRecord};
use turnpike_model::tags::Tag;
use turnpike_model::transparent::credential_parameter;

/// The number of a stage's last deployments that are kept for rollbacks.
const KEPT_DEPLOYMENTS: usize = 10;

/// Creates an API with an empty stage.
pub(crate) async fn create(staged: &Staged<'_>, name: &str, stage: &str) -> Result<Found, Error> {
    let created =
        staged.call("POST", "/v2/apis", json!({"name": name, "protocolType": "HTTP"})).await?;
    let (id, name) = (ApiId::new(text(&created["apiId"])), StageName::new(stage));
    staged.call("POST", &format!("/v2/apis/{id}/stages"), json!({"stageName": name})).await?;
    let (api, stage) =
        (staged.require(&keys::api(&id))?, staged.require(&keys::api_stage(&id, &name))?);
    Ok(Found {
        record: ServiceRecord::new(id, name),
        api,
        stage,
        served: Service::default(),
        takeover: None,
    })
}

/// Removes what an API has that a service does not need: its draft, its deployments and its stack.
pub(crate) async fn clear(
    staged: &Staged<'_>,
    api: &ApiId,
    takeover: &Takeover,
) -> Result<(), Error> {
    let (annotations, credential) =
        (keys::api_annotations(api), keys::parameter::<()>(&credential_parameter(api.as_str())));
    let edit = staged.control.catalog.read(|documents| {
        // A change of the draft may be on its way to a stage.
        Edit::new().unchanged(documents, &keys::api_parts::<()>(api))
    });
    let parts = [
        "authorizers",
        "deployments",
        "integrations",
        "models",
        "routekeys",
        "routes",
        "snapshots",
    ];
    let edit = parts
        .into_iter()
        .fold(edit, |edit, kind| edit.discard_below(&keys::api_parts::<()>(api).key(kind)));
    let edit = edit
        .discard(&annotations)
        .discard_below(&annotations)
        .discard(&credential)
        .discard_below(&credential);
    staged.edit(edit.and(takeover.stack.as_ref().map(|it| it.removal()).unwrap_or_default())).await
}

/// Changes what a stage serves.
pub(crate) struct Deployer<'a> {
    staged: &'a Staged<'a>,
    wanted: &'a WantedApi,
    by: &'a str,
    api: Api,
    stage: Stage,
    /// The targets of the served pools that are drained.
    drained: BTreeSet<(String, u16)>,
}

impl<'a> Deployer<'a> {
    pub(crate) fn new(
        staged: &'a Staged<'a>,
        wanted: &'a WantedApi,
        found: &Found,
        by: &'a str,
    ) -> Result<Self, Error> {
        let mut drained = BTreeSet::new();
        for pool in found.served.pools.values() {
            let Some(group) = staged.value(&keys::target_group(&pool.name))? else { continue };
            let registered = ServicePool::of_group(&group, &Strings::new()).targets;
            drained.extend(
                pool.targets.iter().filter(|it| registered.binary_search(it).is_err()).cloned(),
            );
        }
        let (file, Found { api, stage, .. }) = (&wanted.file, found);
        let (name, document) = (file.name(), wanted.service.document.as_ref());
        let api = Api {
            file: Some(base_name(&wanted.file_name).to_owned()),
            description: document.and_then(|it| it.description.clone()),
            version: document.and_then(|it| it.version.clone()),
            tags: labels(&api.tags),
            id: api.id.clone(),
            region: api.region.clone(),
            ..turnpike_apigateway::apigatewayv2::new_api(api.protocol, name.clone(), api.created)
        };
        let destination_arn =
            Some(staged.arn("logs", &format!("log-group:/turnpike/access/{name}")));
        let firewall_arn = staged.arn("wafv2", &format!("regional/webacl/{name}/{}", api.id));
        let mut stage = Stage {
            name: StageName::new(file.stage()),
            auto_deploy: false,
            is_managed: false,
            variables: Strings::new(),
            // The metrics of routes tell a preview how many requests a change would reject.
            default_route_settings: RouteSettings {
                detailed_metrics_enabled: Some(true),
                ..Default::default()
            },
            route_settings: BTreeMap::new(),
            access_log: wanted
                .log_format()
                .map(|it| AccessLog { destination_arn, format: Some(it) }),
            tags: labels(&stage.tags),
            service: Some(ServiceStage { firewall_arn, ..wanted.stage.clone() }),
            ..stage.clone()
        };
        if found.takeover.is_some() {
            (stage.deployment, stage.canary, stage.history) = (None, None, History::default());
        }
        Ok(Self { staged, wanted, by, api, stage, drained })
    }

    /// Stores the service that an API is before its takeover, so that a rollback can return to it.
    pub(crate) async fn keep(
        &mut self,
        record: &mut ServiceRecord,
        served: &Service,
    ) -> Result<(), Error> {
        let id = self.store(record, served, Some("the API before its takeover")).await?;
        self.serve(id);
        Ok(())
    }

    fn serve(&mut self, id: DeploymentId) {
        let (before, now) =
            (self.stage.deployment.replace(id), self.staged.control.clock.seconds());
        self.stage.history.add(before.as_ref(), self.stage.deployment.as_ref(), now, self.by);
    }

    /// Makes the stage serve the file's service, beside `base` if that is given. Returns the end of a
    /// rollout that the file does not want, if there is one.
    pub(crate) async fn deploy(
        &mut self,
        record: &mut ServiceRecord,
        served: &Service,
        base: Option<&Service>,
    ) -> Result<Option<SettingDifference>, Error> {
        let (service, running) =
            (&self.wanted.service, self.stage.canary.as_ref().map(|it| it.deployment.clone()));
        if found::service(self.staged, &record.api, running.as_ref())?.as_ref() == Some(service)
            && base.is_some()
        {
            return Ok(None);
        }
        self.stage.canary = None;
        let own = base.unwrap_or(service);
        if own != served || self.stage.deployment.is_none() {
            let earlier = base.map(|_| "the previous service, with added protection");
            let id = self.store(record, own, earlier).await?;
            self.serve(id);
        }
        if base.is_some() {
            self.stage.canary = Some(Canary::waiting(self.store(record, service, None).await?));
        }
        Ok(running.map(|id| {
            SettingDifference::new("rollout in progress", Some(format!("deployment {id}")), None)
        }))
    }

    /// Stores a deployment with its pools. One that stands for an `earlier` service has that
    /// description, and the served one's annotations.
    async fn store(
        &self,
        record: &mut ServiceRecord,
        service: &Service,
        earlier: Option<&str>,
    ) -> Result<DeploymentId, Error> {
        let (staged, api, id) = (self.staged, &record.api, DeploymentId::random());
        let description =
            earlier.map_or("turnpike apply".to_owned(), |it| format!("turnpike apply: {it}"));
        let created = staged.control.clock.seconds();
        let deployment = Deployment {
            id: id.clone(),
            description: Some(description),
            created,
            auto_deployed: false,
        };
        let content = ServiceDeployment { service: service.clone(), api: self.api.clone() };
        let annotations = keys::api_deployed_annotations(api, &id);
        let edit = Edit::new().create(&keys::api_deployment(api, &id), &deployment);
        let edit = edit.create(&keys::service_deployment(api, &id), &content);
        let edit = match (earlier, &self.stage.deployment, &self.wanted.annotations) {
            (Some(_), Some(served), _) => {
                let from = keys::api_deployed_annotations(api, served);
                staged.control.catalog.read(|documents| edit.copy(documents, &from, &annotations))
            }
            (None, _, Some(read)) => {
                edit.create(&annotations, &bound(read.clone(), &service.view(self.api.clone())))
            }
            (Some(_), None, _) | (None, _, None) => edit,
        };
        staged.edit(edit).await?;
        for pool in service.pools.values() {
            self.store_pool(pool).await?;
        }
        let secured = service.routes.values().filter(|it| it.credential_header.is_some());
        let secured: BTreeSet<_> = secured.map(|it| (&it.credential_owner, &it.backend)).collect();
        let recipients = secured.into_iter().flat_map(|(owner, url)| {
            service.origins_of(url).into_iter().map(|it| ServiceRecord::recipient(owner, &it))
        });
        let with_tls = service
            .routes
            .values()
            .filter(|it| service.pool_of(&it.backend).is_some_and(|it| it.tls.is_some()));
        let with_tls: BTreeSet<_> = with_tls.map(|it| &it.backend).collect();
        let with_tls = with_tls
            .into_iter()
            .flat_map(|url| service.origins_of(url))
            .map(|it| ServiceRecord::recipient(PoolTls::OWNER, &it));
        record.backends.insert(
            id.clone(),
            recipients.chain(with_tls).chain(service.pools.keys().cloned()).collect(),
        );
        Ok(id)
    }

    async fn store_pool(&self, pool: &ServicePool) -> Result<(), Error> {
        let (staged, key, api) = (self.staged, keys::target_group(&pool.name), &self.api.id);
        let new = || {
            staged.arn(
                "elasticloadbalancing",
                &format!("targetgroup/{}/{}", pool.name, lowercase_alphanumeric(16)),
            )
        };
        let arn = match staged.value(&key)? {
            Some(found) if found.owner.as_ref().is_some_and(|it| it.api == *api) => return Ok(()),
            Some(_) => {
                return Err(Error::conflict(format!(
                    "Another target group is named {}. Delete it.",
                    pool.name
                )));
            }
            // A group that a takeover replaces keeps its ARN, and with it the health of its targets.
            None => staged.real.catalog.get(&key)?.map_or_else(new, |it| it.value.arn),
        };
        let mut group = pool.target_group(api, arn, staged.control.clock.millis());
        group.targets.retain(|it| !self.drained.contains(&(it.id.clone(), it.port)));
        staged.write(&key, &group).await
    }

    /// Writes the API and the stage, and removes the deployments and pools that no rollback can reach.
    pub(crate) async fn finish(mut self, record: &mut ServiceRecord) -> Result<(), Error> {
        let (staged, api) = (self.staged, record.api.clone());
        let key = keys::api_stage(&api, &self.stage.name);
        if staged.value(&key)?.as_ref() != Some(&self.stage) {
            self.stage.updated = staged.control.clock.seconds();
        }
        // The stage enforces this, whichever deployment it serves. Portals and AWS's clients read it here.
        self.api.disable_execute_api_endpoint = !self.wanted.stage.only_hosts.is_empty();
        staged.write(&keys::api(&api), &self.api).await?;
        staged.write(&key, &self.stage).await?;
        if record.stage != self.stage.name {
            let former = std::mem::replace(&mut record.stage, self.stage.name.clone());
            staged
                .write(
                    &keys::api_stage(&api, &former),
                    &Stage { name: former.clone(), ..self.stage.clone() },
                )
                .await?;
            record.former_stage = Some(former);
        }
        let past = self.stage.history.iter().rev().take(KEPT_DEPLOYMENTS).map(|it| &it.deployment);
        let kept: BTreeSet<_> =
            past.chain(self.stage.canary.as_ref().map(|it| &it.deployment)).collect();
        let (mut edit, mut unused) = (Edit::new(), BTreeSet::new());
        for (id, backends) in record.backends.extract_if(.., |id, _| !kept.contains(id)) {
            edit = edit
                .discard(&keys::api_deployment(&api, &id))
                .discard(&keys::api_snapshot(&api, &id));
            edit = edit.discard(&keys::api_deployed_annotations(&api, &id));
            unused.extend(backends);
        }
        let used: BTreeSet<_> = record.pools().collect();
        let unused = unused.iter().filter(|it| !it.contains('/') && !used.contains(it.as_str()));
        staged.edit(unused.fold(edit, |edit, name| edit.discard(&keys::target_group(name)))).await
    }
}

/// The tags that are neither settings nor a stack's.
fn labels(tags: &Strings) -> Strings {
    system_tags::split(tags).1.into_iter().filter(|(name, _)| Tag::named(name).is_none()).collect()
}
