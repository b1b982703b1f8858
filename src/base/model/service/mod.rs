//! A service: the API that a file describes, as one value (docs/api-file.md).
//!
//! A [`Service`] is a deployment's whole content, so one commit changes or restores all of it. Readers
//! that only know HTTP APIs get its [view](Service::view).

mod adoption;
mod backend;
mod credentials;
mod firewall;
mod record;
mod restriction;
mod route;
mod table;
mod test_call;
mod view;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::access::RoutePattern;
use crate::http::{Api, Cors, Model, ResponseCache, Snapshot};
use crate::key_sources::KeySource;
use crate::rest::Strings;
use crate::transparent::BackendHost;
pub use adoption::AdoptedService;
pub use backend::{PoolProtocol, PoolSticky, PoolTls, ServicePool, origin_of};
pub use credentials::{BackendSecret, BackendSecrets};
pub use firewall::{AttackRules, Firewall};
pub use record::{ServiceAddress, ServiceHost, ServiceRecord, SharedPlan};
pub use restriction::Irreconcilable;
pub use route::{
    AddressLimit, AllowList, HeaderChanges, RouteAction, RouteAuth, RouteDocumentation, RouteRate,
    ServiceRoute, TokenCheck, TokenRate,
};
pub use test_call::{TestCall, Verdict};
pub use view::mappings;

/// Maximum number of routes of a service.
pub const MAX_ROUTES: usize = 2500;

/// Everything that decides what happens to a service's requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    /// The routes. No two have the same [shape](RoutePattern::shape).
    pub routes: BTreeMap<RoutePattern, ServiceRoute>,
    /// The pools that routes call, by their names.
    pub pools: BTreeMap<String, ServicePool>,
    /// The `Host` for backends, unless each gets its default.
    pub host: Option<BackendHost>,
    /// The ways to send a key; empty for all.
    pub key_sources: Vec<KeySource>,
    /// What happens to browsers' preflight requests.
    pub cors: Preflights,
    /// The rules for addresses and attacks.
    pub firewall: Firewall,
    /// The bucket that all routes without their own share.
    pub rate: Option<TokenRate>,
    /// The limit of a request's body in bytes, unless it is the default.
    pub max_body: Option<u64>,
    /// The longest silence of a backend or a caller, unless it is the default.
    pub timeout_seconds: Option<u32>,
    /// The cache of responses.
    pub cache: Option<ResponseCache>,
    /// Whether responses are compressed.
    pub compresses: bool,
    /// The changes of the headers of the responses that no route has.
    pub response: HeaderChanges,
    /// The OpenAPI document.
    pub document: Option<ServiceDocument>,
    /// The address of each issuer's keys, by the issuer's URL.
    pub issuer_keys: Strings,
}

/// What happens to browsers' preflight requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Preflights {
    /// They need what any other request needs.
    #[default]
    Protected,
    /// They reach the backend without a key or a token.
    Backend,
    /// The gateway responds to them.
    Gateway(Cors),
}

/// A service's OpenAPI document.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceDocument {
    /// The document as compact JSON, without repairs.
    pub text: String,
    /// The description of the API.
    pub description: Option<String>,
    /// The version of the API.
    pub version: Option<String>,
    /// The schemas against which bodies are validated.
    pub models: Vec<Model>,
}

/// A service's deployment as it is stored, in the place of an HTTP API's [`Snapshot`].
#[derive(Serialize, Deserialize)]
pub struct ServiceDeployment {
    /// The service. This field comes first, because the catalog recognizes the document by it.
    pub service: Service,
    /// The API.
    pub api: Api,
}

/// A deployment of an API of V2, which may be a service.
#[derive(Serialize, Deserialize)]
pub struct DeployedApi {
    /// The deployment, or the service's view.
    pub snapshot: Snapshot,
    /// The service.
    pub service: Option<Service>,
}

impl From<ServiceDeployment> for DeployedApi {
    fn from(ServiceDeployment { service, api }: ServiceDeployment) -> Self {
        Self { snapshot: service.view(api), service: Some(service) }
    }
}

impl Service {
    /// The pool that a backend's URL names, if it is one of the service's.
    pub fn pool_of(&self, url: &str) -> Option<&ServicePool> {
        let host = origin_of(url).strip_prefix("http://")?;
        self.pools.get(crate::balancer::name_in_host(host)?)
    }

    /// The origins of the servers that a backend's URL leads to.
    pub fn origins_of(&self, url: &str) -> BTreeSet<String> {
        match self.pool_of(url) {
            Some(pool) => pool.target_origins().collect(),
            None => [origin_of(url).to_owned()].into(),
        }
    }

    /// The bucket of a route, if it has a limit.
    pub fn rate_of(&self, route: &ServiceRoute) -> Option<RouteRate> {
        let shared = || Some(RouteRate { bucket: String::new(), limit: self.rate? });
        route.rate.clone().or_else(shared)
    }

    /// The addresses that may call a route.
    pub fn allow_of<'a>(&'a self, route: &'a ServiceRoute) -> &'a AllowList {
        route.allow.as_ref().unwrap_or(&self.firewall.allow)
    }

    /// The limits of an address for a route, or for a request without one.
    pub fn per_address_of(&self, route: Option<&ServiceRoute>) -> BTreeSet<AddressLimit> {
        let limit =
            |&(requests, seconds): &_| AddressLimit { owner: String::new(), requests, seconds };
        let own = route.and_then(|it| it.per_address.clone());
        own.unwrap_or_else(|| self.firewall.per_address.iter().map(limit).collect())
    }

    /// The rules that can apply before a request is routed: their addresses include those of all routes.
    pub fn outer_firewall(&self) -> Firewall {
        let mut firewall = self.firewall.clone();
        for own in self.routes.values().filter_map(|it| it.allow.as_ref()) {
            match (&mut firewall.allow, own) {
                (Some(all), Some(own)) => all.extend(own),
                (all, _) => *all = None,
            }
        }
        firewall
    }

    /// Whether the service publishes only the routes that its file lists.
    pub fn rejects_unlisted(&self) -> bool {
        self.document.is_none() && !self.routes.is_empty() && !self.has_all_paths()
    }

    /// Whether every path has a route for every method.
    pub fn has_all_paths(&self) -> bool {
        let shapes: BTreeSet<_> = self.routes.keys().map(RoutePattern::shape).collect();
        RoutePattern::all_paths().iter().all(|it| shapes.contains(&it.shape()))
    }
}
