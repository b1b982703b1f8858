//! Throttling, first by the API key's usage plan, then by the stage's limits for the method.

use std::sync::Arc;

use crate::execute::ambiguity;
use crate::execute::state::{Context, Keyed, Outcome};
use crate::message::Refusal;
use crate::stage::{Bucket, CompiledMethod};
use crate::usage::{Exceeded, KeyAccess, Shortage};
use turnpike_model::rest::PathPart;

/// Takes a token from the plan's bucket, then one from the stage's. Source:
/// docs/internals/aws/requests.md#throttling.
pub(crate) async fn pass(keyed: Keyed, outcome: &mut Outcome) -> Result<Keyed, Refusal> {
    let routed = &keyed.admitted.0;
    if let Some(key) = &keyed.key {
        pass_key(key, &routed.method, outcome).await?;
    }
    if routed.method.staged.throttle.is_some() && !precedes_authorization(&routed.method) {
        pass_stage(&routed.method, outcome).await?;
    }
    if outcome.has_readings && has_method_rates(outcome.context()) {
        let others = ambiguity::rated_methods(routed, outcome)?;
        if !others.is_empty() {
            Box::pin(pass_others(&routed.method, &others, outcome)).await?;
        }
    }
    Ok(keyed)
}

/// Whether the stage or the request's plan has rates for single methods.
pub(crate) fn has_method_rates(context: &Context) -> bool {
    context.deployed().is_some_and(|it| it.guards.have_rates)
        || context.key.as_ref().is_some_and(|key| key.rated_methods().next().is_some())
}

/// Takes the tokens of the other methods for which a backend could take a request, such as `GET`
/// for `HEAD`. No bucket gives a request two tokens.
pub(crate) async fn pass_others(
    own: &CompiledMethod,
    others: &[Arc<CompiledMethod>],
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    if let Some(key) = &outcome.context().key {
        let has_rate = |method: &CompiledMethod| {
            key.rated_methods().any(|(path, verb)| {
                verb == method.verb && PathPart::is_same_path(path, &method.resource_path)
            })
        };
        let mut has_passed_plan = !has_rate(own);
        for method in others.iter().filter(|it| it.api_key_required) {
            if has_rate(method) || !std::mem::replace(&mut has_passed_plan, true) {
                pass_key(key, method, outcome).await?;
            }
        }
    }
    let mut passed = Vec::from_iter(own.own_throttle());
    for method in others {
        let is_new = |bucket: &&Bucket| !passed.iter().any(|it| std::ptr::eq(*it, *bucket));
        let Some(bucket) = method.own_throttle().filter(is_new) else { continue };
        if let Err((_, shortage)) = bucket.admit_before(None).await {
            return Err(throttled(method, bucket, shortage, outcome));
        }
        passed.push(bucket);
    }
    Ok(())
}

/// Whether a request needs the stage's token before the caller is authorized, as in an HTTP API.
/// In a transparent API, strangers must not use up the callers' rate.
pub(crate) fn precedes_authorization(method: &CompiledMethod) -> bool {
    method.staged.throttle.is_some()
        && method.route.is_some()
        && method.integration.forwarding().is_none()
        && method.own_response().is_none()
}

/// Takes a token from the plan's bucket, if the request counts in a plan.
pub(crate) async fn pass_plan(keyed: Keyed, outcome: &mut Outcome) -> Result<Keyed, Refusal> {
    if let Some(key) = &keyed.key {
        pass_key(key, &keyed.admitted.0.method, outcome).await?;
    }
    Ok(keyed)
}

/// Takes a token from the bucket of a key.
pub(crate) async fn pass_key(
    key: &KeyAccess,
    method: &CompiledMethod,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let passed = key.pass(&method.resource_path, method.verb).await;
    passed.map_err(|Exceeded { rate, burst, shortage }| match shortage {
        Shortage::Limit => Refusal::throttled(exceeded(method, outcome.context(), rate, burst)),
        Shortage::Cluster => Refusal::rate_unavailable(),
    })
}

/// Takes a token from the stage's bucket for the method, then one from the account's, if they exist.
pub(crate) async fn pass_stage(
    method: &CompiledMethod,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    let Some(bucket) = &method.staged.throttle else { return Ok(()) };
    let Err((empty, shortage)) = bucket.admit().await else {
        outcome.decided("throttle", |_| {
            format!("allowed (rate {:.2} per second, burst {})", bucket.rate(), bucket.burst())
        });
        return Ok(());
    };
    Err(throttled(method, empty, shortage, outcome))
}

fn throttled(
    method: &CompiledMethod,
    empty: &Bucket,
    shortage: Shortage,
    outcome: &mut Outcome,
) -> Refusal {
    outcome.throttle_wait = empty.seconds_per_token();
    if shortage == Shortage::Cluster {
        return Refusal::rate_unavailable();
    }
    let (rate, burst) = (empty.rate(), empty.burst());
    let reason = match empty.is_account() {
        true => format!("Account throttle limit exceeded. Limit: {rate:.2} Burst: {burst}"),
        false => exceeded(method, outcome.context(), rate, burst),
    };
    Refusal::throttled(reason)
}

fn exceeded(method: &CompiledMethod, context: &Context, rate: f64, burst: i64) -> String {
    let (api, stage) =
        context.stage().map_or(("", ""), |stage| (stage.api.as_str(), stage.name.as_str()));
    format!(
        "Key throttle limit exceeded for RestApi {api}, Stage {stage}, Resource {}, HttpMethod {}. Limit: {rate:.2} Burst: {burst}",
        method.resource,
        context.head().method,
    )
}
