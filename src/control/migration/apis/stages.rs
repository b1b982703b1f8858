//! Stages and their settings.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::{Value, json};

use super::auto_deploy;
use super::deployments::{Deployments, pinned};
use super::protection;
use super::version::Place;
use crate::item::Item;
use crate::members::{Members, without};
use crate::patch::Patch;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Side, found};
use crate::tags::remove_system_tags;
use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, members, pointer_segment, take, text};

const KIND: &str = "stage";
// botocore: apigateway Stage
const STAGE: Members = Members {
    moved: "deploymentId clientCertificateId stageName description cacheClusterEnabled cacheClusterSize methodSettings \
            variables documentationVersion accessLogSettings canarySettings tracingEnabled webAclArn tags",
    computed: "cacheClusterStatus createdDate lastUpdatedDate",
};
// botocore: apigatewayv2 Stage
const V2_STAGE: Members = Members {
    moved: "accessLogSettings autoDeploy clientCertificateId defaultRouteSettings deploymentId description \
            lastDeploymentStatusMessage routeSettings stageName stageVariables tags",
    computed: "apiGatewayManaged createdDate lastUpdatedDate",
};
/// The members of a method's settings, with their paths in a patch.
const METHOD_SETTINGS: [(&str, &str); 10] = [
    ("metricsEnabled", "metrics/enabled"),
    ("loggingLevel", "logging/loglevel"),
    ("dataTraceEnabled", "logging/dataTrace"),
    ("throttlingBurstLimit", "throttling/burstLimit"),
    ("throttlingRateLimit", "throttling/rateLimit"),
    ("cachingEnabled", "caching/enabled"),
    ("cacheTtlInSeconds", "caching/ttlInSeconds"),
    ("cacheDataEncrypted", "caching/dataEncrypted"),
    ("requireAuthorizationForCacheControl", "caching/requireAuthorizationForCacheControl"),
    ("unauthorizedCacheControlHeaderStrategy", "caching/unauthorizedCacheControlHeaderStrategy"),
];

/// Reads an API's stages.
pub(super) async fn list(side: &Side, place: &Place) -> Result<Vec<Value>> {
    let all = match place.is_rest() {
        // GetStages of version 1 has no pages.
        true => items(&side.get(GATEWAY, &place.below("stages")).await?["item"]).to_vec(),
        false => side.list(&place.below("stages")).await?,
    };
    Ok(all.into_iter().map(|stage| normalized(place, stage)).collect())
}

/// Replaces the stage variables in a text with a stage's values.
pub(super) fn substituted(template: &str, stage: &Value) -> String {
    let variables = members(&stage["variables"]).chain(members(&stage["stageVariables"]));
    variables.fold(template.to_owned(), |all, (name, value)| {
        all.replace(&format!("${{stageVariables.{name}}}"), text(value))
    })
}

fn normalized(place: &Place, stage: Value) -> Value {
    let mut stage = if place.is_rest() { STAGE.known(stage) } else { V2_STAGE.known(stage) };
    remove_system_tags(stage.get_mut("tags"));
    if stage["autoDeploy"] == true {
        take(&mut stage, "deploymentId");
    }
    if !text(&stage["lastDeploymentStatusMessage"]).contains("failed") {
        take(&mut stage, "lastDeploymentStatusMessage");
    }
    if let Some(settings) = stage.get_mut("methodSettings") {
        // A key may have the resource's path with plain slashes, but a patch needs them escaped.
        let key = |key: &str| {
            key.rsplit_once('/').map(|(path, verb)| format!("{}/{verb}", path.replace('/', "~1")))
        };
        *settings = members(settings)
            .map(|(name, it)| (key(name).unwrap_or_else(|| name.clone()), it.clone()))
            .collect();
    }
    stage
}

