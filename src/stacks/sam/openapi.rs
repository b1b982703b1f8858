//! What the definitions of REST and HTTP APIs have in common.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::error::{Fault, Result, refuse};
use crate::event::Event;
use crate::expansion::Expansion;
use crate::json::{Json, children, is_no_value, only_if};
use crate::resource::{Resource, check};

/// The key of an operation's integration.
pub(crate) const INTEGRATION: &str = "x-amazon-apigateway-integration";
/// The key of a security scheme's authorizer.
pub(crate) const AUTHORIZER: &str = "x-amazon-apigateway-authorizer";
/// The key of a security scheme's kind.
pub(crate) const AUTH_TYPE: &str = "x-amazon-apigateway-authtype";

/// Whether SAM writes the whole definition.
pub(crate) fn is_generated(api: &Resource) -> bool {
    !api.properties["DefinitionBody"].is_set() && !api.properties["DefinitionUri"].is_set()
}

/// The definition to begin with: the API's own, an empty one, or null for one in S3.
pub(crate) fn begin(api: &Resource, dialect: &str, version: &str) -> Result<Value> {
    let own = &api.properties["DefinitionBody"];
    match (own.is_set(), api.properties["DefinitionUri"].is_set()) {
        (true, true) => {
            refuse!("Specify either 'DefinitionUri' or 'DefinitionBody' property and not both.")
        }
        (true, false) => Ok(own.clone()),
        (false, true) => Ok(Value::Null),
        (false, false) => {
            let info = json!({"version": "1.0", "title": {"Ref": "AWS::StackName"}});
            Ok(json!({dialect: version, "info": info, "paths": {}}))
        }
    }
}

/// Whether a definition has a version and paths.
pub(crate) fn is_valid(body: &Value) -> bool {
    body["paths"].is_object() && (body["swagger"].is_set() || is_version_3(body))
}

/// Whether a definition is of OpenAPI 3.
pub(crate) fn is_version_3(body: &Value) -> bool {
    body["openapi"].text().starts_with("3.") || body["openapi"].as_f64().is_some_and(|it| it >= 3.0)
}

/// Whether a key of a path item is a method.
pub(crate) fn is_method(key: &str) -> bool {
    !["summary", "description", "parameters", "servers"].contains(&key)
}

/// The value itself, or the branches of an `Fn::If` that have a value.
pub(crate) fn branches(value: &mut Value) -> Vec<&mut Value> {
    if value.get("Fn::If").is_none() {
        return vec![value];
    }
    children(value.at("Fn::If")).skip(1).filter(|it| !is_no_value(it)).flat_map(branches).collect()
}

/// The operations of a path for one method, through conditions.
pub(crate) fn operations<'a>(body: &'a mut Value, path: &str, key: &str) -> Vec<&'a mut Value> {
    let items = body.at("paths").get_mut(path).map(branches).unwrap_or_default();
    items.into_iter().filter_map(|item| item.get_mut(key)).flat_map(branches).collect()
}

/// Every operation with its method. Fails for what is no map, which could not be protected.
pub(crate) fn all_operations(body: &mut Value) -> Result<Vec<(&String, &mut Value)>> {
    let malformed =
        || Fault::Here("Every path and method of 'DefinitionBody' must be a map.".into());
    let mut found = Vec::new();
    for item in children(body.at("paths")).flat_map(branches) {
        let members = item.as_object_mut().ok_or_else(malformed)?.iter_mut();
        for (method, operation) in members.filter(|(key, _)| is_method(key)) {
            found.extend(branches(operation).into_iter().map(|it| (method, it)));
        }
    }
    if found.iter().all(|it| it.1.is_object()) { Ok(found) } else { Err(malformed()) }
}

/// Makes an empty operation for an event, unless there is one.
pub(crate) fn reserve(body: &mut Value, event: &Event<'_>) {
    for item in branches(body.at("paths").at(event.path())) {
        if item[event.key()].is_null() {
            item.put(event.key(), json!({}));
        }
    }
}

/// Makes a path conditional if all of its functions are.
pub(crate) fn condition_paths(
    body: &mut Value,
    api: &Resource,
    events: &[&Event<'_>],
    out: &mut Expansion,
) {
    let mut paths: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for event in events {
        paths.entry(event.path()).or_default().insert(event.condition().text());
    }
    for (path, conditions) in paths {
        let name = path.replace('/', "SLASH").replace('{', "OB").replace('}', "CB");
        let condition = out.any_of(&format!("{}{name}PathCondition", api.id), conditions);
        let item = body.at("paths").at(path);
        *item = only_if(&condition, item.take());
    }
}

/// Writes `DisableExecuteApiEndpoint` where the version of the definition has it.
pub(crate) fn set_default_endpoint(body: &mut Value, disabled: &Value) {
    let set = |holder: &mut Value| {
        let configuration = holder.at("x-amazon-apigateway-endpoint-configuration");
        configuration.put("disableExecuteApiEndpoint", disabled.clone());
    };
    if !is_version_3(body) {
        return set(body);
    }
    if !body["servers"].is_set() {
        body.put("servers", json!([{}]));
    }
    children(body.at("servers")).for_each(set);
}

/// The sources in the `Identity` of the authorizer `name`. An expression begins with `request` if
/// it names a part of the request, and else with `other`.
pub(crate) fn identity_sources(
    name: &str,
    identity: &Value,
    request: &str,
    other: &str,
) -> Result<Vec<String>> {
    let path = format!("Auth.Authorizers.{name}.Identity");
    check(identity, &path, "Headers:l QueryStrings:l StageVariables:l Context:l")?;
    let mut sources = Vec::new();
    for (key, start, part) in [
        ("Headers", request, "header"),
        ("QueryStrings", request, "querystring"),
        ("StageVariables", other, "stageVariables"),
        ("Context", other, "context"),
    ] {
        for (index, source) in identity[key].items().iter().enumerate() {
            let Some(source) = source.as_str() else {
                refuse!("Property '{path}.{key}[{index}]' should be a string.");
            };
            sources.push(format!("{start}{part}.{source}"));
        }
    }
    Ok(sources)
}

/// The security scheme of `AWS_IAM`.
pub(crate) fn iam_scheme() -> Value {
    json!({"type": "apiKey", "name": "Authorization", "in": "header", AUTH_TYPE: "awsSigv4"})
}

/// The entry of `security` for the `DefaultAuthorizer`, which must be one of the `schemes`.
pub(crate) fn default_requirement(auth: &Value, schemes: &Value) -> Result<Value> {
    let name = auth["DefaultAuthorizer"].text();
    if schemes.get(name).is_none() {
        refuse!(
            "Unable to set DefaultAuthorizer because '{name}' was not defined in 'Authorizers'."
        );
    }
    Ok(json!({name: auth["Authorizers"][name]["AuthorizationScopes"].items()}))
}
