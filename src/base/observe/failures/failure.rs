//! The record of a failed request.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use turnpike_model::rest::GatewayResponseType;

/// A caller who leaves after waiting this long has given up on the backend.
const MIN_WAIT_MICROS: u64 = 1_000_000;

/// A failed request. The record contains no secrets, and the length of each string is limited.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Failure {
    /// The request ID.
    pub request_id: String,
    /// The extended request ID.
    pub extended_request_id: String,
    /// The API's ID. Empty if the request matched no stage.
    pub api: String,
    /// The stage's name. Empty if the request matched no stage.
    pub stage: String,
    /// `base` or `canary`.
    pub side: Cow<'static, str>,
    /// The ID of the deployment that handled the request, if any.
    pub deployment: String,
    /// The HTTP method, or the type of a WebSocket event.
    pub verb: String,
    /// The path without its query, or the route of a WebSocket event.
    pub path: String,
    /// The resource or route that matched.
    pub resource: Option<String>,
    /// Arrival time, in milliseconds since 1970.
    pub arrived: u64,
    /// Duration, in microseconds.
    pub took_micros: u64,
    /// The status, as in the access log.
    pub status: u16,
    /// The name of the [`ResponseType`], unless the integration's response was passed on.
    pub response_type: Option<Cow<'static, str>>,
    /// The name of the [`Cause`], if the integration failed.
    pub cause: Option<Cow<'static, str>>,
    /// The explanation for the operator.
    pub reason: Cow<'static, str>,
}

impl Failure {
    /// The name of the [`Cause`], or else that of the [`ResponseType`].
    pub fn kind(&self) -> &str {
        self.cause.as_deref().or(self.response_type.as_deref()).unwrap_or_default()
    }

    /// Whether the service failed its caller.
    pub fn is_outage(&self) -> bool {
        match self.kind() {
            // An API may map a backend's 5xx status to another one on purpose, but a WebSocket message
            // has no status of its own. Backends respond to unknown methods with 501.
            kind if kind == Cause::Backend5xx.as_str() => {
                self.status >= 500 && self.status != 501 || self.verb == "MESSAGE"
            }
            kind if kind == ResponseType::ClientClosed.as_str() => {
                self.took_micros >= MIN_WAIT_MICROS
            }
            kind if kind == ResponseType::ClusterUnavailable.as_str() => true,
            _ => self.status >= 500 || self.cause.is_some(),
        }
    }
}

/// Why an integration failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The integration's timeout elapsed.
    Timeout,
    /// No connection could be opened.
    Connect,
    /// The host name could not be resolved.
    Dns,
    /// The TLS handshake failed.
    Tls,
    /// The connection ended before the response was complete.
    Reset,
    /// The response is not valid HTTP, or not a valid response of a proxy function.
    MalformedResponse,
    /// The response exceeds the size limit.
    ResponseTooLarge,
    /// The pool has no target.
    NoTarget,
    /// The pool or the function has reached its concurrency limit.
    Overloaded,
    /// The gateway lacks the credentials or the permission for the call.
    Denied,
    /// The function threw an error or exited.
    FunctionError,
    /// The backend responded with a 5xx status.
    Backend5xx,
}

impl Cause {
    /// All causes, in the order of their declaration.
    pub const ALL: [Self; 12] = [
        Self::Timeout,
        Self::Connect,
        Self::Dns,
        Self::Tls,
        Self::Reset,
        Self::MalformedResponse,
        Self::ResponseTooLarge,
        Self::NoTarget,
        Self::Overloaded,
        Self::Denied,
        Self::FunctionError,
        Self::Backend5xx,
    ];

    /// The value of the label `reason`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Timeout => "timeout",
            Self::Connect => "connect",
            Self::Dns => "dns",
            Self::Tls => "tls",
            Self::Reset => "reset",
            Self::MalformedResponse => "malformed_response",
            Self::ResponseTooLarge => "response_too_large",
            Self::NoTarget => "no_target",
            Self::Overloaded => "overloaded",
            Self::Denied => "denied",
            Self::FunctionError => "function_error",
            Self::Backend5xx => "backend_5xx",
        }
    }
}

/// The type of a response that the gateway generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseType {
    /// A gateway response that an API can customize.
    Gateway(GatewayResponseType),
    /// The fixed 403 response, such as for an unknown stage.
    Forbidden,
    /// The caller closed its connection before the response started.
    ClientClosed,
    /// The request was within its limits, but the node could not reach the members that share them.
    ClusterUnavailable,
}

impl ResponseType {
    /// Number of types.
    pub(super) const COUNT: usize = GatewayResponseType::ALL.len() + 3;

    /// The value of the label `type`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gateway(kind) => kind.as_str(),
            Self::Forbidden => "FORBIDDEN",
            Self::ClientClosed => "CLIENT_CLOSED_REQUEST",
            Self::ClusterUnavailable => "CLUSTER_UNAVAILABLE",
        }
    }

    /// A unique number below [`Self::COUNT`].
    pub(super) fn index(self) -> usize {
        match self {
            Self::Forbidden => 0,
            Self::ClientClosed => 1,
            Self::ClusterUnavailable => 2,
            Self::Gateway(kind) => 3 + kind as usize,
        }
    }
}
