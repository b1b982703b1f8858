//! Stages: CreateStage, GetStage, GetStages, UpdateStage, DeleteStage.

use serde_json::Value;

use super::client_certificates::rely_on_certificate;
use super::stage_variables;
use super::{Target, bounded, canary, mappings, method_settings, plan_stages};
use crate::choices::option;
use crate::counts::check_room;
use crate::gateway_call::require;
use crate::{mistakes, own_tags, rollout_end};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Op, Operation, as_boolean, operations};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{AccessLog, Stage};
use turnpike_model::tags::TagHolder;
use turnpike_model::text::is_alphanumeric_or;

const MISSING: &str = "Invalid stage identifier specified";
/// The error message for a stage whose deployment is missing.
pub(crate) const NO_DEPLOYMENT: &str = "Deployment id does not exist";
const MAX_DESCRIPTION: usize = 1024;
/// Maximum size of an access log's format: AWS's 3 KB.
pub(crate) const MAX_LOG_FORMAT: usize = 3072;
/// Maximum number of stages of an API: AWS's own limit is 10, on request more.
const MAX_STAGES: u64 = 100;
/// Maximum number of methods with settings of their own in a stage.
const MAX_METHOD_SETTINGS: usize = 2000;
const CACHE_SIZES: &[&str] = &["0.5", "1.6", "6.1", "13.5", "28.4", "58.2", "118", "237"];

/// The paths that AWS prints, with the separators that it forgets
/// (docs/internals/aws/control-plane.md#stage-updates).
const PATHS: &str = "[/deploymentId, /description, /cacheClusterEnabled, /cacheClusterSize, /clientCertificateId, /accessLogSettings, /accessLogSettings/destinationArn, /accessLogSettings/format, /{resourcePath}/{httpMethod}/metrics/enabled, /{resourcePath}/{httpMethod}/logging/dataTrace, /{resourcePath}/{httpMethod}/logging/loglevel, /{resourcePath}/{httpMethod}/throttling/burstLimit/{resourcePath}/{httpMethod}/throttling/rateLimit/{resourcePath}/{httpMethod}/caching/ttlInSeconds, /{resourcePath}/{httpMethod}/caching/enabled, /{resourcePath}/{httpMethod}/caching/dataEncrypted, /{resourcePath}/{httpMethod}/caching/requireAuthorizationForCacheControl, /{resourcePath}/{httpMethod}/caching/unauthorizedCacheControlHeaderStrategy, /*/*/metrics/enabled, /*/*/logging/dataTrace, /*/*/logging/loglevel, /*/*/throttling/burstLimit /*/*/throttling/rateLimit /*/*/caching/ttlInSeconds, /*/*/caching/enabled, /*/*/caching/dataEncrypted, /*/*/caching/requireAuthorizationForCacheControl, /*/*/caching/unauthorizedCacheControlHeaderStrategy, /variables/{variable_name}, /tracingEnabled]";

