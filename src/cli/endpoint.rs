//! Which node a command speaks to, and with which credentials.

use std::sync::Arc;

use anyhow::Context;
use clap::Args;

use super::remote::Remote;
use super::secrets::Secrets;
use super::signer::{Signer, WebIdentity};
use super::{default_data, quickstart};
use turnpike_aws::client::Session;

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
        return Remote::new(&left.endpoint, credentials.into(), &left.region);
    }
    let url = url.unwrap_or(default);
    let admin =
        if default == ADMIN { Some(url.to_owned()) } else { variable("TURNPIKE_ADMIN_URL") };
    Remote::new(url, signer(admin.as_deref().unwrap_or(ADMIN))?, REGION)
}

/// The credentials from the environment, or else the quickstart's. The node at `admin` takes a token.
pub(super) fn signer(admin: &str) -> anyhow::Result<Signer> {
    if let Some(found) = from_environment(admin)? {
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
    Ok(left.credentials().into())
}

/// The root credentials as nodes read them, or whichever AWS's clients would use.
fn from_environment(admin: &str) -> anyhow::Result<Option<Signer>> {
    if let Some(root) = Secrets::of_environment().root()? {
        return Ok(Some(root.into()));
    }
    if let Some((id, secret)) = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"))
    {
        // A Kubernetes Secret that was created from a file keeps the file's line ending.
        let session = Session::new(
            id,
            secret.trim_end_matches(['\r', '\n']),
            variable("AWS_SESSION_TOKEN"),
            None,
        );
        return Ok(Some(Signer::Fixed(Arc::new(session))));
    }
    let Some(token_file) = variable("AWS_WEB_IDENTITY_TOKEN_FILE") else { return Ok(None) };
    Ok(Some(Signer::Token(Arc::new(WebIdentity {
        endpoint: admin.to_owned(),
        token_file,
        role: variable("AWS_ROLE_ARN")
            .context("AWS_WEB_IDENTITY_TOKEN_FILE needs a role; set AWS_ROLE_ARN")?,
        session_name: variable("AWS_ROLE_SESSION_NAME").unwrap_or("turnpike".to_owned()),
        session: Default::default(),
    }))))
}

/// The value of an environment variable, unless it is unset or empty.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}
