//! The certificates of the node's listeners: whether they can be used, and for how long.

use std::path::Path;

use rustls::pki_types::UnixTime;

use super::Finding;
use super::files::private;
use turnpike_node::tls::certificates::{Certificate, Directory, Error, date};

/// Time before its expiry from which a certificate is reported, in seconds: two weeks.
const SOON: i64 = 14 * 24 * 60 * 60;

pub(super) fn check(directory: &Path) -> Vec<Finding> {
    let now = UnixTime::now().as_secs().cast_signed();
    let listed = match Directory::list(directory) {
        Ok(listed) => listed,
        Err(error) => return vec![wrong("certificates".to_owned(), &error)],
    };
    let read = listed.read(now).map(|(name, read)| {
        let check = format!("certificate {name}");
        match read {
            Ok(certificate) => right(check, &certificate, now),
            Err(error) => wrong(check, &error),
        }
    });
    let keys = listed.keys().map(|key| private("private key".to_owned(), key));
    read.chain(keys).collect()
}

fn right(check: String, certificate: &Certificate, now: i64) -> Finding {
    let names = certificate.names.join(", ");
    let message = format!("valid for {names}, until {}", date(certificate.expires));
    if certificate.expires - now < SOON {
        return Finding::warning(
            check,
            message,
            "renew the certificate soon; the node reloads it automatically",
        );
    }
    Finding::ok(check, message)
}

fn wrong(check: String, error: &Error) -> Finding {
    let cause = std::error::Error::source(error).map(|cause| format!(": {cause}"));
    let message = format!("{error}{}", cause.unwrap_or_default());
    Finding::error(
        check,
        message,
        "fix or remove the certificate; otherwise the node will not start",
    )
}
