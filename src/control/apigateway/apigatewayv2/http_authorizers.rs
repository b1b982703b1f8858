//! What the authorizers of HTTP APIs have of their own: issuers of tokens, payloads and caching.

use super::changes::{Changes, check_length, missing, not_one_of};
use super::expressions::check_name;
use turnpike_control::Control;
use turnpike_control::wire::{Error, Input};
use turnpike_model::http::{Authorizer, JwtConfiguration};

/// Maximum number of audiences of an authorizer: AWS's limit.
const MAX_AUDIENCES: usize = 50;
/// Maximum length of an issuer and of an audience, in characters.
const MAX_TEXT: usize = 2048;
/// Maximum time for which a result is cached, in seconds.
const MAX_TTL: u32 = 3600;
/// Where a token may be looked for.
const TOKEN_SOURCES: &[&str] = &["$request.header.", "$request.querystring."];
/// Where the identity for a function may be looked for.
const IDENTITY_SOURCES: &[&str] =
    &["$request.header.", "$request.querystring.", "$context.", "$stageVariables."];

/// Does to an authorizer what a body says of these members. With another type it loses what
/// belongs to the old one.
pub(super) fn apply(authorizer: &mut Authorizer, body: &Input) -> Result<(), Error> {
    let was_jwt = authorizer.jwt.is_some();
    let is_jwt = body.text("authorizerType")?.map_or(was_jwt, |kind| kind == "JWT");
    if is_jwt != was_jwt {
        authorizer.uri.clear();
        authorizer.credentials = None;
        authorizer.jwt = None;
        authorizer.payload_format_version = None;
        authorizer.simple_responses = None;
        authorizer.result_ttl_seconds = None;
    }
    // Terraform sends an empty object where there is no configuration.
    let given =
        body.object("jwtConfiguration")?.filter(|jwt| jwt.has("issuer") || jwt.has("audience"));
    if let Some(jwt) = given {
        if !is_jwt {
            return Err(Error::bad_request(
                "Only authorizers of type JWT can have a jwtConfiguration",
            ));
        }
        authorizer.jwt = Some(JwtConfiguration {
            issuer: jwt.text("issuer")?.unwrap_or_default(),
            audience: jwt.texts("audience")?.unwrap_or_default(),
            jwks_uri: None,
        });
    }
    if is_jwt && authorizer.jwt.is_none() {
        return Err(missing("jwtConfiguration"));
    }
    if let Some(seconds) = body.integer("authorizerResultTtlInSeconds")? {
        authorizer.result_ttl_seconds = Some(u32::try_from(seconds).unwrap_or(u32::MAX));
    }
    authorizer.simple_responses =
        body.boolean("enableSimpleResponses")?.or(authorizer.simple_responses);
    Changes(body).text(
        "authorizerPayloadFormatVersion",
        &mut authorizer.payload_format_version,
        MAX_TEXT,
    )
}

/// The part of an authorizer's check that is for HTTP APIs alone.
pub(super) fn check(authorizer: &Authorizer) -> Result<(), Error> {
    if let Some(jwt) = &authorizer.jwt {
        return check_jwt(authorizer, jwt);
    }
    match authorizer.payload_format_version.as_deref() {
        None => {
            return Err(Error::bad_request(
                "AuthorizerPayloadFormatVersion is a required parameter for REQUEST authorizer",
            ));
        }
        Some("1.0") if authorizer.simple_responses == Some(true) => {
            return Err(Error::bad_request(
                "EnableSimpleResponses can only be set for AuthorizerPayloadFormatVersion 2.0",
            ));
        }
        Some("1.0" | "2.0") => {}
        Some(_) => return Err(not_one_of("authorizerPayloadFormatVersion", &["1.0", "2.0"])),
    }
    let ttl = authorizer.result_ttl_seconds.unwrap_or(0);
    if ttl > MAX_TTL {
        return Err(Error::bad_request(format!(
            "AuthorizerResultTtlInSeconds must be between 0 and {MAX_TTL}"
        )));
    }
    if ttl > 0 && authorizer.identity_source.is_empty() {
        return Err(Error::bad_request(
            "Identity source must be set if authorizer caching is enabled (TTL is greater than 0)",
        ));
    }
    authorizer.identity_source.iter().try_for_each(|source| check_name(source, IDENTITY_SOURCES))
}

fn check_jwt(authorizer: &Authorizer, jwt: &JwtConfiguration) -> Result<(), Error> {
    let of_functions = [
        ("AuthorizerUri", !authorizer.uri.is_empty()),
        ("AuthorizerCredentialsArn", authorizer.credentials.is_some()),
        ("AuthorizerPayloadFormatVersion", authorizer.payload_format_version.is_some()),
        ("EnableSimpleResponses", authorizer.simple_responses == Some(true)),
        ("AuthorizerResultTtlInSeconds", authorizer.result_ttl_seconds.is_some_and(|ttl| ttl > 0)),
    ];
    if let Some((name, _)) = of_functions.iter().find(|(_, is_set)| *is_set) {
        return Err(Error::bad_request(format!("{name} cannot be set for JWT authorizers")));
    }
    if jwt.issuer.is_empty() {
        return Err(missing("issuer"));
    }
    check_length("issuer", Some(&jwt.issuer), MAX_TEXT)?;
    if !(1..=MAX_AUDIENCES).contains(&jwt.audience.len()) || jwt.audience.contains(&String::new()) {
        return Err(Error::bad_request(format!(
            "A JWT authorizer must have 1 to {MAX_AUDIENCES} audiences, and none may be empty"
        )));
    }
    jwt.audience.iter().try_for_each(|one| check_length("audience", Some(one), MAX_TEXT))?;
    match authorizer.identity_source.as_slice() {
        [source] => check_name(source, TOKEN_SOURCES),
        _ => Err(Error::bad_request("A JWT authorizer must have exactly one identity source")),
    }
}

/// Asks the issuer of a new configuration where its keys are. One that does not answer is refused:
/// its tokens could not be verified.
pub(super) async fn find_keys(control: &Control, authorizer: &mut Authorizer) -> Result<(), Error> {
    let Some(jwt) = authorizer.jwt.as_mut().filter(|jwt| jwt.jwks_uri.is_none()) else {
        return Ok(());
    };
    let issuer = &jwt.issuer;
    let found = control.issuers.address_of_keys(issuer).await.map_err(|why| {
        Error::bad_request(format!(
            "Caught exception when connecting to {}/.well-known/openid-configuration for issuer {issuer}. \
             Please try again later. Error: {why}",
            issuer.trim_end_matches('/')
        ))
    })?;
    jwt.jwks_uri = Some(found);
    Ok(())
}
