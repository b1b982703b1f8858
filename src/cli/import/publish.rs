//! Deploys an imported API to a stage, and describes how to call it.

use anyhow::Context;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::usage_plan::{self, Access, Quota};
use crate::cli::apis::{self, ApiType};
use crate::cli::remote::{Refused, Remote, encoded};
use crate::cli::rollout_wait::{self, Fate, Wait};
use turnpike_control::stage_path;
use turnpike_model::json::text;
use turnpike_model::rest::ROLLOUT_TAG;
use turnpike_services::adapter::Operation;

/// A deployed stage.
pub(super) struct Published {
    api: String,
    stage: String,
    deployment: Value,
    url: String,
    access: Option<Access>,
    /// The stage's rollouts, or why they are unknown.
    standing: anyhow::Result<Value>,
    /// Whether the stage is known to have no tag that starts rollouts.
    is_direct: bool,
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
    let mut deployment =
        deployment.with_context(|| format!("imported the API {id}, but can't deploy it"))?;
    let mut access = None;
    if let Some(quota) = key {
        let provided = usage_plan::provide(remote, (id, text(&api["name"]), stage), quota).await;
        let failure =
            || format!("created a deployment of the API {id}, but can't set up its usage plan");
        access = Some(provided.with_context(failure)?);
    }
    let url = apis::address(remote, id).await + &stage_path(stage);
    let standing = remote.call("GET", &rollout_wait::path(id, stage), None).await;
    let found =
        remote.call("GET", &format!("{}/stages/{}", kind.path(id), encoded(stage)), None).await;
    let is_direct = found.as_ref().is_ok_and(|it| it["tags"][ROLLOUT_TAG].is_null());
    if let (Ok(standing), Ok(found)) = (&standing, &found)
        && found["autoDeploy"] == true
        && !is_direct
        && standing["rollout"]["state"] == "rolled-back"
        && standing["rollout"]["baseDeploymentId"] == deployment
    {
        // An import without changes deploys nothing, so the API is still the one that was rolled back.
        deployment = standing["rollout"]["deploymentId"].clone();
    }
    Ok(Published {
        api: id.to_owned(),
        stage: stage.to_owned(),
        deployment,
        url,
        access,
        standing,
        is_direct,
    })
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
    /// With `--wait`, follows the deployment's rollout, and fails unless the deployment is live.
    pub(super) async fn wait(&mut self, remote: &Remote, wait: &Wait) -> anyhow::Result<()> {
        if !wait.wait || self.fate() == Some(Fate::Live) {
            return Ok(());
        }
        let deployment = text(&self.deployment);
        let unknown = |error| anyhow::anyhow!("can't wait for deployment {deployment}: {error:#}");
        let standing = self.standing.as_mut().map_err(unknown)?;
        let path = rollout_wait::path(&self.api, &self.stage);
        wait.follow(remote, (&path, deployment), standing).await?;
        Fate::of(standing, deployment).require_live()
    }

    /// `None` if the caller may not read the stage's rollouts.
    fn fate(&self) -> Option<Fate> {
        let of_rollout = || Some(Fate::of(self.standing.as_ref().ok()?, text(&self.deployment)));
        if self.is_direct { Some(Fate::Live) } else { of_rollout() }
    }

    /// Says whom the deployment serves.
    fn headlines(&self) -> Vec<String> {
        let Self { api, stage, url, .. } = self;
        let created =
            format!("created deployment {} for stage {stage}: {url}", text(&self.deployment));
        let follow = format!("follow it:  turnpike canary status {api} '{stage}' --wait");
        let is_hidden =
            self.standing.as_ref().is_ok_and(|it| it["stage"]["percentTraffic"] == 100.0);
        match self.fate() {
            Some(Fate::Live) if is_hidden => {
                vec![created, "the stage's canary gets all requests".to_owned()]
            }
            Some(Fate::Live) => vec![format!("deployed to stage {stage}: {url}")],
            Some(Fate::Pending) => vec![
                created,
                "it is not live yet: a rollout will promote it or roll it back".to_owned(),
                follow,
            ],
            Some(Fate::Failed(reason)) => vec![format!("stage {stage}: {url}"), reason],
            None => vec![
                created,
                format!(
                    "if the stage has the tag {ROLLOUT_TAG}, a rollout decides whether it goes live"
                ),
            ],
        }
    }

    /// Adds the stage's members to the command's JSON output.
    pub(super) fn extend(&self, output: &mut Value) {
        output["stage"] = json!(self.stage);
        output["deploymentId"] = self.deployment.clone();
        output["url"] = json!(self.url);
        output["isLive"] = json!(self.fate().map(|fate| fate == Fate::Live));
        if let Ok(standing) = &self.standing {
            output["rollout"] = rollout_wait::rollout_of(standing, text(&self.deployment)).clone();
        }
        let Some(Access { plan, key }) = &self.access else { return };
        output["usagePlanId"] = plan["id"].clone();
        if let Some(key) = key {
            output["apiKey"] = json!({"id": key["id"], "value": key["value"]});
        }
    }

    /// The stage's URL, its plan, and a command that calls one of the operations.
    pub(super) fn lines(&self, operations: &[Operation]) -> Vec<String> {
        let url = &self.url;
        let mut lines = self.headlines();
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
