//! Finds methods that an import would leave without their API key requirement or authorizer.

use std::collections::HashMap;

use serde_json::Value;

use crate::cli::apis::ApiType;
use crate::cli::remote::{Remote, encoded};
use crate::cli::usage::all;
use turnpike_model::json::{items, members, text};
use turnpike_services::adapter::{Guard, Operation};

/// Describes each loss, such as `GET /orders (API key)`.
pub(super) async fn losses(
    remote: &Remote,
    (kind, api): (ApiType, &str),
    operations: &[Operation],
) -> anyhow::Result<Vec<String>> {
    let current: HashMap<String, Value> = methods(remote, kind, api).await?.into_iter().collect();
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
    remote: &Remote,
    kind: ApiType,
    api: &str,
) -> anyhow::Result<Vec<(String, Value)>> {
    let (api, mut found) = (kind.path(api), Vec::new());
    if kind == ApiType::Rest {
        for resource in all(remote, &format!("{api}/resources?embed=methods&"), "item").await? {
            let keyed = |(verb, method): (&String, &Value)| {
                (key(verb, text(&resource["path"])), method.clone())
            };
            found.extend(members(&resource["resourceMethods"]).map(keyed));
        }
        return Ok(found);
    }
    let mut next = String::new();
    loop {
        let page = remote.call("GET", &format!("{api}/routes?maxResults=500{next}"), None).await?;
        for route in items(&page["items"]) {
            let (verb, path) = text(&route["routeKey"]).split_once(' ').unwrap_or_default();
            found.push((key(verb, path), route.clone()));
        }
        let Some(token) = page["nextToken"].as_str() else { return Ok(found) };
        next = format!("&nextToken={}", encoded(token));
    }
}

/// Identifies a method regardless of the names of its path variables.
fn key(verb: &str, path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.is_empty());
    let parts: Vec<&str> =
        parts.map(|part| if part.starts_with('{') { "{}" } else { part }).collect();
    format!("{verb} /{}", parts.join("/"))
}
