//! A portal's response, and the headers that every response has.

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode};
use maud::Markup;

/// The headers that a response gets unless it sets them itself.
const DEFAULTS: &[(&str, &str)] = &[
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    // A page may show the reader's account, so no cache may store it.
    ("cache-control", "no-store"),
];

/// A complete response.
#[derive(Debug)]
pub struct Response {
    /// The status.
    pub status: StatusCode,
    /// The header fields.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
}

impl Response {
    /// A response with status 200 and a body of this type.
    pub fn new(content_type: &str, body: impl Into<Bytes>) -> Self {
        let mut headers = HeaderMap::new();
        for (name, value) in DEFAULTS {
            headers.insert(*name, HeaderValue::from_static(value));
        }
        Self { status: StatusCode::OK, headers, body: body.into() }
            .with_header("content-type", content_type)
    }

    /// An HTML document.
    pub fn html(document: Markup) -> Self {
        Self::new("text/html; charset=utf-8", document.into_string())
    }

    /// A plain message, for a request that has no site to render an error page.
    pub fn plain(status: StatusCode, message: &str) -> Self {
        Self::new("text/plain; charset=utf-8", format!("{message}\n")).with_status(status)
    }

    /// A redirect that the browser follows with `GET`.
    pub fn redirect(location: &str) -> Self {
        Self::plain(StatusCode::SEE_OTHER, "See Other").with_header("location", location)
    }

    /// Replaces the status.
    #[must_use]
    pub fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }

    /// Sets a header, whose name must be lowercase. A value with control characters is dropped.
    #[must_use]
    pub fn with_header(mut self, name: &'static str, value: &str) -> Self {
        if let Ok(value) = HeaderValue::from_str(value) {
            self.headers.insert(name, value);
        }
        self
    }

    /// Adds a `Set-Cookie` header. A value with control characters is dropped.
    #[must_use]
    pub fn with_cookie(mut self, cookie: &str) -> Self {
        if let Ok(value) = HeaderValue::from_str(cookie) {
            self.headers.append("set-cookie", value);
        }
        self
    }
}
