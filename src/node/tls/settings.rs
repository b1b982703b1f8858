//! The settings of each handshake, by the host that the client asks for.

use std::sync::{Arc, OnceLock};

use rustls::ServerConfig;
use rustls::server::ClientHello;

use super::chosen::Chosen;
use super::domains::Domains;
use super::expiry::report;
use crate::node::acme;
use turnpike_catalog::Catalog;

/// Chooses the settings of each handshake.
pub(in crate::node) struct Settings {
    /// For hosts that are no domain names.
    general: Arc<ServerConfig>,
    files: Option<Arc<Chosen>>,
    domains: OnceLock<(Catalog, Arc<Domains>)>,
}

impl Settings {
    /// Settings without the catalog's domain names.
    pub(super) fn new(general: ServerConfig, files: Option<Arc<Chosen>>) -> Self {
        Self { general: Arc::new(general), files, domains: OnceLock::new() }
    }

    /// Has the catalog's domain names served, with their certificates.
    pub(in crate::node) fn serve_domains(&self, catalog: &Catalog) {
        if self.files.is_none() {
            tracing::info!(
                "--tls-certificates is not set: TLS works only for custom domain names that have a \
                 certificate, and handshakes fail for all other hosts"
            );
        }
        self.domains.get_or_init(|| {
            let domains = Arc::new(Domains::new(catalog.clone(), self.files.clone()));
            actix_web::rt::spawn(report(self.files.clone(), Arc::clone(&domains)));
            (catalog.clone(), domains)
        });
    }

    /// The settings for a client, by the host that it asks for.
    pub(super) fn find(&self, hello: &ClientHello<'_>) -> Arc<ServerConfig> {
        let of_host = || {
            let (host, (catalog, domains)) = (hello.server_name()?, self.domains.get()?);
            match acme::is_validation(hello) {
                true => acme::settings(catalog, host),
                false => domains.find(host, &self.general),
            }
        };
        of_host().unwrap_or_else(|| Arc::clone(&self.general))
    }
}
