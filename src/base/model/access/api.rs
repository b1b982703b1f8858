//! The guards that apply to all routes of an API, and their comparison.

use std::collections::BTreeSet;

use ipnet::IpNet;
use serde_json::Value;

use super::{
    AccessTable, ApiOpening, CorsMember, RouteAccess, RoutePattern, contains, lifts_limits, policy,
};
use crate::connection::STREAM_LIFETIME_TAG;
use crate::http::{Cors, FEATURES_TAG, TRANSFER_MODE_TAG};
use crate::key_sources::KEY_SOURCES_TAG;
use crate::readings::{LITERAL, PATHS_TAG};
use crate::rest::{AuthorizationType, Strings, Verb};
use crate::tags::{CORS_TAG, PREFLIGHTS_OPEN, PREFLIGHTS_TAG, Tag, TagHolder, TagValues};
use crate::transparent::{
    BACKEND_HOST_TAG, CREDENTIAL_TAG, MAX_REQUEST_TAG, TIMEOUT_TAG, TRANSPARENT_TAG,
};

/// The guards that apply to all routes of an API.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApiAccess {
    /// The resource policy.
    pub policy: Option<Value>,
    /// The pages that may call the API. Without origins, none may.
    pub cors: Cors,
    /// Whether browsers' preflight requests need no API key.
    pub has_open_preflights: bool,
    /// Whether paths match only as they are spelled, so that other spellings pass a route's guards.
    pub has_literal_paths: bool,
    /// Whether only domain names reach the API.
    pub disables_default_endpoint: bool,
    /// Whether only private networks reach the API.
    pub is_private: bool,
    /// Whether a request's host must be the name of its TLS connection.
    pub checks_host: bool,
    /// Whether the authorizer names the API key, and not the caller.
    pub takes_key_from_authorizer: bool,
    /// Whether requests without a route reach the backend, if that is a setting.
    pub forwards_unlisted: Option<bool>,
    /// The rules for addresses and attacks.
    pub firewall: FirewallRules,
    /// The API's settings in tags whose effect on access is unknown.
    pub other_tags: Strings,
}

/// The rules for addresses and attacks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FirewallRules {
    /// The only addresses that may call; `None` allows all.
    pub allow: Option<Vec<IpNet>>,
    /// The addresses that may not call.
    pub deny: Vec<IpNet>,
    /// Each limit of an address, with its period in seconds.
    pub per_address: BTreeSet<(u32, u64)>,
    /// If attacks are blocked, the names of the rules that only count.
    pub blocks_attacks_except: Option<BTreeSet<String>>,
}

impl ApiAccess {
    /// Reads the settings that are tags.
    pub fn of_tags(tags: &Strings, holder: TagHolder) -> Self {
        let mut access = Self::default();
        for (name, value) in tags {
            let Some(tag) = Tag::named(name).filter(|tag| tag.holders.contains(&holder)) else {
                continue;
            };
            match tag.name {
                CORS_TAG => access.cors = Cors::for_origins(value.split_whitespace()),
                PREFLIGHTS_TAG => access.has_open_preflights = value == PREFLIGHTS_OPEN,
                PATHS_TAG => access.has_literal_paths = value == LITERAL,
                // Each route has this setting.
                CREDENTIAL_TAG => {}
                // These change how a request is served, but not whose request is.
                BACKEND_HOST_TAG | FEATURES_TAG | KEY_SOURCES_TAG | MAX_REQUEST_TAG
                | STREAM_LIFETIME_TAG | TIMEOUT_TAG | TRANSFER_MODE_TAG | TRANSPARENT_TAG => {}
                _ if tag.values == TagValues::Cost => {}
                _ => drop(access.other_tags.insert(name.clone(), value.clone())),
            }
        }
        access
    }
}

