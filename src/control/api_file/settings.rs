//! The settings of a file. The comments of fields are the descriptions in the JSON Schema.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::forms::{AnyForm, OrOff, Several};
use crate::values::{
    Address, BackendUrl, Caller, Count, Counts, Flag, HeaderName, HeaderValue, Issuer, Line,
    Location, LogFormat, MappedHeader, Method, Moved, Name, Network, Origin, PlanName, PortalName,
    Quota, Rate, Rewrite, RouteKey, Scope, Seconds, Size, StageName, Status, TestRequest, Units,
};
use turnpike_model::text::is_alphanumeric_or;
use turnpike_sales::Terms;

/// Declares mappings of the file, which reject unknown keys, and words that a setting can be.
macro_rules! sections {
    ($($item:item)*) => {$(
        #[derive(Clone, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case")]
        $item
    )*};
}

sections! {
    /// An API behind Turnpike.
    pub(crate) struct Settings {
        /// The name of the API. An environment's API is named NAME-ENVIRONMENT. A file without a name has
        /// the plans and the portal that services share.
        pub(crate) name: Option<Name>,
        /// The URL of the service. A list becomes a pool with health checks.
        pub(crate) backend: Option<AnyForm<Backend>>,
        /// The Host that backends get: the public one, or their own.
        pub(crate) backend_host: Option<BackendHost>,
        /// A secret that the gateway sends to this backend in a header.
        pub(crate) backend_credential: Option<AnyForm<Credential>>,
        /// The stage that serves the API. The default is live.
        pub(crate) stage: Option<StageName>,
        /// The path or the text of an OpenAPI 3 document, for routes, validation and reference pages.
        pub(crate) openapi: Option<String>,
        /// Whether requests are validated against the document. The default is true.
        pub(crate) validate: Option<Flag>,
        /// What callers need. The default is key if there are plans, and otherwise none.
        pub(crate) auth: Option<AnyForm<Auth>>,
        /// How callers may send their keys. The default is all ways.
        pub(crate) key_sources: Option<Several<KeySource>>,
        /// The usage plans by name, or a list of the shared plans.
        #[serde(default)]
        pub(crate) plans: BTreeMap<PlanName, AnyForm<Plan>>,
        /// The web pages that may call the API, or backend if the backend responds to browsers itself.
        pub(crate) cors: Option<AnyForm<CrossOrigin>>,
        /// The only addresses that may call the API.
        pub(crate) allow: Option<Several<Network>>,
        /// Addresses that may not call the API.
        pub(crate) deny: Option<Several<Network>>,
        /// Whether requests that look like attacks are blocked, or only counted.
        pub(crate) attacks: Option<AnyForm<Attacks>>,
        /// Limits that apply to all callers.
        #[serde(default)]
        pub(crate) limits: AnyForm<Limits>,
        /// Headers to set, or to remove with null.
        #[serde(default)]
        pub(crate) headers: AnyForm<Headers>,
        /// For how long responses to GET are cached.
        pub(crate) cache: Option<AnyForm<Cache>>,
        /// Whether responses are compressed with zstd, Brotli or gzip.
        pub(crate) compress: Option<Flag>,
        /// Whether each request is logged.
        pub(crate) logs: Option<AnyForm<Logs>>,
        /// Settings of single routes, by a method and a path such as GET /pets/{id}.
        #[serde(default)]
        pub(crate) routes: BTreeMap<RouteKey, AnyForm<RouteSettings>>,
        /// What happens to requests without a route. The default is reject with openapi, and otherwise forward.
        pub(crate) unlisted: Option<Unlisted>,
        /// The domain names of the API, each with or without a prefix.
        pub(crate) domain: Option<Several<AnyForm<Domain>>>,
        /// Whether only those domain names serve the API.
        pub(crate) domain_only: Option<Flag>,
        /// Requests with their expected results, which are checked before each apply.
        pub(crate) tests: Option<Several<AnyForm<Test>>>,
        /// The steps in which each change reaches callers.
        pub(crate) rollout: Option<AnyForm<Rollout>>,
        /// The developer portal that shows the API.
        pub(crate) portal: Option<AnyForm<Portal>>,
        /// The settings that differ in each environment, by its name.
        #[serde(default)]
        #[expect(dead_code, reason = "environments are checked here, but merged as YAML")]
        pub(crate) environments: BTreeMap<Name, AnyForm<Settings>>,
    }

    /// A service.
    pub(crate) struct Backend {
        /// The URL, or a list of URLs with the same scheme and path.
        pub(crate) url: Several<BackendUrl>,
        /// The path for health checks. By default, a check only opens a connection.
        pub(crate) health: Option<Line>,
        /// The protocol of the pool's targets.
        pub(crate) protocol: Option<Protocol>,
        /// What keeps a caller on one target.
        pub(crate) sticky: Option<Sticky>,
        /// Whether each HTTPS target needs a trusted certificate for its name. The default is true.
        pub(crate) verify: Option<Flag>,
        /// The authorities of the targets, and the gateway's certificate for them.
        pub(crate) tls: Option<AnyForm<BackendTls>>,
    }

    /// The PEM files for connections to a backend.
    #[derive(PartialEq)]
    pub(crate) struct BackendTls {
        /// The authorities that are trusted instead of the machine's.
        pub(crate) ca: Option<AnyForm<Source>>,
        /// The gateway's client certificate and its chain.
        pub(crate) certificate: Option<AnyForm<Source>>,
        /// The private key of that certificate.
        pub(crate) key: Option<AnyForm<Source>>,
    }

    /// A secret header.
    pub(crate) struct Credential {
        /// The variable of the environment that has the value.
        pub(crate) env: Option<Line>,
        /// The file that has the value.
        pub(crate) file: Option<Line>,
        /// The header. The default is Authorization, in which a bare token becomes a Bearer token.
        pub(crate) header: Option<HeaderName>,
    }

    /// Where a secret is. Exactly one member is set.
    #[derive(PartialEq)]
    pub struct Source {
        /// The variable of the environment that has the value.
        pub env: Option<String>,
        /// The file that has the value, relative to this file.
        pub file: Option<String>,
    }

    /// The checks that a caller must pass.
    pub(crate) struct Auth {
        /// Whether callers need an API key.
        pub(crate) key: Option<Flag>,
        /// The tokens that callers need. A route without an issuer uses that of the API.
        pub(crate) jwt: Option<AnyForm<Jwt>>,
    }

    /// The JSON Web Tokens that are accepted.
    pub(crate) struct Jwt {
        /// The URL of the OpenID Connect provider.
        pub(crate) issuer: Option<Issuer>,
        /// The audiences, of which a token must have one.
        pub(crate) audience: Option<Several<Line>>,
        /// The scopes, of which a token must have one.
        pub(crate) scopes: Option<Several<Scope>>,
    }

    /// The limits of each key in a usage plan.
    #[derive(Default)]
    pub(crate) struct Plan {
        /// The requests or units per day, week or month.
        pub(crate) quota: Option<Quota>,
        /// Whether requests or the costs of routes are counted. By default, the quota decides.
        pub(crate) counts: Option<Counts>,
        /// The requests in a period.
        pub(crate) rate: Option<Rate>,
        /// The requests that can come at once. The default is the number in the rate.
        pub(crate) burst: Option<Count>,
        /// Whether requests are served if the cluster cannot keep the limits exact.
        pub(crate) availability: Option<Availability>,
        /// Whether responses report the caller's limits.
        pub(crate) rate_limit_headers: Option<Flag>,
    }

    /// Cross-origin resource sharing.
    pub(crate) struct CrossOrigin {
        /// The origins of the pages.
        pub(crate) origins: Several<Origin>,
        /// The allowed methods. The default is all.
        pub(crate) methods: Option<Several<Method>>,
        /// The allowed request headers.
        pub(crate) headers: Option<Several<HeaderName>>,
        /// The response headers that pages may read.
        pub(crate) expose: Option<Several<HeaderName>>,
        /// Whether requests may have cookies.
        pub(crate) credentials: Option<Flag>,
        /// For how long a browser may reuse a preflight's result. The default is 10m.
        pub(crate) max_age: Option<Seconds>,
    }

    /// The managed rules against common attacks.
    pub(crate) struct Attacks {
        /// What happens to a request that matches a rule.
        pub(crate) action: AttackAction,
        /// The rules that only count, such as SQLi_BODY.
        pub(crate) except: Option<Several<Line>>,
    }

    /// Limits that apply to all callers.
    #[derive(Default)]
    pub(crate) struct Limits {
        /// The requests of one address.
        pub(crate) per_address: Option<Rate>,
        /// The requests of all callers together, to all routes without their own rate.
        pub(crate) rate: Option<Rate>,
        /// The requests that can come at once. The default is the number in the rate.
        pub(crate) burst: Option<Count>,
        /// The size of a request's body. The default is 10GiB.
        pub(crate) body: Option<Size>,
        /// The longest silence of a backend or a caller. The default is 1h.
        pub(crate) timeout: Option<Seconds>,
    }

    /// Changes of headers.
    #[derive(Default)]
    pub(crate) struct Headers {
        /// The headers that the backend gets.
        #[serde(default)]
        pub(crate) request: BTreeMap<MappedHeader, Option<HeaderValue>>,
        /// The headers of all responses.
        #[serde(default)]
        pub(crate) response: BTreeMap<MappedHeader, Option<HeaderValue>>,
    }

    /// The cache of responses.
    pub(crate) struct Cache {
        /// For how long a response is kept, up to 1h.
        pub(crate) ttl: Seconds,
        /// The request headers on which responses depend, besides credentials. The default is all.
        pub(crate) headers: Option<Several<HeaderName>>,
    }

    /// The access log.
    pub(crate) struct Logs {
        /// One line with $context variables, including $context.requestId. The default is JSON.
        pub(crate) format: Option<LogFormat>,
    }

    /// The settings of a route, and of the more specific routes that it covers.
    pub(crate) struct RouteSettings {
        /// What callers of the route need.
        pub(crate) auth: Option<AnyForm<Auth>>,
        /// The units that a request costs, in plans that count units. The default is 1.
        pub(crate) cost: Option<AnyForm<RouteCost>>,
        /// The only addresses that may call the route and the paths below it, instead of the API's.
        pub(crate) allow: Option<OrOff<Several<Network>>>,
        /// The limits that replace the API's.
        #[serde(default)]
        pub(crate) limits: AnyForm<RouteLimits>,
        /// The path that the backend gets instead of the request's.
        pub(crate) rewrite: Option<OrOff<Rewrite>>,
        /// The URL, or the path within the service, to which callers are sent.
        pub(crate) redirect: Option<OrOff<AnyForm<Redirect>>>,
        /// The text or the status with which the gateway responds.
        pub(crate) respond: Option<OrOff<AnyForm<Respond>>>,
        /// The route's own service. A path with the route's variables replaces the request's path.
        pub(crate) backend: Option<AnyForm<Backend>>,
        /// A secret that the gateway sends to the route's own service.
        pub(crate) backend_credential: Option<AnyForm<Credential>>,
        /// Whether the route's requests are validated against the document.
        pub(crate) validate: Option<Flag>,
        /// Further headers to set or to remove.
        #[serde(default)]
        pub(crate) headers: AnyForm<Headers>,
        /// The requests of all callers together.
        pub(crate) rate: Option<Rate>,
        /// The requests that can come at once. The default is the number in the rate.
        pub(crate) burst: Option<Count>,
    }

    /// The limits of a route.
    #[derive(Default)]
    pub(crate) struct RouteLimits {
        /// The requests of one address.
        pub(crate) per_address: Option<OrOff<Rate>>,
        /// The requests of all callers together.
        pub(crate) rate: Option<Rate>,
        /// The requests that can come at once. The default is the number in the rate.
        pub(crate) burst: Option<Count>,
        /// The size of a request's body.
        pub(crate) body: Option<OrOff<Size>>,
        /// The longest silence of a backend or a caller.
        pub(crate) timeout: Option<OrOff<Seconds>>,
    }

    /// A redirect. It keeps the request's query.
    pub(crate) struct Redirect {
        /// The URL, or the path within the service.
        pub(crate) to: Location,
        /// The status. The default is 308.
        pub(crate) status: Option<Moved>,
    }

    /// A fixed response.
    pub(crate) struct Respond {
        /// The status. The default is 200.
        pub(crate) status: Option<Status>,
        /// The body. It is plain text unless the route's headers have a content-type.
        #[schemars(with = "Option<Line>")]
        pub(crate) body: Option<String>,
    }

    /// A request, and what the service has to do with it.
    pub(crate) struct Test {
        /// A method, and a path within the service.
        pub(crate) request: TestRequest,
        /// The caller's address. The default is 198.18.0.1.
        pub(crate) from: Option<Caller>,
        /// The valid credentials that the caller has. The default is none.
        pub(crate) auth: Option<TestAuth>,
        /// The scopes of the caller's token.
        pub(crate) scopes: Option<Several<Scope>>,
        /// A status of the gateway, the URL or the path of a backend's request or of a redirect, or backend.
        pub(crate) expect: Line,
    }

    /// The cost of a request. Exactly one of units, header and json is set.
    pub(crate) struct RouteCost {
        /// A fixed cost.
        pub(crate) units: Option<Units>,
        /// The response header in which the backend reports the cost.
        pub(crate) header: Option<HeaderName>,
        /// The JSON paths at which the backend reports the cost. Their values are summed.
        pub(crate) json: Option<Several<Line>>,
        /// The units that the quota must cover before the call, and the price of a response without
        /// a cost. The default is 1.
        pub(crate) reserve: Option<Count>,
    }

    /// A domain name.
    pub(crate) struct Domain {
        /// The host name, and the prefix that the service's paths have there.
        pub(crate) name: Several<Address>,
        /// Whether the cluster has a certificate for the name. The default is true.
        pub(crate) tls: Option<Flag>,
        /// The PEM file with the certificate and its chain. Without it, ACME provides one.
        pub(crate) certificate: Option<AnyForm<Source>>,
        /// The PEM file with the certificate's private key.
        pub(crate) key: Option<AnyForm<Source>>,
        /// The PEM file with the authorities of the certificates that callers need.
        pub(crate) clients: Option<OrOff<AnyForm<Source>>>,
    }

    /// The plan of a rollout.
    pub(crate) struct Rollout {
        /// The shares of the requests in percent. The default is [1, 5, 25, 50].
        pub(crate) steps: Option<Several<Line>>,
        /// The minimum duration of each step. The default is 2m.
        pub(crate) hold: Option<Seconds>,
        /// The time between two comparisons. The default is 10s.
        pub(crate) interval: Option<Seconds>,
        /// The successful requests that a step needs.
        pub(crate) min_requests: Option<Count>,
        /// The tolerated increase of 5xx responses, such as +0.5%.
        pub(crate) max_error_rate: Option<Line>,
        /// The tolerated increase of 4xx responses, or off.
        pub(crate) max_client_error_rate: Option<Line>,
        /// The tolerated increase of the median latency, such as +50%, or off.
        pub(crate) max_slowdown: Option<Line>,
        /// The tolerated increase of the 99th percentile of latency.
        pub(crate) max_p99: Option<Line>,
        /// The tolerated change in the kinds of responses, or off.
        pub(crate) max_outcome_shift: Option<Line>,
        /// For how long copies of requests test the change before callers reach it.
        pub(crate) mirror: Option<Seconds>,
        /// What happens to a change that is worse: rollback or pause.
        pub(crate) on_failure: Option<Line>,
        /// What keeps a caller on one side: source-ip, api-key, principal or header:NAME.
        pub(crate) sticky: Option<Line>,
    }

    /// A developer portal.
    pub struct Portal {
        /// The portal's name. Several APIs can share a portal.
        pub(crate) name: PortalName,
        /// The plans to which customers can subscribe, by name.
        #[serde(default)]
        pub(crate) offers: BTreeMap<PlanName, AnyForm<Offer>>,
    }

    /// The terms on which a portal offers a plan.
    pub struct Offer {
        /// The price that the site shows, such as $49 per month.
        pub(crate) price: Option<Line>,
        /// Whether a subscription waits for your approval.
        pub(crate) approval: Option<Flag>,
        /// The URL of your payment page. It implies approval.
        pub(crate) checkout: Option<Line>,
    }

    #[derive(Copy)]
    pub(crate) enum BackendHost { Public, Own }

    #[derive(Copy, PartialEq)]
    pub(crate) enum KeySource { XApiKey, Bearer, Basic }

    #[derive(Copy)]
    pub(crate) enum Protocol { Http1, Http2, Grpc }

    #[derive(Copy)]
    pub(crate) enum Sticky { Cookie, SourceIp }

    #[derive(Copy, PartialEq)]
    pub(crate) enum Availability { Exact, PreferServing }

    #[derive(Copy, PartialEq)]
    pub(crate) enum AttackAction { Block, Count }

    #[derive(Copy, PartialEq)]
    pub(crate) enum Unlisted { Forward, Reject }

    #[derive(Copy)]
    pub(crate) enum TestAuth { None, Key, Jwt, Both }
}

