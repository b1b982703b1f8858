//! The flag `--aws-endpoint`: the URL of an emulator of AWS services, and the check that it is running.

use std::time::Duration;

use anyhow::Context;
use reqwest::Url;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::output;
use turnpike_control::PublicUrl;

/// Time that an emulator gets to start, because both programs are often started together.
const START_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout of one connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval between connection attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Validates the flag's value, and removes a trailing slash.
pub(super) fn parse(text: &str) -> Result<String, &'static str> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.ok_or("expected a URL such as http://localhost:5000")?;
    let has_user = !url.username().is_empty() || url.password().is_some();
    if has_user || url.query().is_some() || url.fragment().is_some() {
        return Err("the URL must not have credentials, a query or a fragment");
    }
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

/// Waits until the emulator accepts connections.
pub(super) async fn wait_for(url: &str) -> anyhow::Result<()> {
    let deadline = Instant::now() + START_TIMEOUT;
    let mut result = connect(url).await;
    if result.is_err() {
        let seconds = START_TIMEOUT.as_secs();
        output::mention(format!("waiting up to {seconds} seconds for the emulator at {url}"));
    }
    while result.is_err() && Instant::now() < deadline {
        sleep(RETRY_INTERVAL).await;
        result = connect(url).await;
    }
    result.with_context(|| {
        format!(
            "can't connect to the emulator at {url}; start it first (for example, with \
             `moto_server`), or correct --aws-endpoint"
        )
    })
}

/// Warns if the emulator does not accept connections. A cluster's node must start without it.
pub(super) async fn check(url: String) {
    if let Err(error) = connect(&url).await {
        tracing::warn!(
            "can't connect to the emulator at {url}: {error}; calls to other AWS services fail \
             until it is running, so start it or correct --aws-endpoint"
        );
    }
}

async fn connect(url: &str) -> anyhow::Result<()> {
    let url = Url::parse(url)?;
    let (host, port) = url.host_str().zip(url.port_or_known_default()).context("no host")?;
    timeout(CONNECT_TIMEOUT, TcpStream::connect(format!("{host}:{port}"))).await??;
    Ok(())
}

/// Parses the address of presigned URLs.
pub(crate) fn parse_s3_url(text: &str) -> Result<PublicUrl, &'static str> {
    let url = Some(text.parse::<PublicUrl>()?).filter(|url| url.host_for_s3().is_some());
    url.ok_or(
        "expected a URL such as https://s3.example.com or http://10.0.0.1:8080, without a path",
    )
}
