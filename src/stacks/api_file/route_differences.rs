//! Compares what a deployment does with what it should do.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::difference::{SettingDifference, SettingValues, Timing, words};
use crate::observed::is_imported;
use crate::pattern::RoutePattern;
use crate::pools::FilePool;
use crate::routes::{RouteBehavior, Routes, header_of};
use crate::tags;
use crate::wanted::WantedApi;
use turnpike_apigateway::openapi::extensions::CORS;
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::Strings;
use turnpike_model::transparent::CREDENTIAL_TAG;
use turnpike_rollouts::difference::{Parts, deployed_tags, differences};

/// Each member of a CORS configuration, with its key in the file.
const CORS_KEYS: [(&str, &str); 6] = [
    ("allowOrigins", "origins"),
    ("allowMethods", "methods"),
    ("allowHeaders", "headers"),
    ("exposeHeaders", "expose"),
    ("allowCredentials", "credentials"),
    ("maxAge", "max-age"),
];
/// The starts of the members of a route's part that a [`RouteBehavior`] has.
const OF_ROUTE: [&str; 6] = [
    "apiKeyRequired",
    "authorization",
    "authorizer",
    "integration.integration.requestParameters",
    "integration.integration.responseParameters.default",
    "integration.integration.uri",
];

/// What a deployment contains, as far as a file has terms for it.
#[derive(Default)]
pub(crate) struct DeployedSettings {
    pub(crate) routes: Routes,
    /// The top-level settings, if a file is the source.
    usual: Option<RouteBehavior>,
    cors: Value,
    tags: Strings,
}

impl DeployedSettings {
    pub(crate) fn of_file(api: &WantedApi) -> Self {
        let tags = deployed_tags(&api.api_tags);
        Self {
            routes: api.routes.clone(),
            usual: Some(api.usual.clone()),
            cors: api.document[CORS].clone(),
            tags,
        }
    }

    pub(crate) fn of_parts(parts: &Parts) -> Self {
        let api = parts.get("API").unwrap_or(&Value::Null);
        let tags = members(api).filter_map(|(name, value)| {
            Some((name.strip_prefix("tags.")?.to_owned(), text(value).to_owned()))
        });
        Self {
            routes: RouteBehavior::of_parts(parts),
            usual: None,
            cors: api["cors"].clone(),
            tags: tags.collect(),
        }
    }

    /// Whether this deployment may serve a request that `other` rejects.
    pub(crate) fn is_weaker_than(&self, other: &Self) -> bool {
        let is_weaker = |(pattern, route): (&RoutePattern, &RouteBehavior)| {
            let mut theirs = counterparts(pattern, &self.routes, &other.routes);
            other.routes.keys().all(|it| !it.covers(pattern))
                || theirs.any(|it| route.is_weaker_than(it))
        };
        let is_stronger = |(pattern, route): (&RoutePattern, &RouteBehavior)| {
            counterparts(pattern, &other.routes, &self.routes).any(|it| it.is_weaker_than(route))
        };
        self.routes.iter().any(is_weaker) || other.routes.iter().any(is_stronger)
    }

    /// Whether the backends get the API's credential.
    pub(crate) fn sends_credential(&self) -> bool {
        self.tags.contains_key(CREDENTIAL_TAG)
    }

    /// The authority of each backend and pool.
    pub(crate) fn authorities(&self) -> BTreeSet<&str> {
        self.routes.values().filter_map(|route| route.uri.split('/').nth(2)).collect()
    }

