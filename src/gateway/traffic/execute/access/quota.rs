//! Counts a request in the quota of its API key. This is the last check, so that refused requests
//! are not counted. In a plan that counts units, the request only reserves its route's cost.

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;

use super::api_key::forbidden;
use crate::execute::metering;
use crate::execute::state::{Admitted, Keyed, Outcome};
use crate::message::{Details, Refusal};
use crate::stage::CompiledMethod;
use crate::usage::{Denied, KeyAccess, KeyCache};
use turnpike_model::cost::Cost;
use turnpike_model::rest::{GatewayResponseType, Measure};
use turnpike_observe::execution_log::AccessLine;

/// Maximum number of times that a waiting request follows its key to another plan.
const MAX_MOVES: u8 = 16;

/// Counts the request. Source: docs/internals/aws/requests.md#quotas.
pub(crate) async fn spend(
    keyed: Keyed,
    keys: &KeyCache,
    outcome: &mut Outcome,
) -> Result<Admitted, Refusal> {
    let Keyed { admitted, key } = keyed;
    let Some(mut key) = key else {
        succeeded(&admitted, "", outcome);
        return Ok(admitted);
    };
    let (stage, method, mut moves) = (&admitted.0.stage, &admitted.0.method, 0);
    let spent = loop {
        let spent = if key.measure() == Measure::Units || method.cost.is_some() {
            Box::pin(meter(&key, method, outcome)).await
        } else {
            key.spend().await
        };
        // The key may have moved to another plan of the stage while the request waited.
        let has_left = spent == Err(Denied::Gone) && moves < MAX_MOVES;
        match has_left.then(|| keys.access(key.value(), &stage.api, &stage.name)) {
            Some(Ok(Some(moved))) => (key, moves) = (moved, moves + 1),
            _ => break spent,
        }
        outcome.context_mut().key = Some(Arc::clone(&key));
    };
    conclude(spent, &key, outcome)?;
    succeeded(&admitted, key.value(), outcome);
    Ok(admitted)
}

/// Takes a request's share of the quota, if its plan counts units or its route has a cost.
async fn meter(
    key: &Arc<KeyAccess>,
    method: &CompiledMethod,
    outcome: &mut Outcome,
) -> Result<(), Denied> {
    // The handshakes and messages of WebSocket APIs have no costs, and count as one unit each.
    if key.measure() == Measure::Requests || outcome.context().kind.is_websocket() {
        return key.spend().await.map(|()| metering::begin(method, None, outcome));
    }
    let cost = method.cost.as_ref().map_or(Cost::DEFAULT, |compiled| &compiled.cost);
    metering::begin(method, Some(key.reserve(cost.reserve()).await?), outcome);
    Ok(())
}

/// Counts a request or message in a key's quota.
pub(crate) async fn spend_of(key: &KeyAccess, outcome: &mut Outcome) -> Result<(), Refusal> {
    conclude(key.spend().await, key, outcome)
}

#[inline]
fn conclude(
    spent: Result<(), Denied>,
    key: &KeyAccess,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    match spent {
        Ok(()) => {
            let is_reserved = outcome.meter.as_ref().is_some_and(|it| it.reservation.is_some());
            outcome
                .decided("quota", |_| if is_reserved { "reserved" } else { "counted" }.to_owned());
            Ok(())
        }
        Err(Denied::Quota) => Err(Refusal::from(Details {
            response: Some(GatewayResponseType::QuotaExceeded),
            status: StatusCode::TOO_MANY_REQUESTS,
            error_type: "LimitExceededException",
            message: Cow::Borrowed("Limit Exceeded"),
            reason: Cow::Owned(format!(
                "the quota of API key {} in usage plan {} {}",
                key.id(),
                key.plan(),
                match key.measure() {
                    Measure::Requests => "is exhausted",
                    Measure::Units => "has too few units left for the route's cost or reserve",
                }
            )),
            validation: None,
        })),
        Err(Denied::Reserved) => Err(Refusal::throttled(format!(
            "requests in flight have reserved the rest of the quota of API key {}",
            key.id()
        ))),
        Err(Denied::Gone) => {
            Err(forbidden("the API key has just left its usage plan, or the plan was deleted"))
        }
        Err(Denied::Unknown) => {
            let reason = "timed out while checking the remaining quota with the cluster";
            Err(Refusal::throttled(reason).caused_by_cluster())
        }
    }
}

fn succeeded(admitted: &Admitted, key: &str, outcome: &mut Outcome) {
    let Some(log) = outcome.log() else { return };
    let stage = &admitted.0.stage;
    log.write(&AccessLine::PlanSuccessful {
        key,
        api: stage.api.as_str(),
        stage: stage.name.as_str(),
    });
}
