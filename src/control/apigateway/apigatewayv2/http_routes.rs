//! What must be true of the routes of HTTP APIs.

use std::collections::BTreeSet;

use super::changes::{has_entries, refuse_for_http};
use crate::apigateway::kinds::require_feature;
use crate::counts::check_count;
use crate::definition::content_types::check_content_types;
use turnpike_control::wire::Error;
use turnpike_model::http::{Api, AuthorizationType, Authorizer, RestFeature, Route, RouteKey};
use turnpike_model::rest::PathPart;

const BAD_KEY: &str = r#"The provided route key is not formatted properly for HTTP protocol. Format should be "[HTTP METHOD] /[RESOURCE PATH]" or "$default""#;
/// Maximum number of scopes of a route: AWS's limit.
const MAX_SCOPES: usize = 10;
/// Maximum length of a scope, in bytes.
const MAX_SCOPE: usize = 256;

/// The part of a route's check that is for HTTP APIs alone.
pub(super) fn check(api: &Api, route: &Route) -> Result<(), Error> {
    match RouteKey::parse(&route.key) {
        None => return Err(Error::bad_request(BAD_KEY)),
        Some(RouteKey::Path(_, path)) => check_path(path)?,
        Some(RouteKey::Default) => {}
    }
    refuse_for_http(&[
        ("modelSelectionExpression", route.model_selection_expression.is_some()),
        ("routeResponseSelectionExpression", route.route_response_selection_expression.is_some()),
    ])?;
    for (name, is_set, feature) in [
        ("ApiKeyRequired", route.api_key_required, RestFeature::ApiKeys),
        ("RequestModels", has_entries(route.request_models.as_ref()), RestFeature::Validation),
        (
            "RequestParameters",
            has_entries(route.request_parameters.as_ref()),
            RestFeature::Validation,
        ),
    ] {
        if is_set {
            require_feature(api, feature, name)?;
        }
    }
    check_content_types(route.request_models.as_ref())?;
    check_scopes(route)
}

/// A route's type of authorization must be that of its authorizer.
pub(super) fn check_authorizer(route: &Route, authorizer: &Authorizer) -> Result<(), Error> {
    match (route.authorization == AuthorizationType::Jwt) == authorizer.jwt.is_some() {
        true => Ok(()),
        false => Err(Error::bad_request(format!(
            "The type of authorizer {} does not match the authorization type {} of route {}",
            authorizer.name, route.authorization, route.key
        ))),
    }
}

/// Whether two keys are for the same requests: they differ in the names of variables at most.
pub(super) fn collide(one: &str, other: &str) -> bool {
    fn unnamed(part: &str) -> PathPart<'_> {
        match PathPart::parse(part) {
            PathPart::Variable(_) => PathPart::Variable(""),
            PathPart::Greedy(_) => PathPart::Greedy(""),
            literal @ PathPart::Literal(_) => literal,
        }
    }
    one.split('/').map(unnamed).eq(other.split('/').map(unnamed))
}

fn check_path(path: &str) -> Result<(), Error> {
    let is_of = |text: &str, signs: &[u8]| {
        !text.is_empty()
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || signs.contains(&byte))
    };
    let mut names = BTreeSet::new();
    let mut parts = path.split('/').skip(1).peekable();
    while let Some(part) = parts.next() {
        let problem = match PathPart::parse(part) {
            PathPart::Literal("") if path == "/" => continue,
            PathPart::Literal("") => "is empty",
            PathPart::Literal("." | "..") => "is a dot segment",
            // OpenAPI documents and settings name the default route so.
            PathPart::Literal(_) if path == RouteKey::Default.as_method().1 => "is reserved",
            PathPart::Literal(text) if is_of(text, b"-._~!$&'()*+,;=:@") => continue,
            PathPart::Greedy(_) if parts.peek().is_some() => {
                "is a greedy variable, but is not the last segment"
            }
            PathPart::Variable(name) | PathPart::Greedy(name) if is_of(name, b"-._") => {
                if names.insert(name) {
                    continue;
                }
                "repeats a variable"
            }
            _ => "has invalid characters",
        };
        return Err(Error::bad_request(format!(
            "Part of the given route key path {problem}: {path}"
        )));
    }
    Ok(())
}

fn check_scopes(route: &Route) -> Result<(), Error> {
    let scopes = &route.authorization_scopes;
    if !scopes.is_empty() && route.authorization != AuthorizationType::Jwt {
        return Err(Error::bad_request(
            "Authorization scopes are only valid for the JWT authorization type",
        ));
    }
    check_count("A route", scopes.len(), MAX_SCOPES, "scopes")?;
    // RFC 6749, 3.3: refusals quote them in a header.
    let legal = |byte: u8| byte.is_ascii_graphic() && !b"\"\\".contains(&byte);
    match scopes
        .iter()
        .find(|scope| !(1..=MAX_SCOPE).contains(&scope.len()) || !scope.bytes().all(legal))
    {
        Some(scope) => Err(Error::bad_request(format!("Invalid scope specified: {scope:.200}"))),
        None => Ok(()),
    }
}
