//! A target as it is written on the command line.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use reqwest::Url;
use serde_json::{Value, json};

use turnpike_model::text::is_alphanumeric_or;

/// The address of a backend.
#[derive(Clone)]
pub(super) struct Target {
    /// `HTTP` or `HTTPS`, if it was written with a scheme.
    pub(super) protocol: Option<&'static str>,
    /// A host name in lowercase, or an IP address without brackets.
    host: String,
    port: u16,
}

impl Target {
    /// The target as a `TargetDescription`.
    pub(super) fn description(&self) -> Value {
        json!({"Id": self.host, "Port": self.port})
    }

    /// Returns `true` if a registered target with this ID and port is the same. The service stores
    /// IDs in the same canonical form.
    pub(super) fn is(&self, id: &Value, port: &Value) -> bool {
        *id == self.host && *port == self.port
    }
}

impl FromStr for Target {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected HOST:PORT, http://HOST:PORT or https://HOST:PORT, without a path";
        let (protocol, rest) = match text.split_once("://") {
            None => (None, text),
            Some(("http", rest)) => (Some("HTTP"), rest),
            Some(("https", rest)) => (Some("HTTPS"), rest),
            Some(_) => return Err(expected),
        };
        let authority = rest.strip_suffix('/').unwrap_or(rest);
        if !is_alphanumeric_or(authority, "-._:[]") {
            return Err(expected);
        }
        // An unknown scheme has no default port, and its hosts are not rewritten as numbers.
        let url = Url::parse(&format!("target://{authority}")).map_err(|_| expected)?;
        let default = protocol.map(|protocol| if protocol == "HTTPS" { 443 } else { 80 });
        let port = url.port().or(default).filter(|port| *port > 0).ok_or(expected)?;
        let host = url.host_str().ok_or(expected)?.trim_matches(['[', ']']).to_ascii_lowercase();
        let host =
            host.parse::<IpAddr>().map_or(host, |address| address.to_canonical().to_string());
        Ok(Self { protocol, host, port })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// The addresses of targets.
pub(super) fn addresses(targets: &[Target]) -> Vec<String> {
    targets.iter().map(Target::to_string).collect()
}
