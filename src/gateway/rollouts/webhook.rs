//! Tells an address of the operator's how a rollout has ended, or what else has happened.

use serde_json::{Value, json};
use turnpike_http::client::{Destinations, webhook};
use turnpike_model::id::{ApiId, StageName};

use crate::rollout::Rollout;
use crate::view;

/// Sends the last decision of a rollout; an error says why it did not arrive.
pub(crate) async fn tell(
    destinations: &Destinations,
    address: &str,
    api: &ApiId,
    stage: &StageName,
    rollout: &Rollout,
) -> Result<(), String> {
    webhook::notify(destinations, address, body(api, stage, rollout).to_string()).await
}

fn body(api: &ApiId, stage: &StageName, rollout: &Rollout) -> Value {
    let last = rollout.decisions.last();
    let judgement = last.and_then(|decision| decision.judgement.as_ref());
    json!({
        "api": api,
        "stage": stage,
        "rollout": rollout.number,
        "deployment": rollout.canary.deployment,
        "base": rollout.base,
        "state": rollout.state,
        "at": last.map(|decision| decision.at),
        "summary": last.and_then(|decision| decision.summary()),
        "reason": last.map(|decision| &decision.reason),
        "route": judgement.and_then(|it| it.route.as_ref()),
        "cause": judgement.and_then(|it| it.cause.as_ref()),
        "mirror": rollout.mirror,
        "judgement": judgement.map(view::comparison),
    })
}
