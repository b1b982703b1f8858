//! What the console needs of the node that serves it.

use std::net::IpAddr;

use actix_web::HttpResponse;
use actix_web::web::Payload;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::LocalBoxStream;
use serde::{Deserialize, Serialize};

use crate::failure::Result;
use turnpike_aws::protocol;

/// The path at which [`Host::send`] runs an import as `turnpike import` does.
pub const IMPORT_PATH: &str = "/_import";

/// A node, for one request of a browser. Calls come from that browser's address.
pub trait Host {
    /// Where the browser is.
    fn site(&self) -> &Site;

    /// The browser's IP address, if it is known.
    fn source_ip(&self) -> Option<IpAddr> {
        None
    }

    /// The time, in seconds since 1970.
    fn now(&self) -> i64;

    /// The URL at which the browser reaches an API, without a stage.
    fn endpoint(&self, api: &str) -> String;

    /// Reads the request's body of at most `limit` bytes within the node's memory budget.
    /// `is_import` reserves the memory that importing a document of that length takes.
    fn read_body(
        &self,
        payload: Payload,
        limit: usize,
        is_import: bool,
    ) -> LocalBoxFuture<'_, Result<Bytes>>;

    /// Has a control plane answer a request, which is signed if there is a `login`.
    fn send<'a>(
        &'a self,
        login: Option<&'a Login>,
        request: Request,
    ) -> LocalBoxFuture<'a, HttpResponse>;

    /// Accepts the request as a WebSocket handshake, and sends these messages on the connection.
    fn feed(
        &self,
        login: &Login,
        messages: LocalBoxStream<'static, String>,
    ) -> LocalBoxFuture<'_, Result<HttpResponse>>;

    /// Checks who somebody is, and begins a session. The audit trail records both outcomes.
    fn sign_in<'a>(&'a self, proof: Proof<'a>) -> LocalBoxFuture<'a, Result<Login>>;

    /// Ends a session on all nodes.
    fn sign_out<'a>(&'a self, login: &'a Login) -> LocalBoxFuture<'a, Result<()>>;

    /// Whose session this is; `None` once it has ended in any way.
    fn person(&self, login: &Login) -> Option<Person>;

    /// Encrypts what a browser keeps for the cluster.
    fn seal(&self, content: &[u8]) -> Vec<u8>;

    /// Decrypts what any node of the cluster has sealed.
    fn open(&self, sealed: &[u8]) -> Option<Vec<u8>>;
}

/// The cluster, as a browser has reached it.
pub struct Site {
    /// The host with its port, as the browser has named it.
    pub authority: String,
    /// Whether the browser speaks HTTPS, to the node or to a proxy.
    pub is_secure: bool,
    /// Whether the control plane asks for no signatures.
    pub is_open: bool,
    /// A word that tells the cookies of this cluster from those of another on the same host.
    pub cluster: String,
    /// The partition of ARNs.
    pub partition: &'static str,
    /// The region.
    pub region: String,
    /// The account's twelve digits.
    pub account: String,
}

impl Site {
    /// Scheme, host and port.
    pub(crate) fn origin(&self) -> String {
        format!("{}://{}", if self.is_secure { "https" } else { "http" }, self.authority)
    }

    /// The ARN of the API Gateway resource at a path.
    pub(crate) fn gateway_arn(&self, path: &str) -> String {
        format!("arn:{}:apigateway:{}::{path}", self.partition, self.region)
    }

    /// The ARN of a resource of the account.
    pub(crate) fn arn(&self, service: &str, resource: &str) -> String {
        let region = if service == "iam" { "" } else { &self.region };
        format!("arn:{}:{service}:{region}:{}:{resource}", self.partition, self.account)
    }
}

/// A request to a control plane, without its signature.
pub struct Request {
    /// The service that it is signed for.
    pub service: String,
    /// The encoded call.
    pub message: protocol::Request,
}

/// What somebody signs in with.
#[derive(Clone, Copy)]
pub enum Proof<'a> {
    /// Nothing: the console knows that it is the root user.
    Root,
    /// A user's name and password.
    Password(&'a str, &'a str),
    /// The ID of an access key, its secret, and the session token of a temporary one.
    Key(&'a str, &'a str, Option<&'a str>),
}

/// A session, as its cookie has it.
#[derive(Clone, Serialize, Deserialize)]
pub struct Login {
    /// A random ID, which is also the token against forged requests.
    pub id: String,
    /// What the person is called.
    pub name: String,
    /// When it ends, in seconds since 1970.
    pub expires: i64,
    /// The access key that signs its calls.
    pub access_key_id: String,
    /// A keyed hash of that key's secret.
    pub fingerprint: String,
    /// The key's session token.
    pub token: Option<String>,
    /// Whether it is good only for choosing a new password. Such a session gets no cookie.
    #[serde(skip)]
    pub must_change_password: bool,
}

/// Who has signed in.
pub struct Person {
    /// The ARN of the user, or of the role's session.
    pub arn: String,
    /// Whether the read-only policy is the only one. It hides buttons; IAM decides in any case.
    pub is_read_only: bool,
}
