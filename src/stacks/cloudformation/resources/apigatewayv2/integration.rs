//! `AWS::ApiGatewayV2::Integration`.

use serde_json::{Value, json};

use crate::client::Request;
use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update, path_of, take};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;

/// The default timeouts, in milliseconds.
const HTTP_TIMEOUT: u32 = 30_000;
const WEBSOCKET_TIMEOUT: u32 = 29_000;

pub(super) struct Integration;

impl Entity for Integration {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::Integration",
        properties: "ApiId!^ ConnectionId ConnectionType ContentHandlingStrategy CredentialsArn
            Description IntegrationMethod IntegrationSubtype IntegrationType!
            IntegrationUri PassthroughBehavior PayloadFormatVersion
            RequestParameters:<text> RequestTemplates:<text>
            ResponseParameters:<{ResponseParameters:[{Destination Source}]}>
            ResponseTransferMode TemplateSelectionExpression TimeoutInMillis:int TlsConfig:{ServerNameToVerify}",
        attributes: "IntegrationId",
        path: "/v2/apis/{ApiId}/integrations",
        key: Key::Chosen("integrations"),
        sent,
        shown,
        update: Update::Merge(Merge {
            defaults,
            emptied: &["requestParameters", "responseParameters"],
            ..Merge::PLAIN
        }),
        ..Kind::PART
    };

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let (old, mut new) = (Self::KIND.members(old), Self::KIND.members(&step.properties));
        if old["timeoutInMillis"].is_number() && new["timeoutInMillis"].is_null() {
            let api = step.read(Request::new("GET", path_of(step, "/v2/apis/{ApiId}"))).await?;
            new["timeoutInMillis"] =
                if api["protocolType"] == "HTTP" { HTTP_TIMEOUT } else { WEBSOCKET_TIMEOUT }.into();
        }
        Self::KIND.apply(step, &Self::KIND.place(step), &old, &new).await
    }
}

fn defaults() -> Value {
    json!({
        "connectionType": "INTERNET",
        "passthroughBehavior": "WHEN_NO_MATCH",
        "payloadFormatVersion": "1.0",
    })
}

fn sent(integration: &mut Value) {
    for (status, listed) in members(&take(integration, "responseParameters")) {
        let mappings = items(&listed["responseParameters"]).iter();
        integration["responseParameters"][status] =
            mappings.map(|it| (text(&it["destination"]), text(&it["source"]))).collect();
    }
    // In an update, an empty value would remove the mapping itself.
    let mappings = integration.get_mut("requestParameters").and_then(Value::as_object_mut);
    for (key, value) in mappings.into_iter().flatten() {
        if key.starts_with("remove:") && *value == "" {
            *value = "''".into();
        }
    }
}

fn shown(integration: &mut Value, properties: &Value) {
    for (status, mappings) in members(&take(integration, "responseParameters")) {
        integration["responseParameters"][status]["responseParameters"] = members(mappings)
            .map(|(key, value)| json!({"destination": key, "source": value}))
            .collect();
    }
    // The proxies of HTTP APIs take it, and don't show it.
    if integration["passthroughBehavior"].is_null() {
        integration["passthroughBehavior"] = properties["PassthroughBehavior"].clone();
    }
}
