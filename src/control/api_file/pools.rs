//! The backends in a file.

use std::collections::BTreeSet;

use reqwest::Url;
use serde::Serialize;
use serde_json::json;

use crate::settings::{Backend, Protocol, Sticky};
use crate::values::{BackendPath, BackendUrl, Flag};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::service::{PoolProtocol, PoolSticky, PoolTls, ServicePool};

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
    /// The template that replaces the request's path, if the URL has variables.
    pub(crate) rewrite: Option<String>,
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

    /// Reads a backend of the API with this name. It gets the `tls` of the `usual` one if it has only
    /// that one's servers.
    pub(crate) fn new(
        api: &str,
        backend: &Backend,
        usual: Option<&Self>,
    ) -> Result<Self, &'static str> {
        let Backend { url, health, protocol, sticky, verify, tls } = backend;
        let (first, written) = check(backend)?;
        let is_unverified = *verify == Some(Flag(false));
        let targets = url.items.iter().map(|BackendUrl((it, _))| {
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
            tls: tls.as_ref().map(|it| PoolTls {
                has_ca: it.ca.is_some(),
                has_certificate: it.certificate.is_some(),
            }),
        };
        let inherited = usual.and_then(|it| Some((it.pool.as_ref()?.tls?, it.origins())));
        pool.tls = pool.tls.or(inherited
            .filter(|(_, all)| pool.target_origins().all(|it| all.contains(&it)))
            .map(|it| it.0));
        let path = (*written != BackendPath::Absent)
            .then(|| first.path().trim_end_matches('/').to_owned());
        let rewrite = if let BackendPath::Rewrite(template) = written {
            Some(template.clone())
        } else {
            None
        };
        let has_settings =
            health.is_some() || protocol.is_some() || sticky.is_some() || pool.tls.is_some();
        if !url.is_list && !has_settings && !is_unverified {
            let origin = first.origin().ascii_serialization();
            return Ok(Self { origin, path, rewrite, pool: None });
        }
        pool.targets.sort();
        if pool.targets.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("the list has a URL twice");
        }
        // A name has at most 32 characters, and must not start with `internal-`.
        let start = if api.starts_with("internal") { format!("api-{api}") } else { api.to_owned() };
        pool.name = format!("{start:.21}-{}", digest(&pool, 10));
        Ok(Self { origin: pool.origin(), path, rewrite, pool: Some(pool) })
    }
}

/// Rejects the settings that contradict each other, and returns the first URL.
fn check(
    Backend { url, health, verify, tls, .. }: &Backend,
) -> Result<&(Url, BackendPath), &'static str> {
    let first = &url.items.first().ok_or("expected a URL")?.0;
    let template =
        |path: &BackendPath| matches!(path, BackendPath::Rewrite(_)).then(|| path.clone());
    let differs = |BackendUrl((it, path)): &BackendUrl| {
        (it.scheme(), it.path(), template(path))
            != (first.0.scheme(), first.0.path(), template(&first.1))
    };
    Err(match tls.as_deref() {
        _ if url.items.iter().any(differs) => {
            "all URLs of a pool must have the same scheme and path"
        }
        _ if url.items.len() > MAX_TARGETS => "a pool can have at most 1000 URLs",
        _ if health.as_ref().is_some_and(|it| !is_path(&it.0)) => {
            "health must be a path that starts with a slash, of at most 1024 ASCII characters"
        }
        _ if (verify.is_some() || tls.is_some()) && first.0.scheme() != "https" => {
            "verify and tls need URLs with the scheme https"
        }
        Some(it) if it.certificate.is_some() != it.key.is_some() => {
            "tls needs both certificate and key"
        }
        Some(it) if it.ca.is_none() && it.key.is_none() => {
            "tls needs a ca, or a certificate and a key"
        }
        Some(it) if it.ca.is_some() && *verify == Some(Flag(false)) => {
            "remove the ca, or `verify: false`"
        }
        _ => return Ok(first),
    })
}

fn is_path(text: &str) -> bool {
    text.starts_with('/')
        && text.len() <= MAX_HEALTH
        && text.bytes().all(|it| it.is_ascii_graphic())
}
