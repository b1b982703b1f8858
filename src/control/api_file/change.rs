//! Compares the service that a stage serves with the one in a file.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::{Value, json};

use crate::difference::{SettingDifference, SettingValues, Timing, words};
use crate::pattern::RoutePattern;
use crate::routes::is_within;
use crate::wanted::WantedApi;
use crate::{omissions, terms};
use turnpike_model::access::{ApiOpening, CorsMember, Opening, RateLimit, RouteOpening};
use turnpike_model::service::{Irreconcilable, Service, ServiceRoute, TokenRate};

/// What an apply does to a service's deployment.
pub struct ServiceChange {
    /// The settings that differ.
    pub differences: Vec<SettingDifference>,
    /// The openings that the file does not state, in words that follow "it would".
    pub omissions: Vec<String>,
    /// If there is a rollout, its base: the served service with the protection that the file adds.
    pub base_of_rollout: Option<Service>,
    /// Why the change cannot be rolled out, if that is so.
    pub refusal: Option<String>,
}

impl ServiceChange {
    /// Compares a file with the service that is `served`, unless the API is new.
    pub fn new(api: &WantedApi, served: Option<&Service>, rolls_out: bool) -> Self {
        let (wanted, nothing) = (&api.service, Service::default());
        let before = served.unwrap_or(&nothing);
        let openings = wanted.access().openings(&before.access());
        let mut differences = differences(before, wanted, &openings);
        let restricted = served.filter(|it| rolls_out && *it != wanted).map(|it| {
            wanted.restricted_by(it, true)?;
            it.restricted_by(wanted, false)
        });
        let (base_of_rollout, refusal) = match restricted.transpose() {
            Ok(base) => (base.filter(|it| it != wanted), None),
            Err(why) => (None, Some(refusal(&why))),
        };
        let at_once = base_of_rollout.as_ref().map(|base| self::differences(before, base, &[]));
        let at_once: Option<HashSet<_>> = at_once.map(|all| all.iter().flat_map(parts).collect());
        for it in &mut differences {
            it.applies = match &at_once {
                Some(all) if parts(it).all(|part| all.contains(&part)) => Timing::AtOnce,
                Some(_) if it.opens_access => Timing::AfterDeployment,
                Some(_) | None => Timing::Deployment,
            };
        }
        Self {
            differences,
            omissions: omissions::find(api, before, &openings),
            base_of_rollout,
            refusal,
        }
    }
}

/// The single settings that a difference stands for, each with its new value.
fn parts(difference: &SettingDifference) -> impl Iterator<Item = (String, Option<String>)> {
    let own = difference.parts.is_empty().then_some(&difference.setting);
    difference.parts.iter().chain(own).map(|it| (it.clone(), difference.after.clone()))
}

fn refusal(why: &Irreconcilable) -> String {
    let problem = match why {
        Irreconcilable::Auth(route) => {
            format!("the file replaces the auth of {route} by another kind")
        }
        Irreconcilable::Allow => "no address is in both the served and the new `allow`".to_owned(),
        Irreconcilable::Routes => {
            "the protected routes before and after overlap in too many ways".to_owned()
        }
    };
    format!("{problem}, so no rollout can serve both; apply this change with `rollout: off`")
}

