//! The checks of an authorizer.

use super::expressions;
use crate::counts::{bounded, check_count};
use turnpike_control::wire::Error;
use turnpike_mapping::pattern::Pattern;
use turnpike_model::arn;
use turnpike_model::rest::{Authorizer, AuthorizerType};

/// Maximum number of authorizers of an API: AWS's own limit is 10, on request more.
pub(crate) const MAX_AUTHORIZERS: u64 = 100;
const MAX_NAME: usize = 128;
const MAX_TEXT: usize = 2048;
const MAX_PROVIDERS: usize = 1000;
const MAX_TTL: i64 = 3600;

/// What `authType` is if nothing is said.
pub(crate) fn auth_type(kind: AuthorizerType) -> &'static str {
    match kind {
        AuthorizerType::Token | AuthorizerType::Request => "custom",
        AuthorizerType::CognitoUserPools => "cognito_user_pools",
        AuthorizerType::Jwt => "jwt",
    }
}

/// Checks the time for which results are cached, in seconds.
pub(crate) fn ttl(seconds: i64) -> Result<u32, Error> {
    let fits = u32::try_from(seconds).ok().filter(|_| (0..=MAX_TTL).contains(&seconds));
    fits.ok_or_else(|| {
        Error::bad_request(format!(
            "Invalid authorizer result TTL specified: should be between 0 and {MAX_TTL} seconds"
        ))
    })
}

/// What must be true of an authorizer, however it came to be so.
pub(crate) fn check(authorizer: &Authorizer) -> Result<(), Error> {
    if authorizer.name.trim().is_empty() {
        return Err(Error::bad_request("Authorizer name cannot be empty"));
    }
    bounded(Some(authorizer.name.clone()), "authorizer name", MAX_NAME)?;
    bounded(Some(authorizer.auth_type.clone()), "authType", MAX_NAME)?;
    match authorizer.kind {
        AuthorizerType::Token | AuthorizerType::Request => {
            check_function(authorizer.uri.as_deref(), authorizer.credentials.as_deref())?;
        }
        AuthorizerType::CognitoUserPools => check_pools(authorizer)?,
        AuthorizerType::Jwt => check_jwt(authorizer)?,
    }
    if authorizer.jwt.is_some() && authorizer.kind != AuthorizerType::Jwt {
        return Err(Error::bad_request("Only authorizers of type JWT can have a jwtConfiguration"));
    }
    check_identity(authorizer)?;
    check_validation(authorizer.identity_validation_expression.as_deref())
}

/// The regular expression of an authorizer of either version.
pub(crate) fn check_validation(expression: Option<&str>) -> Result<(), Error> {
    let Some(text) = expression else { return Ok(()) };
    let invalid = format!("Invalid identity validation expression specified: {text:.100}");
    match Pattern::whole(text) {
        _ if text.len() > MAX_TEXT => Err(Error::bad_request(invalid)),
        Err(error) => Err(Error::bad_request(format!("{invalid}: {error}"))),
        Ok(_) => Ok(()),
    }
}

/// The function that an authorizer of either version asks.
pub(crate) fn check_function(uri: Option<&str>, credentials: Option<&str>) -> Result<(), Error> {
    let uri = uri.unwrap_or_default();
    let is_invocation = uri.contains(":lambda:path/") && uri.ends_with("/invocations");
    if !is_invocation || arn::service(uri) != Some("apigateway") || uri.len() > MAX_TEXT {
        return Err(Error::bad_request(format!(
            "Invalid Authorizer URI: {uri:.200}. Authorizer URI should be a valid API Gateway ARN that represents a Lambda function invocation."
        )));
    }
    match credentials {
        Some(role) if !arn::well_formed(role) || role.len() > MAX_TEXT => {
            Err(Error::bad_request("Invalid ARN specified in the request"))
        }
        _ => Ok(()),
    }
}

fn check_pools(authorizer: &Authorizer) -> Result<(), Error> {
    let pools = &authorizer.provider_arns;
    if pools.is_empty() {
        return Err(Error::bad_request(
            "Authorizers of type COGNITO_USER_POOLS must have at least one provider ARN",
        ));
    }
    check_count("An authorizer", pools.len(), MAX_PROVIDERS, "provider ARNs")?;
    let is_pool =
        |text: &String| arn::service(text) == Some("cognito-idp") && text.contains(":userpool/");
    match pools.iter().find(|text| !is_pool(text)) {
        Some(_) => Err(Error::bad_request("Invalid ARN specified in the request")),
        None => Ok(()),
    }
}

/// A `JWT` authorizer has nothing of the others.
fn check_jwt(authorizer: &Authorizer) -> Result<(), Error> {
    if authorizer.jwt.is_none() {
        return Err(Error::bad_request("Authorizers of type JWT must have a jwtConfiguration"));
    }
    let unsupported = [
        ("authorizerUri", authorizer.uri.is_some()),
        ("authorizerCredentials", authorizer.credentials.is_some()),
        ("providerARNs", !authorizer.provider_arns.is_empty()),
        ("identityValidationExpression", authorizer.identity_validation_expression.is_some()),
        // An authorizer that was converted from an HTTP API has 0.
        ("authorizerResultTtlInSeconds", authorizer.result_ttl_seconds.is_some_and(|ttl| ttl > 0)),
    ];
    match unsupported.iter().find(|(_, is_set)| *is_set) {
        Some((name, _)) => {
            Err(Error::bad_request(format!("Authorizers of type JWT don't support {name}")))
        }
        None => Ok(()),
    }
}

/// One header for a token; for requests any number of places, and at least one where answers are
/// kept, as they are kept by them.
fn check_identity(authorizer: &Authorizer) -> Result<(), Error> {
    let source = authorizer.identity_source.as_deref().unwrap_or_default();
    if source.len() > MAX_TEXT {
        return Err(expressions::invalid(&source[..source.floor_char_boundary(100)]));
    }
    if authorizer.kind != AuthorizerType::Request {
        expressions::check_identity(source)?;
        return match source.starts_with("method.request.header.") {
            true => Ok(()),
            false => Err(expressions::invalid(source)),
        };
    }
    let mut parts = source.split(',').map(str::trim).filter(|part| !part.is_empty()).peekable();
    if parts.peek().is_none() {
        let keeps = authorizer.result_ttl_seconds.unwrap_or(Authorizer::DEFAULT_TTL) > 0;
        return match keeps {
            true => {
                Err(Error::bad_request("Identity sources cannot be empty when caching is enabled"))
            }
            false => Ok(()),
        };
    }
    parts.try_for_each(expressions::check_identity)
}
