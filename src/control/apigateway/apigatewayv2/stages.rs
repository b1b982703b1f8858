//! Stages: CreateStage, GetStages, GetStage, UpdateStage, DeleteStage, DeleteAccessLogSettings,
//! ResetAuthorizersCache.

use super::changes::{Changes, bounded, missing, not_for};
use super::{Target, check_number, date, find_api, find_stage, route_settings};
use crate::apigateway::client_certificates::rely_on_certificate;
use crate::apigateway::stage_variables;
use crate::apigateway::stages::{MAX_LOG_FORMAT, NO_DEPLOYMENT, check_name};
use crate::apigateway::{self, mappings, plan_stages};
use crate::gateway_call::require;
use crate::{mistakes, own_tags, rollout_end};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{DEFAULT, Protocol, Stage};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{AccessLog, ROLLOUT_TAG, Served};
use turnpike_model::tags::TagHolder;

/// Maximum number of stages of an API: AWS's limit.
const MAX_STAGES: usize = 10;
const MAX_NAME: usize = 128;
const MAX_DESCRIPTION: usize = 1024;
const MAX_ARN: usize = 2048;

impl Target<'_> {
    /// Needs no deployment. A stage that deploys by itself serves the API as it is when the call is
    /// answered.
    pub(super) async fn create_stage(&self, api: &ApiId) -> Result<Answer, Error> {
        let now = self.control.clock.seconds();
        let protocol = self.owner(api)?.protocol;
        let name = match self.body.text("stageName")?.ok_or_else(|| missing("stageName"))? {
            text if text == DEFAULT && protocol == Protocol::Http => StageName::new(text),
            text => name(text)?,
        };
        let mut stage = new(protocol, name, now);
        stage.tags = apigateway::tagging::read(self.body)?;
        own_tags::admit_new(self.control, TagHolder::stage(protocol), &stage.tags)?;
        apply(protocol, &mut stage, self.body)?;
        stage.history.add(None, stage.deployment.as_ref(), now, &self.call.caller());
        let key = keys::api_stage(api, &stage.name);
        let edit = self.read(|documents| {
            find_api(documents, api)?;
            if documents.exists(&key) {
                return Err(Error::conflict("Stage already exists"));
            }
            check_number(documents, &keys::api_stages(api), "stages", MAX_STAGES)?;
            route_settings::check_routes(documents, api, self.body)?;
            rely_on_deployment(documents, api, &stage, Edit::new())
        })?;
        let edit =
            edit.and(rely_on_certificate(self.control, stage.client_certificate_id.as_deref())?);
        let edit = edit.require(&keys::api(api)).create(&key, &stage);
        let index = self.commit(edit).await?;
        match stage.auto_deploy {
            true => self.deploy_by_itself(api).await?,
            false => self.control.settle(index).await,
        }
        mistakes::warn_of_stage(self.control, api, &stage.name);
        self.answer_stage(201, api, &stage.name)
    }

    /// Pages are in the order of names.
    pub(super) fn get_stages(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.list_in(api, &keys::api_stages(api))?;
        self.page(found, |stage| stage.name.as_str(), members)
    }

    /// An unknown API is reported before an unknown stage.
    pub(super) fn get_stage(&self, api: &ApiId, name: &StageName) -> Result<Answer, Error> {
        self.answer_stage(200, api, name)
    }

    /// If the stage is to deploy by itself from here on, the API is deployed as it is now. Every
    /// node serves the change when the call is answered.
    pub(super) async fn update_stage(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        let (found, mut changed, mut edit) = self.read(|documents| {
            let found = find_stage(documents, api, name)?;
            let mut changed = shown(&found.value);
            apply(find_api(documents, api)?.value.protocol, &mut changed, self.body)?;
            changed = rolled_out(&found.value, &changed);
            route_settings::check_routes(documents, api, self.body)?;
            let mut edit = match found.value.served() == changed.served() {
                true => Edit::new(),
                false => rely_on_deployment(documents, api, &changed, Edit::new())?,
            };
            edit = edit.and(release(documents, api, &found.value, Some(&changed))?);
            Ok((found, changed, edit))
        })?;
        if changed.client_certificate_id != found.value.client_certificate_id {
            edit = edit
                .and(rely_on_certificate(self.control, changed.client_certificate_id.as_deref())?);
        }
        if changed != found.value {
            changed.updated = self.control.clock.seconds();
            let (before, now) = (found.value.deployment.as_ref(), changed.deployment.as_ref());
            changed.history.add(before, now, changed.updated, &self.call.caller());
            let edit = edit.update(&keys::api_stage(api, name), &found, &changed);
            let index = self.commit(edit).await?;
            match changed.auto_deploy && !found.value.auto_deploy {
                // It begins with what the API is now.
                true => self.deploy_by_itself(api).await?,
                false => self.control.settle(index).await,
            }
            rollout_end::announce(self.control, &found.value.served(), &changed.served());
            mistakes::warn_of_stage(self.control, api, name);
        }
        self.answer_stage(200, api, name)
    }

    /// Refuses while a mapping leads to the stage; usage plans lose it. No node serves it when the
    /// call is answered.
    pub(super) async fn delete_stage(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = find_stage(documents, api, name)?;
            if found.value.is_managed {
                return Err(Error::bad_request(
                    "Cannot delete a Stage that is managed by API Gateway",
                ));
            }
            let edit = mappings::refuse_mapped_stage(documents, api, name)?;
            let edit = edit.and(release(documents, api, &found.value, None)?);
            let edit = edit
                .delete(&keys::api_stage(api, name), &found)
                .discard(&keys::api_flushes(api, name))
                .discard(&keys::waf_association(api, name));
            plan_stages::release_stage(documents, api, name, edit)
        })?;
        self.publish(edit).await?;
        Ok(Answer::empty(204))
    }

    /// Turns the access log off. Every node does without it when the call is answered.
    pub(super) async fn delete_access_log_settings(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find_stage(documents, api, name))?;
        let changed = Stage { access_log: None, ..found.value.clone() };
        self.write_stage(api, &found, changed).await?;
        Ok(Answer::empty(204))
    }

    /// What authorizers of WebSocket APIs say is kept with the connection, and nowhere else: there
    /// is something to forget only in HTTP APIs.
    pub(super) async fn reset_authorizers_cache(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        self.read(|documents| find_stage(documents, api, name))?;
        if self.owner(api)?.protocol == Protocol::Http {
            self.as_v1().flush_stage_authorizers_cache(api, name).await?;
        }
        Ok(Answer::empty(204))
    }

    /// Writes a stage that was changed, and waits until it is served so.
    pub(super) async fn write_stage(
        &self,
        api: &ApiId,
        found: &Stored<Stage>,
        mut changed: Stage,
    ) -> Result<(), Error> {
        if changed == found.value {
            return Ok(());
        }
        changed.updated = self.control.clock.seconds();
        let edit = Edit::new().update(&keys::api_stage(api, &changed.name), found, &changed);
        self.publish(edit).await
    }

    fn answer_stage(&self, status: u16, api: &ApiId, name: &StageName) -> Result<Answer, Error> {
        let found = self.read(|documents| find_stage(documents, api, name))?;
        Ok(Answer::json(status, members(&found.value)))
    }
}

