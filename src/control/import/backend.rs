//! Checks that a backend accepts connections, so that a wrong port is found before callers get 504.

use std::io;
use std::time::Duration;

use reqwest::Url;
use tokio::net::{TcpStream, lookup_host};

use turnpike_http::client::Destinations;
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
