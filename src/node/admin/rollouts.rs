//! Rollouts of canaries at the admin address: begun, watched and changed on any node.

use serde_json::{Map, Value, json};

use super::guard::Context;
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_rollouts::{Order, RollbackOrder, RolledBack, read_start, shown};

/// The state of a stage's rollout.
pub(super) async fn status(context: &Context) -> Result<Answer, Error> {
    let (api, stage) = context.stage();
    let standing = context.shared.rollouts.standing(&api, &stage).await.map_err(refused)?;
    Ok(Answer::json(200, shown(&standing)))
}

pub(super) async fn start(context: &Context) -> Result<Answer, Error> {
    let (Context { shared, call, caller, .. }, (api, stage)) = (context, context.stage());
    let body = body(call)?;
    shared.control.catalog.fresh().await?;
    let start = read_start(&body, call.caller()).map_err(refused)?;
    turnpike_apigateway::apigateway::check_stage_variables(&start.variables)?;
    shared.control.authorize_stage_variables(caller, (&api, &stage), &start.variables).await?;
    let started = shared.rollouts.start(&api, &stage, start).await.map_err(refused)?;
    if let Some(index) = started.index {
        shared.control.settle(index).await;
    }
    let mut response = json!({ "warnings": started.warnings });
    if shared
        .control
        .authorize_own(caller, "GetDeployments", &format!("/deployments/{api}"))
        .is_ok()
    {
        response["differences"] = json!(started.differences);
    }
    Ok(Answer::json(200, response))
}

/// Pauses, resumes, changes or ends a rollout.
pub(super) async fn change(context: &Context) -> Result<Answer, Error> {
    let (Context { shared, call, .. }, (api, stage)) = (context, context.stage());
    let order = order(context.name("action"), &body(call)?).ok_or_else(|| context.unknown())?;
    let index = shared.rollouts.obey(&api, &stage, order, call.caller()).await.map_err(refused)?;
    shared.control.settle(index).await;
    Ok(Answer::json(200, json!({})))
}

/// Compares two deployments of an API.
pub(super) async fn differences(context: &Context) -> Result<Answer, Error> {
    let id = |name: &'static str| {
        let given = context.call.parameter(name).map(DeploymentId::new);
        given.ok_or_else(|| refused(turnpike_rollouts::Error::Missing(name)))
    };
    let api = ApiId::new(context.name("api"));
    let found = context.shared.rollouts.differences(&api, &id("from")?, &id("to")?);
    let found = found.map_err(refused)?;
    let is_truncated = found.len() >= turnpike_rollouts::difference::MAX_DIFFERENCES;
    Ok(Answer::json(200, json!({"differences": found, "isTruncated": is_truncated})))
}

/// The deployments that a stage has served, and what a rollback to the one in `?to` would open.
pub(super) async fn history(context: &Context) -> Result<Answer, Error> {
    let (api, stage) = context.stage();
    let rollouts = &context.shared.rollouts;
    let mut history = rollouts.history(&api, &stage).map_err(refused)?;
    if let Some(to) = context.call.non_empty("to").map(DeploymentId::new) {
        let openings = rollouts.openings(&api, &stage, &to).map_err(refused)?;
        history["openings"] = openings.iter().map(ToString::to_string).collect();
    }
    Ok(Answer::json(200, history))
}

pub(super) async fn roll_back(context: &Context) -> Result<Answer, Error> {
    let (Context { shared, call, .. }, (api, stage)) = (context, context.stage());
    let body = body(call)?;
    let order = RollbackOrder {
        to: body.get("deploymentId").and_then(Value::as_str).map(DeploymentId::new),
        allows_openings: body.get("allowUnprotected") == Some(&Value::Bool(true)),
        by: call.caller(),
    };
    let done = shared.rollouts.roll_back(&api, &stage, order).await;
    let RolledBack { index, deployment, is_suspect } = done.map_err(refused)?;
    shared.control.settle(index).await;
    let mut response = json!({ "deploymentId": deployment });
    if is_suspect {
        response["warning"] = json!(format!(
            "deployment {deployment} was itself rolled back earlier, and is now served again"
        ));
    }
    if shared.rollouts.deploys_automatically(&api, &stage).map_err(refused)? {
        response["notice"] = json!(
            "the stage deploys automatically, so the API's next change deploys its current \
             definition again; correct the definition first, or turn off autoDeploy"
        );
    }
    Ok(Answer::json(200, response))
}

fn order(action: &str, body: &Map<String, Value>) -> Option<Order> {
    Some(match action {
        "pause" => Order::Pause,
        "resume" => Order::Resume,
        "promote" => Order::Promote,
        "rollback" => Order::RollBack,
        // What is no number is no percentage either.
        "set" => Order::Set(body.get("percentTraffic").and_then(Value::as_f64).unwrap_or(f64::NAN)),
        _ => return None,
    })
}

fn body(call: &Call) -> Result<Map<String, Value>, Error> {
    if call.body.is_empty() {
        return Ok(Map::new());
    }
    serde_json::from_slice(&call.body).map_err(|error| Error::bad_request(error.to_string()))
}

pub(super) fn refused(error: turnpike_rollouts::Error) -> Error {
    use turnpike_rollouts::Error as Refused;
    match error {
        Refused::NoStage | Refused::NoDeployment(_) => Error::not_found(error.to_string()),
        Refused::UnderWay
        | Refused::OtherCanary(_)
        | Refused::NoneUnderWay
        | Refused::Opens(_)
        | Refused::OtherProtection => Error::conflict(error.to_string()),
        Refused::Catalog(error) => error.into(),
        Refused::Missing(_)
        | Refused::MirrorOfWebSocket
        | Refused::NothingBefore
        | Refused::Served(_)
        | Refused::Percent(_)
        | Refused::Plan(_) => Error::bad_request(error.to_string()),
    }
}
