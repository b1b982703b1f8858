//! Calls to a node, signed as any AWS client signs them.

use std::cell::RefCell;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::LocalBoxFuture;
use reqwest::{Body, RequestBuilder, Response, StatusCode, Url};
use serde_json::Value;
use tokio::sync::OnceCell;

use super::signer::Signer;
use super::{incomplete, output};
use turnpike_apply::MISSING_FEATURE;
use turnpike_aws::client::{Scope, Session};
use turnpike_aws::protocol::{JSON_1_1, Request, ServiceError, query};
use turnpike_catalog::usage::INCOMPLETE;
use turnpike_control::{FAULTY_DEPLOYMENT, MISTAKE, PublicUrl, ROLLOUT_ENDED, WAS_SAVED};
use turnpike_http::client::{Destinations, Proxy, builder, plain_builder};
use turnpike_identity::sigv4::{self, Credentials};
use turnpike_import::Client;
use turnpike_model::connection::MANAGEMENT_HEADER;
use turnpike_model::migration::{RELEASE_HEADER, is_at_least};
use turnpike_observe::clock::Clock;

pub(super) use turnpike_mapping::query::encoded;

/// A call must be answered within this time; a deployment waits for all nodes.
const DEADLINE: Duration = Duration::from_secs(60);

/// Where a node tells of the cluster.
pub(super) const STATUS: &str = "/_turnpike/cluster/status";

/// Maximum length of a quotation from a response that is not a node's, in characters.
const MAX_QUOTE: usize = 200;

/// The oldest release of a node that the commands support. A backup can be downloaded from any node.
const OLDEST_NODE: &str = "0.5.0";

/// The error for a node that lacks what a command needs. `what` names the node and what it lacks.
fn too_old(what: &str) -> String {
    format!("{what}; upgrade the cluster, or use the `turnpike` command of the cluster's release")
}

/// A call that failed with an error status.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct Refused {
    /// The status.
    pub(super) status: StatusCode,
    /// The node's reason, with advice where the reason alone is not enough.
    message: String,
    /// The error's type in AWS's JSON protocol.
    kind: String,
}

impl Refused {
    /// Describes an error response from `url`. `error_type` is the response's header
    /// `x-amzn-ErrorType`, and `listener` names the address that the command needs.
    fn new(
        url: &str,
        status: StatusCode,
        error_type: Option<&str>,
        body: &str,
        listener: &str,
    ) -> Self {
        let error = ServiceError::parse(status.as_u16(), None, body.as_bytes());
        let reason = error.message.as_str();
        // A node's errors always have a type, in a header or in the body. A proxy's do not.
        let is_from_node = error_type.is_some() || !error.code.is_empty();
        let message = if !is_from_node || reason.is_empty() {
            let quote = quote(if reason.is_empty() { body } else { reason });
            format!(
                "{url} returned {status}{quote}; check that this is the {listener} address of a \
                 running node, and that any proxy in between can reach the node"
            )
        } else if error_type == Some("UnknownOperationException") && url.contains("/_turnpike/") {
            too_old(&format!("the node has no route for {url}"))
        } else if status == StatusCode::FORBIDDEN {
            format!(
                "{reason} ({status} from {url}; check your credentials and their permissions, and \
                 that this is the {listener} address)"
            )
        } else if status == StatusCode::NOT_FOUND
            && reason.starts_with("Invalid ")
            && !reason.contains(": ")
        {
            // AWS's "Invalid API identifier specified" does not name the identifier; the URL does.
            format!("{reason} (nothing exists at {url}; check the IDs and names in the command)")
        } else if status == StatusCode::INTERNAL_SERVER_ERROR {
            format!("{reason} ({status} from {url}; see the node's log)")
        } else {
            reason.to_owned()
        };
        Self {
            status,
            message,
            kind: error_type.filter(|_| error.code.is_empty()).map_or(error.code, str::to_owned),
        }
    }

    /// Whether the call needs a release that the node or another member lacks.
    pub(super) fn needs_upgrade(&self) -> bool {
        [MISSING_FEATURE, "UnknownOperationException"].contains(&self.kind.as_str())
    }

    /// Whether the [operation](Remote::operation) names something that does not exist.
    pub(super) fn is_not_found(&self) -> bool {
        self.kind == "ResourceNotFoundException" || self.kind.ends_with("NotFound")
    }
}

