//! The credentials that sign a command's calls: fixed ones, or the session of a role for a token in a file.

use std::sync::Arc;

use anyhow::{Context, anyhow, ensure};
use serde_json::json;
use tokio::sync::Mutex;

use turnpike_aws::client::Session;
use turnpike_aws::protocol::{ServiceError, query, xml};
use turnpike_identity::sigv4::Credentials;
use turnpike_observe::clock::{Clock, parse_rfc3339};

/// A session is renewed when it has less time left, in seconds.
const MARGIN: i64 = 60;

/// The source of a command's credentials. Cheap to clone.
#[derive(Clone)]
pub(super) enum Signer {
    Fixed(Arc<Session>),
    Token(Arc<WebIdentity>),
}

/// A role that a node's `AssumeRoleWithWebIdentity` gives to the holder of a token.
pub(super) struct WebIdentity {
    /// The node's admin address.
    pub(super) endpoint: String,
    pub(super) token_file: String,
    pub(super) role: String,
    pub(super) session_name: String,
    pub(super) session: Mutex<Option<Arc<Session>>>,
}

impl From<Credentials> for Signer {
    fn from(it: Credentials) -> Self {
        Self::Fixed(Arc::new(Session::new(it.access_key_id, it.secret_access_key, None, None)))
    }
}

impl Signer {
    /// Credentials that are valid now.
    pub(super) async fn session(&self, client: &reqwest::Client) -> anyhow::Result<Arc<Session>> {
        let identity = match self {
            Self::Fixed(session) => return Ok(Arc::clone(session)),
            Self::Token(identity) => identity,
        };
        let mut known = identity.session.lock().await;
        if let Some(session) =
            known.as_ref().filter(|it| it.expires > Some(Clock::system().seconds() + MARGIN))
        {
            return Ok(Arc::clone(session));
        }
        let failure =
            || format!("can't assume the role {} with AWS_WEB_IDENTITY_TOKEN_FILE", identity.role);
        Ok(Arc::clone(known.insert(Arc::new(identity.assume(client).await.with_context(failure)?))))
    }
}

impl WebIdentity {
    async fn assume(&self, client: &reqwest::Client) -> anyhow::Result<Session> {
        // The variable may have the token itself by mistake, so the error does not quote it.
        let token = std::fs::read_to_string(&self.token_file).context("can't read the file")?;
        let input = json!({"RoleArn": self.role, "RoleSessionName": self.session_name, "WebIdentityToken": token.trim()});
        let body = query::request("AssumeRoleWithWebIdentity", "2011-06-15", &input).body;
        let request = client
            .post(&self.endpoint)
            .header("content-type", query::CONTENT_TYPE)
            .header("accept", "text/xml");
        let response = request.body(body).timeout(std::time::Duration::from_secs(60)).send().await;
        let response =
            response.with_context(|| format!("no response from the node at {}", self.endpoint))?;
        let (status, text) = (response.status(), response.text().await?);
        ensure!(
            status.is_success(),
            "{status}: {}",
            ServiceError::parse(status.as_u16(), None, text.as_bytes()).message
        );
        let member =
            |name| xml::text(&text, name).ok_or_else(|| anyhow!("the response has no {name}"));
        let expires = parse_rfc3339(&member("Expiration")?);
        Ok(Session::new(
            member("AccessKeyId")?,
            member("SecretAccessKey")?,
            Some(member("SessionToken")?),
            expires,
        ))
    }
}
