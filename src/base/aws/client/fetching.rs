//! The HTTP client for sources of credentials and of keys: few calls, short responses, a timeout
//! for each, and further attempts.

use std::sync::OnceLock;
use std::time::Duration;

use reqwest::{Client, ClientBuilder, RequestBuilder, Response, StatusCode};

use super::{Retries, retry_after};
use turnpike_http::client::{Proxy, builder};
use turnpike_model::text::error_chain;

/// Timeout for connecting to a source.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a whole request to a source.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a response, in bytes.
const MAX_RESPONSE: usize = 64 * 1024;

/// Clients that are created when they are first needed.
#[derive(Default)]
pub(super) struct Fetcher {
    services: OnceLock<Client>,
    metadata: OnceLock<Client>,
}

impl Fetcher {
    /// The client for AWS services, which follows `HTTPS_PROXY`.
    pub(super) fn client(&self) -> Result<Client, String> {
        cached(&self.services, Proxy::Https)
    }

    /// The client for instance and container metadata. It uses no proxy: these services are local.
    pub(super) fn direct(&self) -> Result<Client, String> {
        cached(&self.metadata, Proxy::Direct)
    }
}

fn cached(cell: &OnceLock<Client>, proxy: Proxy) -> Result<Client, String> {
    if let Some(client) = cell.get() {
        return Ok(client.clone());
    }
    let client = with_timeouts(builder(proxy))?;
    Ok(cell.get_or_init(|| client).clone())
}

/// Builds a client with this module's timeouts.
pub(super) fn with_timeouts(builder: ClientBuilder) -> Result<Client, String> {
    let client = builder.connect_timeout(CONNECT_TIMEOUT).timeout(TIMEOUT).build();
    client.map_err(|error| error_chain(&error))
}

/// Sends a request, again if it fails or is refused for the moment, and reads the whole response.
/// Errors contain no URL: some of those are secrets. `is_busy` says which refusals may pass,
/// besides those by status.
pub(super) async fn answer(
    request: RequestBuilder,
    is_busy: impl Fn(&str) -> bool,
) -> Result<(StatusCode, String), String> {
    let mut retries = Retries::INTERACTIVE;
    loop {
        let Some(attempt) = request.try_clone() else { return answer_once(request).await };
        let sent = attempt.send().await;
        let delay = retry_after(|name| sent.as_ref().ok()?.headers().get(name)?.to_str().ok());
        let result = read(sent).await;
        let is_final =
            matches!(&result, Ok((status, text)) if !(may_pass(*status) || is_busy(text)));
        if is_final || !retries.wait(delay).await {
            return result;
        }
    }
}

fn may_pass(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// Sends a request once, and reads the whole response.
pub(super) async fn answer_once(request: RequestBuilder) -> Result<(StatusCode, String), String> {
    read(request.send().await).await
}

async fn read(sent: reqwest::Result<Response>) -> Result<(StatusCode, String), String> {
    let (status, body) = read_bytes(sent, MAX_RESPONSE).await?;
    Ok((status, String::from_utf8_lossy(&body).into_owned()))
}

/// Reads a whole response of at most `limit` bytes.
pub(super) async fn read_bytes(
    sent: reqwest::Result<Response>,
    limit: usize,
) -> Result<(StatusCode, Vec<u8>), String> {
    let failed = |error: reqwest::Error| error_chain(&error.without_url());
    let mut response = sent.map_err(failed)?;
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(failed)? {
        if body.len() + piece.len() > limit {
            return Err(format!("the response is longer than {limit} bytes"));
        }
        body.extend_from_slice(&piece);
    }
    Ok((response.status(), body))
}
