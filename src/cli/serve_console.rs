//! The flags of `turnpike serve` by which people sign in to the console at an OpenID provider.

use std::path::PathBuf;

use clap::Args;

use turnpike_aws::client::issuers::check_url;
use turnpike_console::OpenId;

/// The console's OpenID provider.
#[derive(Args)]
pub(super) struct ConsoleProvider {
    /// URL of the OpenID Connect provider at which people can sign in to the console. IAM must have
    /// it as a provider too. Give it to all nodes.
    #[arg(long, env = "TURNPIKE_CONSOLE_ISSUER", value_name = "URL", value_parser = issuer,
          requires_all = ["console_client_id", "console_role"])]
    console_issuer: Option<String>,
    /// The console's client ID at that provider.
    #[arg(
        long,
        env = "TURNPIKE_CONSOLE_CLIENT_ID",
        value_name = "ID",
        requires = "console_issuer"
    )]
    console_client_id: Option<String>,
    /// File with that client's secret, unless it is a public client.
    #[arg(
        long,
        env = "TURNPIKE_CONSOLE_CLIENT_SECRET_FILE",
        value_name = "FILE",
        requires = "console_issuer"
    )]
    console_client_secret_file: Option<PathBuf>,
    /// A role for people who sign in at that provider. Can be given several times: a person gets the
    /// first whose trust policy accepts them.
    #[arg(
        long,
        env = "TURNPIKE_CONSOLE_ROLE",
        value_name = "ARN",
        value_delimiter = ',',
        requires = "console_issuer"
    )]
    console_role: Vec<String>,
}

impl ConsoleProvider {
    /// The provider, if there is one.
    pub(super) fn open_id(self) -> Option<OpenId> {
        Some(OpenId {
            issuer: self.console_issuer?,
            client: self.console_client_id?,
            secret_file: self.console_client_secret_file,
            roles: self.console_role,
        })
    }
}

fn issuer(text: &str) -> Result<String, &'static str> {
    check_url(text).map(|()| text.to_owned())
}
