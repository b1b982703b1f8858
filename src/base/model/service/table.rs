//! Who may call each route of a service.

use std::sync::Arc;

use super::view::mappings;
use super::{Preflights, Service, ServiceRoute};
use crate::access::{
    AccessTable, ApiAccess, Networks, RateHolder, RouteAccess, RouteFirewall, RoutePattern, Routing,
};
use crate::http::Cors;

impl Service {
    /// The service's table. Fields are named without `..`, so that a new one does not compile until
    /// somebody has decided what it means for access.
    pub fn access(&self) -> AccessTable {
        let Self {
            routes,
            cors,
            firewall,
            // Each route without its own rate has this one.
            rate: _,
            // These change how a request is served, but not whose request is.
            pools: _,
            host: _,
            key_sources: _,
            max_body: _,
            compresses: _,
            response: _,
            timeout_seconds: _,
            document: _,
            // A cache's key always has the caller.
            cache: _,
            // The issuer chooses the address of its keys.
            issuer_keys: _,
        } = self;
        let (cors, has_open_preflights) = match cors {
            Preflights::Protected => (Cors::default(), false),
            Preflights::Backend => (Cors::default(), true),
            Preflights::Gateway(cors) => (cors.clone(), false),
        };
        let api = ApiAccess {
            cors,
            has_open_preflights,
            firewall: firewall.rules(),
            forwards_unlisted: self.document.is_none().then(|| !self.rejects_unlisted()),
            ..ApiAccess::default()
        };
        let usual = firewall.allow.as_ref().map(|it| Arc::new(Networks::new(it)));
        let routes = routes.iter().map(|(key, route)| {
            let mut guards = self.guards(key, route);
            if route.allow.is_none() {
                guards.firewall.allow.clone_from(&usual);
            }
            (key.clone(), guards)
        });
        AccessTable { routing: Routing::GreedyLast, routes: routes.collect(), api }.with_head()
    }

    /// The guards of a route, without the service's addresses.
    pub(super) fn guards(&self, pattern: &RoutePattern, route: &ServiceRoute) -> RouteAccess {
        let ServiceRoute {
            auth,
            credential_header,
            request,
            allow,
            per_address,
            // `rate_of` and `rejects` read these.
            rate: _,
            action: _,
            // These change how a request is served, but not whose request is.
            backend: _,
            max_body: _,
            timeout_seconds: _,
            credential_owner: _,
            has_trailing_slash: _,
            response: _,
            cost: _,
            // Validation checks a request's form, and not who has sent it.
            documentation: _,
        } = route;
        RouteAccess {
            rates: self
                .rate_of(route)
                .map(|it| (RateHolder::File, it.limit.limit()))
                .into_iter()
                .collect(),
            sends_credential: credential_header.is_some(),
            firewall: RouteFirewall {
                allow: allow.iter().flatten().next().map(|it| Arc::new(Networks::new(it))),
                has_own_allow: allow.is_some(),
                per_address: self
                    .per_address_of(Some(route))
                    .iter()
                    .map(|it| (it.requests, it.seconds))
                    .collect(),
                has_own_limits: per_address.is_some(),
                rejects: route.rejects(),
            },
            ..RouteAccess::new(pattern.to_string(), auth.callers(), &mappings(request))
        }
    }
}
