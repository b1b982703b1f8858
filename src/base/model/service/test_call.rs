//! A request in the tests of a service's file, and what happens to it.

use std::net::IpAddr;

/// The request of a test.
#[derive(Clone, Debug)]
pub struct TestCall {
    /// The HTTP method.
    pub method: String,
    /// The path within the service, with the query.
    pub target: String,
    /// The caller's address.
    pub from: IpAddr,
    /// Whether the caller has a valid key.
    pub has_key: bool,
    /// The scopes of the caller's valid token, if it has one.
    pub scopes: Option<Vec<String>>,
}

/// What a service does with a request.
#[derive(Debug)]
pub enum Verdict {
    /// It rejects the request with a status, for a reason.
    Rejected(u16, String),
    /// The route responds with a status, and with a `Location` if it redirects.
    Responded(u16, Option<String>),
    /// It calls this URL, whose host may be a pool's.
    Forwarded(String),
}