/// A node's address: the control plane's, or the one where it serves APIs.
#[derive(Clone)]
pub(super) struct Remote {
    client: reqwest::Client,
    endpoint: String,
    authority: String,
    signer: Signer,
    region: String,
    /// What calls are signed for.
    service: &'static str,
    clock: Clock,
    status: OnceCell<Value>,
    /// The warnings that were printed. The pages of a report and the calls of an import repeat them.
    shown: RefCell<HashSet<String>>,
    /// Whether a response with incomplete usage makes the command's result incomplete.
    needs_usage: bool,
}

impl Remote {
    pub(super) fn new(endpoint: &str, signer: Signer, region: &str) -> anyhow::Result<Self> {
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        let authority = endpoint.split_once("://").map(|(_, authority)| authority.to_owned());
        let authority = authority.with_context(|| {
            format!("{endpoint} is not a URL; expected a URL such as http://127.0.0.1:9000")
        })?;
        // Direct: admin addresses are internal, and a proxy would see plain HTTP with secrets.
        let is_plain = endpoint.starts_with("http://");
        let client = if is_plain { plain_builder() } else { builder(Proxy::Direct) };
        let client = client.connect_timeout(DEADLINE).build()?;
        let region = region.to_owned();
        Ok(Self {
            client,
            endpoint,
            authority,
            signer,
            region,
            service: "apigateway",
            clock: Clock::system(),
            status: OnceCell::new(),
            shown: RefCell::default(),
            needs_usage: true,
        })
    }

    /// The node's URL, without a trailing slash.
    pub(super) fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// The cluster's status at the first call, or null if the caller may not read it.
    pub(super) async fn status(&self) -> &Value {
        self.status.get_or_init(async || self.get(STATUS).await.unwrap_or_default()).await
    }

    /// Fails if the node is older than [`OLDEST_NODE`]. Such a node accepts some settings and ignores
    /// them, so commands call this method before a change that decides who may call an API.
    pub(super) async fn require_supported_release(&self) -> anyhow::Result<()> {
        // This operation needs no permission. If it fails, the command's own calls report why.
        let request = query::request("GetCallerIdentity", "2011-06-15", &Value::Null);
        let sts = self.clone().of_service("sts");
        let Ok(response) = sts.exchange(request.header("accept", "application/json")).await else {
            return Ok(());
        };
        let release = response.headers().get(RELEASE_HEADER).and_then(|it| it.to_str().ok());
        if is_at_least(release, OLDEST_NODE) {
            return Ok(());
        }
        let is_node = read(response).await.is_ok_and(|body| query::result(&body).is_some());
        let what = format!("the node at {} runs a release before {OLDEST_NODE}", self.endpoint);
        anyhow::ensure!(!is_node, too_old(&what));
        Ok(())
    }

    /// The credentials that sign the calls.
    pub(super) async fn session(&self) -> anyhow::Result<Arc<Session>> {
        self.signer.session(&self.client).await
    }

    /// The same, for calls to another service than API Gateway's control plane.
    pub(super) fn of_service(self, service: &'static str) -> Self {
        Self { service, ..self }
    }

    /// A client for a command whose result does not depend on the usage in the responses.
    pub(super) fn ignoring_usage_gaps(self) -> Self {
        Self { needs_usage: false, ..self }
    }

    /// Reads a resource.
    pub(super) async fn get(&self, target: &str) -> anyhow::Result<Value> {
        self.call("GET", target, None).await
    }