fn differences(before: &Service, after: &Service, openings: &[Opening]) -> Vec<SettingDifference> {
    let mut found =
        SettingDifference::between(&terms::of_service(before), &terms::of_service(after));
    let opened: Vec<_> = openings.iter().filter_map(setting_of).collect();
    let [new, old] = [after, before].map(|it| it.rate.map(TokenRate::limit));
    for it in &mut found {
        let is_rate = ["limits.rate", "limits.burst"].contains(&it.setting.as_str());
        it.opens_access = opened.contains(&it.setting.as_str())
            || (is_rate && RateLimit::is_lifted(new.as_ref(), old.as_ref()));
    }
    // The origins say enough about a configuration that is added or removed as a whole.
    let is_whole = found
        .iter()
        .any(|it| it.setting == "cors.origins" && (it.before.is_none() || it.after.is_none()));
    let is_detail = |name: &str| {
        name.starts_with("cors.") && !["cors.origins", "cors.credentials"].contains(&name)
    };
    found.retain(|it| !(is_whole && is_detail(&it.setting)));
    found.extend(RouteChanges::new(before, after, openings).all());
    // A backend without verification can be impersonated.
    let is_lax =
        |value: &Option<String>| value.as_ref().is_some_and(|it| it.contains("verify: false"));
    found
        .iter_mut()
        .filter(|it| is_lax(&it.after) && !is_lax(&it.before))
        .for_each(|it| it.opens_access = true);
    if before.document != after.document || (found.is_empty() && before != after) {
        let (setting, what) = if before.document == after.document {
            ("routes", "details")
        } else {
            ("openapi", "document")
        };
        let [old, new] = [(before, "the served"), (after, "the file's")].map(|(it, text)| {
            (it.document.is_some() || setting == "routes").then(|| format!("{text} {what}"))
        });
        found.push(SettingDifference::new(setting, old, new));
    }
    found
}

/// The setting that causes an opening of all routes.
fn setting_of(opening: &Opening) -> Option<&'static str> {
    let Opening::Api(what) = opening else { return None };
    Some(match what {
        ApiOpening::Allow => "allow",
        ApiOpening::Attacks => "attacks",
        ApiOpening::Cors(CorsMember::Credentials) => "cors.credentials",
        ApiOpening::Cors(CorsMember::Exposed) => "cors.expose",
        ApiOpening::Cors(CorsMember::Headers) => "cors.headers",
        ApiOpening::Cors(CorsMember::Methods) => "cors.methods",
        ApiOpening::Cors(CorsMember::Origins) => "cors.origins",
        ApiOpening::Credential => "backend-credential.header",
        ApiOpening::Deny => "deny",
        ApiOpening::PerAddress => "limits.per-address",
        ApiOpening::Preflights => "cors",
        ApiOpening::Unlisted => "unlisted",
        // A service has no such settings.
        ApiOpening::Policy
        | ApiOpening::LiteralPaths
        | ApiOpening::DefaultEndpoint
        | ApiOpening::PrivateEndpoint
        | ApiOpening::HostCheck
        | ApiOpening::KeySource
        | ApiOpening::Tag(_)
        | ApiOpening::Uncompared => return None,
    })
}

type Route<'a> = (&'a RoutePattern, &'a ServiceRoute);

