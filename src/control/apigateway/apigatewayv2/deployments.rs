//! Deployments: CreateDeployment, GetDeployments, GetDeployment, UpdateDeployment,
//! DeleteDeployment.
//!
//! A deployment is what the API was at one commit; nothing that is changed afterwards changes it.

use super::changes::Changes;
use super::{Target, date, find_api, find_in, find_stage, stages};
use crate::gateway_call::values;
use crate::{deployment_warning, mistakes, rollout_end};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::http::{Api, Deployment, Snapshot, SnapshotIntegration, SnapshotRoute, Stage};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::service::DeployedApi;
use turnpike_rollouts::ApiDefinition;

/// What AWS's messages call a deployment.
pub(super) const WHAT: &str = "Deployment";
/// AWS's refusal to deploy an API without routes.
pub(super) const NO_ROUTES: &str = "Unable to deploy API because no routes exist in this API";
const MAX_DESCRIPTION: usize = 1024;

impl Target<'_> {
    /// Refuses an API without routes, and a stage that deploys by itself. If it names a stage,
    /// every node serves the deployment when the call is answered.
    pub(super) async fn create_deployment(&self, api: &ApiId) -> Result<Answer, Error> {
        let mut deployment = Deployment {
            id: self.new_id(DeploymentId::random(), DeploymentId::new, |id| {
                keys::api_deployment(api, id)
            })?,
            description: None,
            created: self.creation_time()?,
            auto_deployed: false,
        };
        Changes(self.body).text("description", &mut deployment.description, MAX_DESCRIPTION)?;
        let name = self.body.non_empty("stageName")?.map(StageName::new);
        let mut sides = None;
        let (snapshot, edit) = self.read(|documents| {
            let found = find_api(documents, api)?;
            let edit = Edit::new().require(&keys::api(api));
            let snapshot = take(documents, found.value)?;
            let edit = create(documents, edit, &deployment, &snapshot);
            let Some(name) = &name else { return Ok((snapshot, edit)) };
            let stage = find_stage(documents, api, name)?;
            if stage.value.auto_deploy {
                return Err(stages::deploys_itself(name));
            }
            let by = self.call.caller();
            let changed = pointed_at(&stage.value, &deployment, &by);
            sides = Some((stage.value.served(), changed.served()));
            let edit = edit.and(stages::release(documents, api, &stage.value, Some(&changed))?);
            Ok((snapshot, edit.update(&keys::api_stage(api, name), &stage, &changed)))
        })?;
        let index = self.commit(edit).await?;
        if let Some((name, (before, after))) = name.zip(sides) {
            self.control.settle(index).await;
            rollout_end::announce(self.control, &before, &after);
            mistakes::warn_of_stage(self.control, api, &name);
        }
        let warning =
            deployment_warning::of(self.control, move |review| (review.routes)(&snapshot)).await;
        Ok(deployment_warning::attach(warning, api, Answer::json(201, members(&deployment))))
    }

    /// Lists those that stages made by themselves as well.
    pub(super) fn get_deployments(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.list_in(api, &keys::api_deployments(api))?;
        self.page(found, |deployment| deployment.id.as_str(), members)
    }

    /// A deployment is complete when it can be found: none is ever pending.
    pub(super) fn get_deployment(&self, api: &ApiId, id: &DeploymentId) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Changes the description alone: what was deployed never changes.
    pub(super) async fn update_deployment(
        &self,
        api: &ApiId,
        id: &DeploymentId,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, id))?;
        let mut changed = found.value.clone();
        Changes(self.body).text("description", &mut changed.description, MAX_DESCRIPTION)?;
        self.save(Edit::new(), &keys::api_deployment(api, id), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a stage serves the deployment. The snapshot goes with it.
    pub(super) async fn delete_deployment(
        &self,
        api: &ApiId,
        id: &DeploymentId,
    ) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = find(documents, api, id)?;
            let stages = keys::api_stages(api);
            let found_stages = documents.list(&stages)?;
            let is_needed = |stage: &Stage| {
                let canary = stage.canary.as_ref().map(|canary| &canary.deployment);
                canary == Some(id) || stages::shown(stage).deployment.as_ref() == Some(id)
            };
            if found_stages.iter().any(|stage| is_needed(&stage.value)) {
                return Err(Error::bad_request(
                    "Active stages pointing to this deployment must be moved or deleted",
                )
                .in_use());
            }
            // No stage may come to point at it between this look and the commit.
            let edit = Edit::new().unchanged(documents, &stages);
            let edit = edit.delete(&keys::api_deployment(api, id), &found);
            // What a rollout replaces is served though clients of AWS don't see it.
            match found_stages.iter().any(|stage| stages::serves(&stage.value, id)) {
                true => Ok(edit),
                false => Ok(discard_contents(edit, api, id)),
            }
        })?;
        self.commit(edit).await?;
        Ok(Answer::empty(204))
    }
}

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    id: &DeploymentId,
) -> Result<Stored<Deployment>, Error> {
    find_in(documents, api, &keys::api_deployment(api, id), WHAT, id.as_str())
}

