//! Reports and changes the cluster's membership.

use std::num::NonZeroU64;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use turnpike_cluster::NodeId;

use super::guard::Context;
use crate::service::Order;
use crate::shared::Shared;
use crate::{backups, drains, health};
use turnpike_catalog::Edit;
use turnpike_control::wire::{Answer, Error};

/// Maximum time that a change of the members waits for its event in the audit trail.
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// What a join token shall be like.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct TokenRequest {
    valid_seconds: NonZeroU64,
}

/// This node, and all members as it sees them.
pub(super) async fn status(shared: &Shared) -> Result<Answer, Error> {
    let (members, secret) =
        tokio::join!(shared.cluster.members(), shared.encryption.secret_status());
    let (drained, reports) = tokio::join!(
        drains::drained(&shared.cluster, &shared.service, &members),
        shared.reporter.all(&shared.cluster),
    );
    let state = shared.cluster.health();
    Ok(Answer::json(
        200,
        json!({
            "cluster": backups::number(shared.cluster.cluster()),
            "node": shared.cluster.metrics(),
            "members": health::members(&members, &shared.cluster.roster(), &state, &reports),
            "health": health::summary(&state),
            "restoring": backups::restoring(&shared.cluster),
            "drained": drained,
            "region": shared.control.settings.region,
            "gatewayPort": shared.control.settings.gateway_port,
            "publicUrl": shared.control.settings.public_url.as_ref().map(ToString::to_string),
            "localUrl": shared.control.settings.local_endpoint("{api}").map(|it| it.to_string()),
            "localAuthority": shared.control.settings.local_authority.as_ref().map(|it| it.to_string_lossy()),
            "forwards": shared.control.settings.forwards,
            "encryption": shared.encryption.status().await?,
            "secret": secret?,
            "ephemeral": shared.cluster.ephemeral_ids(),
        }),
    ))
}

pub(super) async fn token(Context { shared, call, .. }: &Context) -> Result<Answer, Error> {
    let asked: TokenRequest = serde_json::from_slice(&call.body).map_err(rejected)?;
    let token = shared.cluster.join_token(Duration::from_secs(asked.valid_seconds.get()));
    let token = token.map_err(rejected)?;
    Ok(Answer::json(200, json!({"token": token.text(), "expires": token.expires()})))
}

pub(super) async fn leave(Context { shared, call, .. }: &Context) -> Result<Answer, Error> {
    record_first(shared).await;
    shared.departure.ask(&shared.cluster, &call.body).await
}

pub(super) async fn promote(context: &Context) -> Result<Answer, Error> {
    context.shared.cluster.promote(node(context)?).await.map_err(rejected)?;
    Ok(Answer::json(200, json!({})))
}

pub(super) async fn remove(context: &Context) -> Result<Answer, Error> {
    record_first(&context.shared).await;
    context.shared.plans.prepare_removal(node(context)?).await;
    context.shared.cluster.remove(node(context)?).await.map_err(rejected)?;
    Ok(Answer::json(200, json!({})))
}

pub(super) async fn drain(context: &Context) -> Result<Answer, Error> {
    let Context { shared, call, .. } = context;
    drains::drain(&shared.cluster, &shared.service, node(context)?, &call.body).await
}

pub(super) async fn order(context: &Context, order: Order) -> Result<Answer, Error> {
    drains::order(&context.shared.cluster, &context.shared.service, node(context)?, order).await
}

/// Commits the audit event with an empty edit: a removed node can no longer record it.
async fn record_first(shared: &Shared) {
    let within = RECORD_TIMEOUT + shared.cluster.allowance();
    let _ = tokio::time::timeout(within, shared.control.catalog.commit(Edit::new())).await;
}

fn node(context: &Context) -> Result<NodeId, Error> {
    context.name("id").parse().map_err(|_| Error::bad_request("the node ID must be a number"))
}

fn rejected(error: impl ToString) -> Error {
    Error::bad_request(error.to_string())
}
