//! The commands by which an operator supplies the content of public layers.

use std::path::Path;

use anyhow::Context;
use serde_json::Value;

use crate::output::{self, Output, Progress};
use crate::remote::{Remote, encoded};
use turnpike_functions::archive;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_lambda::lambda::supplied_layers::MAX_ARCHIVE;
use turnpike_model::json::items;

const LAYERS: &str = "/_turnpike/layers";

/// Uploads a ZIP file or a directory as the content for an ARN.
pub(super) async fn supply(
    remote: &Remote,
    arn: &str,
    path: &Path,
    format: Output,
) -> anyhow::Result<()> {
    let progress = Progress::new();
    progress.show(format!("reading {}", path.display()));
    let archive = if path.is_dir() { archive::pack(path) } else { std::fs::read(path) };
    let archive = archive.with_context(|| format!("can't read {}", path.display()))?;
    let (size, limit) = (output::size(archive.len() as u64), output::size(MAX_ARCHIVE as u64));
    anyhow::ensure!(archive.len() <= MAX_ARCHIVE, "the archive has {size}; the limit is {limit}");
    progress.show(format!("uploading {size}"));
    let (target, hash) = (format!("{LAYERS}/{}", encoded(arn)), hex_sha256(&archive));
    let layer = remote.upload(&target, &hash, archive.into()).await?;
    drop(progress);
    format.print(&layer, format!("supplied {arn} ({size})"))
}

/// Prints the supplied layers.
pub(super) async fn list(remote: &Remote, format: Output) -> anyhow::Result<()> {
    let response = remote.get(LAYERS).await?;
    let row = |layer: &Value| {
        let text = |name: &str| layer[name].as_str().unwrap_or_default().to_owned();
        vec![text("arn"), output::size(layer["size"].as_u64().unwrap_or_default()), text("sha256")]
    };
    let rows: Vec<_> = items(&response["layers"]).iter().map(row).collect();
    format.print(&response, output::table(&["ARN", "SIZE", "SHA-256"], &rows))
}

/// Removes a supplied layer.
pub(super) async fn remove(remote: &Remote, arn: &str) -> anyhow::Result<()> {
    remote.call("DELETE", &format!("{LAYERS}/{}", encoded(arn)), None).await?;
    output::say(format!("removed {arn}"));
    Ok(())
}
