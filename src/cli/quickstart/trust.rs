//! The variables that make clients trust the quickstart's authority, without a change to the system.

use std::path::{Path, PathBuf};

use anyhow::Context;

use super::local_authority::CERTIFICATE;

/// The variables of OpenSSL, Go, curl and Python's `requests`. They replace the system's authorities.
const REPLACING: [&str; 3] = ["SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"];
/// The variable of Node.js, which adds to its own authorities.
const ADDING: &str = "NODE_EXTRA_CA_CERTS";

/// Writes a bundle for each variable, with what it trusts now and the local authority. Returns the
/// variables with the paths of their bundles.
pub(crate) fn variables(data: &Path) -> anyhow::Result<Vec<(&'static str, String)>> {
    let path = data.join(CERTIFICATE);
    let own =
        std::fs::read_to_string(&path).with_context(|| format!("can't read {}", path.display()))?;
    let directory = std::path::absolute(data.join("trust"))?;
    let read =
        |path: PathBuf| Some(String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned());
    let (system, mut all) = (openssl_probe::probe().cert_file.and_then(read), Vec::new());
    for name in REPLACING.into_iter().chain([ADDING]) {
        let default = if name == ADDING { Some(String::new()) } else { system.clone() };
        let current = std::env::var_os(name).and_then(|path| read(path.into()));
        // A bundle without the system's authorities would break the shell's other connections.
        let Some(others) = current.or(default) else { continue };
        let bundle = if others.contains(&own) { others } else { format!("{own}{others}") };
        let path = directory.join(format!("{name}.pem"));
        replace(&directory, &path, &bundle)
            .with_context(|| format!("can't write {}", path.display()))?;
        all.push((name, path.to_string_lossy().into_owned()));
    }
    Ok(all)
}

/// Replaces a file at once, because clients in other shells may be reading it.
fn replace(directory: &Path, path: &Path, text: &str) -> std::io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let file = tempfile::NamedTempFile::new_in(directory)?;
    std::fs::write(&file, text)?;
    Ok(file.persist(path).map(drop)?)
}
