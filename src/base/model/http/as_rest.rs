//! The parts of V2's APIs in the form that REST APIs have, for whatever serves or describes both.
//! What REST APIs have no word for is left out.

use super::{AuthorizationType, Authorizer, Integration};
use crate::rest;

/// The algorithms of the tokens that HTTP APIs accept.
const ALGORITHMS: [&str; 3] = ["RS256", "RS384", "RS512"];

impl AuthorizationType {
    /// The same type in a REST API.
    pub fn as_rest(self) -> rest::AuthorizationType {
        match self {
            Self::None => rest::AuthorizationType::None,
            Self::AwsIam => rest::AuthorizationType::AwsIam,
            Self::Custom => rest::AuthorizationType::Custom,
            Self::Jwt => rest::AuthorizationType::Jwt,
        }
    }
}

impl Authorizer {
    /// A `REQUEST` or `JWT` authorizer, without the payload's version.
    pub fn as_rest(&self) -> rest::Authorizer {
        let source = |source: &String| match source.strip_prefix('$') {
            Some(name) if name.starts_with("request.") => format!("method.{name}"),
            name => name.unwrap_or(source).to_owned(),
        };
        let sources: Vec<String> = self.identity_source.iter().map(source).collect();
        let jwt = self.jwt.as_ref().map(|jwt| rest::JwtConfiguration {
            issuers: vec![rest::JwtIssuer {
                url: jwt.issuer.clone(),
                audiences: jwt.audience.clone(),
                rules: Vec::new(),
                jwks_uri: jwt.jwks_uri.clone(),
            }],
            algorithms: ALGORITHMS.map(str::to_owned).into(),
        });
        rest::Authorizer {
            id: self.id.clone(),
            name: self.name.clone(),
            kind: if jwt.is_some() {
                rest::AuthorizerType::Jwt
            } else {
                rest::AuthorizerType::Request
            },
            provider_arns: Vec::new(),
            auth_type: "custom".to_owned(),
            uri: jwt.is_none().then(|| self.uri.clone()),
            credentials: self.credentials.clone(),
            identity_source: Some(sources.join(",")),
            identity_validation_expression: self.identity_validation_expression.clone(),
            result_ttl_seconds: Some(self.result_ttl_seconds.unwrap_or(0)),
            jwt,
        }
    }
}

impl Integration {
    /// An integration without templates, responses, and the parameter mappings of HTTP APIs.
    pub fn as_rest(&self) -> rest::Integration {
        let mut request_parameters = self.request_parameters.clone().unwrap_or_default();
        request_parameters.retain(|target, _| target.starts_with("integration.request."));
        rest::Integration {
            kind: self.kind,
            http_method: self.method.clone(),
            uri: self.uri.as_deref().map(invocation_uri),
            connection_type: Some(self.connection_type),
            connection_id: self.connection_id.clone(),
            credentials: self.credentials.clone(),
            request_parameters,
            request_templates: None,
            passthrough: self.passthrough,
            content_handling: self.content_handling,
            timeout_millis: self.timeout_millis,
            cache_namespace: String::new(),
            cache_key_parameters: Vec::new(),
            insecure_skip_verification: None,
            transfer_mode: self.transfer_mode,
            target: None,
            responses: Default::default(),
        }
    }
}

/// HTTP APIs may name a function by its own ARN; other URIs stay as they are.
fn invocation_uri(uri: &str) -> String {
    match uri.splitn(5, ':').collect::<Vec<_>>()[..] {
        ["arn", partition, "lambda", region, _] => format!(
            "arn:{partition}:apigateway:{region}:lambda:path/2015-03-31/functions/{uri}/invocations"
        ),
        _ => uri.to_owned(),
    }
}
