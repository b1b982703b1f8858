//! Calls to a node, signed as any AWS client signs them.

use std::time::Duration;

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use reqwest::{Body, RequestBuilder, Response, StatusCode};
use serde_json::Value;

use turnpike_aws::protocol::{JSON_1_1, Request, ServiceError, query};
use turnpike_http::client::{Proxy, builder};
use turnpike_identity::sigv4::{self, Credentials};
use turnpike_observe::clock::Clock;

pub(super) use turnpike_mapping::query::encoded;

/// A call must be answered within this time; a deployment waits for all nodes.
const DEADLINE: Duration = Duration::from_secs(60);

/// Where a node tells of the cluster.
pub(super) const STATUS: &str = "/_turnpike/cluster/status";

/// A call that a node answered with an error's status.
#[derive(Debug, thiserror::Error)]
#[error("{call}: {status}{}{message}", if message.is_empty() { "" } else { ": " })]
pub(super) struct Refused {
    /// Verb and path.
    call: String,
    /// The status.
    pub(super) status: StatusCode,
    /// What the node says, if it says something.
    message: String,
    /// The error's type in AWS's JSON protocol.
    kind: String,
}

impl Refused {
    /// Whether the [operation](Remote::operation) names something that does not exist.
    pub(super) fn is_not_found(&self) -> bool {
        self.kind == "ResourceNotFoundException" || self.kind.ends_with("NotFound")
    }
}

/// A node's address: the control plane's, or the one where it serves APIs.
pub(super) struct Remote {
    client: reqwest::Client,
    endpoint: String,
    authority: String,
    credentials: Credentials,
    /// The session token, if the credentials are temporary ones.
    token: Option<String>,
    region: String,
    /// What calls are signed for.
    service: &'static str,
    clock: Clock,
}

impl Remote {
    pub(super) fn new(
        endpoint: &str,
        credentials: Credentials,
        region: &str,
    ) -> anyhow::Result<Self> {
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        let authority = endpoint.split_once("://").map(|(_, authority)| authority.to_owned());
        let authority = authority
            .with_context(|| format!("{endpoint} is not a URL like http://127.0.0.1:9000"))?;
        // Direct: admin addresses are internal, and a proxy would see plain HTTP with secrets.
        let client = builder(Proxy::Direct).connect_timeout(DEADLINE).build()?;
        let region = region.to_owned();
        Ok(Self {
            client,
            endpoint,
            authority,
            credentials,
            token: None,
            region,
            service: "apigateway",
            clock: Clock::system(),
        })
    }

    /// The same with temporary credentials.
    pub(super) fn in_session(self, token: Option<String>) -> Self {
        Self { token, ..self }
    }

    /// The same, for calls to another service than API Gateway's control plane.
    pub(super) fn of_service(self, service: &'static str) -> Self {
        Self { service, ..self }
    }

    /// Makes a call and reads its answer; an error's message is the error.
    pub(super) async fn call(
        &self,
        method: &str,
        target: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Value> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = Request::new(method, target).header("content-type", "application/json");
        read(self.exchange(request.body(body), None).await?).await
    }

    /// Calls an operation of IAM and gives its result.
    pub(super) async fn iam(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
    ) -> anyhow::Result<Value> {
        self.query(action, "2010-05-08", &parameters.iter().copied().collect()).await
    }

    /// Calls an operation in AWS's query protocol and returns its result.
    pub(super) async fn query(
        &self,
        action: &str,
        version: &str,
        input: &Value,
    ) -> anyhow::Result<Value> {
        let request = query::request(action, version, input);
        let response = self.exchange(request.header("accept", "application/json"), Some(action));
        Ok(query::result(&read(response.await?).await?).cloned().unwrap_or_default())
    }

    /// Calls an operation in AWS's JSON protocol, by its name in `X-Amz-Target`.
    pub(super) async fn operation(&self, target: &str, input: &Value) -> anyhow::Result<Value> {
        let request = Request::aws_json(target, input).header("content-type", JSON_1_1);
        read(self.exchange(request, Some(&format!("POST {target}"))).await?).await
    }

    /// Makes a call whose body is a document of its own.
    pub(super) async fn send_document(
        &self,
        method: &str,
        target: &str,
        document: Vec<u8>,
    ) -> anyhow::Result<Value> {
        let request =
            Request::new(method, target).header("content-type", "application/octet-stream");
        read(self.exchange(request.body(document), None).await?).await
    }

    /// Makes a call whose answer is read piece by piece, for as long as it takes.
    pub(super) async fn download(&self, target: &str) -> anyhow::Result<Response> {
        let request = Request::new("GET", target);
        self.send(&name(&request), self.signed(&request, &sigv4::hex_sha256(b""))?).await
    }

