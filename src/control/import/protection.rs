//! Finds methods that an import would leave without an API key requirement or an authorizer.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use crate::apis::ApiType;
use crate::client::{Client, all};
use turnpike_apigateway::adapter::{Guard, Operation};
use turnpike_model::http::RouteKey;
use turnpike_model::json::{items, members, text};

/// The methods that an import would leave open.
#[derive(Default)]
pub(crate) struct Exposed {
    /// Each loss of a protection, such as `GET /orders (API key)`.
    pub(crate) losses: Vec<String>,
    /// The new methods without protection among protected ones.
    pub(crate) additions: Vec<String>,
}

/// Adds the protection that the node keeps to the operations. `planned` is the dry run's response.
pub(crate) fn complete(operations: &mut [Operation], planned: &Value) {
    let keys = |list: &str| -> HashSet<String> {
        items(&planned[list]).iter().map(|route| key_of_route(text(route))).collect()
    };
    let (keyed, authorized) = (keys("keyedRoutes"), keys("authorizedRoutes"));
    for Operation { method, path, guards, .. } in operations {
        let key = key(method, path);
        guards.extend(keyed.contains(&key).then_some(Guard::ApiKey));
        if authorized.contains(&key) && guards.iter().all(|it| *it == Guard::ApiKey) {
            guards.insert(Guard::Authorizer(String::new(), String::new()));
        }
    }
}

/// Compares the operations with the methods that the API has.
pub(crate) async fn exposed(
    client: &dyn Client,
    (kind, api): (ApiType, &str),
    operations: &[Operation],
    planned: &Value,
) -> anyhow::Result<Exposed> {
    let current: HashMap<String, Value> = methods(client, kind, api).await?.into_iter().collect();
    let authorization = |method: &'_ Value| {
        method["authorizationType"].as_str().filter(|kind| *kind != "NONE").map(str::to_owned)
    };
    let is_protected = |it: &Value| it["apiKeyRequired"] == true || authorization(it).is_some();
    let declared_open = operations.iter().filter(|it| it.is_declared_open);
    let declared_open: HashSet<_> = declared_open.map(|it| key(&it.method, &it.path)).collect();
    // Whether all methods are protected, at each path and in the whole API, which has the empty path.
    let mut closed = HashMap::new();
    for (key, method) in current.iter().filter(|(key, _)| !declared_open.contains(*key)) {
        let Some((_, path)) = key.split_once(' ').filter(|(verb, _)| *verb != "OPTIONS") else {
            continue;
        };
        for scope in [path, ""] {
            *closed.entry(scope).or_insert(true) &= is_protected(method);
        }
    }
    let is_closed = |path: &str| {
        [key("", path).trim_start(), ""].iter().any(|it| closed.get(it) == Some(&true))
    };
    let mut exposed = Exposed::default();
    for it in items(&planned["differences"]) {
        if it["opensAccess"] == true && it["member"] == "" && it.get("after").is_none() {
            exposed.losses.push(format!("{} (an open route gets its requests)", text(&it["of"])));
        }
    }
    for Operation { method, path, guards, is_declared_open, .. } in operations {
        let found = current.get(&key(method, path)).or_else(|| current.get(&key("ANY", path)));
        let Some(old) = found else {
            if is_closed(path) && guards.is_empty() && !is_declared_open && method != "OPTIONS" {
                exposed.additions.push(format!("{method} {path}"));
            }
            continue;
        };
        if old["apiKeyRequired"] == true && !guards.contains(&Guard::ApiKey) {
            exposed.losses.push(format!("{method} {path} (API key)"));
        }
        let is_authorized = guards.iter().any(|it| *it != Guard::ApiKey);
        if let Some(kind) = authorization(old).filter(|_| !is_authorized) {
            exposed.losses.push(format!("{method} {path} ({kind} authorization)"));
        }
    }
    Ok(exposed)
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
        found.push((key_of_route(text(&route["routeKey"])), route.clone()));
    }
    Ok(found)
}

/// The [`key`] of a route of an HTTP API.
pub(crate) fn key_of_route(route: &str) -> String {
    let Some((verb, path)) = RouteKey::parse(route).map(RouteKey::as_method) else {
        return route.to_owned();
    };
    key(verb.as_str(), path)
}

/// Identifies a method regardless of the names of its path variables.
fn key(verb: &str, path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.is_empty());
    let parts: Vec<&str> =
        parts.map(|part| if part.starts_with('{') { "{}" } else { part }).collect();
    format!("{verb} /{}", parts.join("/"))
}
