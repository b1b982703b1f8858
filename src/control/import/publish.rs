//! Deploys an imported API to a stage, and describes how to call it.

use anyhow::Context;
use serde_json::{Value, json};

use crate::apis::ApiType;
use crate::client::Client;
use crate::fate::{self, Fate};
use crate::options::Options;
use crate::transparency;
use crate::usage_plan::{self, Access};
use turnpike_apigateway::adapter::{Guard, Operation};
use turnpike_catalog::migrations::tag_in_response;
use turnpike_control::stage_path;
use turnpike_mapping::query::encoded;
use turnpike_model::arn;
use turnpike_model::connection::PASSTHROUGH_TAG;
use turnpike_model::json::text;
use turnpike_model::key_sources::{KEY_SOURCES_TAG, KeySource};
use turnpike_model::rest::ROLLOUT_TAG;
use turnpike_model::transparent::TRANSPARENT_TAG;

/// A deployed stage.
pub struct Published {
    api: String,
    stage: String,
    deployment: Value,
    url: String,
    access: Option<Access>,
    /// The stage's rollouts, or why they are unknown.
    standing: anyhow::Result<Value>,
    /// Whether the stage is known to deploy without a rollout.
    is_direct: bool,
    /// The path of an operation that is easy to call.
    example: String,
    /// Whether that operation requires an API key.
    needs_key: bool,
    /// How the example sends the key.
    key_source: KeySource,
    is_transparent: bool,
}

/// Deploys `api`. The stage also gets the tag and the usage plan that the options ask for.
pub(crate) async fn publish(
    client: &dyn Client,
    (kind, api): (ApiType, &Value),
    stage: &str,
    options: &Options,
    operations: &[Operation],
) -> anyhow::Result<Published> {
    let id = kind.id(api);
    let deployment = deploy(client, kind, id, stage).await;
    let mut deployment =
        deployment.with_context(|| format!("imported the API {id}, but can't deploy it"))?;
    if options.websocket_passthrough {
        let failure = || format!("deployed the API {id}, but can't set the tag {PASSTHROUGH_TAG}");
        enable_tunnels(client, kind, id, stage).await.with_context(failure)?;
    }
    let mut access = None;
    if options.requires_key() {
        let quota = options.quota.as_ref();
        let provided = usage_plan::provide(client, (id, text(&api["name"]), stage), quota).await;
        let failure =
            || format!("created a deployment of the API {id}, but can't set up its usage plan");
        access = Some(provided.with_context(failure)?);
    }
    let is_transparent = kind == ApiType::Http && api["tags"][TRANSPARENT_TAG] == "on";
    let url = url_of(client, id, stage, is_transparent).await;
    let standing = client.call("GET", &fate::path(id, stage), None).await;
    let found =
        client.call("GET", &format!("{}/stages/{}", kind.path(id), encoded(stage)), None).await;
    let is_pending =
        standing.as_ref().is_ok_and(|it| Fate::of(it, text(&deployment)) == Fate::Pending);
    let is_direct = !is_pending
        && found.as_ref().is_ok_and(|it| tag_in_response(&it["tags"], ROLLOUT_TAG).is_none());
    if let (Ok(standing), Ok(found)) = (&standing, &found)
        && found["autoDeploy"] == true
        && !is_direct
        && standing["rollout"]["state"] == "rolled-back"
        && standing["rollout"]["baseDeploymentId"] == deployment
    {
        // An import without changes deploys nothing, so the API is still the one that was rolled back.
        deployment = standing["rollout"]["deploymentId"].clone();
    }
    let example = example(operations);
    let has_key = |operation: &Operation| operation.guards.contains(&Guard::ApiKey);
    Ok(Published {
        example: example.map_or("/PATH", |it| &it.path).to_owned(),
        needs_key: access.is_some() || example.map_or(operations.iter().any(has_key), has_key),
        key_source: key_source(api),
        is_transparent,
        api: id.to_owned(),
        stage: stage.to_owned(),
        deployment,
        url,
        access,
        standing,
        is_direct,
    })
}

/// The URL at which callers reach a stage.
pub async fn url_of(client: &dyn Client, api: &str, stage: &str, is_transparent: bool) -> String {
    if is_transparent && let Some(url) = transparency::root_url(client, api, stage).await {
        return url;
    }
    client.address(api).await + &stage_path(stage)
}

/// The URL for clients that cannot resolve the names below `localhost`, if a stage's `url` has one.
pub fn local_url_by_path(url: &str, api: &str, stage: &str) -> Option<String> {
    let (_, port) = url.split_once(".execute-api.localhost:")?;
    Some(format!("http://localhost:{port}/_aws/execute-api/{api}{}", stage_path(stage)))
}

/// The first of an API's key sources.
fn key_source(api: &Value) -> KeySource {
    let mut named = text(&api["tags"][KEY_SOURCES_TAG]).split(' ').filter_map(KeySource::parse);
    named.next().unwrap_or(KeySource::Header)
}