/// Copies the stages of an API that the cluster has.
pub(super) async fn copy(
    run: &Run<'_>,
    place: &Place,
    api: &str,
    mut stages: Vec<Value>,
    deployments: &Deployments,
) -> Result<()> {
    let mut present = found(list(run.target, place).await)?.unwrap_or_default();
    let paused = auto_deploy::paused(run, place);
    for stage in present.iter_mut().filter(|it| paused.iter().any(|name| it["stageName"] == **name))
    {
        stage["autoDeploy"] = true.into();
        take(stage, "deploymentId");
    }
    let id = |stage: &Value| format!("{}/{}", place.id, text(&stage["stageName"]));
    let mut present: BTreeMap<_, _> =
        present.into_iter().map(|stage| (id(&stage), stage)).collect();
    // Rebuilding a deployment pauses the stages that deploy automatically, so they come last.
    stages.sort_by_key(|stage| pinned(stage).is_none());
    for mut source in stages {
        run.renames.apply(&mut source);
        let (id, status) = (id(&source), take(&mut source, "lastDeploymentStatusMessage"));
        let is_known = !place.is_rest() && source.get(protection::MEMBER).is_some();
        let web_acl = is_known.then(|| take(&mut source, protection::MEMBER));
        let canary = source["canarySettings"]["deploymentId"]
            .as_str()
            .filter(|it| source["deploymentId"] != *it)
            .map(str::to_owned);
        if canary.is_some() {
            take(&mut source, "canarySettings");
        }
        let target = present.remove(&id).map(|it| without(&it, &["lastDeploymentStatusMessage"]));
        let mut item = Item::new(KIND, &id, api, source, target);
        item.has_local_change = item.target.as_ref().is_some_and(|it| deployments.is_local(it));
        report_undeployed(&item, canary, status.as_str());
        deployments.report_outdated(run, &item, place);
        sync(run, &item, place, deployments, web_acl.as_ref()).await?;
    }
    run.report_deleted(KIND, |id| present.contains_key(id));
    if run.options.dry_run { Ok(()) } else { auto_deploy::resume(run, place).await }
}

/// Reports a canary's deployment that cannot be read, and a failed automatic deployment.
fn report_undeployed(item: &Item, canary: Option<String>, failure: Option<&str>) {
    if let Some(canary) = canary {
        let message = format!(
            "The canary did not move, because its deployment {canary} cannot be read. All requests go to the stage's deployment."
        );
        item.report(
            Level::Warning,
            message,
            "Promote or delete the canary at the source, and run the command again.",
        );
    }
    if let Some(status) = failure {
        let message = format!(
            "The source serves an older deployment, but the cluster deploys the draft: {status}"
        );
        item.report(
            Level::Warning,
            message,
            "Fix the draft at the source, and run the command again.",
        );
    }
}

/// Copies a stage if necessary. `web_acl` is [`protection::MEMBER`] of a stage of an HTTP or
/// WebSocket API, which may have changed although the stage has not.
async fn sync(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    deployments: &Deployments,
    mut web_acl: Option<&Value>,
) -> Result<()> {
    let copy = async || write(run, item, place, deployments, web_acl.take()).await;
    if run.sync(item, copy).await?
        && let Some(web_acl) = web_acl
    {
        let followed = protection::follow(run, item, place, web_acl.as_str()).await;
        item.check("The web ACL", followed)?;
        run.add_findings(item);
    }
    Ok(())
}

async fn write(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    deployments: &Deployments,
    web_acl: Option<&Value>,
) -> Result<Value> {
    let (source, path) = (&item.source, place.stage(text(&item.source["stageName"])));
    if source["autoDeploy"] == true {
        auto_deploy::require_complete_draft(run, place)?;
    }
    deployments.provide(run, item, place).await?;
    let present = match &item.target {
        Some(present) => present.clone(),
        // The other members can fail one by one.
        None => {
            let essential = |(name, _): &(&String, &Value)| {
                ["stageName", "deploymentId", "variables", "stageVariables"]
                    .contains(&name.as_str())
            };
            let mut body =
                members(source).filter(essential).map(|(name, it)| (name, it.clone())).collect();
            // Without a deployment, the stage serves nobody until it has its web ACL.
            if web_acl.is_some_and(Value::is_string) {
                take(&mut body, "deploymentId");
            }
            normalized(
                place,
                run.target.call(GATEWAY, "POST", &place.below("stages"), &body).await?,
            )
        }
    };
    let mut patch = Patch::new(source, &present);
    if place.is_rest() {
        if patch.changed(protection::MEMBER).is_some() {
            protection::associate(run, item, place, source[protection::MEMBER].as_str()).await?;
        }
        patch_rest_stage(&mut patch);
        patch.send(run, item, &path).await?;
    } else {
        if let Some(web_acl) = web_acl {
            protection::follow(run, item, place, web_acl.as_str()).await?;
        }
        update_v2_stage(run, item, &path, &patch).await?;
        auto_deploy::forget(run, place, text(&source["stageName"])).await?;
    }
    item.check(
        "A tag",
        run.copy_tags(&path.replace("%24", "$"), &source["tags"], &present["tags"]).await,
    )?;
    Ok(without(
        &normalized(place, run.target.get(GATEWAY, &path).await?),
        &["lastDeploymentStatusMessage"],
    ))
}

