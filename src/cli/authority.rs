//! The flags of `turnpike serve` that say where requested certificates come from.

use clap::Args;

use super::headings::TLS;
use crate::node::Authority;
use turnpike_aws::client::issuers::check_url;

/// The certificate authority that issues requested certificates.
#[derive(Args)]
pub(super) struct AcmeAuthority {
    /// ACME directory URL of a certificate authority.
    ///
    /// For example, `https://acme-v02.api.letsencrypt.org/directory`. This authority issues the
    /// certificates that you request with `aws acm request-certificate`, and the cluster renews
    /// them automatically. By setting this flag you agree to the authority's terms of service. Use
    /// the same value on all nodes.
    #[arg(long, help_heading = TLS, env = "TURNPIKE_ACME_DIRECTORY", value_name = "URL",
        value_parser = directory)]
    acme_directory: Option<String>,
    /// Contact for the ACME account, such as `mailto:admin@example.com`.
    ///
    /// The contact is sent to the certificate authority when the cluster's account is created.
    #[arg(long, help_heading = TLS, env = "TURNPIKE_ACME_CONTACT", value_name = "URL",
        value_parser = contact, requires = "acme_directory")]
    acme_contact: Option<String>,
}

impl AcmeAuthority {
    /// The authority, if there is one.
    pub(super) fn authority(self) -> Option<Authority> {
        Some(Authority { directory: self.acme_directory?, contact: self.acme_contact })
    }
}

fn directory(text: &str) -> Result<String, &'static str> {
    check_url(text).map(|()| text.to_owned())
}

fn contact(text: &str) -> Result<String, &'static str> {
    let address = text.strip_prefix("mailto:").and_then(|address| address.split_once('@'));
    match address {
        Some((name, host)) if !name.is_empty() && !host.is_empty() => Ok(text.to_owned()),
        _ => Err("expected a mailto: URL, such as mailto:admin@example.com"),
    }
}