/// A stage with all defaults; `now` is in seconds since 1970.
pub(super) fn new(protocol: Protocol, name: StageName, now: i64) -> Stage {
    Stage {
        name,
        deployment: None,
        canary: None,
        description: None,
        created: now,
        updated: now,
        auto_deploy: false,
        last_deployment_status: None,
        variables: Default::default(),
        default_route_settings: route_settings::default(protocol),
        route_settings: Default::default(),
        access_log: None,
        client_certificate_id: None,
        tags: Default::default(),
        history: Default::default(),
        is_managed: false,
        service: None,
    }
}

/// The stage as clients of AWS see it, who may change it so and pass it to [`rolled_out`].
pub(super) fn shown(stage: &Stage) -> Stage {
    let Served { deployment, variables, .. } = stage.served().shown();
    Stage { deployment, variables, canary: None, ..stage.clone() }
}

/// The stage after a client has changed what it saw to `wanted`: where the stage's tag says so, a
/// new deployment is rolled out, and the old one is served meanwhile.
pub(super) fn rolled_out(stage: &Stage, wanted: &Stage) -> Stage {
    let before = stage.served();
    let mut after = Served { canary: before.shown().canary, ..wanted.served() };
    if after.deployment != before.shown().deployment {
        // Clients of V2 see no canary, so theirs is a decision about the whole stage.
        after.canary = None;
    }
    let Served { deployment, canary, variables } =
        before.changed(after, wanted.tags.contains_key(ROLLOUT_TAG));
    Stage { deployment, canary, variables, ..wanted.clone() }
}

/// Removes what only this stage has served before its change, and clients have deleted meanwhile.
pub(super) fn release(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &Stage,
    changed: Option<&Stage>,
) -> Result<Edit, Error> {
    let before = stage.served();
    let gone = before.deployments().filter(|id| !changed.is_some_and(|now| serves(now, id)));
    Ok(turnpike_rollouts::release(documents, api, &stage.name, gone)?)
}

/// Whether a stage or its canary serves a deployment.
pub(super) fn serves(stage: &Stage, deployment: &DeploymentId) -> bool {
    stage.served().deployments().any(|served| served == deployment)
}

/// Nobody chooses the deployment of a stage that does so itself.
pub(super) fn deploys_itself(name: &StageName) -> Error {
    Error::bad_request(format!(
        "Cannot set the deployment of stage {name} while autoDeploy is true. Disable autoDeploy \
         first."
    ))
}

