//! A route: what happens to requests or messages of one kind.

use serde::{Deserialize, Serialize};

use crate::id::{AuthorizerId, IntegrationId, RouteId, RouteResponseId};
use crate::rest::{Flags, Strings, spelled};

/// A route.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Route {
    /// The ID.
    pub id: RouteId,
    /// The route key: a result of the API's selection expression, or `$connect`, `$disconnect`,
    /// `$default`; in HTTP APIs a [`RouteKey`](super::RouteKey).
    pub key: String,
    /// The ID of the integration. AWS prints `integrations/{id}`.
    pub target: Option<IntegrationId>,
    /// How callers are authorized; for WebSocket APIs only `$connect` has this.
    pub authorization: AuthorizationType,
    /// The ID of the authorizer.
    pub authorizer: Option<AuthorizerId>,
    /// Scopes of tokens.
    pub authorization_scopes: Vec<String>,
    /// Whether callers need an API key.
    pub api_key_required: bool,
    /// A name for generated clients.
    pub operation_name: Option<String>,
    /// The expression that selects a message's model.
    pub model_selection_expression: Option<String>,
    /// Result of the model selection expression → model name.
    pub request_models: Option<Strings>,
    /// `route.request.{header|querystring}.{name}` → whether it is required.
    pub request_parameters: Option<Flags>,
    /// The expression that selects the route response: `$default`, if messages are answered at all.
    pub route_response_selection_expression: Option<String>,
    /// Whether quick create has made it (`apiGatewayManaged`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_managed: bool,
}

/// A route response: messages of the route are answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RouteResponse {
    /// The ID.
    pub id: RouteResponseId,
    /// The result of the route's response selection expression: `$default`.
    pub key: String,
    /// The expression that selects a response's model.
    pub model_selection_expression: Option<String>,
    /// Result of the model selection expression → model name.
    pub response_models: Option<Strings>,
    /// `route.response.header.{name}` → whether it is required.
    pub response_parameters: Option<Flags>,
}

spelled!(
    /// How callers are authorized.
    AuthorizationType {
        /// No authorization.
        None = "NONE",
        /// A Signature Version 4.
        AwsIam = "AWS_IAM",
        /// A Lambda authorizer.
        Custom = "CUSTOM",
        /// A JSON Web Token.
        Jwt = "JWT",
    }
);
