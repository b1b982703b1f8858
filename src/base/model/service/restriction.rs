//! Gives one side of a rollout the other side's protection.
//!
//! Callers cannot choose their side, but they can repeat a request. A stage is therefore only as
//! protected as its weaker side, and a guard that only the canary had would look like a regression.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    AllowList, AttackRules, Firewall, Preflights, RouteAuth, RouteRate, Service, ServiceRoute,
    TokenCheck, TokenRate,
};
use crate::access::{
    Networks, Opening, PatternRouter, RateLimit, RouteOpening, RoutePattern, Routing, with_head,
};
use crate::http::Cors;
use crate::rest::Verb;

/// Maximum number of routes that a restriction adds.
const MAX_ADDED: usize = 2 * super::MAX_ROUTES;

/// Why no service has the protection of two others.
#[derive(Debug, PartialEq)]
pub enum Irreconcilable {
    /// Each side of this route has another kind of `auth`, so its callers satisfy only one.
    Auth(String),
    /// No address is in both `allow` lists.
    Allow,
    /// The routes overlap in too many ways.
    Routes,
}

type Router<'a> = PatternRouter<'a, ServiceRoute>;

impl Service {
    /// The service that behaves like this one, but admits only the requests that `other` admits too.
    /// If this one `is_newer`, it also loses the open routes that it adds to a protected service.
    pub fn restricted_by(&self, other: &Self, is_newer: bool) -> Result<Self, Irreconcilable> {
        let restricted = Self {
            routes: self.restricted_routes(other, is_newer)?,
            cors: self.cors.restricted_by(&other.cors, is_newer),
            firewall: self.firewall.restricted_by(&other.firewall)?,
            rate: lower(self.rate, other.rate),
            issuer_keys: other
                .issuer_keys
                .clone()
                .into_iter()
                .chain(self.issuer_keys.clone())
                .collect(),
            ..self.clone()
        };
        // Precedence can give a request to a route that stands for other routes than its own.
        let table = restricted.access();
        let is_weaker = |side: &Self| {
            table.openings(&side.access()).iter().any(|it| {
                matches!(it, Opening::Route { what, .. } if !matches!(what, RouteOpening::Rate(_)))
            })
        };
        if is_weaker(self) || is_weaker(other) {
            Err(Irreconcilable::Routes)
        } else {
            Ok(restricted)
        }
    }

    fn restricted_routes(
        &self,
        other: &Self,
        is_newer: bool,
    ) -> Result<BTreeMap<RoutePattern, ServiceRoute>, Irreconcilable> {
        let hides_new = is_newer && other.routes.values().any(|it| !it.auth.is_open());
        let hides_unlisted = other.rejects_unlisted() && self.has_all_paths();
        let sides = [&self.routes, &other.routes].map(with_head);
        let [ours, theirs] = sides.each_ref().map(|it| Router::new(Routing::GreedyLast, it));
        let restrict = |pattern: &RoutePattern| {
            let Some((known, own)) = ours.route_of(pattern) else { return Ok(None) };
            let mut route = match theirs.route_of(pattern) {
                Some((_, others)) => {
                    self.restricted_route((pattern, own), (other, others), is_newer)?
                }
                None if hides_unlisted || hides_new && own.auth.is_open() => return Ok(None),
                None => own.clone(),
            };
            route.action = route.action.map(|it| it.narrowed(known, pattern));
            route.has_trailing_slash |=
                known.is_greedy() && !pattern.is_greedy() && pattern.path != "/";
            Ok(Some(route))
        };
        // Each part of a route that the other side treats in its own way may need a route.
        let mut pending = Vec::new();
        for (pattern, own) in &sides[0] {
            let whole = restrict(pattern)?;
            for (others, route) in theirs.overlapping(pattern) {
                let part = self.restricted_route((pattern, own), (other, route), is_newer).ok();
                if !others.covers(pattern) && (part.is_none() || part != whole) {
                    pending.push(pattern.intersection(others));
                }
            }
        }
        let mut patterns: BTreeMap<_, _> =
            sides[0].keys().map(|it| (it.shape(), it.clone())).collect();
        while let Some(pattern) = pending.pop() {
            if patterns.len() > sides[0].len() + MAX_ADDED {
                return Err(Irreconcilable::Routes);
            } else if patterns.contains_key(&pattern.shape()) {
                continue;
            }
            // The new route must not take requests from a route of either side.
            let overlapping =
                ours.overlapping(&pattern).into_iter().chain(theirs.overlapping(&pattern));
            pending.extend(overlapping.map(|(it, _)| pattern.intersection(it)));
            patterns.insert(pattern.shape(), pattern);
        }
        let mut routes = BTreeMap::new();
        for pattern in patterns.into_values() {
            routes.extend(restrict(&pattern)?.map(|route| (pattern, route)));
        }
        Ok(self.without_implied(&routes))
    }

