//! Rollouts of canaries at the admin address: begun, watched and changed on any node.

use std::sync::Arc;

use serde_json::{Map, Value, json};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_iam::Caller;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_rollouts::{Counted, Order, Rollouts, read_start, shown};
use turnpike_traffic::stage::Directory;

/// Answers a call about the rollouts of a stage: `[api, stage]`, or `[api, stage, action]`.
pub(super) async fn answer(
    call: &Call,
    segments: &[&str],
    rollouts: &Rollouts,
    control: &Control,
    caller: &Caller,
) -> Result<Answer, Error> {
    let ([api, stage] | [api, stage, _]) = segments else { return Err(unknown(call)) };
    let (api, stage) = (ApiId::new(*api), StageName::new(*stage));
    let by = || call.caller();
    let index = match (call.method.as_str(), segments.get(2)) {
        ("GET", None) => {
            let standing = rollouts.standing(&api, &stage).await.map_err(refused)?;
            return Ok(Answer::json(200, shown(&standing)));
        }
        ("POST", None) => {
            let start = read_start(&body(call)?, by()).map_err(refused)?;
            turnpike_services::apigateway::check_stage_variables(&start.variables)?;
            control.authorize_stage_variables(caller, (&api, &stage), &start.variables).await?;
            rollouts.start(&api, &stage, start).await
        }
        ("POST", Some(action)) => {
            let order = order(action, &body(call)?).ok_or_else(|| unknown(call))?;
            rollouts.obey(&api, &stage, order, by()).await
        }
        _ => return Err(unknown(call)),
    };
    control.settle(index.map_err(refused)?).await?;
    Ok(Answer::json(200, json!({})))
}

/// Answers a call about deployments: `[api]` for what two of them differ in, `[api, stage]` for
/// what a stage has served, `[api, stage, "rollback"]` for the way back.
pub(super) async fn deployments(
    call: &Call,
    segments: &[&str],
    rollouts: &Rollouts,
    control: &Control,
) -> Result<Answer, Error> {
    match (call.method.as_str(), segments) {
        ("GET", [api]) => {
            let id = |name: &'static str| {
                let given = call.parameter(name).map(DeploymentId::new);
                given.ok_or(turnpike_rollouts::Error::Missing(name))
            };
            let (from, to) = (id("from").map_err(refused)?, id("to").map_err(refused)?);
            let found = rollouts.differences(&ApiId::new(*api), &from, &to).map_err(refused)?;
            Ok(Answer::json(200, json!({ "differences": found })))
        }
        ("GET", [api, stage]) => {
            let history = rollouts.history(&ApiId::new(*api), &StageName::new(*stage));
            Ok(Answer::json(200, history.map_err(refused)?))
        }
        ("POST", [api, stage, "rollback"]) => {
            let to = body(call)?.get("deploymentId").and_then(Value::as_str).map(DeploymentId::new);
            let (api, stage) = (ApiId::new(*api), StageName::new(*stage));
            let done = rollouts.roll_back(&api, &stage, to, call.caller()).await;
            let (index, deployment) = done.map_err(refused)?;
            control.settle(index).await?;
            Ok(Answer::json(200, json!({ "deploymentId": deployment })))
        }
        _ => Err(unknown(call)),
    }
}

/// Tells rollouts what this node has counted of a stage.
pub(super) fn count(directory: &Directory) -> turnpike_rollouts::Count {
    let directory = directory.clone();
    Arc::new(move |api, stage| {
        let measured = directory.measured(api, stage)?;
        Some(Counted {
            measurement: measured.measurement,
            milliseconds: u64::try_from(measured.age.as_millis()).unwrap_or(u64::MAX),
            base: measured.base,
            canary: measured.canary,
        })
    })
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

fn unknown(call: &Call) -> Error {
    Error::unknown_operation(format!("There is no {} {}", call.method, call.path))
}

fn refused(error: turnpike_rollouts::Error) -> Error {
    use turnpike_rollouts::Error as Refused;
    match error {
        Refused::NoStage | Refused::NoDeployment(_) => Error::not_found(error.to_string()),
        Refused::UnderWay
        | Refused::OtherCanary(_)
        | Refused::NoneUnderWay
        | Refused::EarlierRelease => Error::conflict(error.to_string()),
        Refused::Catalog(error) => error.into(),
        Refused::Missing(_)
        | Refused::NothingBefore
        | Refused::Served(_)
        | Refused::Percent(_)
        | Refused::Plan(_) => Error::bad_request(error.to_string()),
    }
}
