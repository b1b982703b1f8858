//! The guards of one route, and their comparison.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Networks, RateHolder, RateLimit, RouteOpening, lifts_limits};
use crate::rest::{AuthorizationType, ClaimRule, JwtConfiguration, JwtIssuer, Strings};

/// The starts of the mappings' targets that replace or remove an input, each with the input's kind.
const REPLACING: [(&str, &str); 8] = [
    ("integration.request.header.", "header"),
    ("integration.request.path.", PATH),
    ("integration.request.querystring.", "query parameter"),
    ("overwrite:header.", "header"),
    ("overwrite:path", PATH),
    ("overwrite:querystring.", "query parameter"),
    ("remove:header.", "header"),
    ("remove:querystring.", "query parameter"),
];
const PATH: &str = "backend's path";
/// The parts of the mappings' sources whose values the caller chooses.
const OF_CALLER: [&str; 4] = ["method.request.", "route.request.", "$request.", "${request."];

/// The guards of one route.
#[derive(Clone, Debug, PartialEq)]
pub struct RouteAccess {
    /// The route's name, such as `GET /pets` or `$connect`.
    pub key: String,
    /// What the route's callers need.
    pub callers: Callers,
    /// The inputs that callers cannot set, such as `header x-tenant`. Backends may rely on those.
    pub replaced: BTreeSet<String>,
    /// The inputs that mappings fill with a value of the caller's.
    pub from_caller: BTreeSet<String>,
    /// Whether the backend gets all other inputs from the caller.
    pub is_proxy: bool,
    /// Whether the backend gets a stored credential with each request.
    pub sends_credential: bool,
    /// The throttles that the route's requests pass.
    pub rates: BTreeMap<RateHolder, RateLimit>,
    /// The rules that only a service's route can have.
    pub firewall: RouteFirewall,
}

/// The guards of a service's route that need no credentials.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RouteFirewall {
    /// The only addresses that may call; `None` allows all.
    pub allow: Option<Arc<Networks>>,
    /// Whether those replace the addresses of the API.
    pub has_own_allow: bool,
    /// Each limit of an address, with its period in seconds.
    pub per_address: BTreeSet<(u32, u64)>,
    /// Whether those replace the limits of the API.
    pub has_own_limits: bool,
    /// Whether the gateway rejects all requests.
    pub rejects: bool,
}

impl RouteFirewall {
    fn openings(&self, before: &Self) -> impl Iterator<Item = RouteOpening> {
        let Self { allow, has_own_allow, per_address, has_own_limits, rejects } = self;
        let allows_more = |old: &Networks| allow.as_ref().is_none_or(|new| !old.covers(new));
        // A change of the API's rules is an opening of the whole API.
        let is_wider = (*has_own_allow || before.has_own_allow)
            && before.allow.as_deref().is_some_and(allows_more);
        [
            is_wider.then_some(RouteOpening::Allow),
            ((*has_own_limits || before.has_own_limits)
                && lifts_limits(per_address, &before.per_address))
            .then_some(RouteOpening::PerAddress),
            (before.rejects && !rejects).then_some(RouteOpening::Rejection),
        ]
        .into_iter()
        .flatten()
    }
}

/// What the callers of a route need.
#[derive(Clone, Debug, PartialEq)]
pub struct Callers {
    /// Whether they need an API key.
    pub needs_key: bool,
    /// How they are authorized.
    pub authorization: AuthorizationType,
    /// The authorizer, or the default if the type of authorization has none.
    pub authorizer: AuthorizerCheck,
    /// The scopes, of which a token needs one unless the list is empty.
    pub scopes: Vec<String>,
}

/// What an authorizer checks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AuthorizerCheck {
    /// The authorizer's name, which is only for messages.
    pub name: String,
    /// The URI of the function that decides.
    pub function: Option<String>,
    /// The inputs that the function's callers must send, and by which its results are cached.
    pub sources: BTreeSet<String>,
    /// The regular expression that a token, or its audience, must match.
    pub token_pattern: Option<String>,
    /// The trusted issuers, including user pools.
    pub tokens: JwtConfiguration,
}

