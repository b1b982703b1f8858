//! An authorizer, which decides whether a caller may connect or call a route.

use serde::{Deserialize, Serialize};

use crate::id::AuthorizerId;

/// An authorizer: of the type `JWT` if it has that configuration, else `REQUEST`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Authorizer {
    /// The ID.
    pub id: AuthorizerId,
    /// Its name.
    pub name: String,
    /// The URI of the function, as `arn:aws:apigateway:{region}:lambda:path/…/invocations`; empty
    /// in a `JWT` authorizer.
    pub uri: String,
    /// The ARN of a role for invoking the function.
    pub credentials: Option<String>,
    /// The sources of a caller's identity: mapping expressions.
    pub identity_source: Vec<String>,
    /// A regular expression, stored but not evaluated.
    pub identity_validation_expression: Option<String>,
    /// Whose tokens a `JWT` authorizer accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwt: Option<JwtConfiguration>,
    /// The format of the events that the function of an HTTP API gets: `1.0` or `2.0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payload_format_version: Option<String>,
    /// Whether the function answers with `isAuthorized` instead of a policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub simple_responses: Option<bool>,
    /// How long its answers are cached, in seconds; not at all if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result_ttl_seconds: Option<u32>,
}

/// Whose tokens a `JWT` authorizer accepts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JwtConfiguration {
    /// The issuer's URL, exactly as its tokens have it.
    pub issuer: String,
    /// The audiences, one of which a token must be for.
    pub audience: Vec<String>,
    /// Where the issuer's keys were when the authorizer was last changed.
    pub jwks_uri: Option<String>,
}
