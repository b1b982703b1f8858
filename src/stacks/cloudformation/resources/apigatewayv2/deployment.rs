//! `AWS::ApiGatewayV2::Deployment`. Unlike in version 1, the stage of its `StageName` must exist,
//! and is never deleted with it.

use serde_json::json;

use crate::client::Request;
use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Key, Kind, path_of, take};
use turnpike_control::wire::{Error, if_found};

pub(super) struct Deployment;

impl Entity for Deployment {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::Deployment",
        properties: "ApiId!^ Description StageName^",
        attributes: "DeploymentId",
        path: "/v2/apis/{ApiId}/deployments",
        key: Key::Chosen("deployments"),
        unread: &["StageName"],
        ..Kind::PART
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let mut all = Self::KIND.members(&step.properties);
        if !step.text("StageName").is_empty() {
            let before =
                step.remember("stage", async || step.read(stage(step, "GET")).await).await?;
            step.set("Before", before["deploymentId"].clone());
            if before["autoDeploy"] == true {
                take(&mut all, "stageName");
            }
        }
        Self::KIND.create_of(step, all).await
    }

    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        if !step.text("StageName").is_empty()
            && let Some(now) = if_found(step.read(stage(step, "GET")).await)?
            && now["deploymentId"] == step.id()
        {
            let earlier =
                Request::new("GET", path_of(step, "/v2/apis/{ApiId}/deployments/{Before}"));
            // No call takes a stage's only deployment away: that one goes with the API.
            let Some(earlier) = if_found(step.read(earlier).await)? else { return Ok(()) };
            let input = json!({"deploymentId": earlier["deploymentId"]});
            step.change(stage(step, "PATCH").json(&input)).await?;
        }
        Self::KIND.delete(step).await
    }
}

fn stage(step: &Step<'_>, verb: &str) -> Request {
    Request::new(verb, path_of(step, "/v2/apis/{ApiId}/stages/{StageName}"))
}
