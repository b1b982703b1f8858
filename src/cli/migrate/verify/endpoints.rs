//! Sends a request to both endpoints, and compares the responses.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use actix_http::header::HeaderName;
use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use reqwest::header::HeaderMap;
use reqwest::{Client, Response, Url};
use tokio::time::{Instant, sleep_until};

use super::report::{Checked, Outcome};
use super::requests::Request;
use turnpike_http::Headers;
use turnpike_http::client::{Proxy, builder, plain_builder};
use turnpike_model::rest::Mirror;
use turnpike_observe::route_figures::Served;
use turnpike_traffic::execute::compare::{self, Round};
use turnpike_traffic::stage::MirroredResponse;

/// Timeout for one response. It exceeds the default timeout of integrations.
const TIMEOUT: Duration = Duration::from_secs(35);
/// Maximum size of a body that is compared, in bytes.
const MAX_BODY: usize = 10 << 20;
/// The number of times in a row that responses must differ. The repetitions show which fields and
/// headers vary at the old endpoint anyway.
const ROUNDS: usize = 3;

/// One of the two URLs that the user has named. Its client follows no redirects.
pub(super) struct Endpoint {
    flag: &'static str,
    url: Url,
    client: Client,
}

impl Endpoint {
    /// Checks the value of `flag`. Errors do not quote it, because it may contain a password.
    pub(super) fn new(flag: &'static str, url: &str, address: Option<IpAddr>) -> Result<Self> {
        let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.with_context(|| format!("{flag} must be an http:// or https:// URL"))?;
        let has_user = !url.username().is_empty() || url.password().is_some();
        ensure!(
            !has_user && url.query().is_none() && url.fragment().is_none(),
            "{flag} must have no credentials, query or fragment; use --header-file for credentials"
        );
        let proxy = if address.is_some() { Proxy::Direct } else { Proxy::Https };
        let mut client = if url.scheme() == "http" { plain_builder() } else { builder(proxy) };
        if let Some(address) = address {
            let name = url.domain().context("--new-address needs a host name in --new")?;
            client = client.resolve(name, SocketAddr::new(address, 0));
        }
        Ok(Self { flag, url, client: client.timeout(TIMEOUT).build()? })
    }

    /// The URL without a trailing slash.
    pub(super) fn base(&self) -> &str {
        self.url.as_str().trim_end_matches('/')
    }

    /// The base path without a trailing slash.
    pub(super) fn path(&self) -> &str {
        self.url.path().trim_end_matches('/')
    }

    async fn send(
        &self,
        request: &Request,
        headers: &HeaderMap,
        settings: &Mirror,
    ) -> Result<MirroredResponse> {
        let url = Url::parse(&format!("{}{}", self.base(), request.target))?;
        let is_below = url.as_str().strip_prefix(self.base()).is_some_and(|it| it.starts_with('/'));
        ensure!(is_below, "the request would leave {}", self.flag);
        let mut headers = headers.clone();
        headers.extend(request.headers.iter().cloned());
        let sent = self.client.request(request.method.clone(), url).headers(headers).send().await;
        let response = sent
            .map_err(reqwest::Error::without_url)
            .with_context(|| format!("no response from {}", self.flag))?;
        let served = Served { status: response.status().as_u16(), ..Served::default() };
        let mut fields = Headers::default();
        for (name, value) in response.headers() {
            let name = HeaderName::from_bytes(name.as_ref())?;
            fields.append_text(name, &String::from_utf8_lossy(value.as_bytes()));
        }
        let body = body(response).await.map_err(reqwest::Error::without_url);
        let body = body.with_context(|| format!("incomplete response from {}", self.flag))?;
        Ok(compare::response(settings, served, &fields, body))
    }
}

/// Reads a body; none if it is too large, or if it is a stream that does not end in time.
async fn body(mut response: Response) -> reqwest::Result<Option<Bytes>> {
    let mut body = BytesMut::new();
    loop {
        match response.chunk().await {
            Ok(None) => return Ok(Some(body.freeze())),
            Ok(Some(piece)) if body.len() + piece.len() <= MAX_BODY => {
                body.extend_from_slice(&piece);
            }
            Err(error) if !error.is_timeout() => return Err(error),
            _ => return Ok(None),
        }
    }
}

/// The old and the new endpoint.
pub(super) struct Pair {
    endpoints: [Endpoint; 2],
    headers: HeaderMap,
    settings: Mirror,
    interval: Duration,
    next: Instant,
}

impl Pair {
    /// `rate` is in requests per second, and must be positive.
    pub(super) fn new(
        endpoints: [Endpoint; 2],
        headers: HeaderMap,
        settings: Mirror,
        rate: f64,
    ) -> Self {
        let interval = Duration::from_secs_f64(1.0 / rate);
        Self { endpoints, headers, settings, interval, next: Instant::now() }
    }

    /// Sends a request, and repeats it while the responses differ.
    pub(super) async fn check(&mut self, request: &Request) -> Checked {
        let (mut checked, mut before) = (Checked::of(request.to_string()), None);
        for _ in 0..ROUNDS {
            let (old, new) = match self.exchange(request).await {
                Ok(responses) => responses,
                Err(error) => return checked.with(Outcome::Failed, format!("{error:#}")),
            };
            let round = Round::of(&self.settings, true, before.as_ref(), &old, &new);
            checked.record([old.served.status, new.served.status], &round, before.is_some());
            if checked.outcome != Outcome::Different {
                break;
            }
            before = Some(old);
        }
        checked
    }

    async fn exchange(
        &mut self,
        request: &Request,
    ) -> Result<(MirroredResponse, MirroredResponse)> {
        sleep_until(self.next).await;
        self.next = Instant::now() + self.interval;
        let [old, new] =
            self.endpoints.each_ref().map(|it| it.send(request, &self.headers, &self.settings));
        let (old, new) = futures_util::future::join(old, new).await;
        Ok((old?, new?))
    }
}