/// Writes a new deployment: its card, and what it holds.
pub(super) fn create(
    documents: &Documents<'_>,
    edit: Edit,
    deployment: &Deployment,
    snapshot: &Snapshot,
) -> Edit {
    let (api, id) = (&snapshot.api.id, &deployment.id);
    edit.create(&keys::api_deployment(api, id), deployment)
        .create(&keys::api_snapshot(api, id), snapshot)
        .copy(documents, &keys::api_annotations(api), &keys::api_deployed_annotations(api, id))
}

/// Removes a deployment's snapshot and annotations.
pub(super) fn discard_contents(edit: Edit, api: &ApiId, id: &DeploymentId) -> Edit {
    edit.discard(&keys::api_snapshot(api, id)).discard(&keys::api_deployed_annotations(api, id))
}

/// A stage that serves another deployment from now on.
pub(super) fn pointed_at(stage: &Stage, deployment: &Deployment, by: &str) -> Stage {
    let wanted = Stage {
        deployment: Some(deployment.id.clone()),
        updated: deployment.created,
        ..stages::shown(stage)
    };
    let mut changed = stages::rolled_out(stage, &wanted);
    let (before, now) = (stage.deployment.as_ref(), changed.deployment.as_ref());
    changed.history.add(before, now, changed.updated, by);
    changed
}

/// Takes the API as it is at this commit.
pub(super) fn take(documents: &Documents<'_>, api: Api) -> Result<Snapshot, Error> {
    let snapshot = current(documents, api)?;
    if snapshot.routes.is_empty() {
        return Err(Error::bad_request(NO_ROUTES));
    }
    Ok(snapshot)
}

/// The same, whether it could be deployed or not.
pub(crate) fn current(documents: &Documents<'_>, api: Api) -> Result<Snapshot, Error> {
    let id = &api.id;
    if let Some(found) = of_service(documents, &api)? {
        return Ok(found.snapshot);
    }
    let mut routes = Vec::new();
    for found in documents.list(&keys::routes(id))? {
        let route = found.value;
        let responses = values(documents.list(&keys::route_responses(id, &route.id))?);
        routes.push(SnapshotRoute { route, responses });
    }
    let mut integrations = Vec::new();
    for found in documents.list(&keys::integrations(id))? {
        let integration = found.value;
        let responses = values(documents.list(&keys::integration_responses(id, &integration.id))?);
        integrations.push(SnapshotIntegration { integration, responses });
    }
    let authorizers = values(documents.list(&keys::api_authorizers(id))?);
    let models = values(documents.list(&keys::api_models(id))?);
    Ok(Snapshot { api, routes, integrations, authorizers, models, closures: Vec::new() })
}

fn members(deployment: &Deployment) -> Members {
    Members::new()
        .set("autoDeployed", deployment.auto_deployed)
        .set("createdDate", date(deployment.created))
        .set("deploymentId", deployment.id.as_str())
        .set("deploymentStatus", "DEPLOYED")
        .some("description", deployment.description.clone())
}

/// An HTTP or WebSocket API as it would be deployed now, if it exists.
pub(crate) fn draft(
    documents: &Documents<'_>,
    api: &ApiId,
) -> Result<Option<ApiDefinition>, Error> {
    let Some(found) = documents.get(&keys::api(api))? else { return Ok(None) };
    Ok(Some(match of_service(documents, &found.value)? {
        Some(deployed) => deployed.into(),
        None => ApiDefinition::V2(current(documents, found.value)?),
    }))
}

/// A service has no draft. It is the newest deployment that its stage serves.
fn of_service(documents: &Documents<'_>, api: &Api) -> Result<Option<DeployedApi>, Error> {
    let Some(_) = api.file else { return Ok(None) };
    let stage = documents.list(&keys::api_stages(&api.id))?.pop();
    let newest = stage.and_then(|it| it.value.served().deployments().last().cloned());
    let found = newest.map(|it| documents.get(&keys::deployed_api(&api.id, &it))).transpose()?;
    Ok(found.flatten().map(|it| it.value))
}