impl RouteAccess {
    /// A route that passes requests on, after these parameter mappings.
    pub fn new(key: String, callers: Callers, mappings: &Strings) -> Self {
        let (mut replaced, mut from_caller) = (BTreeSet::new(), BTreeSet::new());
        for (target, source) in mappings {
            let input = REPLACING.iter().find_map(|(start, kind)| {
                let name = target.strip_prefix(start)?.to_ascii_lowercase();
                Some(format!("{kind} {name}").trim_end().to_owned())
            });
            let is_callers = OF_CALLER.iter().any(|part| source.contains(part));
            if is_callers { &mut from_caller } else { &mut replaced }.extend(input);
        }
        let (sends_credential, rates, firewall) = Default::default();
        Self {
            key,
            callers,
            replaced,
            from_caller,
            is_proxy: true,
            sends_credential,
            rates,
            firewall,
        }
    }

    /// The ways in which this route may admit a request that `before` rejects.
    pub(super) fn openings(&self, before: &Self) -> Vec<RouteOpening> {
        // The credential is an opening of the whole API, because it also concerns new routes.
        let Self {
            key: _,
            callers,
            replaced,
            from_caller,
            is_proxy,
            sends_credential: _,
            rates,
            firewall,
        } = self;
        let mut found = callers.openings(&before.callers);
        found.extend(firewall.openings(&before.firewall));
        // Without a mapping, a proxy passes on the caller's header or query parameter.
        let is_callers =
            |input: &&String| from_caller.contains(*input) || *is_proxy && !input.starts_with(PATH);
        let lost = before.replaced.difference(replaced).filter(is_callers);
        found.extend(lost.cloned().map(RouteOpening::Input));
        for (holder, limit) in &before.rates {
            if RateLimit::is_lifted(rates.get(holder), Some(limit)) {
                found.push(RouteOpening::Rate(holder.clone()));
            }
        }
        found
    }
}

impl Default for Callers {
    /// Anyone.
    fn default() -> Self {
        Self {
            needs_key: false,
            authorization: AuthorizationType::None,
            authorizer: AuthorizerCheck::default(),
            scopes: Vec::new(),
        }
    }
}

impl Callers {
    /// Whether anyone may call.
    pub fn is_open(&self) -> bool {
        !self.needs_key && self.authorization == AuthorizationType::None
    }

    /// The ways in which these callers may include one whom `before` rejects.
    pub fn openings(&self, before: &Self) -> Vec<RouteOpening> {
        let Self { needs_key, authorization, authorizer, scopes } = self;
        let mut found = Vec::new();
        if before.needs_key && !needs_key {
            found.push(RouteOpening::Key);
        }
        if before.authorization == AuthorizationType::None {
            return found;
        }
        if *authorization != before.authorization {
            found.push(RouteOpening::Authorization(before.authorization));
            return found;
        }
        if authorizer.admits_more_than(&before.authorizer) {
            found.push(RouteOpening::Authorizer(authorizer.name.clone()));
        }
        if is_wider(scopes, &before.scopes) {
            found.push(RouteOpening::Scopes);
        }
        found
    }
}

impl AuthorizerCheck {
    fn admits_more_than(&self, before: &Self) -> bool {
        let Self { name: _, function, sources, token_pattern, tokens } = self;
        let JwtConfiguration { issuers, algorithms } = tokens;
        let was_trusted =
            |issuer: &JwtIssuer| before.tokens.issuers.iter().any(|old| is_within(issuer, old));
        *function != before.function
            || !before.sources.is_subset(sources)
            || (before.token_pattern.is_some() && *token_pattern != before.token_pattern)
            || !issuers.iter().all(was_trusted)
            || is_wider(algorithms, &before.tokens.algorithms)
    }
}

/// Whether `outer` accepts all tokens that `issuer` accepts.
fn is_within(issuer: &JwtIssuer, outer: &JwtIssuer) -> bool {
    // The issuer chooses the address of its keys.
    let JwtIssuer { url, audiences, rules, jwks_uri: _ } = issuer;
    let is_kept = |old: &ClaimRule| {
        rules.iter().any(|ClaimRule { claim, is_required, expected }| {
            *claim == old.claim
                && (*is_required || !old.is_required)
                && (old.expected.is_none() || *expected == old.expected)
        })
    };
    *url == outer.url && !is_wider(audiences, &outer.audiences) && outer.rules.iter().all(is_kept)
}

/// Whether a list admits an item that `before` does not. An empty list admits everything.
fn is_wider<T: PartialEq>(list: &[T], before: &[T]) -> bool {
    !before.is_empty() && (list.is_empty() || list.iter().any(|item| !before.contains(item)))
}