    /// Makes a call and reads its answer; an error's message is the error.
    pub(super) async fn call(
        &self,
        method: &str,
        target: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Value> {
        Client::call(self, method, target, body).await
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
        let response = self.exchange(request.header("accept", "application/json"));
        Ok(query::result(&read(response.await?).await?).cloned().unwrap_or_default())
    }

    /// Calls an operation in AWS's JSON protocol, by its name in `X-Amz-Target`.
    pub(super) async fn operation(&self, target: &str, input: &Value) -> anyhow::Result<Value> {
        let request = Request::aws_json(target, input).header("content-type", JSON_1_1);
        read(self.exchange(request).await?).await
    }

    /// Makes a call whose answer is read piece by piece, for as long as it takes.
    pub(super) async fn download(&self, target: &str) -> anyhow::Result<Response> {
        let request = Request::new("GET", target);
        self.send(self.signed(&request, &sigv4::hex_sha256(b"")).await?).await
    }

    /// Makes a call whose answer is a document in this notation.
    pub(super) async fn document(&self, target: &str, accept: &str) -> anyhow::Result<Vec<u8>> {
        let request = Request::new("GET", target).header("accept", accept);
        Ok(self.exchange(request).await?.bytes().await?.to_vec())
    }

    /// Opens a WebSocket connection.
    pub(super) async fn upgrade(&self, target: &str) -> anyhow::Result<reqwest::Upgraded> {
        let request = self
            .signed(&Request::new("GET", target), &sigv4::hex_sha256(b""))
            .await?
            .header("connection", "upgrade")
            .header("upgrade", "websocket")
            .header("sec-websocket-version", "13")
            .header("sec-websocket-key", BASE64.encode(rand::random::<[u8; 16]>()));
        let response = tokio::time::timeout(DEADLINE, request.send()).await??;
        anyhow::ensure!(
            response.status() == StatusCode::SWITCHING_PROTOCOLS,
            "the node rejected the WebSocket upgrade"
        );
        Ok(response.upgrade().await?)
    }

    /// The address of a target that whoever has it may read, for `seconds`.
    pub(super) async fn presigned(&self, target: &str, seconds: i64) -> anyhow::Result<String> {
        let session = self.session().await?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = [("host", self.authority.as_str())];
        let token = session.token.as_deref();
        let token = token.map(|token| format!("X-Amz-Security-Token={}&", encoded(token)));
        let query = format!("{}{query}", token.unwrap_or_default());
        let request =
            sigv4::Request { method: "GET", path, query: &query, headers: &headers, body: b"" };
        let now = self.clock.seconds();
        let credentials = Credentials {
            access_key_id: session.access_key_id.clone(),
            secret_access_key: session.secret_access_key.clone(),
        };
        let query =
            sigv4::presign(&request, &credentials, &self.region, self.service, now, seconds);
        Ok(format!("{}{path}?{query}", self.endpoint))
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
        read(self.send(self.signed(&request, hash).await?.body(body)).await?).await
    }

    /// Sends a request with its body, within the deadline.
    async fn exchange(&self, request: Request) -> anyhow::Result<Response> {
        let signed =
            self.signed(&request, &sigv4::hex_sha256(&request.body)).await?.timeout(DEADLINE);
        self.send(signed.body(request.body)).await
    }

    /// The head of a request, signed for a body with this hash.
    async fn signed(&self, request: &Request, hash: &str) -> anyhow::Result<RequestBuilder> {
        let url = format!("{}{}", self.endpoint, request.target());
        let mut builder = self.client.request(request.method.parse()?, url);
        if self.service == "execute-api" {
            builder = builder.header(MANAGEMENT_HEADER, "true");
        }
        let scope = Scope::new(&self.authority, &self.region, self.service);
        Ok(self.session().await?.sign(builder, &scope, request, hash, self.clock.seconds()))
    }

    /// Sends a request. A response with an error status is returned as [`Refused`].
    async fn send(&self, request: RequestBuilder) -> anyhow::Result<Response> {
        let sent = request.send().await;
        let response =
            sent.with_context(|| format!("no response from the node at {}", self.endpoint))?;
        let status = response.status();
        if status.is_success() {
            let warnings = response.headers().get_all("x-turnpike-warning");
            for warning in warnings.iter().filter_map(|value| value.to_str().ok()) {
                let is_new = || self.shown.borrow_mut().insert(warning.to_owned());
                let shown = [WAS_SAVED, MISTAKE, ROLLOUT_ENDED, FAULTY_DEPLOYMENT];
                if self.needs_usage && warning.starts_with(INCOMPLETE) && is_new() {
                    incomplete::report(warning);
                } else if shown.iter().any(|start| warning.starts_with(start)) && is_new() {
                    output::mention(format!("warning: {warning}"));
                }
            }
            return Ok(response);
        }
        let url = response.url();
        let url = format!("{}{}", url.origin().ascii_serialization(), url.path());
        let error_type = response.headers().get("x-amzn-errortype").cloned();
        let error_type = error_type.as_ref().and_then(|value| value.to_str().ok());
        let listener = if self.service == "execute-api" { "gateway" } else { "admin" };
        let body = response.text().await?;
        bail!(Refused::new(&url, status, error_type, &body, listener));
    }
}

impl Client for Remote {
    fn request(&self, request: Request) -> LocalBoxFuture<'_, anyhow::Result<Value>> {
        Box::pin(async move { read(self.exchange(request).await?).await })
    }