fn patch_rest_stage(patch: &mut Patch<'_>) {
    patch.scalars(
        "deploymentId description cacheClusterEnabled cacheClusterSize clientCertificateId",
    );
    patch.scalars("documentationVersion tracingEnabled");
    patch.map("variables");
    patch.object("accessLogSettings");
    if let Some((wanted, present)) = patch.changed("canarySettings") {
        if !present.is_null() {
            patch.add("canarySettings", "remove", "canarySettings", &Value::Null);
        }
        let overrides = members(&wanted["stageVariableOverrides"]);
        let overrides = overrides
            .map(|(name, it)| (format!("stageVariableOverrides/{}", pointer_segment(name)), it));
        for (name, value) in members(wanted)
            .filter(|(_, it)| !it.is_object())
            .map(|(name, it)| (name.clone(), it))
            .chain(overrides)
        {
            patch.add("canarySettings", "replace", &format!("canarySettings/{name}"), value);
        }
    }
    if let Some((wanted, present)) = patch.changed("methodSettings") {
        members(present)
            .for_each(|(key, _)| patch.add("methodSettings", "remove", key, &Value::Null));
        // A new entry starts as a copy of `*/*`, so that one comes last.
        let mut entries: Vec<_> = members(wanted).collect();
        entries.sort_by_key(|(key, _)| *key == "*/*");
        for (key, settings) in entries {
            for (member, path) in
                METHOD_SETTINGS.iter().filter(|(member, _)| !settings[member].is_null())
            {
                patch.add("methodSettings", "replace", &format!("{key}/{path}"), &settings[member]);
            }
        }
    }
}

async fn update_v2_stage(run: &Run<'_>, item: &Item, path: &str, patch: &Patch<'_>) -> Result<()> {
    let delete = async |part: &str| {
        run.target.call(GATEWAY, "DELETE", &format!("{path}/{part}"), &Value::Null).await
    };
    let update = async |body: Value| run.target.call(GATEWAY, "PATCH", path, &body).await;
    let mut served = json!({"autoDeploy": patch.wanted["autoDeploy"] == true, "deploymentId": patch.wanted["deploymentId"]});
    if let Some((wanted, present)) = patch.changed("stageVariables") {
        let removed = members(present).map(|(name, _)| (name.clone(), json!("")));
        served["stageVariables"] =
            removed.chain(members(wanted).map(|(name, it)| (name.clone(), it.clone()))).collect();
    }
    for member in
        ["description", "clientCertificateId", "defaultRouteSettings", "accessLogSettings"]
    {
        let result = match patch.changed(member) {
            None => continue,
            Some((Value::Null, Value::String(_))) => update(json!({member: ""})).await,
            Some((Value::Null, _)) if member == "accessLogSettings" => {
                delete("accesslogsettings").await
            }
            Some((wanted, _)) => update(json!({member: wanted})).await,
        };
        item.check(&format!("The member {member}"), result)?;
    }
    if let Some((wanted, present)) = patch.changed("routeSettings") {
        for (route, _) in members(present) {
            delete(&format!("routesettings/{}", encoded(route))).await?;
        }
        for (route, settings) in members(wanted) {
            item.check(
                &format!("The settings of route {route}"),
                update(json!({"routeSettings": {route: settings}})).await,
            )?;
        }
    }
    update(served).await.map(drop)
}
