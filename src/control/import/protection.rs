//! Finds methods that an import would leave without their API key requirement or authorizer.

use std::collections::HashMap;

use serde_json::Value;

use crate::apis::ApiType;
use crate::client::{Client, all};
use turnpike_apigateway::adapter::{Guard, Operation};
use turnpike_model::json::{members, text};

/// Describes each loss, such as `GET /orders (API key)`.
pub(crate) async fn losses(
    client: &dyn Client,
    (kind, api): (ApiType, &str),
    operations: &[Operation],
) -> anyhow::Result<Vec<String>> {
    let current: HashMap<String, Value> = methods(client, kind, api).await?.into_iter().collect();
    let mut losses = Vec::new();
    for Operation { method, path, guards, .. } in operations {
        let found = current.get(&key(method, path)).or_else(|| current.get(&key("ANY", path)));
        let Some(old) = found else { continue };
        if old["apiKeyRequired"] == true && !guards.contains(&Guard::ApiKey) {
            losses.push(format!("{method} {path} (API key)"));
        }
        let authorization = old["authorizationType"].as_str().filter(|kind| *kind != "NONE");
        if let Some(kind) = authorization.filter(|_| guards.iter().all(|it| *it == Guard::ApiKey)) {
            losses.push(format!("{method} {path} ({kind} authorization)"));
        }
    }
    Ok(losses)
}

/// The methods or routes of an API, by their [`key`].
async fn methods(
    client: &dyn Client,
    kind: ApiType,
    api: &str,
) -> anyhow::Result<Vec<(String, Value)>> {
    let (api, mut found) = (kind.path(api), Vec::new());
    if kind == ApiType::Rest {
        for resource in all(client, &format!("{api}/resources?embed=methods&"), "item").await? {
            let keyed = |(verb, method): (&String, &Value)| {
                (key(verb, text(&resource["path"])), method.clone())
            };
            found.extend(members(&resource["resourceMethods"]).map(keyed));
        }
        return Ok(found);
    }
    for route in all(client, &format!("{api}/routes?"), "items").await? {
        let (verb, path) = text(&route["routeKey"]).split_once(' ').unwrap_or_default();
        found.push((key(verb, path), route.clone()));
    }
    Ok(found)
}

/// Identifies a method regardless of the names of its path variables.
fn key(verb: &str, path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.is_empty());
    let parts: Vec<&str> =
        parts.map(|part| if part.starts_with('{') { "{}" } else { part }).collect();
    format!("{verb} /{}", parts.join("/"))
}
