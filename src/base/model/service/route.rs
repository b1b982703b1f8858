//! What a service does with the requests of one route.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::access::{Callers, RateLimit};
use crate::cost::Cost;
use crate::rest::{AuthorizationType, Flags, JwtIssuer, Strings};

/// The headers to set, by their lowercase names. `None` removes a header.
pub type HeaderChanges = BTreeMap<String, Option<String>>;

/// One route of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceRoute {
    /// What callers need.
    pub auth: RouteAuth,
    /// The URL that precedes the request's path, without a trailing slash.
    pub backend: String,
    /// Whether the route also takes its path with a trailing slash.
    pub has_trailing_slash: bool,
    /// The header in which the backend gets its credential.
    pub credential_header: Option<String>,
    /// The [shape](crate::access::RoutePattern::shape) of the entry of `routes` that has the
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
    /// The rate that is closest to a limit, in the period in which its burst is the number of requests,
    /// or else in the shortest period that has a whole number of them.
    pub fn of_limit(RateLimit { per_second, burst }: RateLimit) -> Self {
        let counts = [1, 60, 3600].map(|it| ((per_second * it as f64 * 1e4).round() / 1e4, it));
        let usual = counts.iter().find(|(count, _)| *count == burst as f64);
        let whole = || counts.iter().find(|(count, _)| count.fract() == 0.0);
        let (count, seconds) = usual.or_else(whole).unwrap_or(&counts[2]);
        Self { requests: count.ceil() as u32, seconds: *seconds, burst: burst as u32 }
    }

    /// The limit. Its rate is rounded, so that JSON carries it unchanged.
    pub fn limit(self) -> RateLimit {
        let per_second = (f64::from(self.requests) / self.seconds as f64 * 1e9).round() / 1e9;
        RateLimit { per_second, burst: self.burst.into() }
    }

    /// The rate without the burst, as a file has it.
    pub fn written(self) -> String {
        match self.seconds {
            1 => format!("{}/second", self.requests),
            60 => format!("{}/minute", self.requests),
            3600 => format!("{}/hour", self.requests),
            other if other % 60 == 0 => format!("{}/{}m", self.requests, other / 60),
            other => format!("{}/{other}s", self.requests),
        }
    }
}
