//! `AWS::Serverless::WebSocketApi`: an API with a function behind each route.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::domain;
use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, is_alphanumeric, reference};
use crate::permission::{self, PARTITION};
use crate::resource::Resource;

const OF_API: &str = "ApiKeySelectionExpression Description DisableExecuteApiEndpoint \
    DisableSchemaValidation IpAddressType Name RouteSelectionExpression";
const OF_STAGE: &str = "AccessLogSettings DefaultRouteSettings RouteSettings StageVariables";
const OF_ROUTE: &str = "ApiKeyRequired ModelSelectionExpression OperationName RequestModels \
    RequestParameters RouteResponseSelectionExpression";
const OTHERS: &str = "Routes:m! RouteSelectionExpression:! Auth:m Domain:m FailOnWarnings \
    PropagateTags:b StageName:s Tags:m";

/// Adds the API with its routes and its stage.
pub(crate) fn expand(api: &Resource, out: &mut Expansion) -> Result {
    api.check(&[OF_API, OF_STAGE, OTHERS])?;
    let given = &api.properties;
    if !given["Routes"].is_set() {
        refuse!("WebSocket API must have at least one route.");
    }
    let mut tags = given["Tags"].clone();
    tags.put("websocketapi:createdBy", "SAM");
    let mut properties = json!({"Name": api.id, "ProtocolType": "WEBSOCKET", "Tags": tags});
    properties.copy(given, OF_API);
    out.add(api, &api.id, api.main("ApiGatewayV2::Api", properties))?;

    let name = given["StageName"].or(&json!("default")).clone();
    if name == "$default" {
        refuse!("Stages cannot be named $default for WebSocket APIs.");
    }
    let mut routes = Vec::new();
    let mut seen = HashSet::new();
    for (key, given) in given["Routes"].members() {
        let id = route(api, key, given, &name, out)?;
        if !seen.insert(id.clone()) {
            refuse!("Route key '{key}' produces the same logical ID as another route: {id}.");
        }
        routes.push(id);
    }
    authorize(api, out)?;

    if !given["PropagateTags"].is_set() {
        tags = json!({"websocketapi:createdBy": "SAM"});
    }
    let id =
        if name == "default" { format!("{}DefaultStage", api.id) } else { api.stage_id(&name) };
    let mut stage =
        json!({"ApiId": reference(&api.id), "StageName": name, "Tags": tags, "AutoDeploy": true});
    stage.copy(given, OF_STAGE);
    let mut stage = api.part("ApiGatewayV2::Stage", stage);
    stage.put("DependsOn", given["RouteSettings"].is_set().then_some(routes));
    out.add(api, &id, stage)?;
    out.name(api, "Stage", &id);
    domain::v2(api, &id, &tags, out)
}

/// Adds a route with its integration and permission, and returns its logical ID.
fn route(
    api: &Resource,
    key: &str,
    given: &Value,
    stage: &Value,
    out: &mut Expansion,
) -> Result<String> {
    if !is_alphanumeric(key) && !["$connect", "$disconnect", "$default"].contains(&key) {
        refuse!(
            "Route key '{key}' must be alphanumeric. Only $connect, $disconnect, and $default \
             special routes are supported."
        );
    }
    let function = &given["FunctionArn"];
    if !function.is_set() {
        refuse!("Route must have associated function.");
    }
    if given["RequestParameters"].is_set() && key != "$connect" {
        refuse!("Request parameters are only supported for the $connect route in WebSocket APIs.");
    }
    let (first, rest) = key.trim_start_matches('$').split_at_checked(1).unwrap_or_default();
    let id = |part| format!("{}{}{}{part}", api.id, first.to_uppercase(), rest.to_lowercase());
    let target = json!({"Fn::Join": ["/", ["integrations", reference(&id("Integration"))]]});
    let mut route = json!({"ApiId": reference(&api.id), "RouteKey": key, "Target": target});
    route.copy(given, OF_ROUTE);
    out.add(api, &id("Route"), api.part("ApiGatewayV2::Route", route))?;

    let mut integration = json!({
        "ApiId": reference(&api.id),
        "IntegrationType": "AWS_PROXY",
        "IntegrationUri": permission::invocation(PARTITION, "FunctionArn", function),
    });
    integration.copy(given, "IntegrationTimeout>TimeoutInMillis");
    out.add(api, &id("Integration"), api.part("ApiGatewayV2::Integration", integration))?;

    let name = stage.as_str().unwrap_or("${__StageName__}");
    let arn = permission::source_arn(PARTITION, &format!("${{{}.ApiId}}/{name}/{key}", api.id));
    let source =
        if stage.is_string() { json!(arn) } else { json!([arn, {"__StageName__": stage}]) };
    out.add(api, &id("Permission"), permission::grant(api, function, &source))?;
    Ok(id("Route"))
}

/// Protects the route `$connect`.
fn authorize(api: &Resource, out: &mut Expansion) -> Result {
    let auth = &api.properties["Auth"];
    if !auth.is_set() {
        return Ok(());
    }
    if api.properties["Routes"]["$connect"].is_null() {
        refuse!("Authorization is only available if there is a $connect route.");
    }
    let id = format!("{}ConnectAuthorizer", api.id);
    let route = out.resources.at(&format!("{}ConnectRoute", api.id)).at("Properties");
    route.copy(auth, "AuthType>AuthorizationType");
    match auth["AuthType"].text() {
        "AWS_IAM" | "NONE" => return Ok(()),
        "CUSTOM" if auth["AuthArn"].is_set() => route.put("AuthorizerId", reference(&id)),
        "CUSTOM" => refuse!("AuthArn must be specified if AuthType is CUSTOM."),
        other => refuse!("AuthType '{other}' is not one of AWS_IAM, CUSTOM or NONE."),
    }
    let mut authorizer = json!({
        "ApiId": reference(&api.id),
        "AuthorizerType": "REQUEST",
        "AuthorizerUri": permission::invocation(PARTITION, "AuthArn", &auth["AuthArn"]),
        "Name": id,
    });
    authorizer.copy(auth, "Name IdentitySource InvokeRole>AuthorizerCredentialsArn");
    if !auth["InvokeRole"].is_set() {
        let grant = permission::for_authorizer(api, PARTITION, &auth["AuthArn"]);
        out.add(api, &format!("{}AuthorizerPermission", api.id), grant)?;
    }
    out.add(api, &id, api.part("ApiGatewayV2::Authorizer", authorizer))
}
