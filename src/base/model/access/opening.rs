//! The ways in which a change may let more callers in.

use std::fmt;

use super::RateHolder;
use crate::rest::AuthorizationType;

/// Maximum number of openings that a refusal lists.
const MAX_LISTED: usize = 20;

/// One way in which a change may let more callers in. Routes are named by their keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Opening {
    /// A guard of all routes is weaker.
    Api(ApiOpening),
    /// Requests meet a weaker guard in their route.
    Route {
        /// The route that had the requests.
        from: String,
        /// The route that gets them, which is usually the same.
        to: String,
        /// The guard.
        what: RouteOpening,
    },
    /// An open route gets requests that had no route, in an API that had protected routes.
    NewRoute(String),
}

/// A guard of a route that is removed or weaker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RouteOpening {
    /// An open route gets requests of another, protected route.
    Bypass,
    /// No API key is needed.
    Key,
    /// This type of authorization is removed or replaced.
    Authorization(AuthorizationType),
    /// The authorizer with this name accepts other callers.
    Authorizer(String),
    /// Tokens need no scope, or may have another.
    Scopes,
    /// Callers can set this input, which a mapping replaced.
    Input(String),
    /// A throttle is higher, or does not apply.
    Rate(RateHolder),
    /// More addresses may call.
    Allow,
    /// The limit of each address is higher, or does not apply.
    PerAddress,
    /// The gateway no longer rejects all requests.
    Rejection,
}

/// A guard of all routes that is removed or weaker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ApiOpening {
    /// The resource policy.
    Policy,
    /// A member of the CORS configuration.
    Cors(CorsMember),
    /// Preflight requests need no key.
    Preflights,
    /// Other spellings of a path pass its guards.
    LiteralPaths,
    /// The `execute-api` host is served.
    DefaultEndpoint,
    /// The API is no longer private.
    PrivateEndpoint,
    /// A request's host may differ from the name of its TLS connection.
    HostCheck,
    /// API keys come from another source.
    KeySource,
    /// The backend gets its credential through an open route.
    Credential,
    /// Requests without a route reach the backend.
    Unlisted,
    /// The list of allowed addresses.
    Allow,
    /// The list of denied addresses.
    Deny,
    /// The limit of each address.
    PerAddress,
    /// The rules against attacks.
    Attacks,
    /// This tag has changed, and its effect on access is unknown.
    Tag(String),
    /// The comparison has reached its limit.
    Uncompared,
}

/// A member of a CORS configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CorsMember {
    /// The origins of pages.
    Origins,
    /// Whether requests may have cookies.
    Credentials,
    /// The methods of requests.
    Methods,
    /// The headers of requests.
    Headers,
    /// The headers of responses that pages may read.
    Exposed,
}

/// The error of a `command` that stops because of openings, each of which follows "it would".
pub fn refusal(command: &str, openings: &[impl fmt::Display]) -> String {
    let mut lines =
        vec![format!("this {command} may let more callers in, so nothing was changed:")];
    lines.extend(openings.iter().take(MAX_LISTED).map(|opening| format!("  it would {opening};")));
    if openings.len() > MAX_LISTED {
        lines.push(format!("  and {} more;", openings.len() - MAX_LISTED));
    }
    lines.push("to confirm this, add --allow-unprotected".to_owned());
    lines.join("\n")
}

/// Writes the opening as it follows "it would". The text has no values of settings.
impl fmt::Display for Opening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to, what) = match self {
            Self::Api(opening) => return write!(f, "{opening}"),
            Self::NewRoute(route) => return write!(f, "add {route} without protection"),
            Self::Route { from, to, what } => (from, to, what),
        };
        let remove = format!("remove the protection of {from}");
        match what {
            RouteOpening::Bypass => {
                return write!(f, "{remove} (an open route gets requests from it: {to})");
            }
            RouteOpening::Key => write!(f, "{remove} (API key)"),
            RouteOpening::Authorization(kind) => write!(f, "{remove} ({kind} authorization)"),
            RouteOpening::Authorizer(_) => write!(f, "let the authorizer of {from} accept others"),
            RouteOpening::Scopes => write!(f, "accept tokens with other scopes for {from}"),
            RouteOpening::Input(name) => write!(f, "let callers of {from} set the {name}"),
            RouteOpening::Rate(RateHolder::Stage(name)) => {
                write!(f, "lift the throttle of {from} in the stage {name}")
            }
            RouteOpening::Rate(RateHolder::Plan(id)) => {
                write!(f, "lift the throttle of {from} in the usage plan {id}")
            }
            RouteOpening::Rate(RateHolder::File) => write!(f, "lift the rate of {from}"),
            RouteOpening::Allow => write!(f, "allow more addresses for {from}"),
            RouteOpening::PerAddress => write!(f, "lift the limit of each address for {from}"),
            RouteOpening::Rejection => write!(f, "stop rejecting {from}"),
        }?;
        if from == to { Ok(()) } else { write!(f, ", for the requests that go to {to}") }
    }
}

impl fmt::Display for ApiOpening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Policy => "remove the resource policy, or let it allow more",
            Self::Cors(CorsMember::Origins) => "allow more CORS origins",
            Self::Cors(CorsMember::Credentials) => "allow credentials in CORS requests",
            Self::Cors(CorsMember::Methods) => "allow more CORS methods",
            Self::Cors(CorsMember::Headers) => "allow more CORS headers",
            Self::Cors(CorsMember::Exposed) => "expose more headers through CORS",
            Self::Preflights => "accept preflight requests without an API key",
            Self::LiteralPaths => "stop protecting other spellings of paths",
            Self::DefaultEndpoint => "enable the default endpoint",
            Self::PrivateEndpoint => "make the private API public",
            Self::HostCheck => "stop checking the host of requests",
            Self::KeySource => "take API keys from another source",
            Self::Credential => "let anyone use the backend's credential through an open route",
            Self::Allow => "allow more addresses",
            Self::Unlisted => "publish all paths",
            Self::Deny => "deny fewer addresses",
            Self::PerAddress => "lift the limit of each address",
            Self::Attacks => "block fewer attacks",
            Self::Tag(name) => return write!(f, "change the tag {name}"),
            Self::Uncompared => "make more changes than can be compared",
        })
    }
}
