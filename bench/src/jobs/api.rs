//! The API whose methods are measured, with a resource for each kind of request.

use std::fmt::Display;
use std::net::SocketAddr;

use serde_json::{Value, json};

use super::issuer::POOL;
use crate::gateway::admin::{Admin, Api, Key};
use crate::upstream;

/// The query that the validator requires.
pub(crate) const QUERY: &str = "?id=it%27s";
/// Number of items in the body, which make it about one kilobyte long.
const ITEMS: usize = 12;

/// Deploys the API with throttles that are never reached, and creates a key for it.
pub(crate) async fn deploy(admin: &Admin, upstream: SocketAddr) -> anyhow::Result<(Api, Key)> {
    let api = deploy_without_key(admin, upstream).await?;
    let key = admin.key(&api).await?;
    Ok((api, key))
}

/// The same without a key.
pub(crate) async fn deploy_without_key(
    admin: &Admin,
    upstream: impl Display,
) -> anyhow::Result<Api> {
    let api = Api { id: admin.import(description(upstream)).await?, resource: String::new() };
    admin.deploy(&api).await?;
    admin.throttle(&api, 1_000_000).await?;
    Ok(api)
}

fn description(upstream: impl Display) -> String {
    let forward = |path: &str, security: Value| {
        let uri = format!("http://{upstream}{path}");
        let method = |verb: &str| {
            let integration = json!({ "type": "http_proxy", "httpMethod": verb, "uri": uri });
            json!({ "security": security, "x-amazon-apigateway-integration": integration })
        };
        json!({ "get": method("GET"), "post": method("POST") })
    };
    json!({
        "openapi": "3.0.1",
        "info": { "title": "phases", "version": "1" },
        "x-amazon-apigateway-request-validators": {
            "all": { "validateRequestBody": true, "validateRequestParameters": true },
        },
        "components": { "schemas": { "Items": model() }, "securitySchemes": security_schemes() },
        "paths": {
            "/plain": forward("/", json!([])),
            "/large": forward(upstream::LARGE_PATH, json!([])),
            "/post": forward(upstream::UPLOAD_PATH, json!([])),
            "/upload": forward(upstream::UPLOAD_PATH, json!([])),
            "/slow": forward(upstream::SLOW_PATH, json!([])),
            "/lambda": { "get": { "x-amazon-apigateway-integration": lambda() } },
            "/keyed": forward("/", json!([{ "key": [] }])),
            "/signed": forward("/", json!([{ "sigv4": [] }])),
            "/jwt": forward("/", json!([{ "pool": [] }])),
            "/full": { "post": full(&format!("http://{upstream}/")) },
        },
    })
    .to_string()
}

/// The schemes `key`, `sigv4` and `pool`.
pub(crate) fn security_schemes() -> Value {
    json!({
        "key": { "type": "apiKey", "name": "x-api-key", "in": "header" },
        "sigv4": {
            "type": "apiKey", "name": "Authorization", "in": "header",
            "x-amazon-apigateway-authtype": "awsSigv4",
        },
        "pool": {
            "type": "apiKey", "name": "Authorization", "in": "header",
            "x-amazon-apigateway-authtype": "cognito_user_pools",
            "x-amazon-apigateway-authorizer": {
                "type": "cognito_user_pools", "providerARNs": [POOL],
            },
        },
    })
}

/// The model of [`body`].
fn model() -> Value {
    let item = json!({
        "type": "object",
        "required": ["name", "price"],
        "properties": { "name": { "type": "string", "maxLength": 40 }, "price": { "type": "number", "minimum": 0 } },
    });
    json!({
        "type": "object",
        "required": ["items"],
        "properties": { "items": { "type": "array", "maxItems": 100, "items": item } },
    })
}

/// A Lambda proxy integration. The upstream stands in for Lambda.
fn lambda() -> Value {
    let function = "arn:aws:lambda:us-east-1:000000000000:function:bench";
    let uri = format!(
        "arn:aws:apigateway:us-east-1:lambda:path{}{function}/invocations",
        upstream::INVOKE_PATH
    );
    json!({ "type": "aws_proxy", "httpMethod": "POST", "uri": uri })
}

/// A method that requires a parameter, validates the body, and renders a template for the request
/// and one for the response.
fn full(endpoint: &str) -> Value {
    let request = r#"{"id": "$util.escapeJavaScript($input.params('id'))", "stage": "$context.stage",
#foreach($item in $input.path('$.items'))"$item.name": $item.price#if($foreach.hasNext), #end#end,
"whole": $input.json('$.items')}"#;
    let answer = r#"#set($root = $input.path('$')){"path": "$root.path", "request": "$context.requestId", "whole": $input.json('$')}"#;
    json!({
        "parameters": [{ "name": "id", "in": "query", "required": true, "schema": { "type": "string" } }],
        "requestBody": { "content": {
            "application/json": { "schema": { "$ref": "#/components/schemas/Items" } },
        } },
        "responses": { "200": { "description": "" } },
        "x-amazon-apigateway-request-validator": "all",
        "x-amazon-apigateway-integration": {
            "type": "http",
            "httpMethod": "POST",
            "uri": endpoint,
            "requestTemplates": { "application/json": request },
            "responses": { "default": {
                "statusCode": "200",
                "responseTemplates": { "application/json": answer },
            } },
        },
    })
}

/// A JSON body that the validator accepts.
pub(crate) fn body() -> String {
    let item = |number: usize| json!({ "name": format!("a thing with number {number}"), "price": 9.5, "note": "it's \"so\"" });
    json!({ "items": (0..ITEMS).map(item).collect::<Vec<_>>() }).to_string()
}
