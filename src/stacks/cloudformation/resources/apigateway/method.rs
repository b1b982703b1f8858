//! `AWS::ApiGateway::Method`, with its integration and their responses. No stage serves the states
//! between its calls.

use std::collections::BTreeSet;

use serde_json::Value;

use super::entity::{Entity, Kind, Patch, Update, call_once, take};
use crate::client::{Request, segment};
use crate::handler::Step;
use crate::template::{MASK, items, listed, members, text};
use turnpike_control::wire::{Error, if_found};

pub(super) struct Method;

impl Entity for Method {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Method",
        properties: "ApiKeyRequired:bool AuthorizationScopes:[text] AuthorizationType AuthorizerId
            HttpMethod!^ Integration:{CacheKeyParameters:[text] CacheNamespace
            ConnectionId ConnectionType ContentHandling Credentials IntegrationHttpMethod
            IntegrationResponses:[{ContentHandling ResponseParameters:<text>
            ResponseTemplates:<text> SelectionPattern StatusCode!}] IntegrationTarget
            PassthroughBehavior RequestParameters:<text> RequestTemplates:<text>
            ResponseTransferMode TimeoutInMillis:int Type! Uri}
            MethodResponses:[{ResponseModels:<text> ResponseParameters:<bool>
            StatusCode!}] OperationName RequestModels:<text> RequestParameters:<bool>
            RequestValidatorId ResourceId!^ RestApiId!^",
        path: "/restapis/{RestApiId}/resources/{ResourceId}/methods",
        id: "{RestApiId}|{ResourceId}|{Key}",
        renamed: &[("Integration", "methodIntegration")],
        sent,
        shown,
        update: Update::Patch(patch),
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        warn_of_shadowed(step);
        let mut all = Self::KIND.members(&step.properties);
        let (responses, integration) =
            (take(&mut all, "methodResponses"), take(&mut all, "methodIntegration"));
        let verb = text(&all["httpMethod"]);
        step.set("Key", verb);
        let path = Self::KIND.place(step);
        step.change(Request::new("PUT", &path).json(&all)).await?;
        Self::KIND.made(step, verb).await?;
        put_responses(step, &path, &responses).await?;
        if integration.is_null() {
            return Ok(());
        }
        let path = format!("{path}/integration");
        step.change(put_integration(&path, &integration)).await?;
        put_responses(step, &path, &integration["integrationResponses"]).await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        warn_of_shadowed(step);
        let (old, new) = (Self::KIND.members(old), Self::KIND.members(&step.properties));
        let path = Self::KIND.place(step);
        Self::KIND.apply(step, &path, &old, &new).await?;
        if old["methodResponses"] != new["methodResponses"] {
            let found = step.remember("method", async || Self::get(step).await).await?;
            for (status, _) in members(&found["methodResponses"]) {
                step.change(Request::new("DELETE", format!("{path}/responses/{status}"))).await?;
            }
            put_responses(step, &path, &new["methodResponses"]).await?;
        }
        let path = format!("{path}/integration");
        match &new["methodIntegration"] {
            same if *same == old["methodIntegration"] => Ok(()),
            Value::Null => if_found(step.change(Request::new("DELETE", path)).await).map(drop),
            integration => {
                call_once(step, put_integration(&path, integration)).await?;
                put_responses(step, &path, &integration["integrationResponses"]).await
            }
        }
    }
}

/// The call removes the integration's responses.
fn put_integration(path: &str, integration: &Value) -> Request {
    let mut all = integration.clone();
    all["httpMethod"] = take(&mut all, "integrationHttpMethod");
    take(&mut all, "integrationResponses");
    Request::new("PUT", path).json(&all)
}

async fn put_responses(step: &Step<'_>, path: &str, responses: &Value) -> Result<(), Error> {
    for response in items(responses) {
        let status = segment(text(&response["statusCode"]));
        step.change(Request::new("PUT", format!("{path}/responses/{status}")).json(response))
            .await?;
    }
    Ok(())
}

/// CloudFormation accepts integration responses with the same selection pattern, and API Gateway
/// does not. Keeps the first of each pattern, and returns the status codes of the others.
fn remove_shadowed(responses: &mut Value, pattern: &str, status: &str) -> Vec<String> {
    let Some(all) = responses.as_array_mut() else { return Vec::new() };
    let mut seen = BTreeSet::new();
    let shadowed = all.extract_if(.., |it| !seen.insert(text(&it[pattern]).to_owned()));
    shadowed.map(|it| text(&it[status]).to_owned()).collect()
}

fn warn_of_shadowed(step: &Step<'_>) {
    let mut responses = step.properties["Integration"]["IntegrationResponses"].clone();
    let shadowed = remove_shadowed(&mut responses, "SelectionPattern", "StatusCode");
    if !shadowed.is_empty() {
        let secrets = step.secrets();
        let statuses = secrets.of("Integration").of("IntegrationResponses");
        step.warn(format!(
            "Turnpike skips the integration responses {}: an earlier one has the same \
             SelectionPattern, or is already the default.",
            if statuses.any() { MASK.to_owned() } else { listed(shadowed) }
        ));
    }
}

fn sent(method: &mut Value) {
    if let Some(responses) = method.pointer_mut("/methodIntegration/integrationResponses") {
        remove_shadowed(responses, "selectionPattern", "statusCode");
    }
    method["httpMethod"] = text(&method["httpMethod"]).to_ascii_uppercase().into();
    method["authorizationType"] =
        method["authorizationType"].as_str().unwrap_or("NONE").to_ascii_uppercase().into();
}

fn shown(method: &mut Value, properties: &Value) {
    let list = |map: &mut Value| *map = members(map).map(|(_, one)| one.clone()).collect();
    list(&mut method["methodResponses"]);
    if let Some(integration) = method.get_mut("methodIntegration") {
        integration["integrationHttpMethod"] = take(integration, "httpMethod");
        list(&mut integration["integrationResponses"]);
        // A mock accepts these members without storing them, so they cannot drift.
        if integration["type"] == "MOCK" {
            let declared = &properties["Integration"];
            integration["integrationHttpMethod"] = declared["IntegrationHttpMethod"].clone();
            integration["uri"] = declared["Uri"].clone();
            if integration["connectionType"].is_null() {
                integration["connectionType"] = "INTERNET".into();
            }
        }
    }
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("apiKeyRequired authorizationType operationName requestValidatorId");
    // An authorizer that the old type didn't use has not been kept.
    if patch.change("authorizationType").or(patch.change("authorizerId")).is_some() {
        patch.push("replace", "authorizerId", &patch.new["authorizerId"]);
    }
    patch.values("authorizationScopes");
    patch.entries("add", "requestModels");
    patch.entries("add", "requestParameters");
}
