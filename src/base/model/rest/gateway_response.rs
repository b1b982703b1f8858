//! Gateway responses: the responses to callers for which no backend response is used.

use serde::{Deserialize, Serialize};

use super::{Strings, spelled};

/// A gateway response that an API customizes. Omitted members keep the values of the original error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GatewayResponse {
    /// The type.
    pub kind: GatewayResponseType,
    /// The status, three digits; if absent, that of the refusal is used.
    pub status: Option<String>,
    /// `gatewayresponse.header.{name}` → source expression.
    pub parameters: Strings,
    /// Content type → template.
    pub templates: Strings,
}

spelled!(
    /// The gateway responses, in AWS's order of listing: that of the alphabet.
    GatewayResponseType {
        /// A policy or an authorizer denied the request.
        AccessDenied = "ACCESS_DENIED",
        /// The API is misconfigured.
        ApiConfigurationError = "API_CONFIGURATION_ERROR",
        /// The authorizer's response is invalid.
        AuthorizerConfigurationError = "AUTHORIZER_CONFIGURATION_ERROR",
        /// The authorizer can't be reached.
        AuthorizerFailure = "AUTHORIZER_FAILURE",
        /// The body does not match its model.
        BadRequestBody = "BAD_REQUEST_BODY",
        /// A required parameter is missing.
        BadRequestParameters = "BAD_REQUEST_PARAMETERS",
        /// Any other status from 400 to 499.
        Default4xx = "DEFAULT_4XX",
        /// Any other status from 500 to 599.
        Default5xx = "DEFAULT_5XX",
        /// The caller's token has expired.
        ExpiredToken = "EXPIRED_TOKEN",
        /// The backend can't be reached.
        IntegrationFailure = "INTEGRATION_FAILURE",
        /// The backend did not respond in time.
        IntegrationTimeout = "INTEGRATION_TIMEOUT",
        /// The API key is missing, or not valid for this stage.
        InvalidApiKey = "INVALID_API_KEY",
        /// The request's signature is wrong.
        InvalidSignature = "INVALID_SIGNATURE",
        /// No token, or no method for this path and verb.
        MissingAuthenticationToken = "MISSING_AUTHENTICATION_TOKEN",
        /// The usage plan's quota is used up.
        QuotaExceeded = "QUOTA_EXCEEDED",
        /// The request is too large.
        RequestTooLarge = "REQUEST_TOO_LARGE",
        /// No resource for this path, after authorization.
        ResourceNotFound = "RESOURCE_NOT_FOUND",
        /// Too many requests at a time.
        Throttled = "THROTTLED",
        /// The authorizer did not authenticate the caller.
        Unauthorized = "UNAUTHORIZED",
        /// There is no template for the body's media type.
        UnsupportedMediaType = "UNSUPPORTED_MEDIA_TYPE",
        /// A firewall refused the request.
        WafFiltered = "WAF_FILTERED",
    }
);

impl GatewayResponse {
    /// The default template.
    pub const DEFAULT_TEMPLATE: &str = "{\"message\":$context.error.messageString}";

    /// A response that customizes nothing.
    pub fn empty(kind: GatewayResponseType) -> Self {
        Self { kind, status: None, parameters: Strings::new(), templates: Strings::new() }
    }

    /// The templates that operators see: the default template, if the response has none.
    pub fn shown_templates(&self) -> Strings {
        if !self.templates.is_empty() {
            return self.templates.clone();
        }
        Strings::from([("application/json".to_owned(), Self::DEFAULT_TEMPLATE.to_owned())])
    }
}

impl GatewayResponseType {
    /// All of them, in the order of listing.
    pub const ALL: [Self; 21] = [
        Self::AccessDenied,
        Self::ApiConfigurationError,
        Self::AuthorizerConfigurationError,
        Self::AuthorizerFailure,
        Self::BadRequestBody,
        Self::BadRequestParameters,
        Self::Default4xx,
        Self::Default5xx,
        Self::ExpiredToken,
        Self::IntegrationFailure,
        Self::IntegrationTimeout,
        Self::InvalidApiKey,
        Self::InvalidSignature,
        Self::MissingAuthenticationToken,
        Self::QuotaExceeded,
        Self::RequestTooLarge,
        Self::ResourceNotFound,
        Self::Throttled,
        Self::Unauthorized,
        Self::UnsupportedMediaType,
        Self::WafFiltered,
    ];

    /// The `DEFAULT_…` type that applies while this type is not customized.
    pub fn fallback(self) -> Option<Self> {
        let is_client_error = self.default_status()?.starts_with('4');
        Some(if is_client_error { Self::Default4xx } else { Self::Default5xx })
    }

    /// The default status; the `DEFAULT_…` types use that of the refusal. Source:
    /// docs/internals/aws/responses.md#gateway-responses.
    pub fn default_status(self) -> Option<&'static str> {
        match self {
            Self::Default4xx | Self::Default5xx => None,
            Self::BadRequestBody | Self::BadRequestParameters => Some("400"),
            Self::Unauthorized => Some("401"),
            Self::AccessDenied
            | Self::ExpiredToken
            | Self::InvalidApiKey
            | Self::InvalidSignature
            | Self::MissingAuthenticationToken
            | Self::WafFiltered => Some("403"),
            Self::ResourceNotFound => Some("404"),
            Self::RequestTooLarge => Some("413"),
            Self::UnsupportedMediaType => Some("415"),
            Self::QuotaExceeded | Self::Throttled => Some("429"),
            Self::ApiConfigurationError
            | Self::AuthorizerConfigurationError
            | Self::AuthorizerFailure => Some("500"),
            Self::IntegrationFailure | Self::IntegrationTimeout => Some("504"),
        }
    }
}
