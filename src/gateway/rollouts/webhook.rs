//! Tells an address of the operator's how a rollout has ended, or what else has happened.

use std::io;
use std::time::Duration;

use serde_json::{Value, json};
use turnpike_http::client::{Destinations, Proxy, restricted};
use turnpike_model::id::{ApiId, StageName};

use crate::rollout::Rollout;
use crate::view;

/// Timeout for the answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the last decision of a rollout; an error says why it did not arrive.
pub(crate) async fn tell(
    destinations: &Destinations,
    address: &str,
    api: &ApiId,
    stage: &StageName,
    rollout: &Rollout,
) -> io::Result<()> {
    post(destinations, address, &body(api, stage, rollout)).await
}

/// Posts JSON, and follows no redirection. The error does not have the address.
pub async fn post(destinations: &Destinations, address: &str, body: &Value) -> io::Result<()> {
    let url = reqwest::Url::parse(address).map_err(io::Error::other)?;
    // Webhooks are mostly on the internet, which a node may reach only through a proxy.
    let sent = restricted(Proxy::FromEnvironment, destinations, &url)
        .await?
        .timeout(TIMEOUT)
        .build()
        .map_err(io::Error::other)?
        .post(url)
        .header("content-type", "application/json")
        .body(body.to_string())
        .send()
        .await;
    // Its text would have the address, which may hold a token.
    sent.and_then(reqwest::Response::error_for_status)
        .map_err(|error| io::Error::other(error.without_url()))?;
    Ok(())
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
        "reason": last.map(|decision| &decision.reason),
        "route": judgement.and_then(|it| it.route.as_ref()),
        "cause": judgement.and_then(|it| it.cause.as_ref()),
        "mirror": rollout.mirror,
        "judgement": judgement.map(view::comparison),
    })
}
