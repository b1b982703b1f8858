//! Evaluates policies for a request, and makes the resource's ARN.

use crate::execute::state::Context;
use crate::message::Refusal;
use turnpike_identity::policy::{AccessRequest, Decision, Policy, StatementId};
use turnpike_model::arn;

/// Maximum length of the ARN of a method with authorization, in bytes: AWS's limit.
const MAX_METHOD_ARN: usize = 1600;
/// The action that calling a method is.
pub(super) const INVOKE: &str = "execute-api:Invoke";

/// The ARN by which policies name a request: with the request's own path, not the resource's.
pub(crate) fn method_arn(context: &Context, path: &str) -> String {
    let variable = |name: &str| context.variable(name).unwrap_or_default();
    let path = path.trim_start_matches('/');
    let (api, stage) = (variable("apiId"), variable("stage"));
    let place = match context.kind.event() {
        Some(_) => [&*api, &stage, &variable("routeKey")].join("/"),
        None => [&*api, &stage, context.head().method.as_str(), path].join("/"),
    };
    arn::invoked(context.region(), &variable("accountId"), &place)
}

/// The ARN of a request whose access policies decide on; too long a path is refused.
pub(super) fn checked_arn(context: &Context, path: &str) -> Result<String, Refusal> {
    let arn = method_arn(context, path);
    if arn.len() > MAX_METHOD_ARN {
        return Err(Refusal::url_too_long());
    }
    Ok(arn)
}

/// The same check where nobody reads the ARN. It is made only if path and verb are long: all its
/// other parts are names of a few hundred bytes together.
pub(super) fn check_length(context: &Context, path: &str) -> Result<(), Refusal> {
    if path.len() + context.head().method.as_str().len() > MAX_METHOD_ARN / 2 {
        checked_arn(context, path)?;
    }
    Ok(())
}

/// Passes a request to `evaluate` in the form that policies decide on.
#[inline]
pub(super) fn ask<T>(
    context: &Context,
    arn: &str,
    evaluate: impl FnOnce(&AccessRequest<'_>) -> T,
) -> T {
    let also_in = Some(context.cluster_region());
    let context = |key: &str| context.condition(key).into_iter().collect();
    evaluate(&AccessRequest { action: INVOKE, resource: arn, also_in, context: &context })
}

/// Evaluates a policy for a request.
pub(crate) fn decide(policy: &Policy, context: &Context, arn: &str) -> Decision {
    ask(context, arn, |request| policy.decide(request))
}

/// The end of an explanation that names the statement which `find` says has decided. It evaluates
/// the policy again, so that requests which nobody asks about don't pay for it.
pub(super) fn deciding<'p>(
    context: &Context,
    arn: &str,
    find: impl FnOnce(&AccessRequest<'_>) -> Option<&'p StatementId>,
) -> String {
    naming(ask(context, arn, find))
}

/// The end of an explanation that names a statement; empty without one.
pub(super) fn naming(statement: Option<&StatementId>) -> String {
    statement.map(|statement| format!(", in {statement}")).unwrap_or_default()
}
