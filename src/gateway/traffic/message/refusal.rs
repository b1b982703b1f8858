//! Why a request ends early.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use http::StatusCode;

use turnpike_http::BodyError;
use turnpike_model::rest::GatewayResponseType;
use turnpike_observe::failures::{Cause, ResponseType};
use turnpike_waf::CustomResponse;

/// Why a request ends early. It is a box, so that each phase's result is as small as its success.
#[derive(Debug)]
pub struct Refusal(Box<(Details, Origin)>);

/// Where a refusal comes from, for metrics and the record of recent failures.
#[derive(Debug, Default)]
struct Origin {
    cause: Option<Cause>,
    is_caused_by_cluster: bool,
    backend: Option<String>,
    stage: Option<[String; 2]>,
    logged: Option<String>,
    custom: Option<Arc<CustomResponse>>,
    body_limit: Option<u64>,
    is_stalled_upload: bool,
    wait: Option<u64>,
}

/// What a refusal says: the response for the caller, and the reason for logs.
#[derive(Debug)]
pub struct Details {
    /// The type of gateway response. `None` before a stage is known, when nothing can customize the
    /// response.
    pub response: Option<GatewayResponseType>,
    /// The status.
    pub status: StatusCode,
    /// The value of `x-amzn-ErrorType`.
    pub error_type: &'static str,
    /// The message for the caller.
    pub message: Cow<'static, str>,
    /// The reason, for the operator.
    pub reason: Cow<'static, str>,
    /// The validator's errors, which customized gateway responses may show.
    pub validation: Option<String>,
}

impl From<Details> for Refusal {
    #[cold]
    fn from(details: Details) -> Self {
        Self(Box::new((details, Origin::default())))
    }
}

impl Deref for Refusal {
    type Target = Details;

    fn deref(&self) -> &Details {
        &self.0.0
    }
}

impl Refusal {
    /// The status of a request whose caller has left, as in nginx's logs.
    pub const CALLER_LEFT: u16 = 499;

    /// Replaces the type of gateway response.
    pub(crate) fn of_type(mut self, response: impl Into<Option<GatewayResponseType>>) -> Self {
        self.0.0.response = response.into();
        self
    }

    /// Replaces the reason for the operator.
    pub(crate) fn because(mut self, reason: impl Into<Cow<'static, str>>) -> Self {
        self.0.0.reason = reason.into();
        self
    }

    /// Replaces the status and the message for the caller.
    pub(crate) fn reworded(
        mut self,
        status: StatusCode,
        message: impl Into<Cow<'static, str>>,
    ) -> Self {
        (self.0.0.status, self.0.0.message) = (status, message.into());
        self
    }

    /// Marks the refusal as a failure of the integration.
    pub(crate) fn caused_by(mut self, cause: Cause) -> Self {
        self.0.1.cause = Some(cause);
        self
    }

    /// A request within its rate limit, of which this node can use only a part.
    pub(crate) fn rate_unavailable() -> Self {
        let reason = "the rate limit is not exceeded, but this node cannot use all of it while other \
                      members are unreachable; check `turnpike cluster status`";
        Self::throttled(reason).caused_by_cluster()
    }

    /// Marks the refusal as the fault of the cluster. The caller's response stays the same.
    pub(crate) fn caused_by_cluster(mut self) -> Self {
        self.0.1.is_caused_by_cluster = true;
        self
    }

    /// Why the integration failed, if it did.
    pub fn cause(&self) -> Option<Cause> {
        self.0.1.cause
    }

    /// Sets the text that access logs show instead of the reason.
    pub(crate) fn logged_as(mut self, error: String) -> Self {
        self.0.1.logged = Some(error);
        self
    }

    /// The integration's error, as access logs show it.
    pub(crate) fn integration_error(&self) -> &str {
        self.0.1.logged.as_deref().unwrap_or(&self.reason)
    }

    /// Returns `true` if the integration's endpoint was unreachable, or dropped the connection.
    pub(crate) fn is_network_failure(&self) -> bool {
        self.response == Some(GatewayResponseType::IntegrationFailure)
            && matches!(self.cause(), Some(Cause::Connect | Cause::Reset | Cause::Tls))
    }

