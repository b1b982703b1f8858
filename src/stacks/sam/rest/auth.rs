//! Who may call the methods of a REST API: authorizers, IAM and API keys.

use serde_json::{Value, json};

use super::policy::Policy;
use crate::error::{Result, refuse};
use crate::event::Event;
use crate::expansion::Expansion;
use crate::json::Json;
use crate::openapi::{self, AUTH_TYPE, AUTHORIZER};
use crate::resource::{Resource, check, unknown};
use crate::{permission, python};

const SHAPE: &str = "Authorizers:m DefaultAuthorizer:s InvokeRole ApiKeyRequired ResourcePolicy:m \
    AddDefaultAuthorizerToCorsPreflight AddApiKeyRequiredToCorsPreflight UsagePlan:m";
const SCHEMES: &str = "securityDefinitions";

/// Writes the `Auth` of an API, whose parameters are filled in, and adds its permissions.
pub(super) fn add(body: &mut Value, api: &Resource, auth: &Value, out: &mut Expansion) -> Result {
    if unknown(auth, SHAPE).is_some() {
        refuse!("Invalid value for 'Auth' property");
    }
    check(auth, "Auth", SHAPE)?;
    let mut schemes = json!({});
    schemes.put("AWS_IAM", (auth["DefaultAuthorizer"] == "AWS_IAM").then(openapi::iam_scheme));
    for (name, given) in python::ordered(&auth["Authorizers"]) {
        schemes.put(name, scheme(name, given, &out.partition)?);
        if given["FunctionArn"].is_set() && !given["DisableFunctionDefaultPermissions"].is_set() {
            let grant = permission::for_authorizer(api, &out.partition, &given["FunctionArn"]);
            out.add(api, &format!("{}{name}AuthorizerPermission", api.id), grant)?;
        }
    }
    let mut policy = Policy::of(body, api, out)?;
    if auth["ResourcePolicy"].is_set() {
        for (path, item) in python::ordered(&body["paths"]) {
            policy.restrict(path, item, &auth["ResourcePolicy"])?;
        }
        policy.write(body, &auth["ResourcePolicy"]["CustomStatements"])?;
    }
    for (name, scheme) in python::ordered(&schemes) {
        body.at(SCHEMES).put(name, scheme.clone());
    }
    if auth["DefaultAuthorizer"].is_set() && schemes.is_set() {
        let requirement = openapi::default_requirement(auth, &schemes)?;
        for operation in protected(body, &auth["AddDefaultAuthorizerToCorsPreflight"])? {
            out.spend(requirement.size())?;
            let is_one = |name: &str| name == "AWS_IAM" || schemes.get(name).is_some();
            let security = with_default(operation, &requirement, is_one, "NONE");
            operation.put("security", (!security.is_empty()).then_some(security));
        }
    }
    if auth["ApiKeyRequired"].is_set() {
        let requirement = require_key(body);
        for operation in protected(body, &auth["AddApiKeyRequiredToCorsPreflight"])? {
            let mut security =
                with_default(operation, &requirement, |it| it == "api_key", "api_key_false");
            security.dedup_by(|a, b| a == b && *a == requirement);
            operation.put("security", security);
        }
    }
    Ok(())
}

/// The operations that a default is for: `OPTIONS` too, unless `preflight` is false.
fn protected<'a>(body: &'a mut Value, preflight: &Value) -> Result<Vec<&'a mut Value>> {
    let all = openapi::all_operations(body)?.into_iter();
    Ok(all.filter(|it| it.0 != "options" || preflight != false).map(|it| it.1).collect())
}

/// An operation's `security` with the default, unless it has one of that kind or the `waiver`.
fn with_default(
    operation: &Value,
    default: &Value,
    of_kind: impl Fn(&str) -> bool,
    waiver: &str,
) -> Vec<Value> {
    let entries = operation["security"].items().iter().cloned();
    let (own, mut others): (Vec<_>, Vec<_>) =
        entries.partition(|entry| entry.members().any(|(name, _)| of_kind(name)));
    match others.iter().position(|entry| entry.get(waiver).is_some()) {
        Some(place) => drop(others.remove(place)),
        None if own.is_empty() => others.push(default.clone()),
        None => others.extend(own),
    }
    others
}

/// Defines a scheme unless the definition has it, and returns the entry of `security` for it.
fn require(body: &mut Value, name: &str, scheme: Value) -> Value {
    if body[SCHEMES][name].is_null() {
        body.at(SCHEMES).put(name, scheme);
    }
    json!({name: []})
}

fn require_key(body: &mut Value) -> Value {
    require(body, "api_key", json!({"type": "apiKey", "name": "x-api-key", "in": "header"}))
}