impl Target<'_> {
    /// Deployments and client certificate must exist, and can't be deleted before the commit. Every
    /// node serves the stage when the call is answered.
    pub(super) async fn create_stage(&self, api: &ApiId) -> Result<Answer, Error> {
        let name = self.body.required("stageName", "Stage name must be specified")?;
        let deployment = DeploymentId::new(self.body.required("deploymentId", NO_DEPLOYMENT)?);
        let mut stage = new(self, StageName::new(name), deployment.clone(), "description")?;
        own_tags::admit_new(self.control, TagHolder::RestStage, &stage.tags)?;
        if let Some(settings) = self.body.object("canarySettings")? {
            let named = settings.non_empty("deploymentId")?;
            stage.canary =
                Some(canary::read(&settings, named.map_or(deployment, DeploymentId::new))?);
        }
        stage.history.add(None, Some(&stage.deployment), stage.created, &self.call.caller());
        let key = keys::stage(api, &stage.name);
        let edit = self.read(|documents| {
            self.find_api(documents, api)?;
            if documents.exists(&key) {
                return Err(Error::conflict("Stage already exists"));
            }
            check_number(documents, api)?;
            rely_on_deployments(documents, api, &stage, Edit::new())
        })?;
        let edit =
            edit.and(rely_on_certificate(self.control, stage.client_certificate_id.as_deref())?);
        self.publish(edit.create(&key, &stage)).await?;
        mistakes::warn_of_stage(self.control, api, &stage.name);
        Ok(Answer::json(201, self.shown_stage(api, &stage)?))
    }

    /// An unknown API is reported before an unknown stage.
    pub(super) fn get_stage(&self, api: &ApiId, name: &StageName) -> Result<Answer, Error> {
        let found = self.read(|documents| self.find_stage(documents, api, name))?;
        Ok(Answer::json(200, self.shown_stage(api, &found.value)?))
    }

    /// The list is one page. `deploymentId` filters by what the stage serves, not by its canary.
    pub(super) fn get_stages(&self, api: &ApiId) -> Result<Answer, Error> {
        let wanted = self.call.parameter("deploymentId");
        let stages = self.list_in(api, &keys::stages(api))?;
        let stages = stages.iter().map(canary::shown);
        let stages = stages.filter(|stage| {
            wanted.as_ref().is_none_or(|wanted| stage.deployment.as_str() == wanted)
        });
        let shown = stages.map(|stage| Ok(self.shown_stage(api, &stage)?.into()));
        Ok(Answer::list(shown.collect::<Result<_, Error>>()?, None))
    }

    /// Applies all operations or none. Every node serves the change when the call is answered.
    pub(super) async fn update_stage(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateStageInput")?;
        let (found, mut changed, mut edit) = self.read(|documents| {
            let found = self.find_stage(documents, api, name)?;
            let mut changed = canary::shown(&found.value);
            for operation in &operations {
                patch(&mut changed, operation)?;
            }
            changed = canary::changed(&found.value, &changed);
            stage_variables::check(&changed.variables)?;
            if changed.cache_cluster_enabled {
                changed.cache_cluster_size.get_or_insert_with(default_cache_size);
            }
            let mut edit = match canary::serves_the_same(&found.value, &changed) {
                true => Edit::new(),
                false => {
                    rely_on_deployments(documents, api, &canary::shown(&changed), Edit::new())?
                }
            };
            edit = edit.and(canary::release(documents, api, &found.value, Some(&changed))?);
            Ok((found, changed, edit))
        })?;
        if changed.client_certificate_id != found.value.client_certificate_id {
            edit = edit
                .and(rely_on_certificate(self.control, changed.client_certificate_id.as_deref())?);
        }
        if changed != found.value {
            changed.updated = self.control.clock.seconds();
            let (before, now) = (&found.value.deployment, &changed.deployment);
            changed.history.add(Some(before), Some(now), changed.updated, &self.call.caller());
            let edit = edit.update(&keys::stage(api, name), &found, &changed);
            self.publish(edit).await?;
            rollout_end::announce(self.control, &found.value.served(), &changed.served());
            mistakes::warn_of_stage(self.control, api, name);
        }
        Ok(Answer::json(200, self.shown_stage(api, &changed)?))
    }

    /// Refuses while a base path mapping leads to the stage; usage plans lose it. No node serves it
    /// when the call is answered.
    pub(super) async fn delete_stage(
        &self,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = self.find_stage(documents, api, name)?;
            let edit = mappings::refuse_mapped_stage(documents, api, name)?;
            let edit = edit.and(canary::release(documents, api, &found.value, None)?);
            let edit =
                edit.delete(&keys::stage(api, name), &found).discard(&keys::flushes(api, name));
            let edit = edit.discard(&keys::waf_association(api, name));
            plan_stages::release_stage(documents, api, name, edit)
        })?;
        self.publish(edit).await?;
        Ok(Answer::empty(202))
    }

    /// A stage's members, with its web ACL, which is in a document of its own.
    fn shown_stage(&self, api: &ApiId, stage: &Stage) -> Result<Members, Error> {
        let key = keys::waf_association(api, &stage.name);
        let association = self.read(|documents| Ok(documents.get(&key)?))?;
        Ok(members(stage).some("webAclArn", association.map(|found| found.value.web_acl)))
    }

    /// The stage of a name; an unknown API is reported first.
    pub(super) fn find_stage(
        &self,
        documents: &Documents<'_>,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Stored<Stage>, Error> {
        self.find_api(documents, api)?;
        documents.get(&keys::stage(api, name))?.ok_or_else(|| Error::not_found(MISSING))
    }
}

