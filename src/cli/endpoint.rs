//! Which node a command speaks to, and with which credentials.

use anyhow::Context;
use clap::Args;

use super::remote::Remote;
use super::secrets::Secrets;
use super::{default_data, quickstart};
use turnpike_identity::sigv4::Credentials;

/// The control plane of a node that listens where `serve` does by default.
const ADMIN: &str = "http://127.0.0.1:9000";
/// The APIs of such a node.
const GATEWAY: &str = "http://127.0.0.1:8080";
/// Region that calls are signed for.
pub(super) const REGION: &str = "us-east-1";

/// The node whose control plane a command calls.
#[derive(Args)]
pub(super) struct Admin {
    /// Admin address of any node [default: the quickstart running in this directory, otherwise
    /// http://127.0.0.1:9000]
    #[arg(long, global = true, env = "TURNPIKE_ADMIN_URL")]
    admin_url: Option<String>,
}

/// The node whose APIs a command calls.
#[derive(Args)]
pub(super) struct Gateway {
    /// Gateway address of any node [default: the quickstart running in this directory, otherwise
    /// http://127.0.0.1:8080]
    #[arg(long, global = true, env = "TURNPIKE_GATEWAY_URL")]
    gateway_url: Option<String>,
}

impl Admin {
    pub(super) fn remote(&self) -> anyhow::Result<Remote> {
        remote(self.admin_url.as_deref(), ADMIN)
    }
}

impl Gateway {
    pub(super) fn remote(&self) -> anyhow::Result<Remote> {
        Ok(remote(self.gateway_url.as_deref(), GATEWAY)?.of_service("execute-api"))
    }
}

/// The node at `url`; without one the quickstart of this directory, which serves everything at one
/// address, or else the node at `default`.
fn remote(url: Option<&str>, default: &str) -> anyhow::Result<Remote> {
    if url.is_none()
        && let Some(left) = quickstart::running(&default_data())
    {
        // Its own credentials: those in the environment may be somebody's at AWS.
        let credentials = Secrets::of_environment().root()?.unwrap_or_else(|| left.credentials());
        return Remote::new(&left.endpoint, credentials, None, &left.region);
    }
    let (credentials, token) = credentials()?;
    Remote::new(url.unwrap_or(default), credentials, token, REGION)
}

/// The credentials and session token from the environment, or else the quickstart's credentials.
pub(super) fn credentials() -> anyhow::Result<(Credentials, Option<String>)> {
    if let Some(found) = from_environment()? {
        return Ok(found);
    }
    let left = quickstart::read(&default_data())?.with_context(|| {
        format!(
            "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a user's access \
             key or the root credentials, or run this command in the directory that contains the \
             quickstart's {}",
            default_data().display()
        )
    })?;
    Ok((left.credentials(), None))
}

/// The root credentials as nodes read them, or whichever AWS's clients would use, with the session
/// token of temporary ones.
fn from_environment() -> anyhow::Result<Option<(Credentials, Option<String>)>> {
    if let Some(root) = Secrets::of_environment().root()? {
        return Ok(Some((root, None)));
    }
    let (id, secret) = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"));
    let found = id.zip(secret).map(|(access_key_id, secret)| {
        // A Kubernetes Secret that was created from a file keeps the file's line ending.
        let secret_access_key = secret.trim_end_matches(['\r', '\n']).to_owned();
        (Credentials { access_key_id, secret_access_key }, variable("AWS_SESSION_TOKEN"))
    });
    Ok(found)
}

/// The value of an environment variable, unless it is unset or empty.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}
