//! Reads the document to import from a file or a URL.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use reqwest::{ClientBuilder, Url, redirect};

use crate::backend::is_local;
use turnpike_control::wire::MAX_BODY;
use turnpike_http::client::{Destinations, Proxy, builder, restricted};

/// Timeout for a download.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of redirects of a download.
const MAX_REDIRECTS: usize = 5;

/// A document, and its name in messages.
pub struct Source {
    /// The file's path, or the URL without credentials and query.
    pub name: String,
    /// The content.
    pub bytes: Vec<u8>,
    /// A lower limit for the expansion of the document's references, in bytes.
    pub max_expansion: Option<usize>,
}

impl Source {
    /// Fails if the document is too large.
    pub fn new(name: String, bytes: Vec<u8>) -> anyhow::Result<Self> {
        ensure!(bytes.len() <= MAX_BODY, "{name} is larger than the limit of 6 MiB; split the API");
        Ok(Self { name, bytes, max_expansion: None })
    }

    /// A document without operations, for a service that has none.
    pub fn empty() -> Self {
        let bytes = br#"{"openapi": "3.0.3", "info": {"version": "1"}, "paths": {}}"#.to_vec();
        Self { name: "the routes".to_owned(), bytes, max_expansion: None }
    }

    /// Reads a file or a URL, with the rights of this process.
    pub async fn read(location: &Path) -> anyhow::Result<Self> {
        let Some(url) = location.to_str().and_then(web_url) else {
            let name = location.display().to_string();
            let bytes = read_file(location).with_context(|| format!("can't read {name}"))?;
            return Self::new(name, bytes);
        };
        let client = builder(proxy(&url)).redirect(redirect::Policy::limited(MAX_REDIRECTS));
        Self::download(client, url).await
    }

    /// Downloads a document from an allowed destination. It follows no redirect.
    pub async fn fetch(url: &str, destinations: &Destinations) -> anyhow::Result<Self> {
        let url = web_url(url).context("the document's URL must start with http:// or https://")?;
        let client = restricted(proxy(&url), destinations, &url).await;
        let client = client.context("can't download the document")?;
        Self::download(client.redirect(redirect::Policy::none()), url).await
    }

    async fn download(client: ClientBuilder, url: Url) -> anyhow::Result<Self> {
        let name = format!("{}{}", url.origin().ascii_serialization(), url.path());
        let bytes = get(client, url).await.with_context(|| format!("can't read {name}"))?;
        Self::new(name, bytes)
    }
}

fn web_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()))
}

fn read_file(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_BODY as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn proxy(url: &Url) -> Proxy {
    if is_local(url) { Proxy::Direct } else { Proxy::FromEnvironment }
}

async fn get(client: ClientBuilder, url: Url) -> anyhow::Result<Vec<u8>> {
    let client = client.timeout(TIMEOUT).build()?;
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
