//! `AWS::ApiGateway::Deployment`, with the stage that its `StageName` makes or repoints.
//!
//! The stage belongs to whichever deployment it serves. Each notes how it has found the stage, and
//! when it is deleted gives it back to the earlier deployment. If that is gone, the stage goes too.

use serde_json::{Value, json};

use super::entity::{
    Entity, Key, Kind, Update, is_undone, leave_later_changes, only, path_of, take,
};
use super::stage::{SETTINGS, Stage};
use crate::client::{Request, segment};
use crate::handler::Step;
use crate::template::{items, members};
use turnpike_control::system_tags;
use turnpike_control::wire::{Error, if_found};

const STAGE: &str = "/restapis/{RestApiId}/stages/{StageName}";

pub(super) struct Deployment;

impl Entity for Deployment {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Deployment",
        properties: "DeploymentCanarySettings^:{PercentTraffic:number StageVariableOverrides:<text>
            UseStageCache:bool} Description RestApiId!^
            StageDescription:{AccessLogSetting:{DestinationArn Format}
            CacheClusterEnabled:bool CacheClusterSize CacheDataEncrypted:bool
            CacheTtlInSeconds:int CachingEnabled:bool CanarySetting:{PercentTraffic:number
            StageVariableOverrides:<text> UseStageCache:bool} ClientCertificateId
            DataTraceEnabled:bool Description DocumentationVersion LoggingLevel
            MethodSettings:[{CacheDataEncrypted:bool CacheTtlInSeconds:int
            CachingEnabled:bool DataTraceEnabled:bool HttpMethod LoggingLevel
            MetricsEnabled:bool ResourcePath ThrottlingBurstLimit:int
            ThrottlingRateLimit:number}] MetricsEnabled:bool Tags:tags
            ThrottlingBurstLimit:int ThrottlingRateLimit:number TracingEnabled:bool
            Variables:<text>} StageName^",
        attributes: "DeploymentId",
        path: "/restapis/{RestApiId}/deployments",
        key: Key::Chosen("deployments"),
        renamed: &[("DeploymentCanarySettings", "canarySettings")],
        unsent: &["StageDescription"],
        unread: &["DeploymentCanarySettings", "StageName"],
        update: Update::Replace("description"),
        turns: "RestApiId",
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        if step.text("StageName").is_empty() {
            return Self::KIND.create(step).await;
        }
        step.set("Before", step.remember("stage", async || stage(step).await).await?);
        // The new methods must not be served without their variables.
        let mut all = Self::KIND.members(&step.properties);
        all["variables"] = step.properties["StageDescription"]["Variables"].clone();
        Self::KIND.create_of(step, all).await?;
        change_stage(step, &Value::Null, &settings(step, &step.properties)).await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Self::KIND.update(step, old).await?;
        change_stage(step, &settings(step, old), &settings(step, &step.properties)).await
    }

    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        if !step.text("StageName").is_empty() {
            leave_stage(step).await?;
        }
        Self::KIND.delete(step).await
    }
}

/// The stage without its system tags, which no call can restore. Null if there is none.
async fn stage(step: &Step<'_>) -> Result<Value, Error> {
    let found = if_found(step.read(Request::new("GET", path_of(step, STAGE))).await)?;
    let mut found = found.unwrap_or_default();
    if let Some(Value::Object(tags)) = found.get_mut("tags") {
        tags.retain(|key, _| !key.starts_with(system_tags::PREFIX));
    }
    Ok(found)
}

async fn change_stage(step: &Step<'_>, old: &Value, new: &Value) -> Result<(), Error> {
    match step.text("StageName") {
        "" => Ok(()),
        _ => Stage::KIND.apply(step, &path_of(step, STAGE), old, new).await,
    }
}

/// `StageDescription` as the members of a stage. It has the settings of all methods at its top.
fn settings(step: &Step<'_>, properties: &Value) -> Value {
    let mut described = properties["StageDescription"].clone();
    let is_setting =
        |name: &str| SETTINGS.iter().any(|(member, _)| member.eq_ignore_ascii_case(name));
    if members(&described).any(|(name, _)| is_setting(name)) {
        described["MethodSettings"] =
            [&described].into_iter().chain(items(&described["MethodSettings"])).cloned().collect();
    }
    described["DeploymentId"] = step.id().into();
    let mut all = Stage::KIND.members(&described);
    take(&mut all, "deploymentId");
    all
}

/// Whether the deployment of a stage or a canary is still there.
async fn has_deployment(step: &Step<'_>, user: &Value) -> Result<bool, Error> {
    let Some(id) = user["deploymentId"].as_str() else { return Ok(false) };
    let path = format!("{}/{}", path_of(step, Deployment::KIND.path), segment(id));
    Ok(if_found(step.read(Request::new("GET", path)).await)?.is_some())
}

async fn leave_stage(step: &Step<'_>) -> Result<(), Error> {
    let (now, mut before) = (stage(step).await?, step.attribute("Before"));
    let canary = &now["canarySettings"];
    let (is_served, is_canary) =
        (now["deploymentId"] == step.id(), canary["deploymentId"] == step.id());
    if is_served && !has_deployment(step, &before).await? {
        if canary.is_object() && !is_canary && step.context.stack.status.is_cleanup() {
            return Err(Error::conflict(
                "Cannot delete the deployment: the stage uses it for all requests that do not go \
                 to the canary. Promote the canary first.",
            ));
        }
        return if_found(step.change(Request::new("DELETE", path_of(step, STAGE))).await).map(drop);
    }
    let mut own = if is_undone(step) { settings(step, &step.properties) } else { json!({}) };
    if is_served {
        own["deploymentId"] = step.id().into();
    }
    if is_canary {
        own["canarySettings"] = canary.clone();
    }
    if !has_deployment(step, &before["canarySettings"]).await? {
        take(&mut before, "canarySettings");
    }
    let mut before = only(&before, &own);
    leave_later_changes(step, &now, &mut own, &mut before);
    if_found(change_stage(step, &own, &before).await).map(drop)
}
