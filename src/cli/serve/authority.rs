//! The flags of `turnpike serve` that say where requested certificates come from.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;

use crate::headings::TLS;
use crate::secrets::contents;
use turnpike_aws::client::issuers::check_url;
use turnpike_control::text_file;
use turnpike_node::{Authority, ExternalAccount};

/// The certificate authority that issues requested certificates.
#[derive(Args)]
pub(crate) struct AcmeAuthority {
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
    /// Key ID for external account binding (EAB).
    ///
    /// ZeroSSL, Google Trust Services and many private authorities require this binding. If the key
    /// ID changes, the cluster creates a new ACME account. Use the same value on all nodes.
    #[arg(long, help_heading = TLS, env = "TURNPIKE_ACME_EAB_KEY_ID", value_name = "ID",
        value_parser = NonEmptyStringValueParser::new(), allow_hyphen_values = true,
        requires = "acme_directory", requires = "acme_eab_key_file")]
    acme_eab_key_id: Option<String>,
    /// File that contains the HMAC key for external account binding.
    ///
    /// The key is in base64url or base64, as the certificate authority provides it.
    #[arg(long, help_heading = TLS, env = "TURNPIKE_ACME_EAB_KEY_FILE", value_name = "FILE",
        requires = "acme_eab_key_id")]
    acme_eab_key_file: Option<PathBuf>,
    /// Certificate profile to order, such as `shortlived`.
    ///
    /// The certificate authority defines its profiles, and lists them in its directory. A change
    /// applies to each certificate at its next renewal. Use the same value on all nodes.
    #[arg(long, help_heading = TLS, env = "TURNPIKE_ACME_PROFILE", value_name = "NAME",
        value_parser = NonEmptyStringValueParser::new(), requires = "acme_directory")]
    acme_profile: Option<String>,
}

impl AcmeAuthority {
    /// The authority, if there is one. Fails if the file with the HMAC key is unusable.
    pub(crate) fn authority(self) -> anyhow::Result<Option<Authority>> {
        let Some(directory) = self.acme_directory else { return Ok(None) };
        let read = |(key_id, file): (String, PathBuf)| {
            let account = contents(&file).and_then(|bytes| {
                ExternalAccount::new(key_id, &text_file::decode(&bytes)?)
                    .map_err(anyhow::Error::msg)
            });
            account.with_context(|| format!("can't use --acme-eab-key-file {}", file.display()))
        };
        let external_account =
            self.acme_eab_key_id.zip(self.acme_eab_key_file).map(read).transpose()?;
        let (contact, profile) = (self.acme_contact, self.acme_profile);
        Ok(Some(Authority { directory, contact, profile, external_account }))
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