async fn enable_tunnels(
    client: &dyn Client,
    kind: ApiType,
    id: &str,
    stage: &str,
) -> anyhow::Result<()> {
    let (verb, tags, apis) = match kind {
        ApiType::Rest => ("PUT", "/tags", "restapis"),
        ApiType::Http => ("POST", "/v2/tags", "apis"),
    };
    let region = client.region();
    let partition = arn::partition(region);
    let arn = format!("arn:{partition}:apigateway:{region}::/{apis}/{id}/stages/{stage}");
    let body = json!({"tags": {PASSTHROUGH_TAG: "on"}});
    client.call(verb, &format!("{tags}/{}", encoded(&arn)), Some(body)).await.map(drop)
}

fn example(operations: &[Operation]) -> Option<&Operation> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:".contains(c);
    let reading = operations.iter().filter(|it| ["GET", "ANY"].contains(&&*it.method));
    let plain = reading.filter(|it| it.path.chars().all(is_plain));
    plain.min_by_key(|it| (it.guards.len(), it.needs_parameters))
}

/// Returns the deployment's ID.
async fn deploy(
    client: &dyn Client,
    kind: ApiType,
    id: &str,
    stage: &str,
) -> anyhow::Result<Value> {
    let (api, body) = (kind.path(id), json!({"stageName": stage}));
    let deployments = format!("{api}/deployments");
    if kind == ApiType::Rest {
        return Ok(client.call("POST", &deployments, Some(body)).await?["id"].take());
    }
    let mut found =
        match client.call("GET", &format!("{api}/stages/{}", encoded(stage)), None).await {
            Err(error) if client.status_of(&error) == Some(404) => {
                client.call("POST", &format!("{api}/stages"), Some(body.clone())).await?
            }
            found => found?,
        };
    if found["autoDeploy"] != true {
        found = client.call("POST", &deployments, Some(body)).await?;
    }
    Ok(found["deploymentId"].take())
}

impl Published {
    /// Fails unless the deployment is live after `follow` has waited for its rollout. `follow` gets
    /// the admin route, the deployment's ID, and the route's response to update.
    pub async fn wait(
        &mut self,
        follow: impl AsyncFnOnce(&str, &str, &mut Value) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        if self.fate() == Some(Fate::Live) {
            return Ok(());
        }
        let deployment = text(&self.deployment);
        let unknown = |error| anyhow::anyhow!("can't wait for deployment {deployment}: {error:#}");
        let standing = self.standing.as_mut().map_err(unknown)?;
        let path = fate::path(&self.api, &self.stage);
        follow(&path, deployment, standing).await?;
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
            Some(Fate::Live) if self.is_transparent => vec![format!("deployed to stage {stage}")],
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
    pub(crate) fn extend(&self, output: &mut Value) {
        output["stage"] = json!(self.stage);
        output["deploymentId"] = self.deployment.clone();
        output["url"] = json!(self.url);
        output["isLive"] = json!(self.fate().map(|fate| fate == Fate::Live));
        if let Ok(standing) = &self.standing {
            output["rollout"] = fate::rollout_of(standing, text(&self.deployment)).clone();
        }
        let Some(Access { plan, key }) = &self.access else { return };
        output["usagePlanId"] = plan["id"].clone();
        if let Some(key) = key {
            output["apiKey"] = json!({"id": key["id"], "value": key["value"]});
        }
    }

    /// The stage's URL, its plan, and a command that calls one of the operations.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.headlines();
        if let Some(Access { plan, .. }) = &self.access {
            let id = text(&plan["id"]);
            lines.push(format!("usage plan: {id} ({})", usage_plan::describe(plan)));
            lines.push(match self.new_key() {
                Some(value) => format!("API key:    {value}"),
                None => format!("API keys:   turnpike keys list --plan {id} --show-values"),
            });
        } else if self.needs_key {
            lines.push(
                "callers need a key in a usage plan; to create both, add --require-api-key"
                    .to_owned(),
            );
        }
        if self.is_transparent {
            lines.extend(
                local_url_by_path(&self.url, &self.api, &self.stage)
                    .map(|url| format!("by path:    {url}")),
            );
            lines.push(format!("URL:        {}", self.url));
        }
        lines.push(format!("call it:    {}", self.command()));
        lines
    }

    /// A `curl` command that calls one of the operations.
    pub fn command(&self) -> String {
        let key = self.new_key().unwrap_or("KEY");
        let header = match self.key_source {
            _ if !self.needs_key => String::new(),
            KeySource::Basic => format!("-u 'key:{key}' "),
            source => format!("-H '{}: {}' ", source.header(), source.value(key)),
        };
        format!("curl {header}{}{}", self.url, self.example)
    }

    /// An existing key is not shown again, because the output often ends up in CI logs.
    fn new_key(&self) -> Option<&str> {
        self.access.as_ref()?.key.as_ref()?["value"].as_str()
    }
}
