//! Finds the openings that a file does not state. A value such as `auth: none`, `off` or a wider
//! `allow` is its author's decision, whereas a missing line may be an accident.

use std::collections::{BTreeSet, HashMap};

use crate::pattern::{self, RoutePattern};
use crate::routes::{Layers, RouteLayer, beside};
use crate::wanted::WantedApi;
use turnpike_model::access::{ApiOpening, Opening, RouteOpening};
use turnpike_model::service::{RouteAuth, Service};

/// A file, and what its stage has now.
struct Change<'a> {
    api: &'a WantedApi,
    layers: Layers<'a>,
    served: &'a Service,
    /// The values of `auth` that the routes have now, by the key of the layer that will decide it.
    replaced: HashMap<&'a str, BTreeSet<&'a RouteAuth>>,
}

/// The openings by omission, in words that follow "it would".
pub(crate) fn find(api: &WantedApi, served: &Service, openings: &[Opening]) -> Vec<String> {
    let publishes_all = api.file.settings.unlisted.is_none()
        && api.file.forwards_unlisted()
        && !api.file.is_off(&["openapi"])
        && !served.routes.is_empty()
        && !served.has_all_paths();
    let of_document =
        publishes_all.then(|| "publish all paths, without `openapi` or `unlisted`".to_owned());
    let Some(all) = RouteLayer::all(&api.file).ok().filter(|_| !openings.is_empty()) else {
        return Vec::from_iter(of_document);
    };
    let mut change = Change { api, layers: Layers::new(&all), served, replaced: HashMap::new() };
    for (pattern, route) in served.routes.iter().filter(|it| api.service.routes.contains_key(it.0))
    {
        if let Some(key) = change.auth_of(pattern) {
            change.replaced.entry(key).or_default().insert(&route.auth);
        }
    }
    openings
        .iter()
        .filter(|it| !change.states(it))
        .map(ToString::to_string)
        .chain(of_document)
        .collect()
}

impl<'a> Change<'a> {
    fn states(&self, opening: &Opening) -> bool {
        let (from, to, what) = match opening {
            Opening::Api(what) => return self.states_for_all(what),
            Opening::NewRoute(key) => return self.auth_of(&RoutePattern::of_key(key)).is_some(),
            Opening::Route { from, to, what } => {
                (RoutePattern::of_key(from), RoutePattern::of_key(to), what)
            }
        };
        let is_off = |setting: &str| self.is_off_for(&from, setting);
        // The paths that only an entry's `auth` has covered follow that entry.
        let (from, to) = self
            .entry_that_implied(&from)
            .map_or((from.clone(), to), |it| (it.clone(), it.clone()));
        match what {
            RouteOpening::Key if self.omits_key(&from, &to) => is_off("auth"),
            RouteOpening::Bypass
            | RouteOpening::Key
            | RouteOpening::Authorization(_)
            | RouteOpening::Authorizer(_) => self.has_new_auth(&from, &to) || is_off("auth"),
            RouteOpening::Scopes => {
                let token = self.api.service.routes.get(&to).and_then(|it| it.auth.token.as_ref());
                let has_scopes = token.is_some_and(|it| !it.scopes.is_empty());
                (has_scopes && self.has_new_auth(&from, &to)) || is_off("auth")
            }
            RouteOpening::Allow => self.has_new_allow(&from, &to) || is_off("allow"),
            RouteOpening::PerAddress => self.has_new_limits(&from, &to) || is_off("per-address"),
            RouteOpening::Rejection => {
                let entry = self.layers.covering(&to).into_iter().rfind(|it| it.has_destination());
                entry.is_some_and(|it| it.pattern.as_ref().is_some_and(|it| from.covers(it)))
                    || is_off("respond")
            }
            RouteOpening::Input(_) => self.api.file.is_off(&["headers"]) || is_off("headers"),
            RouteOpening::Rate(_) => self.has_new_rate(&from, &to) || is_off("rate"),
        }
    }

    /// A route that falls back on another list has only lost its own line.
    fn has_new_allow(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let (layer, routes) = (self.layers.allowing(to), &self.served.routes);
        match &layer.pattern {
            Some(entry) => routes
                .get(entry)
                .is_none_or(|it| Some(self.served.allow_of(it)) != layer.allow.as_ref()),
            None => routes.get(from).is_some_and(|it| it.allow.is_none()),
        }
    }

    /// A route that falls back on the limit of a wider entry has only lost its own line.
    fn has_new_limits(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let Some(new) = self.api.service.routes.get(to).and_then(|it| it.per_address.as_ref())
        else {
            return false;
        };
        let is_known = self.served.routes.values().any(|it| it.per_address.as_ref() == Some(new));
        !is_known || self.served.routes.get(from).is_none_or(|it| it.per_address.is_none())
    }

