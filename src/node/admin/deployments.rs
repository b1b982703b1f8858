//! Queries that span several stages: undeployed changes, and recent rollouts.

use super::guard::Context;
use super::rollouts;
use turnpike_apigateway::undeployed::{Undeployed, parts_of_api};
use turnpike_control::wire::{Answer, Error};
use turnpike_model::id::{ApiId, DeploymentId, StageName};

/// Compares two deployments of an API, or the current API with one stage or with all stages.
pub(super) async fn compare(context: &Context) -> Result<Answer, Error> {
    let Context { shared, call, caller, .. } = context;
    if ["from", "to"].iter().any(|name| call.parameter(name).is_some()) {
        return rollouts::differences(context).await;
    }
    let api = ApiId::new(context.name("api"));
    let to = call.non_empty("deploymentId").map(DeploymentId::new);
    if call.parameter("parts").is_some() {
        return parts_of_api(&shared.control, caller, &api, to.as_ref());
    }
    match call.non_empty("stageName").map(StageName::new) {
        Some(stage) => Undeployed::of_stage(&shared.control, caller, (&api, &stage), to.as_ref()),
        None => shared.undeployed.summary(&shared.control, caller, &api),
    }
}

/// Lists the recent rollouts of the stages whose rollouts the caller may read.
pub(super) async fn recent_rollouts(context: &Context) -> Result<Answer, Error> {
    let Context { shared, caller, .. } = context;
    let is_visible = |api: &ApiId, stage: &StageName| {
        let path = format!("/rollouts/{api}/{stage}");
        shared.control.authorize_own(caller, "GetDeployments", &path).is_ok()
    };
    Ok(Answer::json(200, shared.rollouts.recent(is_visible).map_err(rollouts::refused)?))
}
