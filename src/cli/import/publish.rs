//! Deploys an imported API to a stage, and describes how to call it.

use anyhow::Context;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::usage_plan::{self, Access, Quota};
use crate::cli::apis::{self, ApiType};
use crate::cli::remote::{Refused, Remote, encoded};
use turnpike_control::stage_path;
use turnpike_model::json::text;
use turnpike_services::adapter::Operation;

/// A deployed stage.
pub(super) struct Published {
    stage: String,
    deployment: Value,
    url: String,
    access: Option<Access>,
}

/// Deploys `api`. With `key`, the stage also gets a usage plan, which has that quota if any.
pub(super) async fn publish(
    remote: &Remote,
    (kind, api): (ApiType, &Value),
    stage: &str,
    key: Option<Option<&Quota>>,
) -> anyhow::Result<Published> {
    let id = kind.id(api);
    let deployment = deploy(remote, kind, id, stage).await;
    let deployment =
        deployment.with_context(|| format!("imported the API {id}, but can't deploy it"))?;
    let mut access = None;
    if let Some(quota) = key {
        let provided = usage_plan::provide(remote, (id, text(&api["name"]), stage), quota).await;
        let failure = || format!("deployed the API {id}, but can't set up its usage plan");
        access = Some(provided.with_context(failure)?);
    }
    let url = apis::address(remote, id).await + &stage_path(stage);
    Ok(Published { stage: stage.to_owned(), deployment, url, access })
}

/// Returns the deployment's ID.
async fn deploy(remote: &Remote, kind: ApiType, id: &str, stage: &str) -> anyhow::Result<Value> {
    let (api, body) = (kind.path(id), json!({"stageName": stage}));
    let deployments = format!("{api}/deployments");
    if kind == ApiType::Rest {
        return Ok(remote.call("POST", &deployments, Some(body)).await?["id"].take());
    }
    let is_missing = |error: &anyhow::Error| {
        error.downcast_ref::<Refused>().is_some_and(|it| it.status == StatusCode::NOT_FOUND)
    };
    let mut found =
        match remote.call("GET", &format!("{api}/stages/{}", encoded(stage)), None).await {
            Err(error) if is_missing(&error) => {
                remote.call("POST", &format!("{api}/stages"), Some(body.clone())).await?
            }
            found => found?,
        };
    if found["autoDeploy"] != true {
        found = remote.call("POST", &deployments, Some(body)).await?;
    }
    Ok(found["deploymentId"].take())
}

impl Published {
    /// Adds the stage's members to the command's JSON output.
    pub(super) fn extend(&self, output: &mut Value) {
        output["stage"] = json!(self.stage);
        output["deploymentId"] = self.deployment.clone();
        output["url"] = json!(self.url);
        let Some(Access { plan, key }) = &self.access else { return };
        output["usagePlanId"] = plan["id"].clone();
        if let Some(key) = key {
            output["apiKey"] = json!({"id": key["id"], "value": key["value"]});
        }
    }

    /// The stage's URL, its plan, and a command that calls one of the operations.
    pub(super) fn lines(&self, operations: &[Operation]) -> Vec<String> {
        let Self { stage, url, .. } = self;
        let mut lines = vec![format!("deployed to stage {stage}: {url}")];
        let mut header = String::new();
        if let Some(Access { plan, key }) = &self.access {
            let quota = match plan["quota"]["period"].as_str().map(str::to_ascii_lowercase) {
                Some(period) => format!("{} requests per {period}", plan["quota"]["limit"]),
                None => "no quota".to_owned(),
            };
            lines.push(format!("usage plan: {} ({quota})", text(&plan["id"])));
            // An existing key is not printed again, because this output often ends up in CI logs.
            let value = key.as_ref().map(|key| text(&key["value"]));
            lines.push(match value {
                Some(value) => format!("API key:    {value}"),
                None => format!(
                    "API keys:   aws apigateway get-usage-plan-keys --usage-plan-id {}",
                    text(&plan["id"])
                ),
            });
            header = format!("-H 'x-api-key: {}' ", value.unwrap_or("KEY"));
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:".contains(c);
        let example = operations.iter().filter(|it| ["GET", "ANY"].contains(&&*it.method));
        let example = example.filter(|it| it.path.chars().all(is_plain));
        let path = example
            .min_by_key(|it| (it.guards.len(), it.needs_parameters))
            .map_or("/PATH", |it| &it.path);
        lines.push(format!("call it:    curl {header}{url}{path}"));
        lines
    }
}
