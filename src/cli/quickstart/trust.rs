//! The variables that make clients trust the quickstart's authority, without a change to the system.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::local_authority::{CERTIFICATE, OF_PROXY};
use turnpike_functions::sdks;
use turnpike_identity::sigv4::hex_sha256;

/// The variables of OpenSSL, Go, curl and Python's `requests`. They replace the system's authorities.
const REPLACING: [&str; 3] = ["SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"];
/// The variable of Node.js, which adds to its own authorities.
const ADDING: &str = "NODE_EXTRA_CA_CERTS";

/// These would override a user's configuration files, so they are set only if they have a value, or for
/// the proxy.
const OVERRIDING: [&str; 2] = ["AWS_CA_BUNDLE", "GIT_SSL_CAINFO"];

/// Writes a bundle for each variable, with what it trusts now and the local authority. Returns the
/// variables with the paths of their bundles.
pub(crate) fn variables(
    data: &Path,
    has_proxy: bool,
) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut own = String::new();
    for path in
        [CERTIFICATE].into_iter().chain(has_proxy.then_some(OF_PROXY)).map(|it| data.join(it))
    {
        own += &std::fs::read_to_string(&path)
            .with_context(|| format!("can't read {}", path.display()))?;
    }
    let directory = std::path::absolute(data.join("trust"))?;
    let read =
        |path: PathBuf| Some(String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned());
    let (system, mut all) = (openssl_probe::probe().cert_file.and_then(read), Vec::new());
    let overriding =
        OVERRIDING.into_iter().filter(|it| has_proxy || std::env::var_os(it).is_some());
    for name in REPLACING.into_iter().chain([ADDING]).chain(overriding) {
        let default = if name == ADDING { Some(String::new()) } else { system.clone() };
        let current = std::env::var_os(name).and_then(|path| read(path.into()));
        // A bundle without the system's authorities would break the shell's other connections.
        let Some(others) = current.or(default) else { continue };
        let bundle = if others.contains(&own) { others } else { format!("{own}{others}") };
        // Other shells may trust other authorities.
        let path = directory.join(format!("{:.16}.pem", hex_sha256(bundle.as_bytes())));
        replace(&path, bundle.as_bytes())
            .with_context(|| format!("can't write {}", path.display()))?;
        all.push((name, path.to_string_lossy().into_owned()));
    }
    Ok(all)
}

/// Makes the functions in a directory trust the local authority besides the system's.
pub(super) fn for_functions(data: &Path, functions: &Path) -> std::io::Result<()> {
    let Some(system) = openssl_probe::probe().cert_file else { return Ok(()) };
    let bundle = [std::fs::read(data.join(CERTIFICATE))?, std::fs::read(system)?].concat();
    replace(&functions.join(sdks::AUTHORITIES), &bundle)
}

/// Replaces a file at once, because clients in other shells may be reading it.
fn replace(path: &Path, text: &[u8]) -> std::io::Result<()> {
    let directory = path.parent().unwrap_or(path);
    std::fs::create_dir_all(directory)?;
    let file = tempfile::NamedTempFile::new_in(directory)?;
    std::fs::write(&file, text)?;
    std::fs::set_permissions(&file, PermissionsExt::from_mode(0o644))?;
    Ok(file.persist(path).map(drop)?)
}