/// Writes the `Auth` of an event.
pub(super) fn add_for_event(
    body: &mut Value,
    api: &Resource,
    event: &Event<'_>,
    out: &Expansion,
) -> Result {
    let own = &event.properties["Auth"];
    if own["ResourcePolicy"].is_set() {
        let mut policy = Policy::of(body, api, out)?;
        policy.restrict(event.path(), &body["paths"][event.path()], &own["ResourcePolicy"])?;
        policy.write(body, &own["ResourcePolicy"]["CustomStatements"])?;
    }
    let mut security = Vec::new();
    match own["Authorizer"].text() {
        "" => {}
        "AWS_IAM" => {
            let mut scheme = json!({AUTH_TYPE: "awsSigv4"});
            scheme.copy(&openapi::iam_scheme(), "type name in");
            security.push(require(body, "AWS_IAM", scheme));
        }
        name => {
            let requirement = event.requirement(name, &api.properties["Auth"])?;
            let inherited = own["AuthorizationScopes"].is_null();
            security.push(if inherited { out.resolve(&requirement)? } else { requirement });
        }
    }
    match &own["ApiKeyRequired"] {
        Value::Null => {}
        required if required.is_set() => security.push(require_key(body)),
        _ if !api.properties["Auth"]["ApiKeyRequired"].is_set() => refuse!(
            "Unable to set ApiKeyRequired [False] {} because the related API does not specify any \
             ApiKeyRequired.",
            event.place()
        ),
        _ => security.push(json!({"api_key_false": []})),
    }
    for operation in openapi::operations(body, event.path(), event.key()) {
        for entry in &security {
            out.spend(entry.size())?;
            operation.at("security").push(entry.clone());
        }
    }
    Ok(())
}

/// The `credentials` of an integration, from the `Auth` of its event and of its API; or null.
pub(super) fn credentials(own: &Value, api: &Value) -> Value {
    let authorizer = if own.is_set() { &own["Authorizer"] } else { &api["DefaultAuthorizer"] };
    let caller = json!("CALLER_CREDENTIALS");
    match own.get("InvokeRole").or(api.get("InvokeRole")).unwrap_or(&caller) {
        role if authorizer != "AWS_IAM" || role == "NONE" || !role.is_set() => Value::Null,
        role if *role == caller => "arn:aws:iam::*:user/*".into(),
        role => role.clone(),
    }
}

fn scheme(name: &str, given: &Value, partition: &str) -> Result<Value> {
    let shape = "Identity:m AuthorizationScopes:l DisableFunctionDefaultPermissions:b";
    check(given, &format!("Auth.Authorizers.{name}"), shape)?;
    let identity = &given["Identity"];
    let mut scheme = json!({"type": "apiKey", "name": "Authorization", "in": "header"});
    scheme.copy(identity, "Header>name");
    let mut authorizer = json!({"type": "token"});
    if given["UserPoolArn"].is_set() {
        scheme.put(AUTH_TYPE, "cognito_user_pools");
        authorizer.put("type", "cognito_user_pools");
        authorizer.put("providerARNs", given["UserPoolArn"].items());
    } else if given["FunctionArn"].is_set() {
        scheme.put(AUTH_TYPE, "custom");
        let uri = permission::invocation(partition, "__FunctionArn__", &given["FunctionArn"]);
        authorizer.put("authorizerUri", uri);
        authorizer.copy(identity, "ReauthorizeEvery>authorizerResultTtlInSeconds");
        if given["FunctionInvokeRole"] != "NONE" {
            authorizer.copy(given, "FunctionInvokeRole>authorizerCredentials");
        }
    } else {
        refuse!("{name} Authorizer must define 'FunctionArn' or 'UserPoolArn'.");
    }
    match python::display(given["FunctionPayloadType"].or(&json!("TOKEN"))).as_str() {
        "REQUEST" if !given["UserPoolArn"].is_set() => {
            let sources = openapi::identity_sources(name, identity, "method.request.", "")?;
            if sources.is_empty() && python::display(&identity["ReauthorizeEvery"]) != "0" {
                refuse!(
                    "{name} Authorizer must specify Identity with at least one of Headers, \
                     QueryStrings, StageVariables, or Context."
                );
            }
            scheme.put("name", "Unused");
            authorizer.put("type", "request");
            authorizer.put("identitySource", (!sources.is_empty()).then(|| sources.join(", ")));
        }
        "TOKEN" | "REQUEST" => {
            authorizer.copy(identity, "ValidationExpression>identityValidationExpression")
        }
        other => refuse!("{name} Authorizer has invalid 'FunctionPayloadType': {other}."),
    }
    scheme.put(AUTHORIZER, authorizer);
    Ok(scheme)
}