/// A stage as CreateStage and CreateDeployment describe it; the two call its description
/// differently.
pub(super) fn new(
    target: &Target<'_>,
    name: StageName,
    deployment: DeploymentId,
    description: &str,
) -> Result<Stage, Error> {
    let body = target.body;
    let now = target.control.clock.seconds();
    check_name(name.as_str())?;
    let variables = body.strings("variables")?.unwrap_or_default();
    stage_variables::check(&variables)?;
    let description = body.non_empty(description)?;
    let size = body.non_empty("cacheClusterSize")?;
    let enabled = body.boolean("cacheClusterEnabled")?.unwrap_or_default();
    let text = |name: &str| body.non_empty(name);
    Ok(Stage {
        name,
        deployment,
        description: bounded(description, "description", MAX_DESCRIPTION)?,
        created: now,
        updated: now,
        variables,
        cache_cluster_enabled: enabled,
        cache_cluster_size: cache_size(size.or_else(|| enabled.then(default_cache_size)))?,
        method_settings: Default::default(),
        canary: None,
        access_log: None,
        client_certificate_id: text("clientCertificateId")?,
        documentation_version: text("documentationVersion")?,
        tracing_enabled: body.boolean("tracingEnabled")?.unwrap_or_default(),
        tags: super::tagging::read(body)?,
        history: Default::default(),
    })
}

/// Checks the name of a stage of either version.
pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    if name.is_empty() || name.len() > 128 || !is_alphanumeric_or(name, "_-") {
        return Err(Error::bad_request("Stage name only allows a-zA-Z0-9_-"));
    }
    Ok(())
}

/// A stage's deployments and its documentation must exist, and go on existing until the commit.
fn rely_on_deployments(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &Stage,
    mut edit: Edit,
) -> Result<Edit, Error> {
    let canary = stage.canary.as_ref().map(|canary| &canary.deployment);
    for deployment in [Some(&stage.deployment), canary].into_iter().flatten() {
        edit = require(documents, edit, &keys::deployment(api, deployment), NO_DEPLOYMENT)?;
    }
    if let Some(version) = &stage.documentation_version {
        let key = keys::documentation_version(api, version);
        edit = require(documents, edit, &key, "Documentation version does not exist")?;
    }
    Ok(edit)
}

/// An API has room for one more stage.
pub(super) fn check_number(documents: &Documents<'_>, api: &ApiId) -> Result<(), Error> {
    check_room("An API", documents.count(&keys::stages(api)), MAX_STAGES, "stages")
}

fn default_cache_size() -> String {
    CACHE_SIZES[0].to_owned()
}

fn cache_size(size: Option<String>) -> Result<Option<String>, Error> {
    size.map(|size| option("cacheClusterSize", &size, CACHE_SIZES)).transpose()
}

/// What of a stage can be patched, and how.
fn patch(stage: &mut Stage, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Copy, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Copy, _) => canary::copy(stage, operation)?,
        (Replace, ["deploymentId"]) => stage.deployment = DeploymentId::new(operation.text()),
        (Replace, ["description"]) => {
            stage.description = bounded(operation.some_text(), "description", MAX_DESCRIPTION)?;
        }
        (Replace, ["cacheClusterEnabled"]) => {
            stage.cache_cluster_enabled = as_boolean(operation);
        }
        (Replace, ["cacheClusterSize"]) => {
            stage.cache_cluster_size = cache_size(operation.some_text())?
        }
        (Replace, ["clientCertificateId"]) => stage.client_certificate_id = operation.some_text(),
        (Replace, ["documentationVersion"]) => stage.documentation_version = operation.some_text(),
        (Replace, ["tracingEnabled"]) => stage.tracing_enabled = as_boolean(operation),
        (Replace, ["variables", name]) => {
            stage.variables.insert((*name).to_owned(), operation.text().to_owned());
        }
        (Remove, ["variables", name]) => {
            stage.variables.remove(*name);
        }
        (Add | Replace, ["accessLogSettings", member @ ..]) => {
            set_access_log(stage, operation, member)?;
        }
        (Remove, ["accessLogSettings"]) => stage.access_log = None,
        (Remove, ["canarySettings"]) => stage.canary = None,
        (Remove, ["canarySettings", "stageVariableOverrides", name])
            if canary::remove_override(stage, name) => {}
        (Add, ["canarySettings", ..]) => {
            return Err(Error::bad_request(format!(
                "Invalid add operation with path: {}",
                operation.path
            )));
        }
        (Replace, ["canarySettings", rest @ ..]) if canary::replace(stage, operation, rest)? => {}
        (Add | Replace, _) if method_settings::replace(stage, operation)? => {
            check_method_settings(stage)?;
        }
        (Remove, _) if method_settings::remove(stage, operation) => {}
        (Remove, _) => {
            let path = operation.path.strip_prefix('/').unwrap_or(&operation.path);
            // The space at the end is AWS's; Terraform matches on this text.
            return Err(Error::bad_request(format!(
                "Cannot remove method setting {path} because there is no method setting for this method "
            )));
        }
        _ => {
            return Err(Error::bad_request(format!(
                "Invalid method setting path: {}. Must be one of: {PATHS}",
                operation.path
            )));
        }
    }
    Ok(())
}

