//! The `$context` variables of the three phases of access control: `authenticate`, `authorizer` and
//! `authorize` (docs/internals/aws/context.md#phases-of-access-control).
//!
//! Statuses and errors follow from how the request ended, so no phase records them.

use std::borrow::Cow;

use http::StatusCode;

use super::{Ending, code, millis};
use crate::execute::monitoring::redaction;
use crate::execute::state::Outcome;
use crate::message::Refusal;
use turnpike_model::rest::AuthorizationType::{AwsIam, Custom, Jwt};
use turnpike_model::rest::GatewayResponseType::{
    self, AccessDenied, AuthorizerConfigurationError, ExpiredToken, InvalidApiKey,
    InvalidSignature, MissingAuthenticationToken, Unauthorized,
};

/// `$context.authorize.error`.
const NOT_AUTHORIZED: &str = "The client is not authorized to perform this operation.";

/// The request's refusal, if it has one of these types.
fn refusal<'r>(ending: &Ending<'r>, types: &[GatewayResponseType]) -> Option<&'r Refusal> {
    ending.refusal.filter(|refusal| refusal.response.is_some_and(|it| types.contains(&it)))
}

/// The status of a phase, or `None` if the request did not reach it.
fn status(has_passed: bool, failure: Option<&Refusal>) -> Option<StatusCode> {
    failure.map(|refusal| refusal.status).or(has_passed.then_some(StatusCode::OK))
}

/// A member of `$context.authenticate`: the verification of a signature.
#[cold]
pub(super) fn authenticate(
    outcome: &Outcome,
    ending: &Ending<'_>,
    member: &str,
) -> Option<Cow<'static, str>> {
    let context = outcome.context();
    context.method().filter(|method| method.authorization == AwsIam)?;
    let failure = refusal(ending, &[MissingAuthenticationToken, InvalidSignature, ExpiredToken]);
    Some(match member {
        "status" => code(status(context.caller.is_some(), failure)?),
        "error" => redaction::reason(failure?, context),
        _ => {
            let details = outcome.details()?;
            millis(details.identified.or(details.access_ended)? - details.access_started?)
        }
    })
}

/// A member of `$context.authorize`: the evaluation of policies.
#[cold]
pub(super) fn authorize(
    outcome: &Outcome,
    ending: &Ending<'_>,
    member: &str,
) -> Option<Cow<'static, str>> {
    let context = outcome.context();
    context.method().filter(|method| matches!(method.authorization, AwsIam | Custom))?;
    let failure = refusal(ending, &[AccessDenied]);
    let status = status(context.caller.is_some() || context.authorized().is_some(), failure)?;
    Some(match member {
        "status" => code(status),
        "error" => failure.map(|_| Cow::Borrowed(NOT_AUTHORIZED))?,
        _ => {
            let details = outcome.details()?;
            millis(details.access_ended? - details.identified.or(details.access_started)?)
        }
    })
}

/// A member of `$context.authorizer` that describes the authorizer's call.
#[cold]
pub(super) fn authorizer<'v>(
    outcome: &'v Outcome,
    ending: &Ending<'v>,
    member: &str,
) -> Option<Cow<'v, str>> {
    let (context, details) = (outcome.context(), outcome.details());
    let (authorized, kind) = (context.authorized(), context.method().map(|it| it.authorization));
    // A JWT authorizer checks scopes itself. Other denials belong to `authorize`.
    let failure = refusal(ending, &[Unauthorized, AuthorizerConfigurationError])
        .or_else(|| refusal(ending, &[AccessDenied]).filter(|_| kind == Some(Jwt)))
        .filter(|_| authorized.is_none());
    // The function's context may have a key with the member's name.
    let returned = || authorized?.value(member);
    match member {
        "status" => status(authorized.is_some(), failure).map(code),
        "latency" => {
            let measured = details.and_then(|it| it.authorizer_latency);
            measured.or(authorized.map(|it| it.latency)).map(millis)
        }
        "integrationStatus" => {
            let invoked = details.and_then(|it| it.invocation_status);
            invoked.or(authorized.map(|_| StatusCode::OK)).map(code)
        }
        "integrationLatency" => returned().or_else(|| details?.invocation_latency.map(millis)),
        "requestId" => returned().or_else(|| details?.invocation_id.as_deref().map(Cow::Borrowed)),
        // The authorizer accepted the token, but its claims identify no usable API key.
        _ if let Some(refusal) = refusal(ending, &[InvalidApiKey])
            && context.stage().is_some_and(|stage| stage.usage_identifier.is_some())
            && authorized.is_some_and(|it| !it.permission.claims.is_empty()) =>
        {
            Some(Cow::Borrowed(&*refusal.reason))
        }
        // HTTP APIs have no other variable for errors of access control.
        _ if context.kind.is_http() => {
            let failure = failure.or_else(|| refusal(ending, &[AccessDenied]));
            let reason = failure.map(|refusal| Cow::Borrowed(&*refusal.reason));
            reason.or_else(|| authenticate(outcome, ending, member)).or_else(returned)
        }
        _ => failure.map(|refusal| Cow::Borrowed(&*refusal.reason)).or_else(returned),
    }
}