impl Source {
    /// The errors quote nothing, because the secret itself may have been written here.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        match (&self.env, &self.file) {
            (Some(name), None) if is_alphanumeric_or(name, "_") => Ok(()),
            (Some(_), None) => {
                Err("env must be the name of a variable, without $ and not its value")
            }
            (None, Some(path)) if !path.contains(char::is_control) && !path.contains("-----") => {
                Ok(())
            }
            (None, Some(_)) => Err("expected the path of a file, not its content"),
            _ => Err("expected either env or file"),
        }
    }
}

impl Portal {
    /// The portal's name.
    pub fn name(&self) -> &str {
        &self.name.0
    }

    /// The offers, by the names of their plans.
    pub fn offers(&self) -> impl Iterator<Item = (&str, &Offer)> {
        self.offers.iter().map(|(plan, offer)| (plan.0.as_str(), &offer.0))
    }
}

impl Credential {
    pub(crate) fn source(&self) -> Source {
        let [env, file] = [&self.env, &self.file].map(|it| it.clone().map(|it| it.0));
        Source { env, file }
    }

    pub(crate) fn header(&self) -> &str {
        self.header.as_ref().map_or("authorization", |it| &it.0)
    }
}

impl Offer {
    /// The terms. A payment page implies approval.
    pub fn terms(&self) -> Terms {
        let [price, checkout_url] =
            [&self.price, &self.checkout].map(|it| it.clone().map(|it| it.0));
        Terms {
            requires_approval: self.approval == Some(Flag(true)) || checkout_url.is_some(),
            price,
            checkout_url,
        }
    }
}
