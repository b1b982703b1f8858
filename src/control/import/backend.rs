//! Checks that a backend accepts connections, so that a wrong port is found before callers get 504,
//! and that it accepts the public host.

use std::io;
use std::time::Duration;

use reqwest::{StatusCode, Url, header, redirect};
use tokio::net::{TcpStream, lookup_host};

use turnpike_http::client::{Destinations, Proxy, restricted};
use turnpike_model::balancer::DNS_SUFFIX;

/// Timeout for the check, including DNS resolution.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns a warning if this process cannot connect to the backend. It sends no request. `place`
/// names this process for the reader.
pub async fn check(backend: &str, destinations: &Destinations, place: &str) -> Option<String> {
    let url = Url::parse(backend).ok()?;
    // Only a request can resolve the name of a pool or a stage variable.
    let host = url.host_str().filter(|it| !it.ends_with(DNS_SUFFIX) && !it.contains('{'))?;
    let authority = format!("{host}:{}", url.port_or_known_default()?);
    let connecting = async {
        let resolved = lookup_host(&authority).await?;
        let allowed: Vec<_> = resolved.filter(|it| destinations.check(*it).is_ok()).collect();
        if allowed.is_empty() {
            return Err(io::Error::other("the address is not an allowed destination"));
        }
        TcpStream::connect(&allowed[..]).await
    };
    let result = tokio::time::timeout(TIMEOUT, connecting).await;
    let error = result.unwrap_or_else(|elapsed| Err(elapsed.into())).err()?;
    Some(format!(
        "{place} cannot connect to the backend at {authority}: {error}; requests will fail unless \
         the nodes can, so check the host and the port"
    ))
}

/// Whether a backend answers `GET /` differently for the public URL's host than for its own, as
/// virtual hosts and servers with a list of allowed hosts do. A success takes only one request.
pub(crate) async fn rejects_host(backend: &str, public: &str, destinations: &Destinations) -> bool {
    let comparing = async {
        let (url, public) = (Url::parse(backend).ok()?, Url::parse(public).ok()?);
        url.host_str().filter(|it| !it.ends_with(DNS_SUFFIX) && !it.contains('{'))?;
        // A named HTTPS backend gets its own host anyway, and local servers accept any local host.
        if url.scheme() == "https" && url.domain().is_some() || is_local(&url) && is_local(&public)
        {
            return None;
        }
        let client = restricted(Proxy::Direct, destinations, &url).await.ok()?;
        let client = client.redirect(redirect::Policy::none()).build().ok()?;
        let status = async |host: &str| {
            Some(client.get(url.clone()).header(header::HOST, host).send().await.ok()?.status())
        };
        let is_accepted = |it: &StatusCode| it.is_success() || *it == StatusCode::UNAUTHORIZED;
        let for_public = status(public.authority()).await.filter(|it| !is_accepted(it))?;
        Some(status(url.authority()).await? != for_public)
    };
    matches!(tokio::time::timeout(2 * TIMEOUT, comparing).await, Ok(Some(true)))
}

/// Whether a URL has the host `localhost` or a loopback address.
pub(crate) fn is_local(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback())
}