    /// Adds the host and port of the backend that was called.
    #[cold]
    pub(crate) fn at_backend(mut self, authority: &str) -> Self {
        self.0.1.backend = Some(authority.to_owned());
        self
    }

    /// The host and port of the backend that was called.
    pub(crate) fn backend(&self) -> Option<&str> {
        self.0.1.backend.as_deref()
    }

    /// Attributes a refusal to a stage that the request has not entered. Such a request is not in
    /// the stage's logs.
    #[cold]
    pub(crate) fn at_stage(mut self, api: &str, stage: &str) -> Self {
        self.0.1.stage = Some([api.to_owned(), stage.to_owned()]);
        self
    }

    /// The API's ID and the stage's name from [`Self::at_stage`].
    pub(crate) fn stage(&self) -> Option<[&str; 2]> {
        self.0.1.stage.as_ref().map(|names| names.each_ref().map(String::as_str))
    }

    /// The type of the response, for metrics and traces.
    pub(crate) fn response_type(&self) -> ResponseType {
        match (self.response, self.status.as_u16()) {
            _ if self.0.1.is_caused_by_cluster => ResponseType::ClusterUnavailable,
            (Some(kind), _) => ResponseType::Gateway(kind),
            (None, 403) => ResponseType::Forbidden,
            (None, Self::CALLER_LEFT) => ResponseType::ClientClosed,
            (None, _) => ResponseType::Gateway(GatewayResponseType::Default4xx),
        }
    }

    /// An error in the API's configuration: 500 `Internal server error`, with the reason in the
    /// log.
    pub fn configuration(reason: impl fmt::Display) -> Self {
        Self::from(Details {
            response: Some(GatewayResponseType::ApiConfigurationError),
            status: StatusCode::INTERNAL_SERVER_ERROR,
            error_type: "InternalServerErrorException",
            message: Cow::Borrowed("Internal server error"),
            reason: Cow::Owned(format!("Execution failed due to configuration error: {reason}")),
            validation: None,
        })
    }

    /// Turns a configuration error into a failure of the integration: 502.
    pub(crate) fn into_bad_gateway(mut self) -> Self {
        self.0.0.status = StatusCode::BAD_GATEWAY;
        self.of_type(GatewayResponseType::IntegrationFailure)
    }

    /// An unknown API or stage: 403 `Forbidden`.
    pub fn forbidden(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::from(Details {
            response: None,
            status: StatusCode::FORBIDDEN,
            error_type: "ForbiddenException",
            message: Cow::Borrowed("Forbidden"),
            reason: reason.into(),
            validation: None,
        })
    }

    /// A request that a web ACL has blocked: 403 `Forbidden`, unless the rule has its own response.
    pub(crate) fn filtered(reason: String, custom: Option<Arc<CustomResponse>>) -> Self {
        let mut refusal = Self::forbidden(reason).of_type(GatewayResponseType::WafFiltered);
        refusal.0.0.status = custom.as_ref().map_or(StatusCode::FORBIDDEN, |it| it.status);
        refusal.0.1.custom = custom;
        refusal
    }

    /// The response of the web ACL's rule that blocked the request, if that has one.
    pub(crate) fn custom_response(&self) -> Option<&CustomResponse> {
        self.0.1.custom.as_deref()
    }

    /// An unknown stage or route of an HTTP API: 404.
    pub fn not_found(reason: &'static str) -> Self {
        Self::bad_request(StatusCode::NOT_FOUND, "Not Found")
            .of_type(GatewayResponseType::ResourceNotFound)
            .because(reason)
    }

    /// An invalid request, with a message that says why.
    pub fn bad_request(status: StatusCode, message: impl Into<Cow<'static, str>>) -> Self {
        let message = message.into();
        Self::from(Details {
            response: Some(GatewayResponseType::Default4xx),
            status,
            error_type: "BadRequestException",
            message: message.clone(),
            reason: message,
            validation: None,
        })
    }

    /// A body that does not match its model: 400. `problems` are the validator's errors.
    pub(crate) fn invalid_body(message: &'static str, reason: String, problems: String) -> Self {
        let mut refusal = Self::bad_request(StatusCode::BAD_REQUEST, message).because(reason);
        refusal.0.0.validation = Some(problems);
        refusal.of_type(GatewayResponseType::BadRequestBody)
    }

