//! Reads the document to import from a file or a URL.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use reqwest::{Url, redirect};

use turnpike_control::wire::MAX_BODY;
use turnpike_http::client::{Proxy, builder};

/// Timeout for a download.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of redirects of a download.
const MAX_REDIRECTS: usize = 5;

/// A document, and its name in messages.
pub(super) struct Source {
    /// The file's path, or the URL without credentials and query.
    pub(super) name: String,
    pub(super) bytes: Vec<u8>,
}

pub(super) async fn read(location: &Path) -> anyhow::Result<Source> {
    let url = location.to_str().and_then(|text| Url::parse(text).ok());
    let (name, bytes) = match url.filter(|url| ["http", "https"].contains(&url.scheme())) {
        Some(url) => {
            (format!("{}{}", url.origin().ascii_serialization(), url.path()), download(url).await)
        }
        None => (location.display().to_string(), read_file(location)),
    };
    let bytes = bytes.with_context(|| format!("can't read {name}"))?;
    ensure!(bytes.len() <= MAX_BODY, "{name} is larger than the limit of 6 MiB; split the API");
    Ok(Source { name, bytes })
}

fn read_file(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_BODY as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

async fn download(url: Url) -> anyhow::Result<Vec<u8>> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_local =
        host == "localhost" || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback());
    let client = builder(if is_local { Proxy::Direct } else { Proxy::FromEnvironment })
        .redirect(redirect::Policy::limited(MAX_REDIRECTS))
        .timeout(TIMEOUT)
        .build()?;
    // Frameworks that negotiate the format would otherwise return their HTML viewer.
    let request = client.get(url).header("accept", "application/json, application/yaml, */*;q=0.1");
    let mut response = request.send().await.map_err(reqwest::Error::without_url)?;
    let status = response.status();
    let mut bytes = Vec::new();
    while status.is_success()
        && bytes.len() <= MAX_BODY
        && let Some(chunk) = response.chunk().await.map_err(reqwest::Error::without_url)?
    {
        bytes.extend(chunk);
    }
    if !status.is_success() || bytes.trim_ascii_start().starts_with(b"<") {
        let found = if status.is_success() { "a web page".to_owned() } else { status.to_string() };
        bail!(
            "the server returned {found}; expected an OpenAPI document, which is often at \
             /openapi.json, /v3/api-docs, /swagger/v1/swagger.json or /api-json"
        );
    }
    Ok(bytes)
}