    /// Makes a call whose answer is a document in this notation.
    pub(super) async fn document(&self, target: &str, accept: &str) -> anyhow::Result<Vec<u8>> {
        let request = Request::new("GET", target).header("accept", accept);
        Ok(self.exchange(request, None).await?.bytes().await?.to_vec())
    }

    /// Opens a WebSocket connection.
    pub(super) async fn upgrade(&self, target: &str) -> anyhow::Result<reqwest::Upgraded> {
        let request = self
            .signed(&Request::new("GET", target), &sigv4::hex_sha256(b""))?
            .header("connection", "upgrade")
            .header("upgrade", "websocket")
            .header("sec-websocket-version", "13")
            .header("sec-websocket-key", BASE64.encode(rand::random::<[u8; 16]>()));
        let response = tokio::time::timeout(DEADLINE, request.send()).await??;
        anyhow::ensure!(response.status() == StatusCode::SWITCHING_PROTOCOLS, "not upgraded");
        Ok(response.upgrade().await?)
    }

    /// The address of a target that whoever has it may read, for `seconds`.
    pub(super) fn presigned(&self, target: &str, seconds: i64) -> String {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = [("host", self.authority.as_str())];
        let token = self.token.as_deref();
        let token = token.map(|token| format!("X-Amz-Security-Token={}&", encoded(token)));
        let query = format!("{}{query}", token.unwrap_or_default());
        let request =
            sigv4::Request { method: "GET", path, query: &query, headers: &headers, body: b"" };
        let now = self.clock.seconds();
        let query =
            sigv4::presign(&request, &self.credentials, &self.region, self.service, now, seconds);
        format!("{}{path}?{query}", self.endpoint)
    }

    /// Makes a call with a body that is sent piece by piece, and has this hash; it may take as long
    /// as it takes.
    pub(super) async fn upload(
        &self,
        target: &str,
        hash: &str,
        body: Body,
    ) -> anyhow::Result<Value> {
        let request =
            Request::new("POST", target).header("content-type", "application/octet-stream");
        read(self.send(&name(&request), self.signed(&request, hash)?.body(body)).await?).await
    }

    /// Sends a request with its body, within the deadline. `call` replaces its name in errors.
    async fn exchange(&self, request: Request, call: Option<&str>) -> anyhow::Result<Response> {
        let signed = self.signed(&request, &sigv4::hex_sha256(&request.body))?.timeout(DEADLINE);
        let call = call.map_or_else(|| name(&request), str::to_owned);
        self.send(&call, signed.body(request.body)).await
    }

    /// The head of a request, signed for a body with this hash.
    fn signed(&self, request: &Request, hash: &str) -> anyhow::Result<RequestBuilder> {
        let Request { method, path, query, headers, .. } = request;
        let mut headers: Vec<_> = headers.iter().map(|(name, value)| (&**name, &**value)).collect();
        headers.extend(self.token.as_deref().map(|token| ("x-amz-security-token", token)));
        let url = format!("{}{}", self.endpoint, request.target());
        let builder = self.client.request(method.parse()?, url);
        let builder = headers.iter().fold(builder, |all, (name, value)| all.header(*name, *value));
        // Proxies may rewrite the standard headers, so only `host` and AWS's own are signed.
        headers.retain(|(name, _)| name.starts_with("x-amz-"));
        headers.push(("host", &self.authority));
        let head = sigv4::Request { method, path, query, headers: &headers, body: b"" };
        let now = self.clock.seconds();
        let signed = sigv4::sign(&head, hash, &self.credentials, &self.region, self.service, now);
        Ok(signed.into_iter().fold(builder, |all, (name, value)| all.header(name, value)))
    }

    /// Sends a request; what is answered with an error's status is an error.
    async fn send(&self, call: &str, request: RequestBuilder) -> anyhow::Result<Response> {
        let sent = request.send().await;
        let response = sent
            .with_context(|| format!("no answer from {}; is the node running?", self.endpoint))?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let text = response.text().await?;
        let error = ServiceError::parse(status.as_u16(), None, text.as_bytes());
        let message = if error.message.is_empty() { text } else { error.message };
        bail!(Refused { call: call.to_owned(), status, message, kind: error.code });
    }
}

fn name(request: &Request) -> String {
    format!("{} {}", request.method, request.path)
}

async fn read(response: Response) -> anyhow::Result<Value> {
    Ok(serde_json::from_slice(&response.bytes().await?).unwrap_or_default())
}
