//! Says in the log what is missing where a client finds no certificate.

use std::sync::Arc;

use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

/// Says what a client lacks who is refused.
pub(super) fn report_missing(host: Option<&str>) {
    tracing::debug!(
        host,
        "rejected a TLS client because there is no certificate for the requested host; import \
             one for a custom domain name, or use --tls-certificates"
    );
}

/// What is presented to clients who ask for no domain name, where there are no files.
#[derive(Debug)]
pub(super) struct NoCertificate;

impl ResolvesServerCert for NoCertificate {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        report_missing(hello.server_name());
        None
    }
}
