//! Applies a service's rules that need no credentials: addresses, their limits, and the size of a body.

use crate::execute::state::{Located, Outcome, Routed};
use crate::execute::{ambiguity, transparent};
use crate::message::{Head, Peer, Refusal};
use crate::stage::RouteRules;
use crate::usage::AddressGate;

/// The service's limits of each address, unless the request's route has its own. They also count the
/// requests without a route.
#[inline]
pub(in crate::execute) fn of_service(located: &Located) -> Option<&[AddressGate]> {
    let deployed = located.stage.deployed(located.side);
    let rules = deployed.service.as_ref().filter(|it| !it.per_address.is_empty())?;
    let has_own = || {
        let route = deployed.matching(&located.path, located.request.method.as_str());
        route.and_then(|it| it.rules()).is_some_and(|it| it.per_address.is_some())
    };
    (!rules.has_exceptions || !has_own()).then_some(&rules.per_address)
}

/// Counts a request against limits of its address.
pub(in crate::execute) async fn pass(gates: &[AddressGate], request: &Head) -> Result<(), Refusal> {
    let Peer::Address(address) = request.peer else { return Ok(()) };
    for gate in gates {
        let rejection = |wait| {
            Refusal::throttled("the caller's address has exceeded limits.per-address")
                .retry_after(wait)
        };
        gate.admit(address).await.map_err(rejection)?;
    }
    Ok(())
}

/// Whether a route's `allow` admits a request.
pub(in crate::execute) fn is_allowed(rules: &RouteRules, request: &Head) -> bool {
    let Peer::Address(address) = request.peer else { return true };
    rules.allow.as_ref().is_none_or(|list| list.contains(&address.to_canonical().into()))
}

/// Applies the rules of a request's route.
pub(in crate::execute) async fn check_route(
    routed: &mut Routed,
    outcome: &Outcome,
) -> Result<(), Refusal> {
    let Some(rules) = routed.method.rules() else { return Ok(()) };
    if !is_allowed(rules, &routed.request) {
        return Err(Refusal::filtered(
            "the caller's address is not in the route's allow".to_owned(),
            None,
        ));
    }
    if let Some(gates) = rules.per_address.as_ref().filter(|_| !outcome.is_copy) {
        pass(gates, &routed.request).await?;
    }
    // A gRPC stream gets its limit where it is forwarded.
    if rules.max_body.is_some()
        && (outcome.context().grpc.is_none() || routed.request.body.length().is_some())
    {
        let others = if outcome.has_readings {
            ambiguity::rated_methods(routed, outcome)?
        } else {
            Vec::new()
        };
        let limits = others.iter().filter_map(|it| it.rules()?.max_body);
        let limit = limits.fold(transparent::body_limit(outcome.context(), u64::MAX), u64::min);
        routed.request.body.bound(limit).map_err(Refusal::body)?;
    }
    Ok(())
}
