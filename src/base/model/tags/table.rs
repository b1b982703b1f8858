//! The table of Turnpike's own tags. `docs/tags.md` is generated from it.

use super::TagHolder::{
    ApiKey, HttpApi, HttpStage, Pool, Portal, Product, RestApi, RestStage, UsagePlan, WebSocketApi,
    WebSocketStage,
};
use super::TagValues::{AnyOf, Cache, Claims, Header, Integer, Mark, OneOf, Origins, Plan, Text};
use super::{Tag, TagHolder, TagValues};
use crate::connection::{PASSTHROUGH_TAG, RESUME_TAG, STREAM_LIFETIME_TAG};
use crate::http::{CACHE_TAG, FEATURES_TAG, RestFeature, TRANSFER_MODE_TAG};
use crate::key_sources::{KEY_SOURCES_TAG, KeySource};
use crate::portal::{TLS_AT_PROXY, TLS_TAG};
use crate::portal_site::{ADDRESS_TAG, STAGE_TAG};
use crate::readings::{LITERAL, PATHS_TAG};
use crate::rest::{
    COUNTS_TAG, EXPIRES_TAG, MAX_HOLDERS, Measure, RATE_LIMIT_HEADERS_TAG, ROLLOUT_TAG, STICKY_TAG,
    Sticky, TOKEN_HOLDERS_TAG, TransferMode, USAGE_IDENTIFIER_TAG,
};
use crate::sampling::TRACING_TAG;
use crate::transparent::{
    BACKEND_HOST_TAG, BackendHost, CREDENTIAL_TAG, MAX_REQUEST_MIB, MAX_REQUEST_TAG,
    MAX_TIMEOUT_SECONDS, TIMEOUT_TAG, TRANSPARENT_TAG,
};

/// The tag of a target group that an API file declares.
pub const APPLY_TAG: &str = "turnpike-apply";
/// The tag of a target group that says whether its targets' certificates are verified. It lacks the
/// prefix of the other pool settings, because 0.5.0 ignores them all if one is unknown.
pub const VERIFY_TAG: &str = "turnpike:verify-targets";
/// The tag of a usage plan that chooses between exact limits and availability.
pub const AVAILABILITY_TAG: &str = "turnpike:availability";
/// The value of [`AVAILABILITY_TAG`] that prefers availability.
pub const PREFER_SERVING: &str = "prefer-serving";
/// The tag of a REST API's stage that chooses between AWS's cache key and the whole request.
pub const CACHE_KEY_TAG: &str = "turnpike:cache-key";
/// The tag of a REST API that lists the origins whose pages may call it.
pub const CORS_TAG: &str = "turnpike:cors";
/// The tag of an API that says whether browsers' preflight requests need an API key.
pub const PREFLIGHTS_TAG: &str = "turnpike:preflights";
/// The value of [`PREFLIGHTS_TAG`] with which they need none.
pub const PREFLIGHTS_OPEN: &str = "open";

const STAGES: &[TagHolder] = &[RestStage, HttpStage, WebSocketStage];
const SWITCH: Tag = Tag { values: OneOf(&["on", "off"]), expected: "on or off", ..MARK };
const POOL: Tag = Tag { holders: &[Pool], section: "backends.md", ..MARK };
const TRANSPARENT: Tag = Tag { holders: &[HttpApi], ..SWITCH };
const MARK: Tag = Tag {
    name: "",
    label: "",
    holders: &[],
    values: Mark,
    expected: "set by Turnpike",
    purpose: "",
    section: "",
};

