//! The jobs of the suite.

use crate::jobs::Kind;

/// A job, in the order in which they run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Job {
    /// Plain proxy, 1 KB
    Plain,
    /// API key, throttle and quota
    Keyed,
    /// Validation and two templates
    Full,
    /// Signed by an IAM user
    Signed,
    /// A JWT that was seen before
    Jwt,
    /// Plain proxy of an HTTP API
    HttpApi,
    /// A known JWT in an HTTP API
    HttpApiJwt,
    /// With an access log in a log group
    Logged,
    /// With 5 % of requests traced by OTLP
    Traced,
    /// Responses of 1 MB
    Large,
    /// TLS on open connections
    Tls,
    /// TLS, a resumed handshake a request
    Resumed,
    /// HTTP/2 over TLS
    Http2,
    /// 2,000 connections
    Crowd,
    /// POST of 1 KB
    #[value(name = "post-1k")]
    #[serde(rename = "post-1k")]
    Post1k,
    /// POST of 16 KB
    #[value(name = "post-16k")]
    #[serde(rename = "post-16k")]
    Post16k,
    /// POST of 1 MB
    #[value(name = "post-1m")]
    #[serde(rename = "post-1m")]
    Post1m,
    /// A new connection for each request
    Reconnect,
    /// A browser's request
    Browser,
    /// A 20 ms backend, 2,000 in flight
    Slow,
    /// A pool of three targets
    Pool,
    /// Lambda proxy; peers only forward
    Lambda,
    /// TLS, key, log, web ACL and pool
    Mix,
    /// API keys, with more callers and nodes
    ManyKeyed,
    /// JWTs, with more callers and nodes
    ManyJwt,
    /// The mix, with more callers and nodes
    ManyMix,
    /// Plain proxy at a light load
    LightPlain,
    /// API keys at a light load
    LightKeyed,
    /// The mix at a light load
    LightMix,
    /// The mix at a light load, with more callers and nodes
    LightManyMix,
    /// A transparent stream of events
    LightEvents,
    /// A WebSocket echo through a tunnel
    Tunnel,
    /// A unary gRPC call over TLS
    Grpc,
    /// Two workers compared with one
    Workers,
    /// Latency during background work
    Disturbed,
    /// Latency at half and nine tenths of nginx's capacity
    Latency,
    /// Twice each gateway's capacity
    Overload,
    /// Idle and echoing WebSocket connections
    Websocket,
    /// Messages to WebSocket connections
    Push,
    /// A broadcast on three nodes
    Broadcast,
    /// Commits on three nodes
    Commits,
    /// Quota leases on three nodes
    Leases,
    /// From a deployment until three nodes serve it
    Deploys,
    /// The start of a node
    Start,
    /// Instructions a request
    Instructions,
    /// A template and a policy by themselves
    Steps,
    /// Growth with APIs
    Apis,
    /// Growth with the routes of an API
    Routes,
    /// Growth with API keys
    Keys,
    /// Growth with connections
    Connections,
    /// Growth with nodes
    Nodes,
}

impl Job {
    /// The name in reports.
    pub(super) fn title(self) -> String {
        let value = clap::ValueEnum::to_possible_value(&self);
        value.and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default()
    }

    /// The job that this one repeats at another load, or else this one.
    pub(super) fn base(self) -> Job {
        match self {
            Job::LightPlain => Job::Plain,
            Job::ManyKeyed | Job::LightKeyed => Job::Keyed,
            Job::ManyJwt => Job::Jwt,
            Job::ManyMix | Job::LightMix | Job::LightManyMix => Job::Mix,
            other => other,
        }
    }

    /// Whether its requests arrive at random times, and leave the gateways mostly idle.
    pub(super) fn is_light(self) -> bool {
        use Job::{LightEvents, LightKeyed, LightManyMix, LightMix, LightPlain};
        matches!(self, LightPlain | LightKeyed | LightMix | LightManyMix | LightEvents)
    }

    /// The request of a job that repeats one.
    pub(super) fn request(self) -> Option<Kind> {
        Some(match self.base() {
            Job::Plain | Job::Crowd => Kind::Plain,
            Job::Keyed => Kind::Keyed,
            Job::Full => Kind::Full,
            Job::Signed => Kind::Signed,
            Job::Jwt => Kind::Jwt,
            Job::HttpApi => Kind::HttpApi,
            Job::HttpApiJwt => Kind::HttpApiJwt,
            Job::Logged => Kind::Logged,
            Job::Traced => Kind::Traced,
            Job::Large => Kind::Large,
            Job::Tls => Kind::Tls,
            Job::Resumed => Kind::Resumed,
            Job::Http2 => Kind::Http2,
            Job::Post1k => Kind::Post(1 << 10),
            Job::Post16k => Kind::Post(16 << 10),
            Job::Post1m => Kind::Post(1 << 20),
            Job::Reconnect => Kind::Reconnect,
            Job::Browser => Kind::Browser,
            Job::Slow => Kind::Slow,
            Job::Pool => Kind::Pool,
            Job::Lambda => Kind::Lambda,
            Job::Mix => Kind::Mix,
            Job::LightEvents => Kind::Events,
            _ => return None,
        })
    }
}