fn name(text: String) -> Result<StageName, Error> {
    check_name(&text)?;
    Ok(StageName::new(text))
}

/// Does to a stage what a body says, and checks what has become of it.
fn apply(protocol: Protocol, stage: &mut Stage, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    if body.has("accessPolicyId") {
        return Err(not_for("accessPolicyId", protocol));
    }
    changes.flag("autoDeploy", &mut stage.auto_deploy)?;
    if let Some(id) = body.non_empty("deploymentId")? {
        if stage.auto_deploy {
            return Err(deploys_itself(&stage.name));
        }
        stage.deployment = Some(DeploymentId::new(id));
    }
    changes.text("description", &mut stage.description, MAX_DESCRIPTION)?;
    changes.text("clientCertificateId", &mut stage.client_certificate_id, MAX_NAME)?;
    if protocol == Protocol::Http && stage.client_certificate_id.is_some() {
        return Err(not_for("clientCertificateId", protocol));
    }
    changes.merged("stageVariables", &mut stage.variables)?;
    stage_variables::check(&stage.variables)?;
    if let Some(log) = body.object("accessLogSettings")? {
        stage.access_log = access_log(&log)?;
    }
    route_settings::apply(protocol, stage, body)
}

/// Reads where and how accesses are logged; an object without anything in it is nothing.
fn access_log(input: &Input) -> Result<Option<AccessLog>, Error> {
    let text = |name: &str, longest| match input.non_empty(name)? {
        Some(text) => bounded(name, text, longest).map(Some),
        None => Ok::<_, Error>(None),
    };
    let (destination_arn, format) =
        (text("destinationArn", MAX_ARN)?, text("format", MAX_LOG_FORMAT)?);
    if let Some(format) = &format {
        if format.trim_end_matches('\n').contains('\n') {
            return Err(Error::bad_request(
                "Access Log format must be single line, new line character is allowed only at end of the format",
            ));
        }
        if !format.contains("$context.requestId") && !format.contains("$context.extendedRequestId")
        {
            return Err(Error::bad_request(
                "Access Log format must contain at least $context.requestId or $context.extendedRequestId",
            ));
        }
    }
    let is_some = destination_arn.is_some() || format.is_some();
    Ok(is_some.then_some(AccessLog { destination_arn, format }))
}

/// The deployment that clients see a stage serve must exist, and go on existing until the commit.
fn rely_on_deployment(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &Stage,
    edit: Edit,
) -> Result<Edit, Error> {
    let Some(deployment) = stage.served().shown().deployment else { return Ok(edit) };
    require(documents, edit, &keys::api_deployment(api, &deployment), NO_DEPLOYMENT)
}

fn members(stage: &Stage) -> Members {
    let stage = &shown(stage);
    let log = stage.access_log.as_ref().map(|log| {
        Members::new()
            .some("destinationArn", log.destination_arn.clone())
            .some("format", log.format.clone())
    });
    Members::new()
        .some("accessLogSettings", log)
        .some("apiGatewayManaged", stage.is_managed.then_some(true))
        .set("autoDeploy", stage.auto_deploy)
        .some("clientCertificateId", stage.client_certificate_id.clone())
        .set("createdDate", date(stage.created))
        .set("defaultRouteSettings", route_settings::members(&stage.default_route_settings))
        .some("deploymentId", stage.deployment.as_ref().map(DeploymentId::as_str))
        .some("description", stage.description.clone())
        .some("lastDeploymentStatusMessage", stage.last_deployment_status.clone())
        .set("lastUpdatedDate", date(stage.updated))
        .set("routeSettings", route_settings::all_members(stage))
        .set("stageName", stage.name.as_str())
        .set("stageVariables", serde_json::json!(stage.variables))
        .set("tags", serde_json::json!(stage.tags))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn access_logs_are_lines_with_an_id() {
        let read = |format: &str| {
            let body = serde_json::json!({ "format": format, "destinationArn": "arn:aws:logs:x" })
                .to_string();
            access_log(&Input::read(body.as_bytes()).expect("JSON"))
        };
        for (format, fine) in [
            ("$context.requestId", true),
            ("{\"id\": \"$context.extendedRequestId\"}\n", true),
            ("$context.requestId\n$context.status", false),
            ("$context.status", false),
        ] {
            assert_eq!(read(format).is_ok(), fine, "{format:?}");
        }
        assert_eq!(access_log(&Input::default()), Ok(None));
    }

    #[test]
    fn names_of_stages_are_letters_digits_and_two_signs() {
        for (text, fine) in
            [("prod", true), ("a_b-1", true), ("", false), ("$default", false), ("a/b", false)]
        {
            assert_eq!(name(text.to_owned()).is_ok(), fine, "{text}");
        }
        assert!(name("x".repeat(129)).is_err());
    }
}
