//! The names of an API's stages, for lists and choices.

use futures_util::future::LocalBoxFuture;

use crate::pages::prelude::*;

/// The names of the stages of an item of [`all`](super::all).
pub(crate) async fn of(visit: &Visit, api: &Value) -> Result<Vec<String>> {
    let operation = match api.str("apis") {
        "restapis" => "apigateway GetStages GET /restapis/{id}/stages",
        _ => "apigatewayv2 GetStages GET /v2/apis/{id}/stages",
    };
    let all = visit.all_with(operation, json!({"id": api["id"]})).await?;
    Ok(all.iter().map(|stage| stage.text("stageName")).collect())
}

/// The stage names of an API of either version. The list is empty if they cannot be read.
pub(crate) async fn by_id(visit: &Visit, id: &str) -> Vec<String> {
    for apis in ["restapis", "apis"] {
        if let Ok(all) = of(visit, &json!({"apis": apis, "id": id})).await {
            return all;
        }
    }
    Vec::new()
}

/// The choices of a form's field `stage`, for the API in its field `apiId`.
pub(super) fn choices<'v>(visit: &'v Visit, values: &'v Value) -> LocalBoxFuture<'v, Vec<String>> {
    Box::pin(by_id(visit, values.str("apiId")))
}
