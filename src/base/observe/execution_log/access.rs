//! Lines about whether the caller may invoke the method: authorizers, API keys and usage plans.

use std::fmt::{self, Display, Formatter};

use super::{Entry, mask};

/// A line about authorization or an API key.
pub enum AccessLine<'a> {
    /// An authorizer is invoked.
    StartingAuthorizer {
        /// The authorizer's ID.
        authorizer: &'a str,
        /// The request's ID.
        request: &'a str,
    },
    /// What identifies the caller.
    IncomingIdentity(&'a str),
    /// The caller is not authenticated.
    Unauthorized {
        /// The request's ID.
        request: &'a str,
    },
    /// The authorizer is misconfigured or failed.
    AuthorizerConfiguration,
    /// The response of the authorizer's function.
    AuthorizerAnswer(&'a str),
    /// The principal whose policy is evaluated.
    AuthorizerPolicy(&'a str),
    /// The policy denies the request.
    NotAuthorized,
    /// The policy allows the request.
    AuthorizerSuccessful,
    /// The usage plan of the caller's API key is looked up.
    VerifyingPlan {
        /// The request's ID.
        request: &'a str,
        /// The API key, empty if there is none.
        key: &'a str,
        /// The API's ID.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
    },
    /// The method does not require an API key.
    NoKeyWanted {
        /// The API key, empty if there is none.
        key: &'a str,
        /// The method or route, for example `method 'GET /'`.
        target: &'a str,
    },
    /// The API key does not permit calling the method.
    KeyRefused {
        /// The API key, empty if there is none.
        key: &'a str,
        /// The method or route, for example `method 'GET /'`.
        target: &'a str,
        /// The API's ID.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
    },
    /// The usage plan allows the request.
    PlanSuccessful {
        /// The API key, empty if there is none.
        key: &'a str,
        /// The API's ID.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
    },
}

impl Entry for AccessLine<'_> {
    fn is_data(&self) -> bool {
        matches!(self, Self::AuthorizerAnswer(_))
    }
}

impl Display for AccessLine<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::StartingAuthorizer { authorizer, request } => {
                write!(f, "Starting authorizer: {authorizer} for request: {request}")
            }
            Self::IncomingIdentity(identity) => write!(f, "Incoming identity: {}", mask(identity)),
            Self::Unauthorized { request } => write!(f, "Unauthorized request: {request}"),
            Self::AuthorizerConfiguration => f.write_str("AuthorizerConfigurationException"),
            Self::AuthorizerAnswer(body) => {
                write!(f, "Authorizer result body before parsing: {body}")
            }
            Self::AuthorizerPolicy(principal) => {
                write!(f, "Using valid authorizer policy for principal: {}", mask(principal))
            }
            Self::NotAuthorized => {
                f.write_str("The client is not authorized to perform this operation.")
            }
            Self::AuthorizerSuccessful => {
                f.write_str("Successfully completed authorizer execution")
            }
            Self::VerifyingPlan { request, key, api, stage } => {
                let key = mask(key);
                write!(
                    f,
                    "Verifying Usage Plan for request: {request}. API Key: {key} API Stage: {api}/{stage}"
                )
            }
            Self::NoKeyWanted { key, target } => {
                let key = mask(key);
                write!(
                    f,
                    "API Key {key} authorized because {target} does not require API Key. Request will \
                     not contribute to throttle or quota limits"
                )
            }
            Self::KeyRefused { key, target, api, stage } => {
                let key = mask(key);
                write!(
                    f,
                    "API Key {key} not authorized because {target} requires API Key and API Key is not \
                     associated with a Usage Plan for API Stage {api}/{stage}: No Usage Plan found for key and API Stage"
                )
            }
            Self::PlanSuccessful { key, api, stage } => {
                let key = mask(key);
                write!(
                    f,
                    "Usage Plan check succeeded for API Key {key} and API Stage {api}/{stage}"
                )
            }
        }
    }
}