    /// Leaves out the routes for `HEAD` that only repeat those for `GET`.
    fn without_implied(
        &self,
        routes: &BTreeMap<RoutePattern, ServiceRoute>,
    ) -> BTreeMap<RoutePattern, ServiceRoute> {
        let is_implied = |(pattern, route): &(&RoutePattern, &ServiceRoute)| {
            let get = RoutePattern { verb: Verb::Get, path: pattern.path.clone() };
            pattern.verb == Verb::Head
                && !self.routes.contains_key(pattern)
                && routes.get(&get) == Some(route)
        };
        routes
            .iter()
            .filter(|it| !is_implied(it))
            .map(|(key, it)| (key.clone(), it.clone()))
            .collect()
    }

    fn restricted_route(
        &self,
        (pattern, own): (&RoutePattern, &ServiceRoute),
        (other, others): (&Self, &ServiceRoute),
        is_newer: bool,
    ) -> Result<ServiceRoute, Irreconcilable> {
        let auth = own
            .auth
            .restricted_by(&others.auth)
            .ok_or_else(|| Irreconcilable::Auth(pattern.to_string()))?;
        let mut route = ServiceRoute { auth, ..own.clone() };
        if own.per_address.is_some() || others.per_address.is_some() {
            route.per_address =
                Some(&self.per_address_of(Some(own)) | &other.per_address_of(Some(others)));
        }
        if own.allow.is_some() || others.allow.is_some() {
            route.allow = Some(both_allow(self.allow_of(own), other.allow_of(others))?);
        }
        // A new response for maintenance would look like a regression, whereas its end is none.
        let starts_maintenance = !is_newer && others.own_status() >= Some(500);
        if !own.rejects() && (others.rejects() || starts_maintenance) {
            (route.action, route.backend) = (others.action.clone(), String::new());
            (route.credential_header, route.credential_owner) = Default::default();
        }
        // A backend may rely on a header that callers cannot set. The value is only the other side's.
        let root = RoutePattern::of_key("ANY /");
        let replaced = other.guards(&root, others).replaced;
        let lost =
            replaced.difference(&self.guards(&root, own).replaced).cloned().collect::<Vec<_>>();
        let names = lost.iter().filter_map(|input| input.strip_prefix("header "));
        route.request.extend(names.map(|name| (name.to_owned(), None)));
        if own.rate.is_some() || others.rate.is_some() {
            route.rate = match (self.rate_of(own), other.rate_of(others)) {
                (Some(ours), Some(theirs)) => {
                    lower(Some(ours.limit), Some(theirs.limit)).map(|limit| {
                        let bucket = if limit == ours.limit { ours.bucket } else { theirs.bucket };
                        RouteRate { bucket, limit }
                    })
                }
                (ours, theirs) => ours.or(theirs),
            }
            .filter(|it| !it.bucket.is_empty());
        }
        Ok(route)
    }
}

impl RouteAuth {
    fn restricted_by(&self, other: &Self) -> Option<Self> {
        let token = match (&self.token, &other.token) {
            (Some(own), Some(others)) => Some(own.restricted_by(others)?),
            // One side takes keys, and the other takes tokens.
            _ if self.admits_more_than(other) && other.admits_more_than(self) => return None,
            (own, others) => own.clone().or_else(|| others.clone()),
        };
        Some(Self { needs_key: self.needs_key || other.needs_key, token })
    }
}

