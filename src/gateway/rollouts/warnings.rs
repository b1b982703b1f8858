//! Finds the routes whose callers a new deployment would reject, before its rollout starts.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::http::{self, RouteKey};
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::rest::{self, AuthorizationType, PathPart, Verb};

use crate::plan::Plan;

/// Maximum number of warnings of a rollout.
pub(crate) const MAX_WARNINGS: usize = 50;

/// A problem that is known before a rollout starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Warning {
    /// The affected route.
    pub route: Option<String>,
    /// The kind of problem, such as `missing`.
    pub kind: String,
    /// The problem, as a sentence.
    pub message: String,
}

impl Warning {
    /// The warning about a plan in which the base is never measured.
    pub(crate) fn of_plan(plan: &Plan) -> Option<Self> {
        (plan.steps == [100.0]).then(|| Self {
            route: None,
            kind: "no-comparison".to_owned(),
            message:
                "the plan starts at 100 percent, so only the canary's errors can be judged; add \
                      a smaller step to compare the canary with the base"
                    .to_owned(),
        })
    }
}

/// A route of a deployment, as far as it decides who may call it.
pub(crate) struct Route {
    name: String,
    /// The verb, or `ANY` for a route of a WebSocket API.
    pub(crate) verb: Verb,
    /// The path, or the key for a route of a WebSocket API.
    pub(crate) path: String,
    needs_key: bool,
    authorization: AuthorizationType,
}

impl Route {
    /// The path without the names of its variables, which do not affect matching.
    fn pattern(&self) -> Vec<&str> {
        let segments = self.path.split('/').map(|segment| match PathPart::parse(segment) {
            PathPart::Literal(_) => segment,
            PathPart::Variable(_) => "{}",
            PathPart::Greedy(_) => "{+}",
        });
        segments.collect()
    }
}

/// Whether an API is a WebSocket API.
pub(crate) fn is_websocket(catalog: &Catalog, api: &ApiId) -> Result<bool, Error> {
    let found = catalog.get(&keys::api(api))?;
    Ok(found.is_some_and(|api| api.value.protocol == http::Protocol::WebSocket))
}

/// Reads the routes of a deployment. A deployment that does not exist has none.
pub(crate) fn routes(
    catalog: &Catalog,
    api: &ApiId,
    id: &DeploymentId,
) -> Result<Vec<Route>, Error> {
    // The snapshots are parsed outside the catalog's lock.
    let (rest, http) = catalog.read(|documents| {
        (documents.pick(&keys::snapshot(api, id)), documents.pick(&keys::api_snapshot(api, id)))
    });
    Ok(match (rest, http) {
        (Some(snapshot), _) => of_rest(&snapshot.read()?),
        (None, Some(snapshot)) => of_http(&snapshot.read()?),
        (None, None) => Vec::new(),
    })
}

fn of_rest(snapshot: &rest::Snapshot) -> Vec<Route> {
    let routes = snapshot.resources.iter().flat_map(|resource| {
        resource.methods.iter().map(|method| Route {
            name: format!("{} {}", method.verb, resource.path),
            verb: method.verb,
            path: resource.path.clone(),
            needs_key: method.api_key_required,
            authorization: method.authorization_type,
        })
    });
    routes.collect()
}

fn of_http(snapshot: &http::Snapshot) -> Vec<Route> {
    let is_http = snapshot.api.protocol == http::Protocol::Http;
    let routes = snapshot.routes.iter().map(|route| &route.route);
    // An HTTP API treats a route without an integration as missing.
    let routes = routes.filter(|route| !is_http || route.target.is_some()).map(|route| {
        let key = RouteKey::parse(&route.key).filter(|_| is_http);
        let (verb, path) = key.map_or((Verb::Any, route.key.as_str()), RouteKey::as_method);
        Route {
            name: route.key.clone(),
            verb,
            path: path.to_owned(),
            needs_key: route.api_key_required,
            authorization: route.authorization.as_rest(),
        }
    });
    routes.collect()
}

/// Returns the warnings that apply if their routes have traffic.
pub(crate) fn candidates<'a>(base: &'a [Route], canary: &[Route]) -> Vec<(&'a Route, Warning)> {
    let canary: HashMap<_, _> =
        canary.iter().map(|route| ((route.verb.as_str(), route.pattern()), route)).collect();
    let mut found = Vec::new();
    for route in base {
        let mut warn = |kind: &str, problem: &str| {
            let message = format!("{} has traffic, but {problem} the new deployment", route.name);
            let name = Some(route.name.clone());
            found.push((route, Warning { route: name, kind: kind.to_owned(), message }));
        };
        let with = |verb: Verb| canary.get(&(verb.as_str(), route.pattern()));
        let Some(new) = with(route.verb).or_else(|| with(Verb::Any)) else {
            warn("missing", "is missing from");
            continue;
        };
        if new.needs_key && !route.needs_key {
            warn("needs-api-key", "newly requires an API key in");
        }
        match (route.authorization, new.authorization) {
            (old, new) if old == new || new == AuthorizationType::None => {}
            (AuthorizationType::None, _) => {
                warn("needs-authorizer", "newly requires authorization in");
            }
            _ => warn("needs-authorizer", "requires another type of authorization in"),
        }
    }
    found
}
