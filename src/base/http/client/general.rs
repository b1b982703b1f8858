//! The settings of every `reqwest` client: those for calls that are not on a request's path.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::{Client, ClientBuilder, Url, redirect};

use super::{Destinations, Origin, Tunnel, proxy, tls};

/// Timeout for resolving the host of a restricted client.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The `User-Agent` of all these clients.
const USER_AGENT: &str = concat!("turnpike/", env!("CARGO_PKG_VERSION"));

/// Whether a client uses the proxy that the environment names.
#[derive(Clone, Copy, Debug)]
pub enum Proxy {
    /// Connect directly, whatever the environment says.
    Direct,
    /// Follow `HTTPS_PROXY` and `NO_PROXY`, as [`Tunnel`] does.
    Https,
    /// Follow `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    FromEnvironment,
}

impl Proxy {
    /// Returns `true` if requests to `origin`, a URL without a path, go through a proxy.
    fn intercepts(self, origin: &str) -> bool {
        match self {
            Self::Direct => false,
            Self::Https => {
                Origin::parse(origin).is_some_and(|it| Tunnel::for_origin(&it.0).is_some())
            }
            Self::FromEnvironment => {
                origin.parse().is_ok_and(|uri| Matcher::from_env().intercept(&uri).is_some())
            }
        }
    }
}

/// Starts to build a client that trusts the same certificate authorities as calls to backends do.
/// It follows no redirects, which could send credentials or a body to another host.
pub fn builder(proxy: Proxy) -> ClientBuilder {
    trusting(tls::machine_roots(), proxy)
}

/// Like [`builder`], for `http://` URLs only. It does not load the machine's certificate
/// authorities, which takes longer than the rest of a short command.
pub fn plain_builder() -> ClientBuilder {
    trusting(Arc::new(tls::Roots::empty()), Proxy::Direct)
}

fn trusting(roots: Arc<tls::Roots>, proxy: Proxy) -> ClientBuilder {
    let builder = Client::builder()
        .user_agent(USER_AGENT)
        .tls_backend_preconfigured(tls::config(roots))
        .redirect(redirect::Policy::none());
    match proxy {
        Proxy::Direct => builder.no_proxy(),
        Proxy::Https => {
            proxy::for_reqwest().into_iter().fold(builder.no_proxy(), ClientBuilder::proxy)
        }
        Proxy::FromEnvironment => builder,
    }
}

/// Starts to build a client for one URL that a user of the cluster has chosen. The client connects
/// only to the addresses that were checked here, so a second DNS response cannot redirect it.
/// Errors omit the URL's path and query, which may contain a token.
pub async fn restricted(
    proxy: Proxy,
    destinations: &Destinations,
    url: &Url,
) -> io::Result<ClientBuilder> {
    let (host, port) = (url.host_str().zip(url.port_or_known_default()))
        .ok_or_else(|| io::Error::other("the URL has no host"))?;
    let literal = host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let check = |ip| destinations.check(SocketAddr::new(ip, port)).map_err(io::Error::other);
    if proxy.intercepts(&url.origin().ascii_serialization()) {
        // The proxy resolves names. It may run on this machine.
        let known = literal.or((host == "localhost").then_some(Ipv4Addr::LOCALHOST.into()));
        known.map_or(Ok(()), check)?;
        return Ok(builder(proxy));
    }
    if let Some(ip) = literal {
        return check(ip).map(|()| builder(Proxy::Direct));
    }
    let resolved = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((host, port)))
        .await
        .unwrap_or_else(|elapsed| Err(elapsed.into()))
        .map_err(|error| io::Error::other(format!("failed to resolve {host}: {error}")))?;
    let mut denied = None;
    let allowed: Vec<_> =
        resolved.filter(|it| check(it.ip()).map_err(|why| denied = Some(why)).is_ok()).collect();
    match denied.filter(|_| allowed.is_empty()) {
        Some(denied) => Err(denied),
        None => Ok(builder(Proxy::Direct).resolve_to_addrs(host, &allowed)),
    }
}
