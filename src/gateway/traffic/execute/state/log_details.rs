//! Measurements that only some `$context` variables need. A request collects them only if its
//! access log format, a rollout or a response mapping uses such a variable.

use std::time::Duration;

use http::StatusCode;
use tokio::time::Instant;

use super::overrides::Overrides;
use turnpike_http::{Headers, Known};

/// The measurements of one request.
#[derive(Default)]
pub(crate) struct LogDetails {
    /// The time that the web ACL's rules took.
    pub(crate) web_acl_latency: Duration,
    /// When access control started.
    pub(crate) access_started: Option<Instant>,
    /// When the signature was verified, or the authorizer accepted the caller.
    pub(crate) identified: Option<Instant>,
    /// When access control ended.
    pub(crate) access_ended: Option<Instant>,
    /// The authorizer's duration, including its cache lookup.
    pub(crate) authorizer_latency: Option<Duration>,
    /// The duration of the invocation of the authorizer's function.
    pub(crate) invocation_latency: Option<Duration>,
    /// Lambda's status for that invocation.
    pub(crate) invocation_status: Option<StatusCode>,
    /// Lambda's request ID for that invocation.
    pub(crate) invocation_id: Option<String>,
    /// The request ID that the integration assigned.
    pub(crate) endpoint_id: Option<String>,
    /// The second request ID, which S3 assigns.
    pub(crate) endpoint_id_2: Option<String>,
    /// When the first bytes of a streamed body arrived.
    pub(crate) first_content: Option<Instant>,
    /// The overrides that templates have written.
    pub(crate) overrides: Option<Overrides>,
}

impl LogDetails {
    /// Stores the request IDs in the headers of the integration's response.
    #[cold]
    pub(super) fn read_ids(&mut self, headers: &Headers) {
        let id = headers.last_text(Known::RequestId);
        self.endpoint_id = id.or_else(|| headers.last_text("x-amz-request-id")).map(str::to_owned);
        self.endpoint_id_2 = headers.last_text("x-amz-id-2").map(str::to_owned);
    }
}