    /// The changes from this deployment to another.
    pub(crate) fn changes_to(&self, after: &Self, pools: &[FilePool]) -> Vec<SettingDifference> {
        let mut found = changed_routes(&self.routes, &after.routes, pools);
        let root = RoutePattern::of_key("ANY /");
        let mut usual = after.usual.as_ref().map(|it| values(&root, it, pools)).unwrap_or_default();
        usual.remove("auth");
        // Without a route on both sides, no other line would show these settings.
        if !self.routes.keys().any(|old| after.routes.keys().any(|new| new.is_same(old))) {
            found.extend(SettingDifference::between(&SettingValues::new(), &usual));
        }
        found.extend(own_routes([&self.routes, &after.routes], pools, &usual, false));
        found.extend(own_routes([&after.routes, &self.routes], pools, &usual, true));
        for mut difference in SettingDifference::between(&self.values(), &after.values()) {
            let origins = |it: &Self| items(&it.cors["allowOrigins"]).to_vec();
            difference.opens_access = match difference.setting.as_str() {
                "cors.origins" => origins(after).iter().any(|it| !origins(self).contains(it)),
                "cors.credentials" => after.cors["allowCredentials"] == true,
                _ => false,
            };
            // The origins say enough about a configuration that is added or removed as a whole.
            let is_detail = difference.setting.starts_with("cors.")
                && !["cors.origins", "cors.credentials"].contains(&difference.setting.as_str());
            if !is_detail || self.cors.is_null() == after.cors.is_null() {
                found.push(difference);
            }
        }
        found.iter_mut().for_each(|it| it.applies = Timing::Deployment);
        found
    }

    fn values(&self) -> SettingValues {
        let cors = CORS_KEYS.iter().filter(|(member, _)| !self.cors[member].is_null());
        let cors = cors.map(|(member, key)| (format!("cors.{key}"), words(&self.cors[member])));
        self.tags.iter().map(|(key, value)| tags::describe(key, value)).chain(cors).collect()
    }

    /// Leaves out the tags that every file sets, which are no news in the preview of a new API.
    pub(crate) fn blank_like(wanted: &Self) -> Self {
        let fixed =
            wanted.tags.iter().filter(|(key, it)| tags::describe(key, it).0.starts_with("tag "));
        Self { tags: fixed.map(|(key, it)| (key.clone(), it.clone())).collect(), ..Self::default() }
    }
}

/// The changes between two definitions for which a file has no terms.
pub(crate) fn other_changes(before: &Parts, after: &Parts) -> Vec<SettingDifference> {
    let has_terms = |part: &str, member: &str| match part.split(' ').next().unwrap_or_default() {
        "route" => member.is_empty() || OF_ROUTE.iter().any(|start| member.starts_with(start)),
        "API" => member.starts_with("cors") || member.starts_with("tags."),
        "authorizer" => member.starts_with("jwt."),
        _ => false,
    };
    let mut found = differences(before, after);
    found.retain(|it| is_imported(&it.of, &it.member) && !has_terms(&it.of, &it.member));
    let described = found.into_iter().map(|it| {
        let member = it.member.trim_start_matches("integration.integration.");
        let setting = format!("{} {member}", it.of).trim_end().to_owned();
        let [before, after] = [it.before, it.after].map(|value| value.as_ref().map(words));
        let (opens_access, applies) = (it.opens_access, Timing::Deployment);
        SettingDifference {
            opens_access,
            applies,
            ..SettingDifference::new(setting, before, after)
        }
    });
    described.collect()
}

/// The routes in `theirs` that serve some of the requests that a route serves in `ours`.
fn counterparts<'a>(
    pattern: &'a RoutePattern,
    ours: &'a Routes,
    theirs: &'a Routes,
) -> impl Iterator<Item = &'a RouteBehavior> {
    let closest = theirs.keys().filter(|it| it.covers(pattern)).map(RoutePattern::precedence).max();
    let serves = move |other: &RoutePattern| {
        let is_taken = || {
            let mut own = ours.keys().filter(|own| own.covers(other));
            own.any(|own| own.precedence() > pattern.precedence())
        };
        other.overlaps(pattern) && Some(other.precedence()) >= closest && !is_taken()
    };
    theirs.iter().filter(move |(other, _)| serves(other)).map(|(_, route)| route)
}

