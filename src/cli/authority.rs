//! The flags of `turnpike serve` that say where requested certificates come from.

use clap::Args;

use crate::node::Authority;
use turnpike_aws::client::issuers::check_url;

/// Where requested certificates come from.
#[derive(Args)]
pub(super) struct AcmeAuthority {
    /// URL of the ACME directory of a certificate authority, such as
    /// `https://acme-v02.api.letsencrypt.org/directory`: certificates that are requested with
    /// `aws acm request-certificate` come from it, and are renewed by themselves. With this you
    /// agree to the authority's terms of service. Give it to all nodes.
    #[arg(long, env = "TURNPIKE_ACME_DIRECTORY", value_name = "URL", value_parser = directory)]
    acme_directory: Option<String>,
    /// Whom the authority writes to, as in `mailto:admin@example.com`. It is told when the
    /// cluster's account there is made.
    #[arg(
        long,
        env = "TURNPIKE_ACME_CONTACT",
        value_name = "URL",
        value_parser = contact,
        requires = "acme_directory"
    )]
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
        _ => Err("it is mailto: and an address, such as mailto:admin@example.com"),
    }
}
