//! Callers who sign their requests: the root user, and an IAM user with a policy.

use std::net::SocketAddr;

use anyhow::Context as _;
use reqwest::Url;
use serde_json::json;
use turnpike_identity::sigv4::{self, Credentials};

use crate::gateway::admin;
use crate::load::Call;
use crate::system;

/// The root credentials of the nodes: access key ID and secret.
pub(crate) const ROOT: (&str, &str) = ("AKIABENCHBENCHBENCHB", "the-secret-of-one-measurement");

/// Somebody with an access key.
pub(crate) struct Signer(Credentials);

impl Signer {
    /// The root user of nodes that were started with [`ROOT`].
    pub(crate) fn root() -> Signer {
        Signer::new(ROOT.0, ROOT.1)
    }

    /// Creates a user who may invoke all APIs, on the node with this admin address.
    pub(super) async fn user(node: SocketAddr) -> anyhow::Result<Signer> {
        let allow = json!({
            "Effect": "Allow", "Action": "execute-api:Invoke",
            "Resource": "arn:aws:execute-api:*:*:*/prod/GET/*",
        });
        let policy = json!({ "Version": "2012-10-17", "Statement": [allow] }).to_string();
        iam(node, "CreateUser", &[]).await?;
        iam(node, "PutUserPolicy", &[("PolicyName", "invoke"), ("PolicyDocument", &policy)])
            .await?;
        let key = iam(node, "CreateAccessKey", &[]).await?;
        Ok(Signer::new(element(&key, "AccessKeyId")?, element(&key, "SecretAccessKey")?))
    }

    fn new(id: &str, secret: &str) -> Signer {
        Signer(Credentials { access_key_id: id.to_owned(), secret_access_key: secret.to_owned() })
    }

    /// Adds a signature to a call of an `http` URL without a query. It is valid for five minutes.
    pub(crate) fn sign(&self, mut call: Call, service: &str) -> anyhow::Result<Call> {
        let rest = call.url.trim_start_matches("http://");
        let (authority, path) = rest.split_at(rest.find('/').context("a URL without a path")?);
        let mut headers = vec![("host", authority)];
        headers.extend(call.header.iter().filter_map(|header| header.split_once(": ")));
        let method = if call.body.is_some() { "POST" } else { "GET" };
        let body = call.body.as_deref().unwrap_or_default().as_bytes();
        let request = sigv4::Request { method, path, query: "", headers: &headers, body };
        let (hash, now) = (sigv4::hex_sha256(body), system::unix_seconds()?);
        let fields = sigv4::sign(&request, &hash, &self.0, "us-east-1", service, now);
        call.header.extend(fields.into_iter().map(|(name, value)| format!("{name}: {value}")));
        Ok(call)
    }
}

/// Calls an operation of IAM on the only user; returns the XML of the response.
async fn iam(node: SocketAddr, action: &str, more: &[(&str, &str)]) -> anyhow::Result<String> {
    query(node, ("iam", "2010-05-08"), action, &[&[("UserName", "bench")], more].concat()).await
}

/// The text of the first XML element with this name.
pub(crate) fn element<'a>(xml: &'a str, name: &str) -> anyhow::Result<&'a str> {
    let text = xml.split_once(&format!("<{name}>")).and_then(|at| at.1.split('<').next());
    text.with_context(|| format!("the response has no {name}"))
}

/// Calls an operation in AWS's query protocol as the root user; returns the XML of the response.
pub(crate) async fn query(
    node: SocketAddr,
    (service, version): (&str, &str),
    action: &str,
    more: &[(&str, &str)],
) -> anyhow::Result<String> {
    let url = format!("http://{node}/");
    let common = [("Action", action), ("Version", version)];
    let form = Url::parse_with_params(&url, common.iter().chain(more))?;
    let call = Call { body: form.query().map(str::to_owned), ..Call::get(url) };
    post(call, service, "application/x-www-form-urlencoded").await.context(action.to_owned())
}

/// Posts a call as the root user; returns the body of the response.
pub(super) async fn post(call: Call, service: &str, content_type: &str) -> anyhow::Result<String> {
    let call = Signer::root().sign(call, service)?;
    let mut request = admin::client()?.post(call.url).body(call.body.unwrap_or_default());
    for (name, value) in call.header.iter().filter_map(|header| header.split_once(": ")) {
        request = request.header(name, value);
    }
    let answer = request.header("Content-Type", content_type).send().await?;
    let (status, text) = (answer.status(), answer.text().await?);
    anyhow::ensure!(status.is_success(), "the call was answered with {status}: {text}");
    Ok(text)
}
