//! Counts a request in the quota of its API key. This is the last check, so that refused requests
//! are not counted.

use std::borrow::Cow;

use http::StatusCode;

use super::api_key::forbidden;
use super::throttle::too_many;
use crate::execute::state::{Admitted, Keyed, Outcome};
use crate::message::{Details, Refusal};
use crate::usage::{Denied, KeyAccess};
use turnpike_model::rest::GatewayResponseType;
use turnpike_observe::execution_log::AccessLine;

/// Counts the request. Source: docs/aws-behaviour/requests.md#quotas.
pub(crate) async fn spend(keyed: Keyed, outcome: &mut Outcome) -> Result<Admitted, Refusal> {
    let Keyed { admitted, key } = keyed;
    let Some(key) = key else {
        succeeded(&admitted, "", outcome);
        return Ok(admitted);
    };
    spend_of(&key, outcome).await?;
    succeeded(&admitted, key.value(), outcome);
    Ok(admitted)
}

/// Counts a request or message in a key's quota.
pub(crate) async fn spend_of(key: &KeyAccess, outcome: &mut Outcome) -> Result<(), Refusal> {
    match key.spend().await {
        Ok(()) => {
            outcome.decided("quota", |_| "counted".to_owned());
            Ok(())
        }
        Err(Denied::Quota) => Err(Refusal::from(Details {
            response: Some(GatewayResponseType::QuotaExceeded),
            status: StatusCode::TOO_MANY_REQUESTS,
            error_type: "LimitExceededException",
            message: Cow::Borrowed("Limit Exceeded"),
            reason: Cow::Owned(format!(
                "the quota of API key {} in usage plan {} is exhausted",
                key.id(),
                key.plan()
            )),
            validation: None,
        })),
        Err(Denied::Gone) => Err(forbidden("the API key's usage plan has just been deleted")),
        Err(Denied::Unknown) => Err(too_many(Cow::Borrowed(
            "timed out while checking the remaining quota with the cluster",
        ))),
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