    /// A body whose media type or encoding is not accepted: 415.
    pub(crate) fn unsupported_media() -> Self {
        Self::bad_request(StatusCode::UNSUPPORTED_MEDIA_TYPE, "Unsupported Media Type")
            .of_type(GatewayResponseType::UnsupportedMediaType)
    }

    /// A throttled request: 429.
    pub(crate) fn throttled(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::from(Details {
            response: Some(GatewayResponseType::Throttled),
            status: StatusCode::TOO_MANY_REQUESTS,
            error_type: "TooManyRequestsException",
            message: Cow::Borrowed("Too Many Requests"),
            reason: reason.into(),
            validation: None,
        })
    }

    /// Tells the caller after how many seconds to try again.
    pub(crate) fn retry_after(mut self, seconds: u64) -> Self {
        self.0.1.wait = Some(seconds);
        self
    }

    /// The seconds from [`Self::retry_after`].
    pub(crate) fn wait(&self) -> Option<u64> {
        self.0.1.wait
    }

    /// A URL over the limit: 414.
    pub fn url_too_long() -> Self {
        Self::bad_request(StatusCode::URI_TOO_LONG, "Request URI too long")
    }

    /// A request body over the limit: 413, in plain text.
    pub fn too_large(limit: u64) -> Self {
        let mut refusal = Self::from(Details {
            response: Some(GatewayResponseType::RequestTooLarge),
            status: StatusCode::PAYLOAD_TOO_LARGE,
            error_type: "RequestTooLargeException",
            message: Cow::Owned(format!("HTTP content length exceeded {limit} bytes.")),
            reason: Cow::Borrowed("the request's body is too long"),
            validation: None,
        });
        refusal.0.1.body_limit = Some(limit);
        refusal
    }

    /// The limit that the request's body has exceeded, in bytes.
    pub(crate) fn body_limit(&self) -> Option<u64> {
        self.0.1.body_limit
    }

    /// A request body that could not be read: it is too long or malformed, or its sender stopped.
    pub fn body(error: BodyError) -> Self {
        match error {
            BodyError::TooLong { limit } => Self::too_large(limit),
            BodyError::Stalled => {
                let mut refusal = Self::bad_request(StatusCode::REQUEST_TIMEOUT, "Request Timeout");
                refusal.0.1.is_stalled_upload = true;
                refusal
            }
            BodyError::NoMemory => Self::busy(error.to_string()),
            BodyError::Broken(reason) => {
                Self::bad_request(StatusCode::BAD_REQUEST, "Bad Request").because(reason)
            }
        }
    }

    /// Whether the caller has stopped sending its body.
    pub(crate) fn is_stalled_upload(&self) -> bool {
        self.0.1.is_stalled_upload
    }

    /// The message as logs show it. What follows an empty line quotes the request, with its secrets.
    pub fn logged_message(&self) -> &str {
        self.message.split("\n\n").next().unwrap_or_default()
    }

    /// A backend that can't be reached, or broke off: 504.
    pub fn network(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::from(Details {
            response: Some(GatewayResponseType::IntegrationFailure),
            status: StatusCode::GATEWAY_TIMEOUT,
            error_type: "InternalServerErrorException",
            message: Cow::Borrowed("Network error communicating with endpoint"),
            reason: reason.into(),
            validation: None,
        })
        .caused_by(Cause::Connect)
    }

    /// A request that can't be served at the moment: 503.
    pub fn busy(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::from(Details {
            response: Some(GatewayResponseType::Default5xx),
            status: StatusCode::SERVICE_UNAVAILABLE,
            error_type: "ServiceUnavailableException",
            message: Cow::Borrowed("Service Unavailable"),
            reason: reason.into(),
            validation: None,
        })
    }

    /// A backend that exceeded the integration's timeout: 504.
    pub fn timeout() -> Self {
        Self::from(Details {
            response: Some(GatewayResponseType::IntegrationTimeout),
            status: StatusCode::GATEWAY_TIMEOUT,
            error_type: "InternalServerErrorException",
            message: Cow::Borrowed("Endpoint request timed out"),
            reason: Cow::Borrowed("Execution failed due to a timeout error"),
            validation: None,
        })
        .caused_by(Cause::Timeout)
    }
}
