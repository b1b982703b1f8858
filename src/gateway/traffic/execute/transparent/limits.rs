//! The limits of a transparent API, and the errors that name them (docs/services.md#limits).

use std::rc::Weak;
use std::time::Duration;

use crate::execute::state::{Context, Outcome};
use crate::message::Refusal;
use crate::stage::{CompiledIntegration, Forwarding};
use turnpike_http::client::backend::Call;
use turnpike_http::{Presence, grpc};
use turnpike_model::rest::GatewayResponseType;
use turnpike_model::transparent::{DEFAULT_TIMEOUT, MAX_REQUEST_TAG, TIMEOUT_TAG};

/// Stands for the absence of a time limit.
const UNLIMITED: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

fn capped<T: Ord + Copy>(value: T, cap: Option<T>) -> T {
    cap.map_or(value, |cap| value.min(cap))
}

/// The maximum length of a request's body, in bytes. `usual` is the limit of other APIs.
#[inline]
pub(in crate::execute) fn body_limit(context: &Context, usual: u64) -> u64 {
    match context.kind.public().and_then(|_| context.deployed()?.transparency()) {
        Some(settings) => {
            let own = context.method().and_then(|it| it.rules()?.max_body);
            capped(own.unwrap_or(settings.max_request), context.owner().caps.request)
        }
        None => usual,
    }
}

/// The time for which a backend may be silent.
pub(super) fn timeout(forwarding: &Forwarding, context: &Context) -> Duration {
    capped(forwarding.chosen_timeout.unwrap_or(DEFAULT_TIMEOUT), context.owner().caps.timeout)
}

/// The time for which the caller's upload may pause. An upload occupies a backend's connection, so
/// an anonymous one keeps the node's minimum rate unless the operator has chosen a timeout.
fn pause(forwarding: &Forwarding, context: &Context) -> Option<Duration> {
    let is_known =
        context.key.is_some() || context.caller.is_some() || context.authorized().is_some();
    (is_known || forwarding.chosen_timeout.is_some()).then(|| timeout(forwarding, context))
}

/// Replaces the node's limits for the upload of a caller who has passed access control.
#[inline(never)]
pub(in crate::execute) fn allow_pauses(outcome: &Outcome) {
    let context = outcome.context();
    if let Some(forwarding) = context.method().and_then(|method| method.integration.forwarding())
        && let Some(caller) = outcome.caller.as_ref().and_then(Weak::upgrade)
        && let Some(longest) = pause(forwarding, context)
    {
        caller.allow_pauses(longest);
    }
}

/// Sets the timeout of a gRPC call, and returns how long the call may be idle. A call with a deadline
/// has only the limits that an operator has chosen.
pub(in crate::execute) fn limit_grpc_call(
    call: &mut Call,
    grpc: &grpc::Call,
    forwarding: &Forwarding,
    context: &Context,
) -> Duration {
    let caps = &context.owner().caps;
    let default = if grpc::Call::has_deadline(&call.headers) { UNLIMITED } else { DEFAULT_TIMEOUT };
    let idle = capped(forwarding.chosen_timeout.unwrap_or(default), caps.grpc_idle);
    call.timeout = capped(idle, caps.timeout);
    // The request of a subscription stays open, and is silent while the backend sends.
    grpc.allow_pauses(UNLIMITED);
    idle
}

/// The idle limit and the lifetime of a WebSocket connection, if its API is transparent.
pub(in crate::execute) fn tunnel_limits(context: &Context) -> Option<(Duration, Duration)> {
    let idle =
        context.method()?.integration.forwarding()?.chosen_timeout.unwrap_or(DEFAULT_TIMEOUT);
    let caps = &context.owner().caps;
    Some((capped(idle, caps.tunnel_idle), capped(UNLIMITED, caps.tunnel_lifetime)))
}

/// Describes the limit that has ended a request to a transparent API, with the name of its setting.
#[inline]
pub(in crate::execute) fn exceeded_limit(refusal: &Refusal, context: &Context) -> Option<String> {
    context.kind.public().and_then(|_| describe(refusal, context))
}

#[cold]
fn describe(refusal: &Refusal, context: &Context) -> Option<String> {
    let deployed = context.deployed()?;
    let settings = deployed.transparency()?;
    let setting = |key: &str, tag: &str| match deployed.service {
        Some(_) => format!("limits.{key}"),
        None => format!("the API's tag {tag}"),
    };
    if let Some(limit) = refusal.body_limit() {
        let of_route = context.method().and_then(|it| it.rules()?.max_body);
        let setting = match limit == settings.max_request || Some(limit) == of_route {
            true => setting("body", MAX_REQUEST_TAG),
            false => "the node's --max-request-mib".to_owned(),
        };
        let size = if limit.is_multiple_of(1 << 20) {
            format!("{} MiB", limit >> 20)
        } else {
            format!("{limit} bytes")
        };
        return Some(format!("The request is larger than {size}, the limit in {setting}"));
    }
    let CompiledIntegration::Http(http) = &context.method()?.integration else { return None };
    let forwarding = http.forwarding.as_deref()?;
    let (subject, limit) = match refusal.response {
        Some(GatewayResponseType::IntegrationTimeout) => ("backend", timeout(forwarding, context)),
        _ if refusal.is_stalled_upload() => match pause(forwarding, context) {
            Some(longest) => ("caller", longest),
            None => {
                let setting = setting("timeout", TIMEOUT_TAG);
                return Some(format!(
                    "The upload was too slow for an anonymous caller, unless {setting} is set"
                ));
            }
        },
        _ => return None,
    };
    let setting = match context.owner().caps.timeout {
        Some(cap) if cap == limit => "the node's --max-integration-timeout-ms".to_owned(),
        _ if !http.has_default_timeout => "the integration's timeoutInMillis".to_owned(),
        _ => setting("timeout", TIMEOUT_TAG),
    };
    Some(format!(
        "The {subject} sent nothing for {} s, the limit in {setting}",
        limit.as_secs_f64()
    ))
}

/// Gives a refusal the description of its limit, for the caller and for the operator.
pub(in crate::execute) fn naming(refusal: Refusal, limit: &str) -> Refusal {
    let status = refusal.status;
    refusal.because(limit.to_owned()).reworded(status, limit.to_owned())
}
