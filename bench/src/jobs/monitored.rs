//! Copies of the REST API whose requests are logged or traced.

use std::fmt::Display;

use reqwest::Method;
use serde_json::{Value, json};

use super::api;
use crate::gateway::admin::{Admin, Api, STAGE};

/// The log group of [`LOGGED`].
pub(crate) const GROUP: &str = "bench";

/// An access log in the common log format.
pub(crate) const LOGGED: &[(&str, &str)] = &[
    ("/accessLogSettings/destinationArn", "arn:aws:logs:us-east-1:000000000000:log-group:bench"),
    (
        "/accessLogSettings/format",
        "$context.identity.sourceIp $context.identity.caller $context.identity.user \
         [$context.requestTime] \"$context.httpMethod $context.resourcePath $context.protocol\" \
         $context.status $context.responseLength $context.requestId",
    ),
];
/// Active tracing, of which the default rule samples 5 %.
pub(super) const TRACED: &[(&str, &str)] = &[("/tracingEnabled", "true")];

/// Deploys the API once more, with these settings of its stage.
pub(super) async fn deploy(
    admin: &Admin,
    upstream: impl Display,
    settings: &[(&str, &str)],
) -> anyhow::Result<Api> {
    let api = api::deploy_without_key(admin, upstream).await?;
    apply(admin, &api, settings).await?;
    Ok(api)
}

/// Changes settings of an API's stage.
pub(crate) async fn apply(
    admin: &Admin,
    api: &Api,
    settings: &[(&str, &str)],
) -> anyhow::Result<()> {
    let patch = settings
        .iter()
        .map(|(path, value)| json!({ "op": "replace", "path": path, "value": value }));
    let body = json!({ "patchOperations": patch.collect::<Value>() });
    admin.call(Method::PATCH, &format!("/restapis/{}/stages/{STAGE}", api.id), body).await?;
    Ok(())
}
