//! The settings of each handshake, by the host that the client asks for.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use rustls::ServerConfig;
use rustls::server::ClientHello;

use super::certificates::Deadlines;
use super::chosen::Chosen;
use super::domains::Domains;
use crate::acme;
use turnpike_catalog::Catalog;
use turnpike_traffic::execute::Owner;
use turnpike_traffic::stage::DomainNames;

/// The sources of domain names' settings.
struct Served {
    catalog: Catalog,
    domains: Domains,
    names: DomainNames,
    owner: Arc<Owner>,
}

/// Chooses the settings of each handshake.
pub(crate) struct Settings {
    /// For hosts that are no domain names.
    general: Arc<ServerConfig>,
    files: Option<Arc<Chosen>>,
    domains: OnceLock<Served>,
}

impl Settings {
    /// Settings without the catalog's domain names.
    pub(super) fn new(general: ServerConfig, files: Option<Arc<Chosen>>) -> Self {
        Self { general: Arc::new(general), files, domains: OnceLock::new() }
    }

    /// Has the catalog's domain names served, with their certificates.
    pub(crate) fn serve_domains(&self, catalog: &Catalog, names: &DomainNames, owner: &Arc<Owner>) {
        if self.files.is_none() {
            tracing::info!(
                "--tls-certificates is not set: TLS works only for custom domain names that have a \
                 certificate, and handshakes fail for all other hosts"
            );
        }
        self.domains.get_or_init(|| {
            let domains = Domains::new(catalog.clone(), self.files.clone());
            Served {
                catalog: catalog.clone(),
                domains,
                names: names.clone(),
                owner: Arc::clone(owner),
            }
        });
    }

    /// The deadlines of the certificates from files, by the files' names.
    pub(crate) fn file_expiries(&self) -> Vec<(String, Deadlines)> {
        self.files.as_ref().map(|files| files.expiries()).unwrap_or_default()
    }

    /// The deadlines of the domain names' certificates. It blocks.
    pub(crate) fn domain_expiries(&self) -> Vec<(String, Deadlines)> {
        self.domains.get().map(|served| served.domains.expiries()).unwrap_or_default()
    }

    /// The settings for a client, by the host that it asks for and by its network.
    pub(super) fn find(
        &self,
        hello: &ClientHello<'_>,
        client: Option<IpAddr>,
    ) -> Arc<ServerConfig> {
        let of_host = || {
            let Served { catalog, domains, names, owner } = self.domains.get()?;
            let host = hello.server_name()?;
            if acme::is_validation(hello) {
                return acme::settings(catalog, host);
            }
            let found = names.find(host, || owner.endpoint_of(client?));
            match found.as_ref().and_then(|found| found.private()) {
                Some(private) => domains.find_private(&private.label, &self.general),
                None => domains.find(host, &self.general),
            }
        };
        of_host().unwrap_or_else(|| Arc::clone(&self.general))
    }
}
