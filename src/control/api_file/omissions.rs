//! Finds the openings that a file does not state. A value such as `auth: none`, `off` or a wider
//! `allow` is its author's decision, whereas a missing line may be an accident.

use crate::difference::SettingDifference;
use crate::observed::Observed;
use crate::pattern::{self, RoutePattern};
use crate::record::plan_id;
use crate::route_differences::DeployedSettings;
use crate::routes::{RouteLayer, Routes};
use crate::stage_guard::StageGuard;
use crate::wanted::WantedApi;
use turnpike_model::access::{ApiOpening, Opening, RouteOpening};

/// A file, and what its stage has now.
struct Change<'a> {
    api: &'a WantedApi,
    layers: Vec<RouteLayer<'a>>,
    observed: &'a Observed,
    served: &'a Routes,
}

/// The openings by omission, in words that follow "it would". If `is_current` is set, a deployment
/// already has the file's routes.
pub(crate) fn find(
    api: &WantedApi,
    observed: &Observed,
    is_current: bool,
    differences: &[SettingDifference],
) -> Vec<String> {
    let wanted = DeployedSettings::of_file(api);
    let base = observed.parts_of(observed.base.as_deref()).map(DeployedSettings::of_parts);
    let served = if is_current { &wanted } else { &base.unwrap_or_default() };
    let layers = RouteLayer::all(&api.file).unwrap_or_default();
    let change = Change { api, layers, observed, served: &served.routes };
    let stage = api.file.stage();
    let before = observed.record.guards.around(served.access(), stage);
    let mut openings = api.guards.around(wanted.access(), stage).openings(&before);
    openings.retain(|opening| !change.states(opening));
    // The table has only the guards that an apply has set. The file has no word for the others.
    let by_hand = differences.iter().filter(|it| {
        let is_foreign = matches!(it.guard, Some(StageGuard::ForeignWebAcl | StageGuard::Endpoint));
        it.opens_access
            && it.changed_by_hand
            && it.guard.is_some()
            && (it.after.is_none() || is_foreign)
    });
    let by_hand = by_hand.map(|it| format!("remove {}, which was set by hand", it.setting));
    let has_lost_document = api.file.openapi().is_none()
        && !api.file.is_off(&["openapi"])
        && !served.routes.is_empty()
        && wanted.access().routes_more_than(&served.access());
    let of_document = has_lost_document.then(|| "publish all paths, without `openapi`".to_owned());
    let others = by_hand.chain(of_document).chain(of_plans(api, observed));
    openings.iter().map(ToString::to_string).chain(others).collect()
}

/// The limits that the plans of both the file and the stack lose.
fn of_plans(api: &WantedApi, observed: &Observed) -> Vec<String> {
    let mut found = Vec::new();
    for (name, limits) in &api.plans {
        let before = &observed.template["Resources"][plan_id(name)]["Properties"];
        for (setting, property, is_kept) in [
            ("quota", "Quota", limits.quota.is_some()),
            ("rate", "Throttle", limits.rate.is_some()),
        ] {
            if !is_kept && before[property].is_object() {
                found.push(format!("remove the {setting} of the plan {name}"));
            }
        }
    }
    found
}

