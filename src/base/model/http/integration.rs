//! An integration: the backend that routes call, and the mapping of messages and responses.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Protocol, Subtype};
use crate::id::{IntegrationId, IntegrationResponseId};
use crate::rest::{
    ConnectionType, ContentHandling, DEFAULT_HTTP_TIMEOUT, DEFAULT_TIMEOUT, IntegrationType,
    Passthrough, Strings, TransferMode,
};

/// An integration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Integration {
    /// The ID.
    pub id: IntegrationId,
    /// The type.
    pub kind: IntegrationType,
    /// The description.
    pub description: Option<String>,
    /// The HTTP method of the integration request.
    pub method: Option<String>,
    /// The URI, which may contain `${stageVariables.name}`.
    pub uri: Option<String>,
    /// Whether the endpoint is reached over the internet or a VPC link.
    pub connection_type: ConnectionType,
    /// The VPC link.
    pub connection_id: Option<String>,
    /// The ARN of a role for calls of AWS services.
    pub credentials: Option<String>,
    /// The format of the events that functions receive.
    pub payload_format_version: String,
    /// `integration.request.{header|path|querystring}.{name}` → source expression. Proxy
    /// integrations of HTTP APIs have keys like `append:header.{name}`, or those of their subtype.
    pub request_parameters: Option<Strings>,
    /// Result of the template selection expression → template of the message.
    pub request_templates: Option<Strings>,
    /// The expression that selects a message's template.
    pub template_selection_expression: Option<String>,
    /// What happens to a message for which there is no template.
    pub passthrough: Passthrough,
    /// Conversion of the message.
    pub content_handling: Option<ContentHandling>,
    /// Timeout for the endpoint's response, in milliseconds.
    pub timeout_millis: u32,
    /// The name that an endpoint's certificate must have (`tlsConfig.serverNameToVerify`).
    pub server_name_to_verify: Option<String>,
    /// The operation that an `AWS_PROXY` integration of an HTTP API calls instead of a function.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subtype: Option<Subtype>,
    /// Status of the integration → mappings of an HTTP API's response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response_parameters: Option<BTreeMap<String, Strings>>,
    /// Whether an HTTP API streams the responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer_mode: Option<TransferMode>,
    /// Whether quick create has made it (`apiGatewayManaged`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_managed: bool,
}

/// The mapping of one kind of integration response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IntegrationResponse {
    /// The ID.
    pub id: IntegrationResponseId,
    /// The responses that it applies to: `$default`, or a regular expression between slashes.
    pub key: String,
    /// Conversion of the response.
    pub content_handling: Option<ContentHandling>,
    /// `integrationresponse.header.{name}` → source expression. In HTTP APIs the keys are
    /// `method.response.header.{name}`, and `overwrite:statuscode` with a number.
    pub response_parameters: Option<Strings>,
    /// Result of the template selection expression → template of the response.
    pub response_templates: Option<Strings>,
    /// The expression that selects a response's template.
    pub template_selection_expression: Option<String>,
}

impl Integration {
    /// An integration with all defaults.
    pub fn new(id: IntegrationId, protocol: Protocol) -> Self {
        Self {
            id,
            kind: IntegrationType::Mock,
            description: None,
            method: None,
            uri: None,
            connection_type: ConnectionType::Internet,
            connection_id: None,
            credentials: None,
            payload_format_version: "1.0".to_owned(),
            request_parameters: None,
            request_templates: None,
            template_selection_expression: None,
            passthrough: Passthrough::WhenNoMatch,
            content_handling: None,
            timeout_millis: match protocol {
                Protocol::Http => DEFAULT_HTTP_TIMEOUT,
                Protocol::WebSocket => DEFAULT_TIMEOUT,
            },
            server_name_to_verify: None,
            subtype: None,
            response_parameters: None,
            transfer_mode: None,
            is_managed: false,
        }
    }

    /// Returns `true` if an HTTP API can stream the responses of this type of integration.
    pub fn can_stream(&self) -> bool {
        self.kind == IntegrationType::HttpProxy
    }

    /// The expression that selects the integration response, as AWS prints it; nothing for proxy
    /// integrations.
    pub fn response_selection_expression(&self) -> Option<&'static str> {
        match self.kind {
            IntegrationType::Http | IntegrationType::Mock => {
                Some("${integration.response.statuscode}")
            }
            IntegrationType::Aws => Some("${integration.response.body.errorMessage}"),
            IntegrationType::AwsProxy | IntegrationType::HttpProxy => None,
        }
    }
}
