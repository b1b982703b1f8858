//! An authorizer, which decides whether a caller may call a method.

use serde::{Deserialize, Serialize};

use super::spelled;
use crate::id::AuthorizerId;

/// An authorizer of a REST API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Authorizer {
    /// The ID.
    pub id: AuthorizerId,
    /// Its name.
    pub name: String,
    /// The type.
    pub kind: AuthorizerType,
    /// The user pools of a `COGNITO_USER_POOLS` authorizer.
    pub provider_arns: Vec<String>,
    /// `authType`: a free text for OpenAPI documents, `custom` or `cognito_user_pools` where none
    /// was given.
    pub auth_type: String,
    /// The URI of the function, as `arn:aws:apigateway:{region}:lambda:path/…/invocations`.
    pub uri: Option<String>,
    /// The ARN of a role for invoking the function.
    pub credentials: Option<String>,
    /// The sources of a caller's identity: comma-separated mapping expressions.
    pub identity_source: Option<String>,
    /// A regular expression that a token must match.
    pub identity_validation_expression: Option<String>,
    /// How long results are cached, in seconds; 300 if it was never set.
    pub result_ttl_seconds: Option<u32>,
    /// Whose tokens a `JWT` authorizer accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwt: Option<JwtConfiguration>,
}

/// Whose tokens a `JWT` authorizer accepts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JwtConfiguration {
    /// The issuers that it trusts.
    pub issuers: Vec<JwtIssuer>,
    /// The algorithms that tokens may be signed with, as `RS256`.
    pub algorithms: Vec<String>,
}

/// An issuer of tokens, and what its tokens must say.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct JwtIssuer {
    /// Its URL, exactly as its tokens have it.
    pub url: String,
    /// The audiences, one of which a token must be for.
    pub audiences: Vec<String>,
    /// Rules for further claims.
    pub rules: Vec<ClaimRule>,
    /// Where its keys were when the authorizer was last changed.
    pub jwks_uri: Option<String>,
}

/// A rule for a claim, whose value must be one text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ClaimRule {
    /// The claim's name.
    pub claim: String,
    /// Whether a token must have it.
    pub is_required: bool,
    /// The value that it must have, if it is there.
    pub expected: Option<String>,
}

impl Authorizer {
    /// Default time for which results are cached, in seconds.
    pub const DEFAULT_TTL: u32 = 300;
}

spelled!(
    /// Kinds of authorizers.
    AuthorizerType {
        /// A function that gets one token.
        Token = "TOKEN",
        /// A function that gets the request's parameters.
        Request = "REQUEST",
        /// User pools of Cognito.
        CognitoUserPools = "COGNITO_USER_POOLS",
        /// Issuers of tokens.
        Jwt = "JWT",
    }
);

impl AuthorizerType {
    /// Whether a function decides. Otherwise the caller's token is verified.
    pub fn has_function(self) -> bool {
        matches!(self, Self::Token | Self::Request)
    }
}
