//! Who may call each route of a service.

use super::view::mappings;
use super::{Preflights, Service, ServiceRoute};
use crate::access::{AccessTable, ApiAccess, RateHolder, RouteAccess, RoutePattern, Routing};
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
            max_body_mib: _,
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
            ..ApiAccess::default()
        };
        let routes = routes.iter().map(|(key, route)| (key.clone(), self.guards(key, route)));
        AccessTable { routing: Routing::GreedyLast, routes: routes.collect(), api }.with_head()
    }

    pub(super) fn guards(&self, pattern: &RoutePattern, route: &ServiceRoute) -> RouteAccess {
        let ServiceRoute {
            auth,
            credential_header,
            request,
            // `rate_of` reads it.
            rate: _,
            // These change how a request is served, but not whose request is.
            backend: _,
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
            ..RouteAccess::new(pattern.to_string(), auth.callers(), &mappings(request))
        }
    }
}
