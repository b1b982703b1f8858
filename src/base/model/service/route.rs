//! What a service does with the requests of one route.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::access::{Callers, RateLimit, RoutePattern};
use crate::cost::Cost;
use crate::rest::{AuthorizationType, Flags, JwtIssuer, Strings};

/// The headers to set, by their lowercase names. `None` removes a header.
pub type HeaderChanges = BTreeMap<String, Option<String>>;

/// The only addresses that may call; `None` allows all.
pub type AllowList = Option<BTreeSet<IpNet>>;

/// One route of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceRoute {
    /// What callers need.
    pub auth: RouteAuth,
    /// The URL that precedes the request's path, without a trailing slash. Empty if the gateway responds.
    pub backend: String,
    /// What the route does, unless it forwards the request's own path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action: Option<RouteAction>,
    /// The addresses that replace the service's.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub allow: Option<AllowList>,
    /// The limits of an address that replace the service's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub per_address: Option<BTreeSet<AddressLimit>>,
    /// The limit of a request's body that replaces the service's, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_body: Option<u64>,
    /// The timeout that replaces the service's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u32>,
    /// Whether the route also takes its path with a trailing slash.
    pub has_trailing_slash: bool,
    /// The header in which the backend gets its credential.
    pub credential_header: Option<String>,
    /// The [shape](RoutePattern::shape) of the entry of `routes` that has the
    /// credential; empty for the API's credential.
    pub credential_owner: String,
    /// The changes of the request's headers.
    pub request: HeaderChanges,
    /// The changes of the response's headers.
    pub response: HeaderChanges,
    /// The units that a request costs, unless that is 1.
    pub cost: Option<Cost>,
    /// The bucket that replaces the service's.
    pub rate: Option<RouteRate>,
    /// Set if the route is an operation of the document.
    pub documentation: Option<RouteDocumentation>,
}

/// Tells a null from a member that is absent.
fn present<'de, D: serde::Deserializer<'de>>(member: D) -> Result<Option<AllowList>, D::Error> {
    AllowList::deserialize(member).map(Some)
}

/// What a route does. A template has the variables of the route's own pattern, as `{name}`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RouteAction {
    /// The backend gets the path and the query of this template.
    Rewrite(String),
    /// The caller gets this status, and the template's URL or path within the service.
    Redirect(u16, String),
    /// The caller gets this status and this body.
    Respond(u16, String),
}

/// A limit of each address, which routes share if they have the same name for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AddressLimit {
    /// The [shape](RoutePattern::shape) of the route that sets the limit; empty for the service's.
    pub owner: String,
    /// The number of requests in any period.
    pub requests: u32,
    /// The length of the period.
    pub seconds: u64,
}

impl RouteAction {
    /// The action of a route for one that it covers.
    #[must_use]
    pub fn narrowed(&self, from: &RoutePattern, to: &RoutePattern) -> Self {
        match self {
            Self::Rewrite(template) => Self::Rewrite(from.narrow(template, to)),
            Self::Redirect(status, template) => Self::Redirect(*status, from.narrow(template, to)),
            Self::Respond(..) => self.clone(),
        }
    }
}

impl ServiceRoute {
    /// The status of all responses, if the gateway makes them.
    pub fn own_status(&self) -> Option<u16> {
        match self.action {
            Some(RouteAction::Redirect(status, _) | RouteAction::Respond(status, _)) => {
                Some(status)
            }
            Some(RouteAction::Rewrite(_)) | None => None,
        }
    }

    /// Whether the route keeps all callers from a path, and not only for a time.
    pub fn rejects(&self) -> bool {
        matches!(self.own_status(), Some(400..500))
    }
}

/// What the document says about a route's requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteDocumentation {
    /// The operation's ID.
    pub name: Option<String>,
    /// Whether requests are validated.
    pub is_validated: bool,
    /// The parameters, each with whether it is required.
    pub parameters: Option<Flags>,
    /// The name of the body's model for each content type.
    pub models: Option<Strings>,
}

