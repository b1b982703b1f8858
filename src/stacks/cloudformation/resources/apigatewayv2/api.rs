//! `AWS::ApiGatewayV2::Api`. Its properties win over what its OpenAPI document says.

use serde_json::{Value, json};

use crate::client::Request;
use crate::handler::Step;
use crate::plan::changed;
use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update, call_once, document};
use turnpike_control::wire::Error;

pub(super) struct Api;

impl Entity for Api {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::Api",
        properties: "ApiKeySelectionExpression BasePath Body:json BodyS3Location:{Bucket Etag Key
            Version} CorsConfiguration:{AllowCredentials:bool AllowHeaders:[text]
            AllowMethods:[text] AllowOrigins:[text] ExposeHeaders:[text] MaxAge:int}
            CredentialsArn Description DisableExecuteApiEndpoint:bool
            DisableSchemaValidation:bool FailOnWarnings:bool IpAddressType Name
            ProtocolType^ RouteKey RouteSelectionExpression Tags:<text> Target Version",
        attributes: "ApiId ApiEndpoint ExecuteApiArn",
        path: "/v2/apis",
        key: Key::Chosen("apis"),
        generated: "name",
        unsent: &["BasePath", "Body", "BodyS3Location", "FailOnWarnings"],
        unread: &["CredentialsArn", "RouteKey", "Target"],
        update: Update::Merge(Merge { defaults, ..Merge::PLAIN }),
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let (body, mut all) = (document(step).await?, Self::KIND.members(&step.properties));
        if body.is_some() && all["protocolType"].is_null() {
            all["protocolType"] = "HTTP".into();
        }
        Self::KIND.create_of(step, all).await?;
        step.set("ExecuteApiArn", step.arn("execute-api", &step.id()));
        match body {
            Some(body) => import(step, body).await,
            None => Ok(()),
        }
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Self::KIND.update(step, old).await?;
        let changes = changed(old, &step.properties);
        let is_removed = |name: &str| changes.contains(name) && step.properties[name].is_null();
        // What a property no longer says, the document may.
        let imports =
            |name: &&str| Self::KIND.unsent.contains(name) || *name != "Tags" && is_removed(name);
        if changes.iter().any(imports)
            && let Some(body) = document(step).await?
        {
            import(step, body).await?;
        } else if is_removed("CorsConfiguration") {
            step.change(Request::new("DELETE", format!("{}/cors", Self::KIND.place(step)))).await?;
        }
        Ok(())
    }
}

async fn import(step: &Step<'_>, mut body: String) -> Result<(), Error> {
    let all = Api::KIND.members(&step.properties);
    // Otherwise a stage that deploys by itself would be without CORS for a moment.
    if let Some(cors) = all.get("corsConfiguration")
        && let Ok(mut parsed @ Value::Object(_)) = serde_json::from_str(&body)
    {
        parsed["x-amazon-apigateway-cors"] = cors.clone();
        body = parsed.to_string();
    }
    let request = Request::new("PUT", Api::KIND.place(step))
        .query("basepath", &step.properties["BasePath"])
        .query("failOnWarnings", &step.properties["FailOnWarnings"]);
    call_once(step, request.json(&json!({"body": body}))).await?;
    Api::KIND.reassert(step, &all).await
}

fn defaults() -> Value {
    json!({
        "apiKeySelectionExpression": "$request.header.x-api-key",
        "corsConfiguration": null,
        "ipAddressType": "ipv4",
        "name": null,
        "routeKey": "$default",
        "routeSelectionExpression": null,
        "target": null,
    })
}
