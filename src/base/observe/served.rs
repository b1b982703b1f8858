//! The result of one request as a rollout sees it, and the classes into which results fall.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The result of one request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Served {
    /// The response's status.
    pub status: u16,
    /// The kind of body.
    pub content: Content,
    /// Whether the response says nothing about an integration: a rejection or a preflight.
    pub is_from_gateway: bool,
    /// Whether the base has a route for the request, and the side that served it has none.
    pub is_lost: bool,
    /// Whether the integration failed.
    pub integration_failed: bool,
    /// Whether the integration reported an error that the API does not expect.
    pub has_error: bool,
    /// Bit `i` is set if the request failed according to the plan's `i`-th watched variable.
    pub counted: u8,
    /// The latency, unless the response is a quick error or came from the cache. Both would make
    /// the other side look slow.
    pub latency: Option<Duration>,
}

/// The kind of a response's body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Content {
    /// JSON, by its media type.
    Json,
    /// An HTML page.
    Html,
    /// No bytes.
    Empty,
    /// A stream that its caller has left, or that is still running after a long time.
    Unfinished,
    /// Any other body.
    #[default]
    Other,
}

/// The class of an outcome. Each request has exactly one. Nodes exchange counts in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A success with JSON.
    Json,
    /// A success with HTML.
    Html,
    /// A success with another body.
    OtherContent,
    /// A success without a body.
    Empty,
    /// A success whose stream has not ended. That is normal for event streams.
    Unfinished,
    /// 3xx, except 304.
    Redirect,
    /// 304.
    NotModified,
    /// An integration's 401 or 403.
    Denied,
    /// An integration's 404.
    NotFound,
    /// An integration's 429.
    Throttled,
    /// Any other 4xx of an integration.
    ClientError,
    /// An integration's error that a mapping has turned into a success.
    HiddenError,
    /// 5xx.
    ServerError,
    /// The gateway's own 4xx.
    Rejected,
    /// The gateway's own success, such as a preflight.
    Preflight,
}

impl Class {
    /// The number of classes.
    pub(crate) const COUNT: usize = Self::Preflight as usize + 1;
    /// The successes of integrations.
    pub const SUCCESSES: [Self; 7] = [
        Self::Json,
        Self::Html,
        Self::OtherContent,
        Self::Empty,
        Self::Unfinished,
        Self::Redirect,
        Self::NotModified,
    ];
    /// The 4xx responses of integrations.
    pub const CLIENT_ERRORS: [Self; 4] =
        [Self::Denied, Self::NotFound, Self::Throttled, Self::ClientError];
    /// The failures.
    pub const FAILURES: [Self; 2] = [Self::HiddenError, Self::ServerError];
    /// The responses that say nothing about an integration.
    pub const OF_GATEWAY: [Self; 2] = [Self::Rejected, Self::Preflight];
}

impl Served {
    /// The class of the result.
    pub fn class(&self) -> Class {
        match (self.status, self.content) {
            _ if self.is_lost => Class::Rejected,
            (500.., _) => Class::ServerError,
            (400.., _) if self.is_from_gateway => Class::Rejected,
            _ if self.is_from_gateway => Class::Preflight,
            (401 | 403, _) => Class::Denied,
            (404, _) => Class::NotFound,
            (429, _) => Class::Throttled,
            (400.., _) => Class::ClientError,
            _ if self.has_error => Class::HiddenError,
            (304, _) => Class::NotModified,
            (300.., _) => Class::Redirect,
            (_, Content::Json) => Class::Json,
            (_, Content::Html) => Class::Html,
            (_, Content::Empty) => Class::Empty,
            (_, Content::Unfinished) => Class::Unfinished,
            (_, Content::Other) => Class::OtherContent,
        }
    }
}

impl Content {
    /// The kind of body that a `Content-Type` announces.
    pub fn of_type(value: &str) -> Self {
        let media = value.split(';').next().unwrap_or_default().trim();
        match media.rsplit(['/', '+']).next().unwrap_or_default() {
            suffix if suffix.eq_ignore_ascii_case("json") => Self::Json,
            suffix if suffix.eq_ignore_ascii_case("html") => Self::Html,
            _ => Self::Other,
        }
    }
}

/// The number of requests in each class.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Classes(pub(crate) [u64; Class::COUNT]);

impl Classes {
    /// The number of requests in these classes.
    pub fn sum(&self, classes: &[Class]) -> u64 {
        classes.iter().map(|class| self.0[*class as usize]).sum()
    }

    /// The number of all requests.
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    /// The number of 4xx responses, from integrations and from the gateway.
    pub(crate) fn client_errors(&self) -> u64 {
        self.sum(&Class::CLIENT_ERRORS) + self.sum(&[Class::Rejected])
    }
}
