//! Lines about the execution of a method: request, integration and response.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use super::{Entry, Pairs};

/// A line about the execution of a method.
pub enum Line<'a> {
    /// Lambda refused an invocation.
    InvocationFailed {
        /// Lambda's status.
        status: u16,
        /// Lambda's request ID.
        request: &'a str,
    },
    /// The execution of the method starts.
    Starting {
        /// The request's ID.
        request: &'a str,
    },
    /// The request's method and path.
    Method {
        /// The request's verb.
        verb: &'a str,
        /// The request's path, not the resource's.
        path: &'a str,
    },
    /// The route of a WebSocket event.
    Route(&'a str),
    /// The path parameters.
    RequestPath(Pairs<'a>),
    /// The query parameters.
    RequestQuery(Pairs<'a>),
    /// The request's header fields.
    RequestHeaders(Pairs<'a>),
    /// The request's body.
    RequestBody(&'a str),
    /// The URI of the integration.
    EndpointUri(&'a str),
    /// The header fields of the integration request.
    EndpointRequestHeaders(Pairs<'a>),
    /// The body of the integration request.
    EndpointRequestBody(&'a str),
    /// The integration request is sent.
    Sending(&'a str),
    /// The integration responded.
    Received {
        /// Its status.
        status: u16,
        /// The latency of the integration.
        latency: Duration,
    },
    /// The header fields of the integration response.
    EndpointResponseHeaders(Pairs<'a>),
    /// The body of the integration response.
    EndpointResponseBody(&'a str),
    /// The body of the response to the caller.
    ResponseBody(&'a str),
    /// The header fields of the response to the caller.
    ResponseHeaders(Pairs<'a>),
    /// The execution succeeded.
    Successful,
    /// The execution failed, and why.
    Failed(&'a str),
    /// The last line of every execution.
    Completed {
        /// The status of the response to the caller.
        status: u16,
    },
}

impl Entry for Line<'_> {
    /// A URI has the caller's query in it.
    fn needs_data_trace(&self) -> bool {
        self.is_data() || matches!(self, Self::EndpointUri(_) | Self::Sending(_))
    }

    fn may_quote_secrets(&self) -> bool {
        self.needs_data_trace() || matches!(self, Self::Failed(_))
    }

    fn is_data(&self) -> bool {
        matches!(
            self,
            Self::RequestPath(_)
                | Self::RequestQuery(_)
                | Self::RequestHeaders(_)
                | Self::RequestBody(_)
                | Self::EndpointRequestHeaders(_)
                | Self::EndpointRequestBody(_)
                | Self::EndpointResponseHeaders(_)
                | Self::EndpointResponseBody(_)
                | Self::ResponseBody(_)
                | Self::ResponseHeaders(_)
        )
    }
}

impl Display for Line<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvocationFailed { status, request } => {
                write!(
                    f,
                    "Lambda invocation failed with status: {status}. Lambda request id: {request}"
                )
            }
            Self::Starting { request } => write!(f, "Starting execution for request: {request}"),
            Self::Method { verb, path } => write!(f, "HTTP Method: {verb}, Resource Path: {path}"),
            Self::Route(key) => write!(f, "WebSocket Request Route: [{key}]"),
            Self::RequestPath(pairs) => write!(f, "Method request path: {pairs}"),
            Self::RequestQuery(pairs) => write!(f, "Method request query string: {pairs}"),
            Self::RequestHeaders(pairs) => write!(f, "Method request headers: {pairs}"),
            Self::RequestBody(body) => {
                write!(f, "Method request body before transformations: {body}")
            }
            Self::EndpointUri(uri) => write!(f, "Endpoint request URI: {uri}"),
            Self::EndpointRequestHeaders(pairs) => write!(f, "Endpoint request headers: {pairs}"),
            Self::EndpointRequestBody(body) => {
                write!(f, "Endpoint request body after transformations: {body}")
            }
            Self::Sending(uri) => write!(f, "Sending request to {uri}"),
            Self::Received { status, latency } => {
                write!(
                    f,
                    "Received response. Status: {status}, Integration latency: {} ms",
                    latency.as_millis()
                )
            }
            Self::EndpointResponseHeaders(pairs) => write!(f, "Endpoint response headers: {pairs}"),
            Self::EndpointResponseBody(body) => {
                write!(f, "Endpoint response body before transformations: {body}")
            }
            Self::ResponseBody(body) => {
                write!(f, "Method response body after transformations: {body}")
            }
            Self::ResponseHeaders(pairs) => write!(f, "Method response headers: {pairs}"),
            Self::Successful => f.write_str("Successfully completed execution"),
            Self::Failed(reason) => f.write_str(reason),
            Self::Completed { status } => write!(f, "Method completed with status: {status}"),
        }
    }
}
