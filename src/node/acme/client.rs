//! The HTTP client for an authority.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use http_for_h2::header::{CONTENT_TYPE, RETRY_AFTER};
use http_for_h2::{HeaderMap, Request, Response, StatusCode};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient, Problem};
use reqwest::{Body, Client};
use serde::de::DeserializeOwned;

use turnpike_http::client::{Proxy, builder};

/// Timeout for connecting to the authority.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a whole request to it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum length of an answer, in bytes.
const MAX_ANSWER: usize = 256 * 1024;
/// The type of the problem that reports a rate limit.
const RATE_LIMITED: &str = "urn:ietf:params:acme:error:rateLimited";
/// The delay after a rate limit without `Retry-After`.
const DEFAULT_DELAY: Duration = Duration::from_secs(5 * 60);
/// Maximum delay after an error. Let's Encrypt's longest rate limits last a week.
const MAX_DELAY: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum interval between polls of an order. With a longer one, the order would time out and be
/// replaced by a new order, again and again.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(30);

/// A client that connects directly, like a node's calls to backends: the authority may be internal.
/// It serves one attempt, and sends nothing after the authority has asked for a delay.
#[derive(Clone)]
pub(super) struct Http {
    client: Client,
    delay: Arc<OnceLock<Duration>>,
}

impl Http {
    /// A client for the authority with this directory. One that has HTTPS has it for everything.
    pub(super) fn new(directory: &str) -> Result<Self, reqwest::Error> {
        let builder = builder(Proxy::Direct)
            .https_only(directory.starts_with("https:"))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(TIMEOUT);
        Ok(Self { client: builder.build()?, delay: Arc::default() })
    }

    /// The delay that the authority has asked for in an error response (RFC 8555, 6.6), in seconds.
    pub(super) fn requested_delay(&self) -> Option<i64> {
        self.delay.get().map(|delay| delay.as_secs().cast_signed())
    }

    /// Fetches a public JSON document, and returns it with its `Retry-After`.
    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        url: &str,
    ) -> Result<(T, Option<Duration>), Error> {
        let (head, body) = self.send(self.client.get(url).build()).await?.into_parts();
        if !head.status.is_success() {
            return Err(unexpected(url, head.status));
        }
        Ok((serde_json::from_slice(&body)?, retry_after(&head.headers)))
    }

    async fn send(
        &self,
        request: reqwest::Result<reqwest::Request>,
    ) -> Result<Response<Bytes>, Error> {
        if self.delay.get().is_some() {
            return Err(Error::Other("the certificate authority is limiting requests".into()));
        }
        let failed = |error: reqwest::Error| Error::Other(Box::new(error));
        let response = self.client.execute(request.map_err(failed)?).await.map_err(failed)?;
        let (head, body) = Response::<Body>::from(response).into_parts();
        let body = Limited::new(body, MAX_ANSWER).collect().await.map_err(Error::Other)?.to_bytes();
        // RFC 8555 defines a rate limit by its problem type, and prescribes no status.
        let problem = serde_json::from_slice::<Problem>(&body).ok().and_then(|it| it.r#type);
        let is_limited = head.status == StatusCode::TOO_MANY_REQUESTS
            || problem.as_deref() == Some(RATE_LIMITED);
        let delay = match retry_after(&head.headers) {
            delay if is_limited => delay.or(Some(DEFAULT_DELAY)),
            delay => delay.filter(|_| head.status.is_server_error()),
        };
        if let Some(delay) = delay {
            self.delay.get_or_init(|| delay.min(MAX_DELAY));
        }
        Ok(Response::from_parts(head, body))
    }
}

impl HttpClient for Http {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let http = self.clone();
        Box::pin(async move {
            let url = request.uri().to_string();
            let mut answer = http.send(request.map(Body::wrap).try_into()).await?;
            let kind = answer.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
            // Problems are told in JSON. What else there is comes from a proxy.
            if !answer.status().is_success() && !kind.is_some_and(|kind| kind.contains("json")) {
                return Err(unexpected(&url, answer.status()));
            }
            // This also keeps a huge number from overflowing the library's clock arithmetic.
            if let Some(interval) = retry_after(answer.headers()) {
                let seconds = interval.min(MAX_POLL_INTERVAL).as_secs().max(1);
                answer.headers_mut().insert(RETRY_AFTER, seconds.into());
            }
            let (parts, body) = answer.into_parts();
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    turnpike_aws::client::retry_after(|name| headers.get(name)?.to_str().ok())
}

fn unexpected(url: &str, status: StatusCode) -> Error {
    Error::Other(format!("{url} returned {status}").into())
}
