//! Finds the differences that a preview shows as the causes of openings. No decision depends on these
//! marks, so they may go by the names of parts and members.

use std::collections::HashMap;

use turnpike_model::access::{ApiOpening, CorsMember, Opening, RouteOpening};
use turnpike_model::readings::PATHS_TAG;
use turnpike_model::tags::{CORS_TAG, PREFLIGHTS_TAG};
use turnpike_model::transparent::CREDENTIAL_TAG;

/// The name of the part that has what a service's view lacks.
pub(crate) const SERVICE: &str = "service";
/// The members of a method or a route that choose its authorization.
const AUTHORIZATION: [&str; 4] =
    ["authorizationType", "authorization", "authorizerId", "authorizer"];
/// The members of an authorizer that decide whom it accepts.
const OF_AUTHORIZER: [&str; 6] =
    ["type", "uri", "identitySource", "identityValidationExpression", "providerArns", "jwt"];

/// The members that cause openings, by the names of their parts.
#[derive(Default)]
pub(crate) struct OpeningMarks(HashMap<String, Vec<String>>);

impl OpeningMarks {
    pub(crate) fn new(openings: &[Opening]) -> Self {
        let mut marks = Self::default();
        for opening in openings {
            match opening {
                Opening::Api(what) => {
                    marks.add("API", of_api(what));
                    marks.add(SERVICE, of_service(what));
                }
                Opening::NewRoute(route) => marks.add(route, Vec::new()),
                Opening::Route { from, to, what } => {
                    marks.add(from, if from == to { of_route(what) } else { Vec::new() });
                    marks.add(to, Vec::new());
                    if let RouteOpening::Authorizer(name) = what {
                        marks.add(&format!("authorizer {name}"), names(&OF_AUTHORIZER));
                    }
                }
            }
        }
        marks
    }

    fn add(&mut self, part: &str, members: Vec<String>) {
        self.0.entry(part.to_owned()).or_default().extend(members);
    }

    /// Whether the change of a part's member causes an opening. An empty member is the whole part.
    pub(crate) fn include(&self, part: &str, member: &str) -> bool {
        let Some(marked) = self.0.get(part.strip_prefix("route ").unwrap_or(part)) else {
            return false;
        };
        // A deployment nests a route's integration one level deeper than an import does.
        let member = member.replacen("integration.integration.", "integration.", 1);
        let is_within = |inner: &str, outer: &str| {
            inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        member.is_empty()
            || marked.iter().any(|it| is_within(&member, it) || is_within(it, &member))
    }
}

fn names(members: &[&str]) -> Vec<String> {
    members.iter().map(|member| (*member).to_owned()).collect()
}

fn of_route(opening: &RouteOpening) -> Vec<String> {
    names(match opening {
        RouteOpening::Key => &["apiKeyRequired"],
        RouteOpening::Authorization(_) | RouteOpening::Authorizer(_) => &AUTHORIZATION,
        RouteOpening::Scopes => &["authorizationScopes"],
        RouteOpening::Input(_) => &["integration.requestParameters"],
        RouteOpening::Allow => &["allow"],
        RouteOpening::PerAddress => &["per_address"],
        RouteOpening::Rejection => &["action"],
        RouteOpening::Bypass | RouteOpening::Rate(_) => &[],
    })
}

fn of_service(opening: &ApiOpening) -> Vec<String> {
    names(match opening {
        ApiOpening::Allow => &["firewall.allow"],
        ApiOpening::Deny => &["firewall.deny"],
        ApiOpening::PerAddress => &["firewall.per_address"],
        ApiOpening::Attacks => &["firewall.attacks"],
        _ => &[],
    })
}

fn of_api(opening: &ApiOpening) -> Vec<String> {
    let tag = |name: &str| vec![format!("tags.{name}")];
    match opening {
        ApiOpening::Policy => names(&["policy"]),
        ApiOpening::Cors(CorsMember::Origins) => {
            [names(&["cors.allowOrigins"]), tag(CORS_TAG)].concat()
        }
        ApiOpening::Cors(CorsMember::Credentials) => names(&["cors.allowCredentials"]),
        ApiOpening::Cors(CorsMember::Methods) => names(&["cors.allowMethods"]),
        ApiOpening::Cors(CorsMember::Headers) => names(&["cors.allowHeaders"]),
        ApiOpening::Cors(CorsMember::Exposed) => names(&["cors.exposeHeaders"]),
        ApiOpening::Preflights => tag(PREFLIGHTS_TAG),
        ApiOpening::LiteralPaths => tag(PATHS_TAG),
        ApiOpening::Credential => tag(CREDENTIAL_TAG),
        ApiOpening::Tag(name) => tag(name),
        ApiOpening::DefaultEndpoint => names(&["disableExecuteApiEndpoint"]),
        ApiOpening::PrivateEndpoint => names(&["endpoint.type"]),
        ApiOpening::HostCheck => names(&["endpointAccessMode"]),
        ApiOpening::KeySource => names(&["apiKeySource", "apiKeySelectionExpression"]),
        // Only the part of a service has these.
        ApiOpening::Allow
        | ApiOpening::Deny
        | ApiOpening::PerAddress
        | ApiOpening::Attacks
        | ApiOpening::Unlisted
        | ApiOpening::Uncompared => Vec::new(),
    }
}
