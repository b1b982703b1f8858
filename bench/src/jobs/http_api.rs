//! HTTP APIs with the routes that are measured beside the REST API's methods.

use std::fmt::Display;
use std::net::SocketAddr;

use reqwest::Method;
use serde_json::json;

use crate::gateway::admin::{Admin, Api, STAGE, text};

/// Deploys `GET /plain` and `GET /jwt`, with the throttle that the REST API has.
pub(super) async fn deploy(
    admin: &Admin,
    upstream: SocketAddr,
    issuer: &str,
) -> anyhow::Result<Api> {
    let api = json!({ "name": "routes", "protocolType": "HTTP" });
    let id = text(&admin.call(Method::POST, "/v2/apis", api).await?, "apiId")?;
    let create =
        async |kind, body| admin.call(Method::POST, &format!("/v2/apis/{id}/{kind}"), body).await;
    let integration = json!({
        "integrationType": "HTTP_PROXY", "integrationMethod": "GET",
        "integrationUri": format!("http://{upstream}/"), "payloadFormatVersion": "1.0",
    });
    let integration = text(&create("integrations", integration).await?, "integrationId")?;
    let target = format!("integrations/{integration}");
    let authorizer = json!({
        "name": "tokens", "authorizerType": "JWT",
        "identitySource": ["$request.header.Authorization"],
        "jwtConfiguration": { "issuer": issuer, "audience": ["bench"] },
    });
    let guarded = json!({
        "routeKey": "GET /jwt", "target": target, "authorizationType": "JWT",
        "authorizerId": create("authorizers", authorizer).await?["authorizerId"],
    });
    create("routes", guarded).await?;
    create("routes", json!({ "routeKey": "GET /plain", "target": target })).await?;
    with_stage(admin, id).await
}

/// Deploys a transparent API that forwards every path.
pub(crate) async fn transparent(admin: &Admin, upstream: impl Display) -> anyhow::Result<Api> {
    let tags = json!({ "turnpike:transparent": "on" });
    let api = json!({ "name": "service", "protocolType": "HTTP", "tags": tags });
    let id = text(&admin.call(Method::POST, "/v2/apis", api).await?, "apiId")?;
    let create =
        async |kind, body| admin.call(Method::POST, &format!("/v2/apis/{id}/{kind}"), body).await;
    let integration = json!({
        "integrationType": "HTTP_PROXY", "integrationMethod": "ANY",
        "integrationUri": format!("http://{upstream}"), "payloadFormatVersion": "1.0",
    });
    let integration = text(&create("integrations", integration).await?, "integrationId")?;
    let route = json!({ "routeKey": "$default", "target": format!("integrations/{integration}") });
    create("routes", route).await?;
    with_stage(admin, id).await
}

async fn with_stage(admin: &Admin, id: String) -> anyhow::Result<Api> {
    let throttle = json!({ "throttlingRateLimit": 1_000_000, "throttlingBurstLimit": 1_000_000 });
    let stage = json!({ "stageName": STAGE, "autoDeploy": true, "defaultRouteSettings": throttle });
    admin.call(Method::POST, &format!("/v2/apis/{id}/stages"), stage).await?;
    Ok(Api { id, resource: String::new() })
}
