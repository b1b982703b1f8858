//! The backends in a file.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::json;

use crate::settings::{Backend, Protocol, Sticky};
use crate::values::Flag;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::service::{PoolProtocol, PoolSticky, ServicePool};

/// Maximum number of URLs of a pool.
const MAX_TARGETS: usize = 1000;
/// Maximum length of the path for health checks.
const MAX_HEALTH: usize = 1024;

/// Where a route's requests go.
#[derive(Clone)]
pub(crate) struct Destination {
    /// The scheme and the authority.
    pub(crate) origin: String,
    /// The path without a trailing slash, if the URL has one.
    pub(crate) path: Option<String>,
    pub(crate) pool: Option<ServicePool>,
}

/// The first digits of a value's hash.
pub fn digest(value: &impl Serialize, digits: usize) -> String {
    format!("{:.digits$}", hex_sha256(json!(value).to_string().as_bytes()))
}

impl Destination {
    /// The origins of the servers.
    pub(crate) fn origins(&self) -> BTreeSet<String> {
        self.pool.as_ref().map_or([self.origin.clone()].into(), |it| it.target_origins().collect())
    }

    /// Reads a backend of the API with this name.
    pub(crate) fn new(api: &str, backend: &Backend) -> Result<Self, &'static str> {
        let Backend { url, health, protocol, sticky, verify } = backend;
        let urls = || url.items.iter().map(|it| &it.0.0);
        let (first, has_path) = &url.items.first().ok_or("expected a URL")?.0;
        if urls().any(|it| it.scheme() != first.scheme() || it.path() != first.path()) {
            return Err("all URLs of a pool must have the same scheme and path");
        }
        if url.items.len() > MAX_TARGETS {
            return Err("a pool can have at most 1000 URLs");
        }
        if health.as_ref().is_some_and(|it| !is_path(&it.0)) {
            return Err(
                "health must be a path that starts with a slash, of at most 1024 ASCII characters",
            );
        }
        if verify.is_some() && first.scheme() != "https" {
            return Err("verify needs URLs with the scheme https");
        }
        let is_unverified = *verify == Some(Flag(false));
        let path = has_path.then(|| first.path().trim_end_matches('/').to_owned());
        if !url.is_list
            && health.is_none()
            && protocol.is_none()
            && sticky.is_none()
            && !is_unverified
        {
            return Ok(Self { origin: first.origin().ascii_serialization(), path, pool: None });
        }
        let targets = urls().map(|it| {
            let host = it.host_str().unwrap_or_default().trim_matches(['[', ']']);
            (host.to_owned(), it.port_or_known_default().unwrap_or_default())
        });
        let mut pool = ServicePool {
            name: api.to_owned(),
            is_secure: first.scheme() == "https",
            targets: targets.collect(),
            health: health.as_ref().map(|it| it.0.clone()),
            protocol: match protocol {
                None | Some(Protocol::Http1) => PoolProtocol::Http1,
                Some(Protocol::Http2) => PoolProtocol::Http2,
                Some(Protocol::Grpc) => PoolProtocol::Grpc,
            },
            sticky: sticky.map(|it| match it {
                Sticky::Cookie => PoolSticky::Cookie,
                Sticky::SourceIp => PoolSticky::SourceIp,
            }),
            is_unverified,
        };
        pool.targets.sort();
        if pool.targets.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("the list has a URL twice");
        }
        // A name has at most 32 characters, and must not start with `internal-`.
        let start = if api.starts_with("internal") { format!("api-{api}") } else { api.to_owned() };
        pool.name = format!("{start:.21}-{}", digest(&pool, 10));
        Ok(Self { origin: pool.origin(), path, pool: Some(pool) })
    }
}

fn is_path(text: &str) -> bool {
    text.starts_with('/')
        && text.len() <= MAX_HEALTH
        && text.bytes().all(|it| it.is_ascii_graphic())
}
