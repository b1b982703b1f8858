//! Compiles what a service has beyond the HTTP API that is its view.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;

use super::http_route::{Mappings, OwnResponse, RouteRules};
use crate::usage::{AddressGate, AddressRates};
use turnpike_mapping::http_parameters::Direction;
use turnpike_mapping::path_template::PathTemplate;
use turnpike_model::access::{Networks, RoutePattern};
use turnpike_model::http::RouteKey;
use turnpike_model::id::ApiId;
use turnpike_model::rest::Strings;
use turnpike_model::service::{
    AddressLimit, AllowList, RouteAction, Service, ServiceRoute, mappings, origin_of,
};
use turnpike_model::transparent::DEFAULT_REQUEST;

/// The rules of all requests to a service.
pub(crate) struct ServiceRules {
    /// The limits of each address.
    pub(crate) per_address: Vec<AddressGate>,
    /// Whether some routes replace those limits.
    pub(crate) has_exceptions: bool,
    /// The changes of the responses that no route has.
    pub(crate) response: Mappings,
}

/// Compiles the rules of one service.
pub(super) struct RuleCompiler<'a> {
    /// The service.
    pub(super) service: &'a Service,
    api: &'a ApiId,
    rates: AddressRates,
    /// Each list of addresses with its number, if any route has its own.
    lists: HashMap<&'a AllowList, (usize, Arc<Networks>)>,
    has_own_bodies: bool,
    has_own_limits: bool,
}

impl<'a> RuleCompiler<'a> {
    /// `rates` counts for the limits of addresses.
    pub(super) fn new(service: &'a Service, api: &'a ApiId, rates: AddressRates) -> Self {
        let (mut lists, routes) = (HashMap::new(), || service.routes.values());
        let own = || routes().filter_map(|it| it.allow.as_ref());
        for list in own().chain(own().next().map(|_| &service.firewall.allow)) {
            let number = lists.len();
            if let Some(blocks) = list {
                lists.entry(list).or_insert_with(|| (number, Arc::new(Networks::new(blocks))));
            }
        }
        let (has_own_bodies, has_own_limits) =
            (routes().any(|it| it.max_body.is_some()), routes().any(|it| it.per_address.is_some()));
        Self { service, api, rates, lists, has_own_bodies, has_own_limits }
    }

    /// The service's route with a key of its view.
    pub(super) fn route(&self, key: RouteKey<'_>) -> Option<&'a ServiceRoute> {
        let (verb, path) = key.as_method();
        self.service.routes.get(&RoutePattern { verb, path: path.to_owned() })
    }

    /// The rules of all requests.
    pub(super) fn of_service(&self) -> ServiceRules {
        ServiceRules {
            per_address: self.gates(&self.service.per_address_of(None)),
            has_exceptions: self.has_own_limits,
            response: Mappings::new(
                &mappings(&self.service.response),
                Direction::Response,
                &Strings::new(),
            ),
        }
    }

    /// The highest limit of a request's body, which applies until the request is routed.
    pub(super) fn longest_body(&self) -> u64 {
        self.service.routes.values().map(|it| self.body_of(it)).max().unwrap_or(DEFAULT_REQUEST)
    }

    fn gates(&self, limits: &BTreeSet<AddressLimit>) -> Vec<AddressGate> {
        limits.iter().map(|it| self.rates.gate(self.api, it)).collect()
    }

    fn body_of(&self, route: &ServiceRoute) -> u64 {
        route.max_body.or(self.service.max_body).unwrap_or(DEFAULT_REQUEST)
    }

    fn list_of(&self, route: &'a ServiceRoute) -> Option<&(usize, Arc<Networks>)> {
        (!self.lists.is_empty()).then(|| self.lists.get(self.service.allow_of(route)))?
    }

    /// The rules of a route, if it has any.
    pub(super) fn of_route(&self, key: RouteKey<'_>) -> Option<Box<RouteRules>> {
        let route = self.route(key)?;
        let status =
            |code: &u16| StatusCode::from_u16(*code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let response = match &route.action {
            Some(RouteAction::Respond(code, body)) => {
                Some(OwnResponse::Fixed(status(code), Bytes::from(body.clone())))
            }
            Some(RouteAction::Redirect(code, url)) => {
                let (url, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
                let origin = if url.starts_with('/') { "" } else { origin_of(url) };
                let path = PathTemplate::new(&url[origin.len()..], key.as_method().1);
                Some(OwnResponse::Redirect {
                    status: status(code),
                    origin: origin.into(),
                    path,
                    fragment: fragment.into(),
                })
            }
            Some(RouteAction::Rewrite(_)) | None => None,
        };
        let rules = RouteRules {
            allow: self.list_of(route).map(|it| Arc::clone(&it.1)),
            per_address: route.per_address.as_ref().map(|it| self.gates(it)),
            max_body: self.has_own_bodies.then(|| self.body_of(route)),
            response,
        };
        let has_checks =
            rules.allow.is_some() || rules.per_address.is_some() || rules.max_body.is_some();
        (has_checks || rules.response.is_some()).then(|| Box::new(rules))
    }

    /// The names of the checks that no other spelling of a route's path may get around.
    pub(super) fn checks(&self, route: &'a ServiceRoute) -> impl Iterator<Item = String> {
        let allow = self.list_of(route).map(|it| format!("allow {}", it.0));
        let rejection = (route.own_status() >= Some(400)).then(|| "rejection".to_owned());
        let limits = self.has_own_limits.then(|| self.service.per_address_of(Some(route)));
        limits.into_iter().flatten().map(|it| format!("{it:?}")).chain(allow).chain(rejection)
    }
}
