//! `AWS::ApiGateway::Stage`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::entity::{Entity, Key, Kind, Patch, Update, take, update_stage};
use crate::handler::Step;
use crate::template::{items, members};
use turnpike_control::wire::Error;

/// The settings of a method: their members, and their paths in patches.
pub(super) const SETTINGS: &[(&str, &str)] = &[
    ("cacheDataEncrypted", "caching/dataEncrypted"),
    ("cacheTtlInSeconds", "caching/ttlInSeconds"),
    ("cachingEnabled", "caching/enabled"),
    ("dataTraceEnabled", "logging/dataTrace"),
    ("loggingLevel", "logging/loglevel"),
    ("metricsEnabled", "metrics/enabled"),
    ("requireAuthorizationForCacheControl", "caching/requireAuthorizationForCacheControl"),
    ("throttlingBurstLimit", "throttling/burstLimit"),
    ("throttlingRateLimit", "throttling/rateLimit"),
    ("unauthorizedCacheControlHeaderStrategy", "caching/unauthorizedCacheControlHeaderStrategy"),
];

pub(super) struct Stage;

impl Entity for Stage {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Stage",
        properties: "AccessLogSetting:{DestinationArn Format} CacheClusterEnabled:bool
            CacheClusterSize CanarySetting:{DeploymentId PercentTraffic:number
            StageVariableOverrides:<text> UseStageCache:bool} ClientCertificateId
            DeploymentId Description DocumentationVersion
            MethodSettings:[{CacheDataEncrypted:bool CacheTtlInSeconds:int
            CachingEnabled:bool DataTraceEnabled:bool HttpMethod LoggingLevel
            MetricsEnabled:bool ResourcePath ThrottlingBurstLimit:int
            ThrottlingRateLimit:number}] RestApiId!^ StageName^ Tags:tags
            TracingEnabled:bool Variables:<text>",
        path: "/restapis/{RestApiId}/stages",
        key: Key::Member("stageName"),
        generated: "stageName",
        renamed: &[("AccessLogSetting", "accessLogSettings"), ("CanarySetting", "canarySettings")],
        sent,
        shown,
        update: Update::Patch(patch),
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let mut all = Self::KIND.members(&step.properties);
        let later =
            ["accessLogSettings", "methodSettings"].map(|name| (name, take(&mut all, name)));
        Self::KIND.create_of(step, all).await?;
        Self::KIND
            .apply(step, &Self::KIND.place(step), &Value::Null, &Value::from_iter(later))
            .await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update_stage(Self::KIND, step, old).await
    }
}

/// The key of a method's settings. Templates write `/a/b` so, or as `/~1a~1b`.
fn key(path: &Value, verb: &Value) -> String {
    let path = match path.as_str().unwrap_or("*").replace("~1", "/").trim_start_matches('/') {
        "*" => "*".to_owned(),
        path => format!("/{path}").replace('/', "~1"),
    };
    format!("{path}/{}", verb.as_str().unwrap_or("*").to_ascii_uppercase())
}

fn sent(stage: &mut Value) {
    for entry in items(&take(stage, "methodSettings")) {
        let settings =
            &mut stage["methodSettings"][key(&entry["resourcePath"], &entry["httpMethod"])];
        members(entry).for_each(|(name, value)| settings[name] = value.clone());
    }
    if stage.get("canarySettings").is_some_and(|canary| canary["deploymentId"].is_null()) {
        stage["canarySettings"]["deploymentId"] = stage["deploymentId"].clone();
    }
}

fn shown(stage: &mut Value, properties: &Value) {
    let entry = |written: &Value| {
        let (path, verb) = (&written["ResourcePath"], &written["HttpMethod"]);
        let mut found = stage["methodSettings"].get(key(path, verb))?.clone();
        (found["resourcePath"], found["httpMethod"]) = (path.clone(), verb.clone());
        Some(found)
    };
    stage["methodSettings"] =
        items(&properties["MethodSettings"]).iter().filter_map(entry).collect();
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("deploymentId= description cacheClusterEnabled cacheClusterSize");
    patch.replace("clientCertificateId documentationVersion tracingEnabled");
    patch.entries("replace", "variables");
    patch.object("accessLogSettings");
    patch.object("canarySettings");
    let Some((old, new)) = patch.change("methodSettings") else { return };
    // An entry begins as a copy of `*/*`, which sorts first: if that changes, all are made anew.
    let keys: BTreeSet<_> = members(old).chain(members(new)).map(|(key, _)| key).collect();
    for key in keys.into_iter().filter(|key| old[key] != new[key] || old["*/*"] != new["*/*"]) {
        patch.push("replace", &format!("{key}/metrics/enabled"), &Value::Null);
        patch.push("remove", key, &Value::Null);
        for (member, path) in SETTINGS {
            if let Some(value) = new[key].get(member) {
                patch.push("replace", &format!("{key}/{path}"), value);
            }
        }
    }
}
