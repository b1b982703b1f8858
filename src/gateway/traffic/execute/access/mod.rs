//! Access control: authorizes the caller of a method, then checks API key, throttling and quota.

pub(super) mod addresses;
pub(super) mod api_key;
pub(super) mod authorizer;
mod closure;
pub(super) mod policy;
pub(super) mod quota;
pub(super) mod resource_policy;
pub(super) mod signature;
pub(super) mod throttle;
mod token;
pub(super) mod token_holder;
mod verified_tokens;

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;
use tokio::time::Instant;

use super::state::{Admitted, AuthorizerAnswer, Outcome, Routed};
use super::{Backends, cors};
use crate::authorizer::{Denied, Permission};
use crate::message::{Details, Refusal};
use crate::stage::CompiledAuthorizer;
use authorizer::Step;
use turnpike_iam::CallerCache;
use turnpike_identity::policy::Decision;
use turnpike_model::rest::{AuthorizationType, GatewayResponseType};
use turnpike_observe::execution_log::AccessLine;

/// Authorizes the caller, or refuses.
pub(super) async fn admit(
    mut routed: Box<Routed>,
    signers: &CallerCache,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Admitted, Refusal> {
    closure::check(&routed, outcome.context())?;
    if routed.method.authorization == AuthorizationType::None
        || cors::needs_no_token(&routed, outcome.context())
    {
        resource_policy::admit(&routed, "everybody", outcome)?;
        return Ok(Admitted(routed));
    }
    outcome.note(|details| details.access_started = Some(Instant::now()));
    let result = if routed.method.authorization == AuthorizationType::AwsIam {
        Box::pin(signature::authorize(&mut routed, signers, backends, outcome)).await
    } else {
        authorize(&routed, backends, outcome).await
    };
    outcome.note(|details| details.access_ended = Some(Instant::now()));
    result.map(|()| Admitted(routed))
}

/// Whether the policies allow a caller whose identity is known from an earlier admission.
pub(super) fn is_still_allowed(routed: &Routed, outcome: &mut Outcome) -> bool {
    if let Some(caller) = outcome.context().caller.clone() {
        return signature::check_policies(&caller, routed, outcome).is_ok();
    }
    let has_policy =
        routed.method.authorizer.as_ref().is_some_and(|it| it.model.kind.has_function());
    let Some(authorized) = outcome.context().authorization().filter(|_| has_policy) else {
        return resource_policy::admit(routed, "everybody", outcome).is_ok();
    };
    resource_policy::evaluate(routed, outcome).is_ok_and(|verdict| {
        let arn = policy::method_arn(outcome.context(), &routed.path);
        let decision = policy::decide(&authorized.permission.policy, outcome.context(), &arn);
        verdict.combined_with(decision) == Decision::Allowed
    })
}

/// Has the method's authorizer decide: a function by its policy, user pools by the caller's token.
async fn authorize(
    routed: &Routed,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    let Some(authorizer) = &routed.method.authorizer else {
        let missing = Denied::Configuration("the method's authorizer is not deployed".to_owned());
        return Err(refused(&missing));
    };
    if !authorizer.model.kind.has_function() {
        policy::check_length(outcome.context(), &routed.path)?;
        permission(routed, authorizer, "", backends, outcome).await?;
        return resource_policy::admit(
            routed,
            "any caller with a token that the authorizer accepts",
            outcome,
        );
    }
    authorize_by_policy(routed, authorizer, backends, outcome).await
}

/// Asks an authorizer who the caller is and what it may do, unless that has been done.
async fn permission(
    routed: &Routed,
    authorizer: &Arc<CompiledAuthorizer>,
    arn: &str,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Arc<Permission>, Refusal> {
    let answer = match outcome.answer_of(authorizer) {
        Some(answer) => answer,
        None => {
            let (path, scopes) = (&*routed.path, &*routed.method.scopes);
            authorizer::ask(Step { authorizer, path, arn, scopes }, backends, outcome).await
        }
    };
    if let (Err(denied), Some(_)) = (&answer, &authorizer.issuers) {
        outcome.challenge = denied.challenge(&routed.method.scopes);
    }
    let authorized = answer.map_err(|denied| refused(&denied))?;
    // From here on every response may mention the caller, refusals too.
    let permission = Arc::clone(&authorized.permission);
    outcome.context_mut().let_in(authorized);
    outcome.identified();
    Ok(permission)
}

/// Asks an authorizer's function, and evaluates its policy for this very method, together with the
/// API's resource policy.
async fn authorize_by_policy(
    routed: &Routed,
    authorizer: &Arc<CompiledAuthorizer>,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    let verdict = resource_policy::evaluate(routed, outcome)?;
    let arn = policy::checked_arn(outcome.context(), &routed.path)?;
    let permission = permission(routed, authorizer, &arn, backends, outcome).await?;
    let decision = policy::decide(&permission.policy, outcome.context(), &arn);
    let statement =
        |context: &_| policy::deciding(context, &arn, |it| permission.policy.deciding(it));
    match verdict.combined_with(decision) {
        Decision::Allowed => {
            outcome.decided("access", |context| {
                format!(
                    "authorizer {}: {} may call {arn}{}",
                    authorizer.model.id,
                    permission.principal,
                    statement(context)
                )
            });
            Ok(())
        }
        decision @ (Decision::ExplicitDeny | Decision::ImplicitDeny) => {
            if let Some(log) = outcome.log() {
                log.write(&AccessLine::NotAuthorized);
            }
            let of_api = resource_policy::of_api(routed, outcome.context())?;
            let remedy = policy::remedy(outcome.context(), &arn, |request| {
                match (permission.policy.decide(request), of_api) {
                    (Decision::ImplicitDeny, Some(of_api)) => of_api.decide_anonymous(request),
                    (decision, _) => decision,
                }
            });
            Err(match decision {
                Decision::ExplicitDeny => denied(
                    "User is not authorized to access this resource with an explicit deny",
                    format!(
                        "the authorizer's policy denies {arn}{}{remedy}",
                        statement(outcome.context())
                    ),
                ),
                Decision::Allowed | Decision::ImplicitDeny => denied(
                    "User is not authorized to access this resource",
                    format!("the authorizer's policy doesn't allow {arn}{remedy}"),
                ),
            })
        }
    }
}

/// Asks a method's authorizer who the caller is, without letting the caller in. None if it does not
/// say. Its answer is kept, so that it is not asked twice about a request.
pub(super) async fn identify(
    routed: &Routed,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Option<Arc<Permission>> {
    let method = &routed.method;
    let is_asked = matches!(
        method.authorization,
        AuthorizationType::Custom | AuthorizationType::CognitoUserPools | AuthorizationType::Jwt
    );
    let authorizer = method.authorizer.as_ref().filter(|_| is_asked).map(Arc::clone)?;
    // Nobody is asked about a caller whom the API's own policy refuses.
    resource_policy::evaluate(routed, outcome).ok()?;
    let arn = policy::checked_arn(outcome.context(), &routed.path).ok()?;
    let (path, scopes) = (&*routed.path, &*method.scopes);
    let step = Step { authorizer: &authorizer, path, arn: &arn, scopes };
    let result = authorizer::ask(step, backends, outcome).await;
    let permission = result.as_ref().ok().map(|authorized| Arc::clone(&authorized.permission));
    outcome.asked(AuthorizerAnswer { authorizer, result });
    permission
}

/// The refusal of a caller whom the authorizer does not let pass
/// (docs/internals/aws/authorization.md#rejected-requests).
fn refused(denied: &Denied) -> Refusal {
    let (response, status, error_type, message) = match denied {
        Denied::Missing(_) | Denied::Mismatch(_) | Denied::Unfit(_) | Denied::Unknown => (
            GatewayResponseType::Unauthorized,
            StatusCode::UNAUTHORIZED,
            "UnauthorizedException",
            "Unauthorized",
        ),
        Denied::NoMemory => return crate::execute::memory::no_room(),
        Denied::Expired => (
            GatewayResponseType::Unauthorized,
            StatusCode::UNAUTHORIZED,
            "UnauthorizedException",
            "The incoming token has expired",
        ),
        Denied::Forbidden(_) => (
            GatewayResponseType::AccessDenied,
            StatusCode::FORBIDDEN,
            "AccessDeniedException",
            "Forbidden",
        ),
        // AWS sends no message here.
        Denied::Configuration(_) => (
            GatewayResponseType::AuthorizerConfigurationError,
            StatusCode::INTERNAL_SERVER_ERROR,
            "AuthorizerConfigurationException",
            "",
        ),
    };
    Refusal::from(Details {
        response: Some(response),
        status,
        error_type,
        message: Cow::Borrowed(message),
        reason: Cow::Owned(denied.to_string()),
        validation: None,
    })
}

/// The refusal of a caller who lacks a permission.
pub(super) fn denied(
    message: impl Into<Cow<'static, str>>,
    reason: impl Into<Cow<'static, str>>,
) -> Refusal {
    Refusal::from(Details {
        response: Some(GatewayResponseType::AccessDenied),
        status: StatusCode::FORBIDDEN,
        error_type: "AccessDeniedException",
        message: message.into(),
        reason: reason.into(),
        validation: None,
    })
}