    fn status_of(&self, error: &anyhow::Error) -> Option<u16> {
        error.downcast_ref::<Refused>().map(|refused| refused.status.as_u16())
    }

    fn region(&self) -> &str {
        &self.region
    }

    fn destinations(&self) -> Option<Destinations> {
        Some(Destinations::any())
    }

    fn parameter_store(
        &self,
        operation: &'static str,
        input: Value,
    ) -> LocalBoxFuture<'_, anyhow::Result<Value>> {
        let ssm = self.clone().of_service("ssm");
        Box::pin(async move { ssm.operation(&format!("AmazonSSM.{operation}"), &input).await })
    }

    /// The URL has a placeholder if the caller may not read the cluster's status.
    fn address<'a>(&'a self, api: &'a str) -> LocalBoxFuture<'a, String> {
        Box::pin(async move {
            let status = self.status().await;
            let url = status["localUrl"].as_str().or(status["publicUrl"].as_str());
            if let Some(Ok(url)) = url.map(str::parse::<PublicUrl>) {
                return url.endpoint(api).to_string();
            }
            let host =
                Url::parse(&self.endpoint).ok().and_then(|url| url.host_str().map(str::to_owned));
            let gateway = match (host, status["gatewayPort"].as_u64()) {
                (Some(host), Some(port)) => format!("http://{host}:{port}"),
                _ => std::env::var("TURNPIKE_GATEWAY_URL").unwrap_or_else(|_| {
                    incomplete::report(
                        "can't read the gateway address from the cluster status; replace GATEWAY \
                         with it, or set TURNPIKE_GATEWAY_URL",
                    );
                    "http://GATEWAY".to_owned()
                }),
            };
            format!("{}/_aws/execute-api/{api}", gateway.trim_end_matches('/'))
        })
    }
}

/// A short line of plain text in parentheses; nothing for an HTML page or another document.
fn quote(text: &str) -> String {
    let text = text.trim();
    let is_short = (1..=MAX_QUOTE).contains(&text.chars().count());
    if is_short && !text.contains(['<', '\n']) { format!(" ({text})") } else { String::new() }
}

async fn read(response: Response) -> anyhow::Result<Value> {
    let origin = response.url().origin().ascii_serialization();
    let kind = response.headers().get("content-type");
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html")) {
        bail!("{origin} returned a web page; check that this is the address of a node");
    }
    Ok(serde_json::from_slice(&response.bytes().await?).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_shows_the_reason_or_what_to_check() {
        let message = |status, is_typed: bool, body: &str| {
            let status = StatusCode::from_u16(status).expect("a status");
            Refused::new("http://node/a", status, is_typed.then_some("Error"), body, "admin")
                .to_string()
        };
        assert_eq!(message(400, true, r#"{"message":"no such node"}"#), "no such node");
        assert_eq!(message(404, false, r#"{"Error":{"Code":"A","Message":"no user"}}"#), "no user");
        for (status, is_typed, body, start) in [
            (403, true, r#"{"message":"No"}"#, "No (403 Forbidden from http://node/a; check your"),
            (404, true, r#"{"message":"Invalid ID"}"#, "Invalid ID (nothing exists at http://node"),
            (500, true, r#"{"message":"Failed"}"#, "Failed (500 Internal Server Error from"),
            (502, false, "<html>Down</html>", "http://node/a returned 502 Bad Gateway; check"),
            (404, false, "no page\n", "http://node/a returned 404 Not Found (no page); check"),
            (404, false, r#"{"message":"No"}"#, "http://node/a returned 404 Not Found (No); check"),
            (409, true, "", "http://node/a returned 409 Conflict; check that this is the admin"),
        ] {
            let message = message(status, is_typed, body);
            assert!(message.starts_with(start), "{message}");
        }
    }

    #[test]
    fn a_missing_admin_route_asks_for_an_upgrade() {
        let message = |url| {
            let (kind, body) = (Some("UnknownOperationException"), r#"{"message":"Disabled"}"#);
            Refused::new(url, StatusCode::NOT_FOUND, kind, body, "admin").to_string()
        };
        assert!(message("http://node/_turnpike/problems").contains("upgrade the cluster"));
        assert_eq!(message("http://node/2015-03-31/functions"), "Disabled");
    }
}
