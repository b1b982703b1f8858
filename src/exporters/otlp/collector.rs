//! The address of an OpenTelemetry collector, and the headers that it wants.

use std::str::FromStr;
use std::sync::Arc;

use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue};

use turnpike_http::client::Origin;

/// Maximum length of a collector's response, in bytes.
pub(super) const MAX_ANSWER: usize = 64 << 10;

/// Where OTLP is sent.
#[derive(Clone, Debug)]
pub struct Collector {
    pub(super) origin: Arc<Origin>,
    /// What stands before `/v1/traces`.
    pub(super) base: String,
    pub(super) is_grpc: bool,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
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
        Ok(Self {
            origin: Arc::new(origin),
            base: path.to_owned(),
            is_grpc: of_grpc.is_some(),
            headers: Vec::new(),
        })
    }
}

impl Collector {
    /// Adds headers, from lines like `Name: value`. The error shows none of them.
    pub fn add_headers(&mut self, lines: &str) -> Result<(), String> {
        for (at, line) in lines.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            let header = line.split_once(':').and_then(|(name, value)| {
                Some((name.trim().parse().ok()?, HeaderValue::from_str(value.trim()).ok()?))
            });
            let (name, mut value) =
                header.ok_or_else(|| format!("line {}: expected `Name: value`", at + 1))?;
            value.set_sensitive(true);
            self.headers.push((name, value));
        }
        Ok(())
    }
}
