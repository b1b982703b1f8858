//! Tells an address of the operator's how a rollout has ended, or what else has happened.

use std::time::Duration;

use serde_json::{Value, json};
use turnpike_http::client::{Proxy, builder};
use turnpike_model::id::{ApiId, StageName};

use crate::rollout::Rollout;

/// Timeout for the answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the last decision of a rollout; an error says why it did not arrive.
pub(crate) async fn tell(
    address: &str,
    api: &ApiId,
    stage: &StageName,
    rollout: &Rollout,
) -> Result<(), reqwest::Error> {
    post(address, &body(api, stage, rollout)).await
}

/// Posts JSON, and follows no redirection. The error does not have the address.
pub async fn post(address: &str, body: &Value) -> Result<(), reqwest::Error> {
    // Webhooks are mostly on the internet, which a node may reach only through a proxy.
    let sent = builder(Proxy::FromEnvironment)
        .timeout(TIMEOUT)
        .build()?
        .post(address)
        .header("content-type", "application/json")
        .body(body.to_string())
        .send()
        .await;
    // Its text would have the address, which may hold a token.
    sent.and_then(reqwest::Response::error_for_status).map_err(reqwest::Error::without_url)?;
    Ok(())
}

fn body(api: &ApiId, stage: &StageName, rollout: &Rollout) -> Value {
    let last = rollout.decisions.last();
    json!({
        "api": api,
        "stage": stage,
        "rollout": rollout.number,
        "deployment": rollout.canary.deployment,
        "base": rollout.base,
        "state": rollout.state,
        "at": last.map(|decision| decision.at),
        "reason": last.map(|decision| &decision.reason),
        "judgement": last.and_then(|decision| decision.judgement.as_ref()),
    })
}