fn check_method_settings(stage: &Stage) -> Result<(), Error> {
    if stage.method_settings.len() > MAX_METHOD_SETTINGS {
        return Err(Error::limit_exceeded(format!(
            "A stage may have settings for at most {MAX_METHOD_SETTINGS} methods"
        )));
    }
    Ok(())
}

/// Sets the destination or the format of the access log.
fn set_access_log(stage: &mut Stage, operation: &Operation, member: &[&str]) -> Result<(), Error> {
    let [member @ ("destinationArn" | "format")] = member else {
        return Err(Error::bad_request(
            "Invalid accessLogSettings path. Must be one of : [/accessLogSettings/destinationArn, /accessLogSettings/format]",
        ));
    };
    let value = operation
        .some_text()
        .ok_or_else(|| Error::bad_request("Access Log value must not be empty"))?;
    let log = stage.access_log.get_or_insert_with(AccessLog::default);
    match *member {
        "format" => log.format = bounded(Some(value), "access log format", MAX_LOG_FORMAT)?,
        _ => log.destination_arn = Some(value),
    }
    Ok(())
}

fn members(stage: &Stage) -> Members {
    let stage = &canary::shown(stage);
    let settings = stage.method_settings.iter();
    let settings =
        settings.map(|(key, entry)| (key.clone(), method_settings::members(entry).into()));
    let status = if stage.cache_cluster_enabled { "AVAILABLE" } else { "NOT_AVAILABLE" };
    let log = stage.access_log.as_ref().map(|log| {
        Members::new()
            .some("format", log.format.clone())
            .some("destinationArn", log.destination_arn.clone())
    });
    Members::new()
        .set("deploymentId", stage.deployment.as_str())
        .some("clientCertificateId", stage.client_certificate_id.clone())
        .set("stageName", stage.name.as_str())
        .some("description", stage.description.clone())
        .set("cacheClusterEnabled", stage.cache_cluster_enabled)
        .some("cacheClusterSize", stage.cache_cluster_size.clone())
        .set("cacheClusterStatus", status)
        .set("methodSettings", Value::Object(settings.collect()))
        .unless_empty("variables", serde_json::json!(stage.variables))
        .some("documentationVersion", stage.documentation_version.clone())
        .some("accessLogSettings", log)
        .some("canarySettings", stage.canary.as_ref().map(canary::members))
        .set("tracingEnabled", stage.tracing_enabled)
        .unless_empty("tags", serde_json::json!(stage.tags))
        .set("createdDate", stage.created)
        .set("lastUpdatedDate", stage.updated)
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_model::rest::Strings;

    fn stage() -> Stage {
        Stage {
            name: StageName::new("s"),
            deployment: DeploymentId::new("base"),
            description: None,
            created: 0,
            updated: 0,
            variables: Strings::from([("kept".to_owned(), "1".to_owned())]),
            cache_cluster_enabled: false,
            cache_cluster_size: None,
            method_settings: Default::default(),
            canary: None,
            access_log: None,
            client_certificate_id: None,
            documentation_version: None,
            tracing_enabled: false,
            tags: Strings::new(),
            history: Default::default(),
        }
    }

    fn apply(
        stage: &mut Stage,
        op: &str,
        path: &str,
        value: &str,
        from: &str,
    ) -> Result<(), Error> {
        let body = serde_json::json!({"patchOperations": [{"op": op, "path": path, "value": value, "from": from}]});
        let body = turnpike_control::wire::Input::read(body.to_string().as_bytes())?;
        for operation in operations(&body, "updateStageInput")? {
            patch(stage, &operation)?;
        }
        Ok(())
    }

    fn message(result: Result<(), Error>) -> String {
        match result {
            Err(Error::Told { message, .. }) => message,
            other => panic!("expected a refusal, got {other:?}"),
        }
    }

    #[test]
    fn a_canary_is_made_by_its_first_setting_and_promoted_by_copies() {
        let mut stage = stage();
        let copy = |stage: &mut Stage, path: &str, from: &str| apply(stage, "copy", path, "", from);
        assert_eq!(
            message(copy(&mut stage, "/deploymentId", "/canarySettings/deploymentId")),
            "Promotion not available. Canary does not exist."
        );
        apply(&mut stage, "replace", "/canarySettings/deploymentId", "next", "").expect("made");
        apply(&mut stage, "replace", "/canarySettings/stageVariableOverrides/new", "2", "")
            .expect("set");
        let canary = stage.canary.clone().expect("a canary");
        assert_eq!((canary.percent_traffic, canary.use_stage_cache), (0.0, false));
        copy(&mut stage, "/deploymentId", "/canarySettings/deploymentId").expect("promoted");
        copy(&mut stage, "/variables", "/canarySettings/stageVariableOverrides").expect("promoted");
        assert_eq!(stage.deployment.as_str(), "next");
        assert_eq!(stage.variables.keys().collect::<Vec<_>>(), ["kept", "new"]);
        assert!(stage.canary.is_some(), "it stays until it is removed");
        apply(&mut stage, "remove", "/canarySettings", "", "").expect("removed");
        assert!(stage.canary.is_none());
    }

    #[test]
    fn refusals_have_aws_words() {
        let mut stage = stage();
        for (op, path, expected) in [
            (
                "add",
                "/canarySettings/deploymentId",
                "Invalid add operation with path: /canarySettings/deploymentId",
            ),
            (
                "remove",
                "/*/*",
                "Cannot remove method setting */* because there is no method setting for this method ",
            ),
            (
                "remove",
                "/canarySettings/badPath",
                "Cannot remove method setting canarySettings/badPath because there is no method setting for this method ",
            ),
            ("replace", "/accessLogSettings/format", "Access Log value must not be empty"),
            (
                "replace",
                "/accessLogSettings/x",
                "Invalid accessLogSettings path. Must be one of : [/accessLogSettings/destinationArn, /accessLogSettings/format]",
            ),
        ] {
            assert_eq!(message(apply(&mut stage, op, path, "", "")), expected, "{op} {path}");
        }
        for path in [
            "/tags/x",
            "/documentation_version",
            "/canarySettings",
            "/canarySettings/badPath",
            "/a/b/GET/metrics/enabled",
        ] {
            let told = message(apply(&mut stage, "replace", path, "", ""));
            assert!(
                told.starts_with(&format!(
                    "Invalid method setting path: {path}. Must be one of: [/deploymentId, "
                )),
                "{told}"
            );
        }
    }

    #[test]
    fn the_first_setting_makes_the_whole_entry_seeded_from_all_methods() {
        let mut stage = stage();
        apply(&mut stage, "replace", "/*/*/throttling/burstLimit", "7", "").expect("set");
        apply(&mut stage, "replace", "/~1pets/GET/metrics/enabled", "true", "").expect("set");
        let entry = &stage.method_settings["~1pets/GET"];
        assert_eq!(
            (entry.throttling_burst_limit, entry.metrics_enabled, entry.cache_ttl_seconds),
            (7, true, 300)
        );
        apply(&mut stage, "remove", "/~1pets/GET", "", "").expect("removed");
        assert_eq!(stage.method_settings.len(), 1);
    }
}
