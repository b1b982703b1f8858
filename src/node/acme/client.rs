//! The HTTP client for an authority.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Limited;
use http_for_h2::header::CONTENT_TYPE;
use http_for_h2::{Request, Response};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use reqwest::{Body, Client};

use turnpike_http::client::{Proxy, builder};

/// Timeout for connecting to the authority.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a whole request to it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum length of an answer, in bytes.
const MAX_ANSWER: usize = 256 * 1024;

/// A client that connects directly, like a node's calls to backends: the authority may be internal.
pub(super) struct Http(Client);

impl Http {
    /// A client for the authority with this directory. One that has HTTPS has it for everything.
    pub(super) fn new(directory: &str) -> Result<Self, reqwest::Error> {
        let builder = builder(Proxy::Direct)
            .https_only(directory.starts_with("https:"))
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(TIMEOUT);
        builder.build().map(Self)
    }
}

impl HttpClient for Http {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let client = self.0.clone();
        Box::pin(async move {
            let failed = |error: reqwest::Error| Error::Other(Box::new(error));
            let request = reqwest::Request::try_from(request.map(Body::wrap)).map_err(failed)?;
            let url = request.url().clone();
            let answer: Response<Body> = client.execute(request).await.map_err(failed)?.into();
            let kind = answer.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
            // Problems are told in JSON. What else there is comes from a proxy.
            if !answer.status().is_success() && !kind.is_some_and(|kind| kind.contains("json")) {
                return Err(Error::Other(format!("{url} returned {}", answer.status()).into()));
            }
            Ok(BytesResponse::from(answer.map(|body| Limited::new(body, MAX_ANSWER))))
        })
    }
}