/// The ways in which the API's own guards may admit a request that those of `earlier` reject.
pub(super) fn openings(table: &AccessTable, earlier: &AccessTable) -> Vec<ApiOpening> {
    let ApiAccess {
        policy,
        cors,
        has_open_preflights,
        has_literal_paths,
        disables_default_endpoint,
        is_private,
        checks_host,
        takes_key_from_authorizer,
        forwards_unlisted,
        firewall,
        other_tags,
    } = &table.api;
    let before = &earlier.api;
    let keyed = || earlier.routes.iter().filter(|(_, route)| route.callers.needs_key);
    let had_keyed_preflights = !before.has_open_preflights
        && keyed().any(|(pattern, _)| matches!(pattern.verb, Verb::Any | Verb::Options));
    let moves_key = *takes_key_from_authorizer != before.takes_key_from_authorizer;
    let had_credential = earlier.routes.values().any(|route| route.sends_credential);
    // A route that loses its protection is an opening of its own.
    let gains_credential = |(pattern, route): (&RoutePattern, &RouteAccess)| {
        route.sends_credential
            && route.callers.is_open()
            && !earlier.routes.get(pattern).map_or(had_credential, |it| it.sends_credential)
    };
    let all = [
        (ApiOpening::Policy, has_wider_policy(policy.as_ref(), earlier)),
        (ApiOpening::Preflights, *has_open_preflights && had_keyed_preflights),
        (ApiOpening::LiteralPaths, *has_literal_paths && !before.has_literal_paths),
        (
            ApiOpening::DefaultEndpoint,
            before.disables_default_endpoint && !disables_default_endpoint,
        ),
        (ApiOpening::PrivateEndpoint, before.is_private && !is_private),
        (
            ApiOpening::Unlisted,
            (before.forwards_unlisted, *forwards_unlisted) == (Some(false), Some(true)),
        ),
        (ApiOpening::HostCheck, before.checks_host && !checks_host),
        (ApiOpening::KeySource, moves_key && keyed().next().is_some()),
        (ApiOpening::Credential, table.routes.iter().any(gains_credential)),
    ];
    let mut found = chosen(all);
    found.extend(wider_cors(cors, &before.cors).into_iter().map(ApiOpening::Cors));
    found.extend(firewall.openings(&before.firewall));
    let names: BTreeSet<_> = other_tags.keys().chain(before.other_tags.keys()).collect();
    let changed = names.into_iter().filter(|it| other_tags.get(*it) != before.other_tags.get(*it));
    found.extend(changed.cloned().map(ApiOpening::Tag));
    found
}

fn chosen<T, const N: usize>(all: [(T, bool); N]) -> Vec<T> {
    all.into_iter().filter_map(|(item, is_chosen)| is_chosen.then_some(item)).collect()
}

fn has_wider_policy(new: Option<&Value>, earlier: &AccessTable) -> bool {
    match (new, &earlier.api.policy) {
        (None, old) => old.is_some(),
        (Some(new), Some(old)) => policy::is_wider(new, old),
        // A policy's `Allow` is enough for a caller whose own policy, or whose authorizer's, is silent.
        (Some(new), None) => {
            let mut kinds = earlier.routes.values().map(|route| route.callers.authorization);
            policy::allows_any(new)
                && kinds
                    .any(|it| matches!(it, AuthorizationType::AwsIam | AuthorizationType::Custom))
        }
    }
}

fn wider_cors(cors: &Cors, before: &Cors) -> Vec<CorsMember> {
    let Cors {
        allow_origins,
        allow_methods,
        allow_headers,
        expose_headers,
        allow_credentials,
        max_age: _,
    } = cors;
    let has_more = |new: &Option<Vec<String>>, old: &Option<Vec<String>>| {
        !new.iter().flatten().all(|item| Cors::includes(old, item))
    };
    let has_origins = has_more(allow_origins, &None);
    // The origins say enough about a configuration that is added as a whole.
    let is_edited = has_origins && has_more(&before.allow_origins, &None);
    let adds_cookies = *allow_credentials == Some(true) && before.allow_credentials != Some(true);
    chosen([
        (CorsMember::Origins, has_more(allow_origins, &before.allow_origins)),
        (CorsMember::Credentials, has_origins && adds_cookies),
        (CorsMember::Methods, is_edited && has_more(allow_methods, &before.allow_methods)),
        (CorsMember::Headers, is_edited && has_more(allow_headers, &before.allow_headers)),
        (CorsMember::Exposed, is_edited && has_more(expose_headers, &before.expose_headers)),
    ])
}

impl FirewallRules {
    /// The ways in which these rules may admit a request that `before` rejects.
    pub fn openings(&self, before: &Self) -> Vec<ApiOpening> {
        let Self { allow, deny, per_address, blocks_attacks_except } = self;
        let allows_more = |old: &Vec<IpNet>| allow.as_ref().is_none_or(|new| !contains(old, new));
        let blocks_less = |old: &BTreeSet<String>| {
            blocks_attacks_except.as_ref().is_none_or(|new| !new.is_subset(old))
        };
        chosen([
            (ApiOpening::Allow, before.allow.as_ref().is_some_and(allows_more)),
            (ApiOpening::Deny, !contains(deny, &before.deny)),
            (ApiOpening::PerAddress, lifts_limits(per_address, &before.per_address)),
            (ApiOpening::Attacks, before.blocks_attacks_except.as_ref().is_some_and(blocks_less)),
        ])
    }
}