/// The authentication that a route requires.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteAuth {
    /// Whether they need an API key.
    pub needs_key: bool,
    /// The token that they need.
    pub token: Option<TokenCheck>,
}

/// The tokens that a route accepts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TokenCheck {
    /// The issuer's URL.
    pub issuer: String,
    /// The audiences, of which a token needs one.
    pub audience: BTreeSet<String>,
    /// The scopes, of which a token needs one if there are any.
    pub scopes: BTreeSet<String>,
}

/// The settings of a token bucket.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct TokenRate {
    /// The number of requests in each period.
    pub requests: u32,
    /// The length of the period.
    pub seconds: u64,
    /// The requests that may arrive at once.
    pub burst: u32,
}

/// A bucket that routes share if they have the same name for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RouteRate {
    /// The key of the route that sets the rate; empty for the service's bucket.
    pub bucket: String,
    /// The bucket's settings.
    pub limit: TokenRate,
}

impl RouteAuth {
    /// Whether anyone may call.
    pub fn is_open(&self) -> bool {
        !self.needs_key && self.token.is_none()
    }

    /// Whether this may admit a caller that `other` rejects.
    pub fn admits_more_than(&self, other: &Self) -> bool {
        self != other && !self.callers().openings(&other.callers()).is_empty()
    }

    pub(super) fn callers(&self) -> Callers {
        let Self { needs_key, token } = self;
        let mut callers = Callers { needs_key: *needs_key, ..Callers::default() };
        if let Some(TokenCheck { issuer, audience, scopes }) = token {
            let audiences = audience.iter().cloned().collect();
            let issuer = JwtIssuer { url: issuer.clone(), audiences, ..JwtIssuer::default() };
            callers.authorization = AuthorizationType::Jwt;
            callers.authorizer.tokens.issuers.push(issuer);
            callers.scopes.extend(scopes.iter().cloned());
        }
        callers
    }
}

impl TokenRate {
    /// The periods that have a name, in seconds.
    pub const PERIODS: [(&str, u64); 5] =
        [("second", 1), ("minute", 60), ("hour", 3600), ("day", 86_400), ("week", 604_800)];

    /// The rate that is closest to a limit, in the period in which its burst is the number of requests,
    /// or else in the shortest period that has a whole number of them.
    pub fn of_limit(RateLimit { per_second, burst }: RateLimit) -> Self {
        let rate = |seconds: u64| {
            let count = per_second * seconds as f64;
            let is_whole = seconds > 0 && (count - count.round()).abs() <= count * 1e-6;
            (is_whole, Self { requests: count.round() as u32, seconds, burst: burst as u32 })
        };
        let period_of = |count: i64| (count as f64 / per_second).round() as u64;
        let named = Self::PERIODS.map(|it| it.1);
        let periods = [period_of(burst)].into_iter().filter(|_| per_second > 0.0).chain(named);
        let mut rates = periods.chain((1..=1000).map(period_of)).map(rate);
        rates.find(|it| it.0).unwrap_or_else(|| rate(604_800)).1
    }

    /// The limit. Its rate is rounded, so that JSON carries it unchanged.
    pub fn limit(self) -> RateLimit {
        let exact = f64::from(self.requests) / self.seconds as f64;
        RateLimit {
            per_second: format!("{exact:.11e}").parse().unwrap_or(exact),
            burst: self.burst.into(),
        }
    }

    /// A number of requests in a period, as a file has it.
    pub fn written(requests: u32, seconds: u64) -> String {
        match Self::PERIODS.iter().find(|it| it.1 == seconds) {
            Some((name, _)) => format!("{requests}/{name}"),
            None if seconds.is_multiple_of(60) => format!("{requests}/{}m", seconds / 60),
            None => format!("{requests}/{seconds}s"),
        }
    }
}