/// The routes of two services.
struct RouteChanges<'a> {
    services: [&'a Service; 2],
    /// The routes of each by their shapes.
    routes: [HashMap<String, Route<'a>>; 2],
    /// The starts of the settings that cause openings, by the keys of their routes.
    opened: HashMap<&'a str, Vec<&'static str>>,
    exposes_credential: bool,
}

impl<'a> RouteChanges<'a> {
    fn new(before: &'a Service, after: &'a Service, openings: &'a [Opening]) -> Self {
        let mut opened = HashMap::<_, Vec<_>>::new();
        for opening in openings {
            let (keys, settings): (_, &[_]) = match opening {
                Opening::Api(_) => continue,
                Opening::NewRoute(key) => ([key, key], &["auth"]),
                Opening::Route { from, to, what: RouteOpening::Input(_) } => {
                    ([from, to], &["headers.request."])
                }
                Opening::Route { from, to, what: RouteOpening::Rate(_) } => {
                    ([from, to], &["rate", "burst"])
                }
                Opening::Route { from, to, what: RouteOpening::Allow } => ([from, to], &["allow"]),
                Opening::Route { from, to, what: RouteOpening::PerAddress } => {
                    ([from, to], &["limits.per-address"])
                }
                Opening::Route { from, to, what: RouteOpening::Rejection } => {
                    ([from, to], &["respond"])
                }
                Opening::Route { from, to, .. } => ([from, to], &["auth"]),
            };
            keys.into_iter()
                .for_each(|key| opened.entry(key.as_str()).or_default().extend(settings));
        }
        let services = [before, after];
        let routes = services.map(|it| it.routes.iter().map(|it| (it.0.shape(), it)).collect());
        Self {
            services,
            routes,
            opened,
            exposes_credential: openings.contains(&Opening::Api(ApiOpening::Credential)),
        }
    }

    fn all(&self) -> Vec<SettingDifference> {
        // An added or removed route shows its `auth`, and the settings that not all routes have.
        let mut all =
            self.services[1].routes.values().map(|it| terms::of_route(self.services[1], it));
        let mut usual = all.next().unwrap_or_default();
        usual.remove("auth");
        all.for_each(|own| usual.retain(|name, value| own.get(name) == Some(value)));
        let (mut found, shared) = self.changed();
        // Without a route on both sides, no other line would show the usual settings.
        if shared == 0 {
            found.extend(SettingDifference::between(&SettingValues::new(), &usual));
        }
        for side in [0, 1] {
            let service = self.services[side];
            let own = service
                .routes
                .iter()
                .filter(|it| !self.routes[1 - side].contains_key(&it.0.shape()));
            found.extend(own.map(|(pattern, route)| {
                let (key, mut settings) = (pattern.to_string(), terms::of_route(service, route));
                settings.retain(|name, value| usual.get(name) != Some(value));
                let summary = words(&json!(settings));
                let [before, after] = [0, 1].map(|it| (it == side).then(|| summary.clone()));
                SettingDifference {
                    opens_access: self.opened.contains_key(key.as_str()),
                    rejects: Vec::from_iter((side == 0).then(|| key.clone())),
                    ..SettingDifference::new(format!("routes.{key}"), before, after)
                }
            }));
        }
        found
    }

    /// The changes of the routes that both sides have, and the number of those routes. A change of
    /// several routes is listed once.
    fn changed(&self) -> (Vec<SettingDifference>, usize) {
        let (mut groups, mut shared) = (BTreeMap::<_, SettingDifference>::new(), 0);
        for (pattern, new) in &self.services[1].routes {
            let Some((known, old)) = self.routes[0].get(&pattern.shape()) else { continue };
            shared += 1;
            let key = pattern.to_string();
            let values: [BTreeMap<_, Value>; 2] = [(0, *old), (1, new)].map(|(side, it)| {
                let slash =
                    it.has_trailing_slash.then(|| ("trailing slash".to_owned(), json!("accepted")));
                terms::of_route(self.services[side], it).into_iter().chain(slash).collect()
            });
            for difference in SettingDifference::between(&values[0], &values[1]) {
                let name = (
                    difference.setting.clone(),
                    difference.before.clone(),
                    difference.after.clone(),
                );
                let group = groups.entry(name).or_insert(difference);
                let mut opened = self.opened.get(key.as_str()).into_iter().flatten();
                group.opens_access |= opened.any(|start| group.setting.starts_with(start))
                    || (self.exposes_credential && group.setting.starts_with("backend-credential"));
                let rejects = match group.setting.as_str() {
                    "auth" => old.auth.admits_more_than(&new.auth),
                    "allow" => {
                        !is_within(self.services[0].allow_of(old), self.services[1].allow_of(new))
                    }
                    "respond" => new.own_status() >= Some(400),
                    _ => false,
                };
                if rejects {
                    group.rejects.push(known.to_string());
                }
                group.routes.push(key.clone());
                group.parts.push(format!("routes.{key}.{}", group.setting));
            }
        }
        let mut found: Vec<_> = groups.into_values().collect();
        for difference in &mut found {
            if let [only] = &difference.routes[..] {
                difference.setting = format!("routes.{only}.{}", difference.setting);
            }
            if [1, shared].contains(&difference.routes.len()) {
                difference.routes.clear();
            }
        }
        (found, shared)
    }
}
