//! Files with secrets and certificates: whether the node can read them, and who else can.

use std::fs::File;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::Finding;
use crate::secrets::{Place, Secrets};
use crate::settings_file::{READABLE_BY_ALL, SettingsFile};
use crate::unflagged::Unflagged;

/// The file in which a node keeps the cluster's secret if it was not given one.
const KEPT_SECRET: &str = "cluster.secret";

pub(super) fn check(
    secrets: &Secrets,
    data: &Path,
    settings: Option<&SettingsFile>,
) -> Vec<Finding> {
    let given = Unflagged::ALL.iter().filter_map(|setting| match secrets.place(setting) {
        Ok(Place::File(path)) => Some((setting.name.to_owned(), path)),
        // What is given twice is an error of the settings.
        _ => None,
    });
    let kept = Some(data.join(KEPT_SECRET)).filter(|path| path.exists());
    let kept = kept.map(|path| ("cluster-secret".to_owned(), path));
    let mut findings: Vec<Finding> =
        given.chain(kept).map(|(name, path)| private(name, &path)).collect();
    findings.extend(settings.map(|file| {
        let (check, place) = ("settings file", file.path.display());
        if file.shows_secrets {
            let message = format!("{place} contains secrets and is world-readable");
            Finding::warning(check, message, format!("chmod o-r {place}"))
        } else {
            Finding::ok(check, place.to_string())
        }
    }));
    findings.push(authorities());
    findings
}

pub(super) fn private(name: String, path: &Path) -> Finding {
    let place = path.display();
    let mode =
        |path: &Path| -> io::Result<u32> { Ok(File::open(path)?.metadata()?.permissions().mode()) };
    match mode(path) {
        Err(error) => Finding::error(
            name,
            format!("{place} can't be read: {error}"),
            "fix the file, or give the node's user read access to it",
        ),
        Ok(mode) if mode & READABLE_BY_ALL != 0 => Finding::warning(
            name,
            format!("{place} is world-readable"),
            format!("chmod o-r {place}"),
        ),
        Ok(_) => Finding::ok(name, format!("{place} is readable and private")),
    }
}

/// The certificates that https backends are checked by.
fn authorities() -> Finding {
    const CHECK: &str = "certificate authorities";
    let found = turnpike_http::client::Authorities::load();
    let count = found.certs.len();
    match found.errors.first() {
        None if count == 0 => Finding::warning(
            CHECK,
            "this host has no CA certificates, so no HTTPS backend will be trusted",
            "install the ca-certificates package, or set SSL_CERT_FILE",
        ),
        Some(error) => Finding::warning(
            CHECK,
            format!("loaded {count} CA certificates, but others failed to load: {error}"),
            "fix the file, or give the node's user read access to it",
        ),
        None => Finding::ok(CHECK, format!("loaded {count} CA certificates")),
    }
}
