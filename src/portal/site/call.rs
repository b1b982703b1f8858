//! The input and the results of a try-it call, which the [`Host`](crate::Host) runs.

use std::time::Duration;

use bytes::Bytes;
use http::Method;

use turnpike_http::Headers;
use turnpike_http::server::Caller;
use turnpike_model::key_sources::KeySource;

/// The credentials that a deployed method requires.
pub struct Requirements {
    /// Whether callers must send an API key.
    pub api_key: bool,
    /// How callers send the key, if the API names its key sources.
    pub key_source: Option<KeySource>,
    /// The headers that the authorizer reads.
    pub headers: Vec<String>,
    /// The query parameters that the authorizer reads.
    pub query: Vec<String>,
}

/// A reader's request to the method of an endpoint page. It names no host.
pub struct Call {
    /// The reader.
    pub caller: Caller,
    /// The request's method.
    pub method: Method,
    /// The percent-encoded path within the stage, with the query.
    pub path: String,
    /// The header fields.
    pub headers: Headers,
    /// The body.
    pub body: Bytes,
}

/// The response to a [`Call`].
pub struct CallResponse {
    /// The status code.
    pub status: u16,
    /// The header fields, in order.
    pub headers: Vec<(String, String)>,
    /// The start of the body, decompressed.
    pub body: Bytes,
    /// Whether the body was read to its end.
    pub is_complete: bool,
    /// The duration of the call.
    pub latency: Duration,
}

/// The reason why the node does not run a call, as a message for the reader.
pub type Unavailable = &'static str;
