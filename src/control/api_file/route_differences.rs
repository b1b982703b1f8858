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
use turnpike_model::access::{
    AccessTable, ApiAccess, ApiOpening, CorsMember, Opening, RouteOpening, Routing,
};
use turnpike_model::http::Cors;
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::Strings;
use turnpike_model::tags::TagHolder;
use turnpike_model::transparent::CREDENTIAL_TAG;
use turnpike_rollouts::difference::{Parts, deployed_tags, differences};

/// Each member of a CORS configuration, with its key in the file, and the opening that it can cause.
const CORS_KEYS: [(&str, &str, Option<CorsMember>); 6] = [
    ("allowOrigins", "cors.origins", Some(CorsMember::Origins)),
    ("allowMethods", "cors.methods", Some(CorsMember::Methods)),
    ("allowHeaders", "cors.headers", Some(CorsMember::Headers)),
    ("exposeHeaders", "cors.expose", Some(CorsMember::Exposed)),
    ("allowCredentials", "cors.credentials", Some(CorsMember::Credentials)),
    ("maxAge", "cors.max-age", None),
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

    /// Who may call each route.
    pub(crate) fn access(&self) -> AccessTable {
        let list = |member: &str| Some(items(&self.cors[member]).iter().map(words).collect());
        let cors = Cors {
            allow_origins: list("allowOrigins"),
            allow_methods: list("allowMethods"),
            allow_headers: list("allowHeaders"),
            expose_headers: list("exposeHeaders"),
            allow_credentials: self.cors["allowCredentials"].as_bool(),
            max_age: None,
        };
        let routes = self.routes.iter().map(|(pattern, it)| (pattern.clone(), it.guards(pattern)));
        AccessTable {
            routing: Routing::GreedyLast,
            routes: routes.collect(),
            api: ApiAccess { cors, ..ApiAccess::of_tags(&self.tags, TagHolder::HttpApi) },
        }
    }

    /// Whether this deployment's routes may serve a request that those of `other` reject.
    pub(crate) fn is_weaker_than(&self, other: &Self) -> bool {
        let [ours, theirs] =
            [self, other].map(|it| AccessTable { api: ApiAccess::default(), ..it.access() });
        !ours.openings(&theirs).is_empty() || ours.routes_more_than(&theirs)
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
        let openings = after.access().openings(&self.access());
        let mut found = changed_routes(&self.routes, &after.routes, pools, &openings);
        let root = RoutePattern::of_key("ANY /");
        let mut usual = after.usual.as_ref().map(|it| values(&root, it, pools)).unwrap_or_default();
        usual.remove("auth");
        // Without a route on both sides, no other line would show these settings.
        if !self.routes.keys().any(|old| after.routes.keys().any(|new| new.is_same(old))) {
            found.extend(SettingDifference::between(&SettingValues::new(), &usual));
        }
        found.extend(own_routes([&self.routes, &after.routes], pools, &usual, &openings, false));
        found.extend(own_routes([&after.routes, &self.routes], pools, &usual, &openings, true));
        for mut difference in SettingDifference::between(&self.values(), &after.values()) {
            let cors = CORS_KEYS.iter().find(|(_, key, _)| *key == difference.setting);
            let opening = cors.and_then(|(.., member)| *member).map(ApiOpening::Cors);
            let is_credential = difference.setting == tags::describe(CREDENTIAL_TAG, "").0;
            let opening = opening.or(is_credential.then_some(ApiOpening::Credential));
            difference.opens_access =
                opening.is_some_and(|it| openings.contains(&Opening::Api(it)));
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
        let cors = CORS_KEYS.iter().filter(|(member, ..)| !self.cors[member].is_null());
        let cors = cors.map(|(member, key, _)| ((*key).to_owned(), words(&self.cors[member])));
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
        SettingDifference {
            applies: Timing::Deployment,
            ..SettingDifference::new(setting, before, after)
        }
    });
    described.collect()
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
fn changed_routes(
    before: &Routes,
    after: &Routes,
    pools: &[FilePool],
    openings: &[Opening],
) -> Vec<SettingDifference> {
    let (mut groups, mut shared) = (BTreeMap::<_, SettingDifference>::new(), 0);
    for (pattern, new) in after {
        let Some((known, old)) = before.iter().find(|(it, _)| it.is_same(pattern)) else {
            continue;
        };
        shared += 1;
        let keys = [known.to_string(), pattern.to_string()];
        let frees_header = openings.iter().any(|opening| {
            matches!(opening, Opening::Route { from, to, what: RouteOpening::Input(_) } if [from, to] == keys.each_ref())
        });
        let sides = [values(known, old, pools), values(pattern, new, pools)];
        for difference in SettingDifference::between(&sides[0], &sides[1]) {
            let key =
                (difference.setting.clone(), difference.before.clone(), difference.after.clone());
            let group = groups.entry(key).or_insert(difference);
            group.routes.push(pattern.to_string());
            let is_auth = group.setting == "auth";
            let is_header = group.setting.starts_with("headers.request.");
            group.opens_access |= (is_header && frees_header)
                || (is_auth && new.access.admits_more_than(&old.access));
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
    openings: &[Opening],
    is_added: bool,
) -> Vec<SettingDifference> {
    let own = ours.iter().filter(|(pattern, _)| !theirs.keys().any(|it| it.is_same(pattern)));
    let described = own.map(|(pattern, route)| {
        let key = pattern.to_string();
        let opens_access = openings.iter().any(|opening| match opening {
            Opening::Route { from, to, .. } => *from == key || *to == key,
            Opening::NewRoute(route) => *route == key,
            Opening::Api(_) => false,
        });
        let mut settings = values(pattern, route, pools);
        settings.retain(|name, value| usual.get(name) != Some(value));
        let (setting, summary) = (format!("routes.{pattern}"), Some(words(&json!(settings))));
        if is_added {
            return SettingDifference {
                opens_access,
                ..SettingDifference::new(setting, None, summary)
            };
        }
        SettingDifference {
            opens_access,
            rejects: vec![key],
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
