//! The address of an OpenTelemetry collector, and the settings for requests to it.

use std::str::FromStr;
use std::sync::Arc;

use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue};
use rustls::ClientConfig;

use crate::delivery::Pacing;
use turnpike_http::client::Origin;

/// Maximum length of a collector's response, in bytes.
pub(super) const MAX_ANSWER: usize = 64 << 10;
/// Minimum length of a header word that is masked in messages. Shorter ones occur by chance.
const MIN_SECRET: usize = 4;
/// The `User-Agent` of requests, unless the headers have another one.
const USER_AGENT: &str = concat!("turnpike/", env!("CARGO_PKG_VERSION"));

/// Where OTLP is sent.
#[derive(Clone, Debug)]
pub struct Collector {
    pub(crate) origin: Arc<Origin>,
    pub(crate) transport: Transport,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    pub(crate) uses_gzip: bool,
    /// The TLS settings, if they differ from the node's.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    pub(crate) pacing: Pacing,
    /// The attributes that describe the node, with unique keys.
    pub(crate) resource: Vec<(String, String)>,
}

/// The protocol of a collector.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Transport {
    /// HTTP, with the prefix of `/v1/traces` and `/v1/logs`.
    HttpBase(String),
    /// HTTP, with the complete request target.
    HttpTarget(String),
    /// gRPC.
    Grpc,
}

/// Reads a URL whose scheme is `http`, `https`, `grpc` or `grpcs`.
impl FromStr for Collector {
    type Err = &'static str;

    fn from_str(url: &str) -> Result<Self, Self::Err> {
        let of_grpc = url.strip_prefix("grpc").map(|rest| format!("http{rest}"));
        let is_path =
            |path: &str| !path.contains(['?', '#']) && path.parse::<PathAndQuery>().is_ok();
        let (origin, path) = Origin::parse(of_grpc.as_deref().unwrap_or(url).trim_end_matches('/'))
            .filter(|(_, path)| path.is_empty() || (of_grpc.is_none() && is_path(path)))
            .ok_or("expected a URL such as http://collector:4318 or grpc://collector:4317")?;
        let transport =
            if of_grpc.is_some() { Transport::Grpc } else { Transport::HttpBase(path.to_owned()) };
        Ok(Self::new(origin, transport))
    }
}

impl Collector {
    /// A collector with the default settings.
    pub(crate) fn new(origin: Origin, transport: Transport) -> Self {
        Self {
            origin: Arc::new(origin),
            transport,
            headers: Vec::new(),
            uses_gzip: false,
            tls: None,
            pacing: Pacing::default(),
            resource: Vec::new(),
        }
    }

    /// Adds headers, from lines like `Name: value`. They replace earlier headers with the same
    /// names, and the result is `true` if there were any. The error shows no header.
    pub fn add_headers(&mut self, lines: &str) -> Result<bool, String> {
        let mut added = Vec::new();
        for (at, line) in lines.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let header = line.split_once(':').and_then(|(name, value)| header(name, value));
            added.push(header.ok_or_else(|| format!("line {}: expected `Name: value`", at + 1))?);
        }
        let before = self.headers.len();
        self.headers.retain(|(name, _)| added.iter().all(|(new, _)| new != name));
        let has_replaced = self.headers.len() < before;
        self.headers.extend(added);
        Ok(has_replaced)
    }

    /// Returns `true` if both collectors have the same host and port.
    pub fn has_address_of(&self, other: &Self) -> bool {
        let (own, other) = (&self.origin, &other.origin);
        own.host.eq_ignore_ascii_case(&other.host) && own.port == other.port
    }

    /// Returns `true` if a header with this name was added.
    pub(crate) fn has_header(&self, name: &str) -> bool {
        self.headers.iter().any(|(known, _)| known == name)
    }

    /// The headers that requests have in both protocols.
    pub(super) fn request_headers(&self) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
        let agent = (http::header::USER_AGENT, HeaderValue::from_static(USER_AGENT));
        self.headers.iter().cloned().chain((!self.has_header("user-agent")).then_some(agent))
    }

    /// Masks the header values in a collector's message, which may quote a rejected token.
    pub(super) fn redact(&self, message: &str) -> String {
        let values = self.headers.iter().map(|(_, it)| String::from_utf8_lossy(it.as_bytes()));
        let values: Vec<_> = values.collect();
        let mut words: Vec<_> = values.iter().flat_map(|it| it.split_whitespace()).collect();
        words.retain(|word| word.len() >= MIN_SECRET);
        // A short word can be a part of a longer one.
        words.sort_by_key(|word| std::cmp::Reverse(word.len()));
        words.iter().fold(message.to_owned(), |message, word| message.replace(word, "*"))
    }
}

/// Parses a header, whose value is marked as a secret.
pub(crate) fn header(name: &str, value: &str) -> Option<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::from_str(value.trim()).ok()?;
    value.set_sensitive(true);
    Some((name.trim().parse().ok()?, value))
}
