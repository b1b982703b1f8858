//! The headers that both endpoints get. They hold credentials, so no error quotes its input.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::endpoint::variable;
use turnpike_control::text_file;

/// Maximum size of a file with headers, in bytes.
const MAX_FILE: u64 = 64 << 10;
/// Headers that would change a request's method, destination or framing.
const FORBIDDEN: [&str; 6] = [
    "host",
    "content-length",
    "transfer-encoding",
    "x-http-method",
    "x-http-method-override",
    "x-method-override",
];

/// Reads the headers of `--header-file` and `--header-env`.
pub(super) fn read(file: Option<&Path>, variables: &[String]) -> Result<HeaderMap> {
    let mut all = match file {
        Some(file) => of_file(file).with_context(|| format!("can't read {}", file.display()))?,
        None => HeaderMap::new(),
    };
    for pair in variables {
        let (name, source) = pair.split_once('=').context("--header-env needs NAME=VARIABLE")?;
        let value = variable(source).context(
            "a variable in --header-env is not set; give its name without $, and export it",
        )?;
        let (name, value) = header(name, &value).context("--header-env is invalid")?;
        all.insert(name, value);
    }
    Ok(all)
}

fn of_file(path: &Path) -> Result<HeaderMap> {
    let (mut bytes, mut all) = (Vec::new(), HeaderMap::new());
    let size = File::open(path)?.take(MAX_FILE + 1).read_to_end(&mut bytes)?;
    ensure!(size as u64 <= MAX_FILE, "the file exceeds {MAX_FILE} bytes");
    for (number, line) in (1..).zip(text_file::decode(&bytes)?.lines().map(str::trim)) {
        if !line.is_empty() && !line.starts_with('#') {
            let pair = line.split_once(':').context("expected `Name: value`");
            let parsed = pair.and_then(|(name, value)| header(name, value));
            let (name, value) = parsed.with_context(|| format!("line {number}"))?;
            all.append(name, value);
        }
    }
    Ok(all)
}

/// Parses a header that a request may have.
pub(super) fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue)> {
    let name: HeaderName = name.trim().parse()?;
    ensure!(!FORBIDDEN.contains(&name.as_str()), "the header {name} is not allowed");
    let mut value: HeaderValue = value.trim().parse()?;
    value.set_sensitive(true);
    Ok((name, value))
}
