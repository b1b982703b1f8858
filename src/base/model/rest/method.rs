//! A method: one verb of a resource, with its responses and its integration.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Flags, Integration, Strings, spelled};

/// A method with its responses and its integration, which are one document in the catalog.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Method {
    /// Its verb.
    pub verb: Verb,
    /// How callers are authorized.
    pub authorization_type: AuthorizationType,
    /// The authorizer, for the types that have one.
    pub authorizer_id: Option<String>,
    /// OAuth scopes, of which a token must have one.
    pub authorization_scopes: Vec<String>,
    /// Whether a caller needs an API key.
    pub api_key_required: bool,
    /// The validator of its requests.
    pub request_validator_id: Option<String>,
    /// A name for generated clients.
    pub operation_name: Option<String>,
    /// `method.request.{header|path|querystring}.{name}` → required.
    pub request_parameters: Flags,
    /// Content type → model name.
    pub request_models: Strings,
    /// Status code → method response.
    pub responses: BTreeMap<String, MethodResponse>,
    /// The integration.
    pub integration: Option<Integration>,
}

impl Method {
    /// A method that asks nothing of its callers, and calls nothing.
    pub fn new(verb: Verb) -> Self {
        Self {
            verb,
            authorization_type: AuthorizationType::None,
            authorizer_id: None,
            authorization_scopes: Vec::new(),
            api_key_required: false,
            request_validator_id: None,
            operation_name: None,
            request_parameters: Flags::new(),
            request_models: Strings::new(),
            responses: BTreeMap::new(),
            integration: None,
        }
    }
}

/// The method response for one status code. `None` and empty differ, because AWS returns an empty
/// map if one was sent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MethodResponse {
    /// `method.response.header.{name}` → required.
    pub parameters: Option<Flags>,
    /// Content type → model name.
    pub models: Option<Strings>,
}

spelled!(
    /// Verbs that a method may have.
    Verb {
        /// GET
        Get = "GET",
        /// PUT
        Put = "PUT",
        /// POST
        Post = "POST",
        /// DELETE
        Delete = "DELETE",
        /// PATCH
        Patch = "PATCH",
        /// OPTIONS
        Options = "OPTIONS",
        /// HEAD
        Head = "HEAD",
        /// Any verb for which the resource has no method of its own.
        Any = "ANY",
    }
);

spelled!(
    /// How callers of a method are authorized.
    AuthorizationType {
        /// No authorization.
        None = "NONE",
        /// A Signature Version 4.
        AwsIam = "AWS_IAM",
        /// A Lambda authorizer.
        Custom = "CUSTOM",
        /// A token of a Cognito user pool.
        CognitoUserPools = "COGNITO_USER_POOLS",
        /// A token of an issuer that a `JWT` authorizer trusts.
        Jwt = "JWT",
    }
);