/// All of Turnpike's tags.
pub static TAGS: &[Tag] = &[
    Tag {
        name: TRANSPARENT_TAG,
        label: "Transparent",
        purpose: "Passes messages on unchanged and streams them, from the next deployment on.",
        section: "services.md",
        ..TRANSPARENT
    },
    Tag {
        name: MAX_REQUEST_TAG,
        label: "Maximum request size (MiB)",
        values: Integer(1, MAX_REQUEST_MIB),
        expected: "a whole number of MiB from 1 to 1048576",
        purpose: "Limits the request bodies of a transparent API, from the next deployment on.",
        section: "services.md#limits",
        ..TRANSPARENT
    },
    Tag {
        name: TIMEOUT_TAG,
        label: "Timeout (s)",
        values: Integer(1, MAX_TIMEOUT_SECONDS),
        expected: "a whole number of seconds from 1 to 604800",
        purpose: "Ends an exchange of a transparent API after this silence, from the next \
                  deployment on.",
        section: "services.md#limits",
        ..TRANSPARENT
    },
    Tag {
        name: BACKEND_HOST_TAG,
        label: "Host for the backend",
        values: OneOf(BackendHost::NAMES),
        expected: "public or own",
        purpose: "Chooses the Host that a transparent API sends, from the next deployment on.",
        section: "services.md#the-public-address",
        ..TRANSPARENT
    },
    Tag {
        name: CREDENTIAL_TAG,
        label: "Header for the backend's credential",
        values: Header,
        expected: "the name of an end-to-end header, such as Authorization",
        purpose: "Makes a transparent API send its stored credential, from the next deployment on.",
        section: "services.md#the-backends-own-credential",
        ..TRANSPARENT
    },
    Tag {
        name: KEY_SOURCES_TAG,
        label: "Key sources",
        holders: &[RestApi, HttpApi, WebSocketApi],
        values: AnyOf(KeySource::NAMES),
        expected: "any of 'x-api-key bearer basic', separated by spaces",
        purpose: "Names how callers send API keys, and gives backends the key's ID instead, from \
                  the next deployment on.",
        section: "services.md#keys",
    },
    Tag {
        name: CORS_TAG,
        label: "CORS origins",
        holders: &[RestApi],
        values: Origins,
        expected: "origins such as https://app.example.com, separated by spaces, or *",
        purpose: "Lets pages of these origins call the API, from the next deployment on.",
        section: "openapi.md#browsers",
    },
    Tag {
        name: PREFLIGHTS_TAG,
        label: "Preflight requests",
        holders: &[RestApi, HttpApi],
        values: OneOf(&[PREFLIGHTS_OPEN, "keyed"]),
        expected: "open or keyed",
        purpose: "With open, a browser's preflight request needs no API key, from the next \
                  deployment on.",
        section: "openapi.md#browsers",
    },
    Tag {
        name: "turnpike:cost:ROUTE",
        label: "Costs of routes",
        holders: &[RestApi, HttpApi],
        values: TagValues::Cost,
        expected: "a number, or header=NAME or json=PATH with an optional reserve=NUMBER",
        purpose: "Sets the units that a request to a route such as POST /reports costs, from the \
                  next deployment on.",
        section: "units.md#with-awss-tools",
    },
    Tag {
        name: PATHS_TAG,
        label: "Path matching",
        holders: &[RestApi, HttpApi],
        values: OneOf(&[LITERAL]),
        expected: "literal. For the default, remove the tag",
        purpose: "Matches paths only as they are spelled.",
        section: "security.md#literal-paths",
    },
    Tag {
        name: FEATURES_TAG,
        label: "Features of REST APIs",
        holders: &[HttpApi],
        values: AnyOf(RestFeature::NAMES),
        expected: "any of 'api-keys validation templates', separated by spaces",
        purpose: "Enables features that HTTP APIs lack at AWS.",
        section: "http-apis.md",
    },
    Tag {
        name: TRANSFER_MODE_TAG,
        label: "Response transfer mode",
        holders: &[HttpApi],
        values: OneOf(TransferMode::NAMES),
        expected: "one of BUFFERED, STREAM",
        purpose: "Sets the default of HTTP proxy integrations, from the next deployment on.",
        section: "http-apis.md",
    },
    Tag {
        name: STREAM_LIFETIME_TAG,
        label: "Maximum stream duration (s)",
        holders: &[RestApi, HttpApi, WebSocketApi, RestStage, HttpStage, WebSocketStage],
        values: Integer(1, u32::MAX),
        expected: "a whole number of seconds from 1 to 4294967295. For no limit, remove the tag",
        purpose: "Ends streams, tunnels and resumable connections at this age. A stage's value \
                  overrides its API's.",
        section: "sockets-and-grpc.md#when-access-ends",
    },
    Tag {
        name: ROLLOUT_TAG,
        label: "Rollout plan",
        holders: STAGES,
        values: Plan,
        expected: "a plan such as steps=1/5/25/50 hold=2m",
        purpose: "Starts a rollout for every deployment.",
        section: "canaries.md#roll-out-every-deployment",
    },
    Tag {
        name: STICKY_TAG,
        label: "Sticky canary",
        holders: &[RestStage, HttpStage],
        values: TagValues::Sticky,
        expected: Sticky::VALUES,
        purpose: "Keeps each caller on one side of a canary.",
        section: "canaries.md#sticky-canaries",
    },
    Tag {
        name: CACHE_TAG,
        label: "Response cache",
        holders: &[HttpStage],
        values: Cache,
        expected: "settings such as ttl=300 size=0.5 headers=x-tenant+origin",
        purpose: "Caches responses to GET.",
        section: "http-apis.md",
    },
    Tag {
        name: CACHE_KEY_TAG,
        label: "Cache key",
        holders: &[RestStage],
        values: OneOf(&["request", "declared"]),
        expected: "request or declared",
        purpose: "Caches responses by the whole request, or only by the declared parameters.",
        section: "rest-apis.md#cache",
    },
    Tag {
        name: TRACING_TAG.0,
        label: "Distributed tracing",
        holders: &[HttpStage, WebSocketStage],
        values: OneOf(&[TRACING_TAG.1, "off"]),
        expected: "active or off",
        purpose: "Samples requests for traces.",
        section: "traces.md",
    },
    Tag {
        name: USAGE_IDENTIFIER_TAG,
        label: "Claims that identify a caller",
        holders: &[RestStage, HttpStage],
        values: Claims,
        expected: "1 to 3 different claim names separated by spaces, such as 'tenant' or 'iss \
                   sub'. A name has at most 128 printable ASCII characters, without '=' or '&'",
        purpose: "Identifies callers in usage plans by their tokens.",
        section: "authorizers.md#usage-plans-for-token-holders",
    },
    Tag {
        name: PASSTHROUGH_TAG,
        label: "WebSocket pass-through",
        holders: &[RestStage, HttpStage],
        purpose: "Passes WebSocket connections to HTTP proxy integrations.",
        section: "sockets-and-grpc.md",
        ..SWITCH
    },
    Tag {
        name: RESUME_TAG,
        label: "Resumable connections",
        holders: &[WebSocketStage],
        purpose: "Lets clients resume their connections.",
        section: "websocket-apis.md",
        ..SWITCH
    },
    Tag {
        name: AVAILABILITY_TAG,
        label: "Without a majority",
        holders: &[UsagePlan],
        values: OneOf(&[PREFER_SERVING]),
        expected: "prefer-serving. For the default, remove the tag",
        purpose: "Serves requests even if the cluster cannot keep the plan's limits exact.",
        section: "usage-plans.md#when-nodes-fail",
    },
    Tag {
        name: RATE_LIMIT_HEADERS_TAG,
        label: "Rate limit headers",
        holders: &[UsagePlan],
        purpose: "Reports the caller's limits in responses.",
        section: "usage-plans.md",
        ..SWITCH
    },
    Tag {
        name: COUNTS_TAG,
        label: "The plan counts",
        holders: &[UsagePlan],
        values: OneOf(Measure::NAMES),
        expected: "requests or units",
        purpose: "With units, the quota and the usage count the costs of routes.",
        section: "units.md#with-awss-tools",
    },
    Tag {
        name: TOKEN_HOLDERS_TAG,
        label: "Maximum token holders",
        holders: &[UsagePlan],
        values: Integer(1, MAX_HOLDERS),
        expected: "the maximum number of API keys in the usage plan, from 1 to 100000",
        purpose: "Enrolls the holders of tokens who have no plan.",
        section: "authorizers.md#usage-plans-for-token-holders",
    },
    Tag {
        name: EXPIRES_TAG,
        label: "Expires",
        holders: &[ApiKey],
        values: TagValues::Time,
        expected: "a time such as 2027-06-30T00:00:00Z. For no limit, remove the tag",
        purpose: "Ends the key's access at this time.",
        section: "usage-plans.md#replace-a-key",
    },
    Tag {
        name: VERIFY_TAG,
        label: "Verify certificates",
        holders: &[Pool],
        purpose: "Calls each TLS target by its own name, and with on, verifies its certificate.",
        section: "backends.md#tls",
        ..SWITCH
    },
    Tag {
        name: "turnpike:pool:retries",
        label: "Retries",
        values: Integer(0, 3),
        expected: "an integer from 0 to 3",
        purpose: "Limits how often an idempotent request is sent again.",
        ..POOL
    },
    Tag {
        name: "turnpike:pool:hedge-seconds",
        label: "Hedging delay (s)",
        values: Integer(0, 900),
        expected: "an integer from 0 to 900",
        purpose: "Also sends a safe request to another target after this silence, even if its own \
                  is not frozen. With 0, it never does.",
        ..POOL
    },
    Tag {
        name: "turnpike:pool:eject-failures",
        label: "Failures before an ejection",
        values: Integer(3, 20),
        expected: "an integer from 3 to 20",
        purpose: "Ejects a target after this many consecutive failures.",
        ..POOL
    },
    Tag {
        name: "turnpike:pool:eject-seconds",
        label: "First ejection (s)",
        values: Integer(1, 3600),
        expected: "an integer from 1 to 3600",
        purpose: "Sets the duration of a target's first ejection.",
        ..POOL
    },
    Tag {
        name: "turnpike:pool:max-ejected-percent",
        label: "Maximum ejected targets (%)",
        values: Integer(0, 100),
        expected: "an integer from 0 to 100",
        purpose: "Limits the share of targets that are ejected at a time.",
        ..POOL
    },
    Tag {
        name: TLS_TAG,
        label: "TLS termination",
        holders: &[Portal],
        values: OneOf(&[TLS_AT_PROXY]),
        expected: "proxy. For the default, remove the tag",
        purpose: "Supports a load balancer that terminates TLS without reporting it.",
        section: "portals.md#addresses",
    },
    Tag {
        name: ADDRESS_TAG,
        label: "Address",
        holders: &[Product],
        values: Text,
        expected: "a domain name of the stage",
        purpose: "Chooses the address that the reference shows.",
        section: "portals.md",
    },
    Tag {
        name: STAGE_TAG,
        holders: &[Product],
        purpose: "Names the stage from which the product was created.",
        section: "portals.md",
        ..MARK
    },
    Tag {
        name: "turnpike-import",
        holders: &[UsagePlan],
        purpose: "Names the stage for which an import created the plan.",
        section: "openapi.md",
        ..MARK
    },
    Tag {
        name: APPLY_TAG,
        holders: &[Pool],
        purpose: "Marks a pool in the stack of an API file of 0.5.0. While no stage calls the pool, its \
                  failing targets raise no alert.",
        section: "api-file.md#backends",
        ..MARK
    },
    Tag {
        name: "turnpike:portal",
        holders: &[ApiKey],
        purpose: "Names the portal that issued the key.",
        section: "portals.md",
        ..MARK
    },
    Tag {
        name: "turnpike:customer",
        holders: &[ApiKey],
        purpose: "Names the portal's customer who owns the key.",
        section: "portals.md",
        ..MARK
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_a_row_name_its_values() {
        for tag in TAGS {
            let words = match tag.values {
                OneOf(words) | AnyOf(words) => words.iter().map(ToString::to_string).collect(),
                Integer(min, max) => vec![format!("{min} to {max}")],
                _ => Vec::new(),
            };
            assert!(words.iter().all(|word| tag.expected.contains(word)), "{}", tag.name);
        }
    }
}
