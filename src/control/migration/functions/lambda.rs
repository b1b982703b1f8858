//! Calls to Lambda, and downloads of packages.

use std::time::Duration;

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;

use crate::paging::{joined, pages};
use crate::side::{Rejected, Side, read_body};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_mapping::query::encoded;
use turnpike_model::json::text;

pub(super) const LAMBDA: &str = "lambda";
pub(super) const LATEST: &str = "$LATEST";
/// Maximum size of a package, in bytes. The cluster accepts no larger one in a request.
pub(super) const MAX_PACKAGE: usize = 50 << 20;
/// Timeout for a download. Its URL is valid for ten minutes.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of attempts at a download.
const MAX_DOWNLOADS: u32 = 3;

/// The path of a function, followed by `rest`.
pub(super) fn path(name: &str, rest: &str) -> String {
    format!("/2015-03-31/functions/{name}{rest}")
}

/// The query that selects a version or an alias. It is empty for the function itself.
pub(super) fn qualified(qualifier: &str) -> String {
    match qualifier {
        "" | LATEST => String::new(),
        _ => format!("?Qualifier={}", encoded(qualifier)),
    }
}

/// Reads all items of a list.
pub(super) async fn list(side: &Side, target: &str, member: &str) -> Result<Vec<Value>> {
    let separator = if target.contains('?') { '&' } else { '?' };
    let all = pages("NextMarker", async |marker| {
        let marker = marker.map(|it| format!("{separator}Marker={}", encoded(it)));
        side.get(LAMBDA, &format!("{target}{}", marker.unwrap_or_default())).await
    });
    Ok(joined(all.await?, member))
}

/// Downloads the package of the function or layer at `target`, and returns it in Base64. The URL is
/// a secret, so no error contains it.
pub(super) async fn download(side: &Side, target: &str, sha256: &Value) -> Result<String> {
    let expected = hex::encode(BASE64.decode(text(sha256)).unwrap_or_default());
    let mut problem = String::new();
    for _ in 0..MAX_DOWNLOADS {
        let found = side.get(LAMBDA, target).await?;
        let url = text(&found.get("Content").unwrap_or(&found["Code"])["Location"]);
        let package = async {
            let response = side.client().get(url).timeout(DOWNLOAD_TIMEOUT).send().await;
            let response = response.and_then(reqwest::Response::error_for_status);
            read_body(response.map_err(reqwest::Error::without_url)?, MAX_PACKAGE).await
        };
        problem = match package.await {
            Ok(package) if hex_sha256(&package) == expected => return Ok(BASE64.encode(package)),
            Ok(_) => "its checksum is not the expected one".to_owned(),
            Err(error) => format!("{error:#}"),
        };
    }
    let message = format!("can't download the package: {problem}");
    Err(Rejected { status: 502, code: String::new(), message }.into())
}