/// A route's settings in the file's terms.
fn values(pattern: &RoutePattern, route: &RouteBehavior, pools: &[FilePool]) -> SettingValues {
    let path = pattern.backend_path();
    let url = route.uri.trim_end_matches('/');
    let url = url.strip_suffix(path.trim_end_matches('/')).unwrap_or(&route.uri);
    let pool = pools.iter().find_map(|it| Some(it.describe(url.strip_prefix(&it.origin())?)));
    let mut all = SettingValues::from([
        ("auth".to_owned(), route.access.describe()),
        ("backend".to_owned(), pool.unwrap_or_else(|| url.to_owned())),
    ]);
    for (side, mappings) in [("request", &route.request), ("response", &route.response)] {
        all.extend(mappings.iter().map(|(key, value)| {
            let value = if key.starts_with("remove:") { "null" } else { value };
            (format!("headers.{side}.{}", header_of(key)), value.to_owned())
        }));
    }
    all
}

/// The changes of the routes that both sides have. A change of several routes is listed once.
fn changed_routes(before: &Routes, after: &Routes, pools: &[FilePool]) -> Vec<SettingDifference> {
    let (mut groups, mut shared) = (BTreeMap::<_, SettingDifference>::new(), 0);
    for (pattern, new) in after {
        let Some((known, old)) = before.iter().find(|(it, _)| it.is_same(pattern)) else {
            continue;
        };
        shared += 1;
        let sides = [values(known, old, pools), values(pattern, new, pools)];
        for difference in SettingDifference::between(&sides[0], &sides[1]) {
            let key =
                (difference.setting.clone(), difference.before.clone(), difference.after.clone());
            let group = groups.entry(key).or_insert(difference);
            group.routes.push(pattern.to_string());
            let is_auth = group.setting == "auth";
            // Without the mapping, the backend gets the caller's own value of a header.
            let frees_header =
                group.setting.starts_with("headers.request.") && group.after.is_none();
            group.opens_access =
                frees_header || (is_auth && new.access.admits_more_than(&old.access));
            if is_auth && old.access.admits_more_than(&new.access) {
                group.rejects.push(known.to_string());
            }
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
    found
}

/// The routes that only `ours` has: those that are added, or else those that are removed. Beside its
/// `auth`, a route shows the settings that are not `usual`.
fn own_routes(
    [ours, theirs]: [&Routes; 2],
    pools: &[FilePool],
    usual: &SettingValues,
    is_added: bool,
) -> Vec<SettingDifference> {
    let own = ours.iter().filter(|(pattern, _)| !theirs.keys().any(|it| it.is_same(pattern)));
    let described = own.map(|(pattern, route)| {
        let others: Vec<_> = counterparts(pattern, ours, theirs).collect();
        let mut settings = values(pattern, route, pools);
        settings.retain(|name, value| usual.get(name) != Some(value));
        let (setting, summary) = (format!("routes.{pattern}"), Some(words(&json!(settings))));
        if is_added {
            let is_new = others.is_empty() && route.access.is_open();
            let opens_access = is_new || others.iter().any(|old| route.is_weaker_than(old));
            return SettingDifference {
                opens_access,
                ..SettingDifference::new(setting, None, summary)
            };
        }
        SettingDifference {
            opens_access: others.iter().any(|new| new.is_weaker_than(route)),
            rejects: vec![pattern.to_string()],
            ..SettingDifference::new(setting, summary, None)
        }
    });
    described.collect()
}

/// The names of the pools that a deployment calls.
pub(crate) fn pools_of<'a>(routes: &Routes, pools: &'a [FilePool]) -> BTreeSet<&'a str> {
    let is_called = |pool: &&FilePool| routes.values().any(|it| it.uri.starts_with(&pool.origin()));
    pools.iter().filter(is_called).map(|pool| pool.name.as_str()).collect()
}
