//! Rejects the requests to closed routes.

use crate::execute::state::{Context, Routed};
use crate::message::Refusal;
use crate::stage::{CompiledCors, Deployed};
use turnpike_model::closure::ClosedRequests;

#[inline]
pub(super) fn check(routed: &Routed, context: &Context) -> Result<(), Refusal> {
    match context.deployed() {
        Some(deployed) if !deployed.closures.is_empty() => check_route(deployed, routed, context),
        _ => Ok(()),
    }
}

#[cold]
fn check_route(deployed: &Deployed, routed: &Routed, context: &Context) -> Result<(), Refusal> {
    let method = &routed.method;
    let name = match &method.route {
        Some(route) => route.key.clone(),
        None if deployed.routes.is_some() => method.resource_path.clone(),
        None => format!("{} {}", method.verb, method.resource_path),
    };
    for closure in deployed.closures.iter().filter(|closure| closure.routes.contains(&name)) {
        let is_closed = match closure.requests {
            ClosedRequests::All => true,
            ClosedRequests::WithCertificate => context.certificate().is_some(),
            ClosedRequests::Preflights => CompiledCors::is_preflight(&routed.request),
        };
        if is_closed {
            return Err(Refusal::busy(format!(
                "the route is closed. {} {}",
                closure.reason, closure.remedy
            )));
        }
    }
    Ok(())
}