    fn has_new_rate(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let [new, old] = [(&self.api.service, to), (self.served, from)]
            .map(|(service, route)| service.routes.get(route).and_then(|it| it.rate.as_ref()));
        let has_usual =
            self.api.service.rate.is_some() || self.api.file.is_off(&["limits", "rate"]);
        match new {
            // A route that falls back on the rate of a wider entry has only lost its own line.
            Some(new) => {
                let bucket = RoutePattern::of_key(&new.bucket);
                old.is_none_or(|it| RoutePattern::of_key(&it.bucket).is_same(&bucket))
                    || self
                        .served
                        .routes
                        .get(&bucket)
                        .is_none_or(|it| it.rate.as_ref() != Some(new))
            }
            None => old.is_none() && has_usual,
        }
    }

    fn states_for_all(&self, opening: &ApiOpening) -> bool {
        let (file, guards) = (&self.api.file, &self.api.service.firewall);
        match opening {
            // The caller has its own words for a missing `unlisted`.
            ApiOpening::Cors(_) | ApiOpening::Preflights | ApiOpening::Unlisted => true,
            ApiOpening::Allow => guards.allow.is_some() || file.is_off(&["allow"]),
            ApiOpening::Deny => !guards.deny.is_empty() || file.is_off(&["deny"]),
            ApiOpening::PerAddress => {
                !guards.per_address.is_empty() || file.is_off(&["limits", "per-address"])
            }
            ApiOpening::Attacks => guards.attacks.is_some() || file.is_off(&["attacks"]),
            ApiOpening::Credential => {
                let mut open = self
                    .api
                    .service
                    .routes
                    .iter()
                    .filter(|(_, it)| it.auth.is_open() && it.credential_header.is_some());
                open.all(|(pattern, _)| self.auth_of(pattern).is_some())
            }
            // A file has no words for these.
            ApiOpening::Policy
            | ApiOpening::LiteralPaths
            | ApiOpening::DefaultEndpoint
            | ApiOpening::PrivateEndpoint
            | ApiOpening::HostCheck
            | ApiOpening::KeySource
            | ApiOpening::Tag(_)
            | ApiOpening::Uncompared => false,
        }
    }

    /// The entry beside a route that is gone, if both had the same `auth`, and the entry has another now.
    fn entry_that_implied(&self, route: &RoutePattern) -> Option<&'a RoutePattern> {
        let (own, wanted) = (beside(route), &self.api.service.routes);
        let entry = self.layers.deciding(&own).0.pattern.as_ref().filter(|it| it.is_same(&own))?;
        let before = &self.served.routes.get(entry)?.auth;
        let is_changed = wanted.get(entry)?.auth != *before;
        (is_changed
            && !wanted.contains_key(route)
            && self.served.routes.get(route)?.auth == *before)
            .then_some(entry)
    }

    /// The key of the layer whose `auth` a route gets, unless the route gets the default.
    fn auth_of(&self, route: &RoutePattern) -> Option<&'a str> {
        let (layer, _) = self.layers.deciding(route);
        (layer.pattern.is_some() || self.api.file.settings.auth.is_some()).then_some(layer.key)
    }

    /// Whether the `auth` of the route `to` is written, and is new. If the same line gives it to a route
    /// that had another `auth` than `from`, that route has only lost a stricter line of its own.
    fn has_new_auth(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let Some(key) = self.auth_of(to) else { return false };
        let before = self.served.routes.get(from).map(|it| &it.auth);
        self.replaced.get(key).into_iter().flatten().all(|it| Some(*it) == before)
    }

    /// Whether a route keeps its tokens, and its `auth` no longer mentions the key beside them.
    fn omits_key(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let had_tokens = self.served.routes.get(from).is_some_and(|it| it.auth.token.is_some());
        let (layer, _) = self.layers.deciding(to);
        let auth = layer.settings.map_or(&self.api.file.settings.auth, |it| &it.auth).as_ref();
        had_tokens && auth.is_some_and(|it| it.key.is_none())
    }

    /// Whether the file turns off an entry of `routes` that covers a route, or one of its settings.
    fn is_off_for(&self, route: &RoutePattern, setting: &str) -> bool {
        self.api.file.switched_off.iter().any(|path| match &path[..] {
            [all] => all == "routes",
            [all, key, own @ ..] => {
                all == "routes"
                    && own.last().is_none_or(|name| name == setting)
                    && pattern::parse(key)
                        .is_ok_and(|it| it.covers(route) || beside(&it).covers(route))
            }
            [] => false,
        })
    }
}
