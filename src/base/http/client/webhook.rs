//! Posts JSON to the webhooks of rollouts, alarms and portals.

use std::error::Error;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::{Destinations, Proxy, restricted, retry_after};

/// Timeout for one attempt, including DNS resolution.
const TIMEOUT: Duration = Duration::from_secs(15);

/// A failed attempt.
pub struct Failure {
    /// The cause. It never contains the URL, which may include a token.
    pub message: String,
    /// The status, if the receiver has responded.
    pub status: Option<u16>,
    /// The wait that the receiver asked for, or zero.
    pub retry_after: Duration,
}

impl<T: Into<String>> From<T> for Failure {
    fn from(message: T) -> Self {
        Self { message: message.into(), status: None, retry_after: Duration::ZERO }
    }
}

/// Posts JSON with further headers, and follows no redirect. Only a 2xx response is a success.
pub fn post<'a>(
    destinations: &'a Destinations,
    url: &'a str,
    headers: &'a [(&'static str, String)],
    body: String,
) -> BoxFuture<'a, Result<(), Failure>> {
    let attempt = async move {
        let url = reqwest::Url::parse(url).map_err(|error| cause(&error))?;
        // Webhooks are mostly on the internet, which a node may reach only through a proxy.
        let client = restricted(Proxy::FromEnvironment, destinations, &url).await;
        let client =
            client.map_err(|error| cause(&error))?.build().map_err(|error| cause(&error))?;
        let mut request = client.post(url).header("content-type", "application/json").body(body);
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        request.send().await.map_err(|error| cause(&error.without_url()))
    };
    Box::pin(async {
        let late = |_| format!("the receiver did not respond within {} s", TIMEOUT.as_secs());
        let response = tokio::time::timeout(TIMEOUT, attempt).await.map_err(late)??;
        if response.status().is_success() {
            return Ok(());
        }
        let status = response.status().as_u16();
        let wait = retry_after(|name| response.headers().get(name)?.to_str().ok());
        Err(Failure {
            message: format!("the receiver responded with status {status}"),
            status: Some(status),
            retry_after: wait.unwrap_or_default(),
        })
    })
}

/// Posts an operator's notification. A redirect counts as a success, because some receivers
/// redirect after they have accepted it.
pub async fn notify(destinations: &Destinations, url: &str, body: String) -> Result<(), String> {
    match post(destinations, url, &[], body).await {
        Ok(()) | Err(Failure { status: Some(..400), .. }) => Ok(()),
        Err(failure) => Err(failure.message),
    }
}

/// The message of an error's root cause.
fn cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