impl Change<'_> {
    fn states(&self, opening: &Opening) -> bool {
        let (from, to, what) = match opening {
            Opening::Api(what) => return self.states_for_all(what),
            Opening::NewRoute(key) => return self.auth_of(&RoutePattern::of_key(key)).is_some(),
            Opening::Route { from, to, what } => {
                (RoutePattern::of_key(from), RoutePattern::of_key(to), what)
            }
        };
        let is_off = |setting: &str| self.is_off_for(&from, setting);
        match what {
            RouteOpening::Key if self.omits_key(&from, &to) => is_off("auth"),
            RouteOpening::Bypass
            | RouteOpening::Key
            | RouteOpening::Authorization(_)
            | RouteOpening::Authorizer(_) => self.has_new_auth(&from, &to) || is_off("auth"),
            RouteOpening::Scopes => {
                let has_scopes =
                    self.api.routes.get(&to).is_some_and(|it| !it.access.scopes.is_empty());
                (has_scopes && self.has_new_auth(&from, &to)) || is_off("auth")
            }
            RouteOpening::Input(_) => self.api.file.is_off(&["headers"]) || is_off("headers"),
            RouteOpening::Rate(_) => {
                let (guards, before) = (&self.api.guards, &self.observed.record.guards);
                let was_usual = before.own_rate(&from).is_none();
                let has_usual = guards.rate.is_some() || self.api.file.is_off(&["limits", "rate"]);
                // A route that falls back on the rate of a wider entry has only lost its own line.
                let is_new = |rate| !before.route_rates.values().any(|it| *it == rate);
                let has_line = self.layers.iter().any(|layer| {
                    layer.pattern.is_some_and(|it| it.is_same(&from))
                        && layer.settings.is_some_and(|it| it.rate.is_some())
                });
                has_line
                    || guards.own_rate(&to).is_some_and(is_new)
                    || (was_usual && has_usual)
                    || is_off("rate")
            }
        }
    }

    fn states_for_all(&self, opening: &ApiOpening) -> bool {
        let (file, guards) = (&self.api.file, &self.api.guards);
        match opening {
            ApiOpening::Cors(_) => true,
            ApiOpening::Allow => guards.allow.is_some() || file.is_off(&["allow"]),
            ApiOpening::Deny => !guards.deny.is_empty() || file.is_off(&["deny"]),
            ApiOpening::PerAddress => {
                !guards.per_address.is_empty() || file.is_off(&["limits", "per-address"])
            }
            ApiOpening::Attacks => guards.attacks.is_some() || file.is_off(&["attacks"]),
            ApiOpening::Credential => {
                let mut open = self.api.routes.iter().filter(|(_, route)| route.access.is_open());
                open.all(|(pattern, _)| self.auth_of(pattern).is_some())
            }
            // A file has no words for these.
            ApiOpening::Policy
            | ApiOpening::Preflights
            | ApiOpening::LiteralPaths
            | ApiOpening::DefaultEndpoint
            | ApiOpening::PrivateEndpoint
            | ApiOpening::HostCheck
            | ApiOpening::KeySource
            | ApiOpening::Tag(_)
            | ApiOpening::Uncompared => false,
        }
    }

    /// The key of the layer whose `auth` a route gets, unless the route gets the default.
    fn auth_of(&self, route: &RoutePattern) -> Option<&str> {
        let (layer, _) = RouteLayer::deciding(&self.layers, route)?;
        (layer.pattern.is_some() || self.api.file.settings.auth.is_some()).then_some(layer.key)
    }

    /// Whether the `auth` of the route `to` is written, and is new. If the same line gives it to a route
    /// that had another `auth` than `from`, that route has only lost a stricter line of its own.
    fn has_new_auth(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let Some(key) = self.auth_of(to) else { return false };
        let before = self.served.get(from).map(|it| &it.access);
        let mut others = self.served.iter().filter(|(_, it)| Some(&it.access) != before);
        !others.any(|(it, _)| self.api.routes.contains_key(it) && self.auth_of(it) == Some(key))
    }

    /// Whether a route keeps its tokens, and its `auth` no longer mentions the key beside them.
    fn omits_key(&self, from: &RoutePattern, to: &RoutePattern) -> bool {
        let had_tokens = self.served.get(from).is_some_and(|it| it.access.issuer.is_some());
        let auth = RouteLayer::deciding(&self.layers, to).and_then(|(layer, _)| {
            layer.settings.map_or(&self.api.file.settings.auth, |it| &it.auth).as_ref()
        });
        had_tokens && auth.is_some_and(|it| it.key.is_none())
    }

    /// Whether the file turns off an entry of `routes` that covers a route, or one of its settings.
    fn is_off_for(&self, route: &RoutePattern, setting: &str) -> bool {
        self.api.file.switched_off.iter().any(|path| match &path[..] {
            [all] => all == "routes",
            [all, key, own @ ..] => {
                all == "routes"
                    && own.iter().all(|name| name == setting)
                    && pattern::parse(key).is_ok_and(|it| it.covers(route))
            }
            [] => false,
        })
    }
}
