//! Encoded requests and responses, independent of any HTTP library.

use bytes::Bytes;
use serde_json::Value;

use turnpike_mapping::query;
use turnpike_model::json::scalar;

/// The header that names the operation in the AWS JSON protocol.
pub const TARGET: &str = "x-amz-target";
/// The content type of version 1.0 of the AWS JSON protocol.
pub const JSON_1_0: &str = "application/x-amz-json-1.0";
/// The content type of version 1.1 of the AWS JSON protocol.
pub const JSON_1_1: &str = "application/x-amz-json-1.1";

/// An unsigned request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Request {
    /// The HTTP method.
    pub method: String,
    /// The path, percent-encoded.
    pub path: String,
    /// The query string, percent-encoded.
    pub query: String,
    /// Header fields, with lowercase names.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Bytes,
}

impl Request {
    /// A request in a REST protocol. `target` is an encoded path, with an optional query string.
    pub fn new(method: &str, target: impl AsRef<str>) -> Self {
        let (path, query) = target.as_ref().split_once('?').unwrap_or((target.as_ref(), ""));
        Self { method: method.into(), path: path.into(), query: query.into(), ..Self::default() }
    }

    /// A request in the AWS JSON protocol. `target` is `Prefix.Operation`.
    pub fn aws_json(target: &str, input: &Value) -> Self {
        Self::new("POST", "/").header(TARGET, target).json(input)
    }

    /// Adds a header field.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a query parameter, if the value is a string, a number or a boolean.
    pub fn query(mut self, name: &str, value: &Value) -> Self {
        if let Some(value) = scalar(value) {
            query::append(&mut self.query, name, &value);
        }
        self
    }

    /// Sets the body to a JSON value.
    pub fn json(self, input: &Value) -> Self {
        self.body(input.to_string())
    }

    /// Sets the body.
    pub fn body(self, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// The path with the query string.
    pub fn target(&self) -> String {
        format!("{}{}{}", self.path, if self.query.is_empty() { "" } else { "?" }, self.query)
    }
}

/// A response with its whole body.
#[derive(Debug)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The body's type.
    pub content_type: &'static str,
    /// Further header fields.
    pub headers: Vec<(&'static str, String)>,
    /// The body.
    pub body: Bytes,
}

impl Response {
    /// A response without further header fields.
    pub fn new(status: u16, content_type: &'static str, body: impl Into<Bytes>) -> Self {
        Self { status, content_type, headers: Vec::new(), body: body.into() }
    }

    /// Adds a header field.
    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }
}
