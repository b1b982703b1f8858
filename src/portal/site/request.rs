//! A request to a portal.

use std::net::IpAddr;

use bytes::Bytes;
use http::{HeaderMap, Method};

use turnpike_http::cookie;
use turnpike_http::server::Via;
use turnpike_mapping::query::Query;

/// A request whose body has arrived.
#[derive(Debug)]
pub struct Request {
    /// The method. A `HEAD` request arrives as `GET`, and the server omits the response's body.
    pub method: Method,
    /// The path, not decoded.
    pub path: String,
    /// The query without the `?`, not decoded.
    pub query: String,
    /// The header fields. [`Request::cookie`] reads the cookies.
    pub headers: HeaderMap,
    /// The body, at most [`Request::MAX_BODY`] bytes.
    pub body: Bytes,
    /// The client's address, as trusted proxies report it.
    pub client: IpAddr,
    /// The source of that address.
    pub via: Via,
    /// The scheme, host and port that the client used, such as `https://docs.example.com`.
    pub origin: String,
}

impl Request {
    /// Maximum size of a body, in bytes.
    pub const MAX_BODY: usize = 256 * 1024;

    /// Whether the client used TLS.
    pub fn is_secure(&self) -> bool {
        self.origin.starts_with("https:")
    }

    /// The first value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The value of a cookie.
    pub fn cookie(&self, name: &str) -> Option<&str> {
        cookie::find(self.headers.get_all("cookie").into_iter().map(|field| field.as_bytes()), name)
    }

    /// The decoded parameters of the query.
    pub fn parameters(&self) -> Query<'_> {
        Query::of_http_api(&self.query)
    }

    /// The decoded fields of a posted form. A body that is not UTF-8 has no fields.
    pub fn form(&self) -> Query<'_> {
        Query::of_http_api(str::from_utf8(&self.body).unwrap_or_default())
    }

    /// The path with the query.
    pub fn target(&self) -> String {
        let separator = if self.query.is_empty() { "" } else { "?" };
        format!("{}{separator}{}", self.path, self.query)
    }
}
