//! Reports a key's limits to its caller, in the fields of draft-ietf-httpapi-ratelimit-headers.

use std::fmt::Write;

use super::context::Context;
use crate::usage::{Allowance, KeyAccess};
use turnpike_http::{Headers, Name};
use turnpike_model::rest::{GatewayResponseType, Measure};

/// The largest integer that a structured field can hold (RFC 9651, 3.3.1).
const MAX_INTEGER: u64 = 999_999_999_999_999;

/// Sets `RateLimit-Policy` and `RateLimit`, and `Retry-After` if a limit rejected the request.
///
/// Fields of the backend are replaced: they may use an incompatible version of the draft, or come
/// from a response that was cached for another caller.
#[cold]
pub(super) fn set(
    headers: &mut Headers,
    key: &KeyAccess,
    context: &Context,
    rejection: Option<GatewayResponseType>,
    throttle_wait: u32,
) {
    let mut quota = key.quota_allowance();
    let rate =
        context.method().and_then(|method| key.rate_allowance(&method.resource_path, method.verb));
    let wait = match (rejection, &mut quota) {
        (Some(GatewayResponseType::QuotaExceeded), Some(quota)) => {
            // A remainder of units may still cover a cheaper route.
            if key.measure() == Measure::Requests {
                quota.remaining = 0;
            }
            Some(quota.wait)
        }
        // If the key's bucket has tokens, the stage's throttle or a quota timeout was the cause.
        (Some(GatewayResponseType::QuotaExceeded | GatewayResponseType::Throttled), quota) => {
            let wait = rate.filter(|rate| rate.remaining == 0).map_or(1, |rate| rate.wait);
            // `remaining` is no evidence: it is also 0 while other nodes hold the last tokens.
            let reset = quota.filter(|_| key.is_exhausted()).map_or(0, |quota| quota.wait);
            Some(wait.max(throttle_wait.into()).max(reset))
        }
        _ => None,
    };
    let (mut policies, mut states) = (String::new(), String::new());
    for (name, allowance) in [("quota", quota), ("rate", rate)] {
        let Some(Allowance { limit, window, remaining, wait }) = allowance else { continue };
        let [q, w, r, t] = [limit, window, remaining, wait].map(|it| it.min(MAX_INTEGER));
        let separator = if policies.is_empty() { "" } else { ", " };
        let is_in_units = name == "quota" && key.measure() == Measure::Units;
        let unit = if is_in_units { ";qu=\"units\"" } else { "" };
        let _ = write!(policies, "{separator}\"{name}\";q={q}{unit};w={w}");
        let _ = write!(states, "{separator}\"{name}\";r={r};t={t}");
    }
    let wait = wait.map(|wait| wait.min(MAX_INTEGER).to_string()).unwrap_or_default();
    for (name, value) in
        [("RateLimit-Policy", policies), ("RateLimit", states), ("Retry-After", wait)]
    {
        if !value.is_empty() {
            headers.remove(name);
            headers.append_text(Name::parsed(name.as_bytes()), &value);
        }
    }
}