impl TokenCheck {
    fn restricted_by(&self, other: &Self) -> Option<Self> {
        let audience = &self.audience & &other.audience;
        let has_both = !self.scopes.is_empty() && !other.scopes.is_empty();
        let scopes =
            if has_both { &self.scopes & &other.scopes } else { &self.scopes | &other.scopes };
        (self.issuer == other.issuer && !audience.is_empty() && !(has_both && scopes.is_empty()))
            .then(|| Self { issuer: self.issuer.clone(), audience, scopes })
    }
}

impl Preflights {
    fn restricted_by(&self, other: &Self, is_newer: bool) -> Self {
        match (self, other) {
            (Self::Protected, _) | (_, Self::Protected) => Self::Protected,
            // Nobody knows what the backend allows, so the change waits for the promotion.
            (Self::Backend, _) | (_, Self::Backend) => if is_newer { other } else { self }.clone(),
            (Self::Gateway(own), Self::Gateway(others)) => {
                let both = |list: fn(&Cors) -> &Option<Vec<String>>| {
                    let within = |inner: &Cors, outer: &Cors| {
                        let items = list(inner).iter().flatten();
                        items
                            .filter(|it| Cors::includes(list(outer), it))
                            .cloned()
                            .collect::<Vec<_>>()
                    };
                    let mut all = within(own, others);
                    let more = within(others, own)
                        .into_iter()
                        .filter(|it| !Cors::includes(&Some(all.clone()), it));
                    all.extend(more.collect::<Vec<_>>());
                    list(own).as_ref().map(|_| all)
                };
                let cors = Cors {
                    allow_origins: both(|it| &it.allow_origins),
                    allow_methods: both(|it| &it.allow_methods),
                    allow_headers: both(|it| &it.allow_headers),
                    expose_headers: both(|it| &it.expose_headers),
                    max_age: own.max_age,
                    allow_credentials: own.allow_credentials.and(others.allow_credentials),
                };
                // Without origins, the backend would get the preflights.
                let has_origins = cors.allow_origins.as_ref().is_some_and(|it| !it.is_empty());
                if has_origins { Self::Gateway(cors) } else { Self::Protected }
            }
        }
    }
}

impl Firewall {
    fn restricted_by(&self, other: &Self) -> Result<Self, Irreconcilable> {
        let Self { allow, deny, per_address, attacks } = self;
        let (ours, theirs) = (self.rules(), other.rules());
        let denied = Networks::new(deny);
        let mut limits: BTreeSet<_> = per_address | &other.per_address;
        let all = limits.clone();
        limits.retain(|own| !all.iter().any(|it| it != own && it.0 <= own.0 && it.1 >= own.1));
        Ok(Self {
            allow: both_allow(allow, &other.allow)?,
            deny: deny
                .iter()
                .chain(other.deny.iter().filter(|it| !denied.contains(it)))
                .copied()
                .collect(),
            per_address: limits,
            attacks: match (ours.blocks_attacks_except, theirs.blocks_attacks_except) {
                (own, Some(others)) => {
                    let except = own.map_or(others.clone(), |own| &own & &others);
                    Some(AttackRules { blocks: true, except })
                }
                (_, None) => attacks.clone().or_else(|| other.attacks.clone()),
            },
        })
    }
}

/// The addresses that are in two lists.
fn both_allow(own: &AllowList, other: &AllowList) -> Result<AllowList, Irreconcilable> {
    let Some((own, others)) = own.as_ref().zip(other.as_ref()) else {
        return Ok(own.clone().or_else(|| other.clone()));
    };
    let (mut both, outer) = (own.clone(), Networks::new(others));
    both.retain(|it| outer.contains(it));
    let (kept, outer) = (Networks::new(&both), Networks::new(own));
    both.extend(others.iter().filter(|it| outer.contains(it) && !kept.contains(it)));
    if both.is_empty() { Err(Irreconcilable::Allow) } else { Ok(Some(both)) }
}

fn lower(own: Option<TokenRate>, other: Option<TokenRate>) -> Option<TokenRate> {
    let Some((own, other)) = own.zip(other) else { return own.or(other) };
    let [RateLimit { per_second: ours, .. }, theirs] = [own, other].map(TokenRate::limit);
    let slower = if ours <= theirs.per_second { own } else { other };
    Some(TokenRate { burst: own.burst.min(other.burst), ..slower })
}
