//! An integration: the backend that a method calls, and the mapping of request and response.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Strings, spelled};

/// The default timeout of an integration in a REST or WebSocket API, in milliseconds.
pub const DEFAULT_TIMEOUT: u32 = 29_000;
/// The default timeout of an integration in an HTTP API, in milliseconds.
pub const DEFAULT_HTTP_TIMEOUT: u32 = 30_000;

/// Content type → template. `None` stands for an empty template, which AWS returns as `null`.
pub type Templates = BTreeMap<String, Option<String>>;

/// An integration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Integration {
    /// The type.
    pub kind: IntegrationType,
    /// The HTTP method of the integration request; the caller's if absent or `ANY`.
    pub http_method: Option<String>,
    /// The URI, which may contain `{name}` and `${stageVariables.name}`.
    pub uri: Option<String>,
    /// Whether the endpoint is reached over the internet or a VPC link.
    pub connection_type: Option<ConnectionType>,
    /// The VPC link, or `${stageVariables.name}`.
    pub connection_id: Option<String>,
    /// The ARN of a role for calls of AWS services.
    pub credentials: Option<String>,
    /// `integration.request.{header|path|querystring}.{name}` → source expression.
    pub request_parameters: Strings,
    /// Templates of the request's body.
    pub request_templates: Option<Templates>,
    /// What happens to a body for which there is no template.
    pub passthrough: Passthrough,
    /// Conversion of the request's body.
    pub content_handling: Option<ContentHandling>,
    /// Timeout for the endpoint's response, in milliseconds.
    pub timeout_millis: u32,
    /// The cache namespace: methods with the same one share cached responses.
    pub cache_namespace: String,
    /// Parameters that are part of the cache key.
    pub cache_key_parameters: Vec<String>,
    /// Whether the endpoint's certificate may be from an unknown authority
    /// (`tlsConfig.insecureSkipVerification`).
    pub insecure_skip_verification: Option<bool>,
    /// Whether responses are streamed.
    pub transfer_mode: Option<TransferMode>,
    /// The load balancer behind a VPC link.
    pub target: Option<String>,
    /// Status code → integration response.
    pub responses: BTreeMap<String, IntegrationResponse>,
}

/// The mapping of an integration response to one status code.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct IntegrationResponse {
    /// A regular expression that the endpoint's status or error must match; absent for the default
    /// response.
    pub selection_pattern: Option<String>,
    /// `method.response.header.{name}` → source expression.
    pub parameters: Option<Strings>,
    /// Templates of the response's body.
    pub templates: Option<Templates>,
    /// Conversion of the response's body.
    pub content_handling: Option<ContentHandling>,
}

spelled!(
    /// Kinds of integrations.
    IntegrationType {
        /// An HTTP endpoint, with mapping.
        Http = "HTTP",
        /// No endpoint: the response comes from the mapping alone.
        Mock = "MOCK",
        /// A Lambda function that receives the whole request.
        AwsProxy = "AWS_PROXY",
        /// An HTTP endpoint that receives the request unchanged.
        HttpProxy = "HTTP_PROXY",
        /// Any AWS service, with mapping.
        Aws = "AWS",
    }
);

spelled!(
    /// How an endpoint is reached.
    ConnectionType {
        /// Directly.
        Internet = "INTERNET",
        /// Through a VPC link.
        VpcLink = "VPC_LINK",
    }
);

spelled!(
    /// What happens to a body for which there is no template.
    Passthrough {
        /// It is passed through if no template matches its type.
        WhenNoMatch = "WHEN_NO_MATCH",
        /// It is passed through if there are no templates at all.
        WhenNoTemplates = "WHEN_NO_TEMPLATES",
        /// It is never passed through.
        Never = "NEVER",
    }
);

spelled!(
    /// Conversions of a body between bytes and base64 text.
    ContentHandling {
        /// From base64 to bytes.
        ConvertToBinary = "CONVERT_TO_BINARY",
        /// From bytes to base64.
        ConvertToText = "CONVERT_TO_TEXT",
    }
);

spelled!(
    /// How a response is transferred.
    TransferMode {
        /// As a whole.
        Buffered = "BUFFERED",
        /// As a stream.
        Stream = "STREAM",
    }
);
