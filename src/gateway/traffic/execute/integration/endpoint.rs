//! Calls an HTTP endpoint: directly, or through a load balancer of the cluster.

use std::cell::RefCell;
use std::net::SocketAddr;

use tokio::time::Instant;

use super::protocol;
use crate::balancers::{LocalRoute, Via};
use crate::execute::Backends;
use crate::execute::failures::refuse;
use crate::execute::monitoring::log_lines;
use crate::execute::state::{Outcome, Routed};
use crate::execute::transparent;
use crate::message::{Head, Peer, Refusal};
use crate::stage::{CompiledIntegration, TargetKind};
use turnpike_http::client::backend::{self, Exchange};
use turnpike_http::{Body, Known};
use turnpike_observe::per_thread::Local;

const NO_CREDENTIAL: &str = "the backend rejected a caller whose Authorization had the API key; give \
    the backend a valid credential with `turnpike import --backend-credential-file`, or let callers \
    send the key as x-api-key";

/// Makes the call. Unless the integration streams, a response without a length is read whole, so
/// that one that breaks off is an error and not a truncated success.
#[inline]
pub(super) async fn call(
    call: &mut backend::Call,
    routed: &Routed,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<backend::Answer, Refusal> {
    log_lines::sending(outcome, call);
    let (started, mut exchange, mut group) = (Instant::now(), Exchange::new(true), None);
    if let CompiledIntegration::Http(http) = &routed.method.integration {
        exchange.is_buffered = !http.streams;
        if let Some(via) = &http.via {
            match route(via, call, routed, backends)? {
                LocalRoute::Direct => {}
                LocalRoute::Pool(pool) => exchange.use_pool(pool),
                LocalRoute::Group(found) => exchange.use_pool(Local::of(&group.insert(found).pool)),
                LocalRoute::Answer(answer) => {
                    outcome.integration_latency = Some(started.elapsed());
                    return Ok(*answer);
                }
            }
        }
        if group.is_some()
            || outcome.context().grpc.is_some()
            || routed.request.headers.has(Known::Upgrade)
        {
            let parts = (&mut *call, &mut exchange);
            Box::pin(protocol::choose(parts, http, group.as_deref(), backends, outcome)).await?;
        }
    }
    exchange.holder = routed.request.holder();
    exchange.is_copy = outcome.is_copy;
    if outcome.context().kind.public().is_some() {
        transparent::begin_exchange(call, &mut exchange, outcome)?;
    } else {
        exchange.consume_body();
        exchange.caller = outcome.caller.take();
    }
    exchange.attempts = outcome.is_traced().then(RefCell::default);
    let result = backends.integrations.exchange(call, &mut exchange, started).await;
    outcome.integration_latency = Some(exchange.ended() - started);
    // The request itself stands for its last attempt.
    outcome.retried = exchange.failures().saturating_sub(result.is_err().into());
    if let Some(attempts) = exchange.attempts.take() {
        explain(&attempts.into_inner(), call, outcome);
    }
    let mut answer = result.map_err(|error| refuse(error).at_backend(&call.origin.authority))?;
    if let Some(extension) = &exchange.extension {
        protocol::conclude(extension, call, &mut answer, group.as_deref(), outcome);
    }
    if outcome.context().kind.public().is_some() {
        conclude_transparent(&mut answer, call, &exchange, outcome);
    }
    if matches!(answer.body, Body::Stream { .. }) {
        outcome.integration_status = Some(answer.status);
        let result = Box::pin(buffer(&mut answer, &exchange, &routed.request, backends)).await;
        outcome.integration_latency = Some(started.elapsed());
        result?;
    }
    Ok(answer)
}

/// Corrects a response for a transparent API, and explains a 401 that the API key may have caused.
#[inline(never)]
fn conclude_transparent(
    answer: &mut backend::Answer,
    call: &backend::Call,
    exchange: &Exchange,
    outcome: &mut Outcome,
) {
    transparent::correct_locations(&mut answer.headers, call, exchange, outcome.context());
    if answer.status == 401 && outcome.had_key_in_authorization {
        outcome.relay.get_or_insert_default().advice = Some(NO_CREDENTIAL);
    }
}

/// Adds the attempts to the request trace. A single one at the URI's own address says nothing new.
fn explain(attempts: &[(SocketAddr, String)], call: &backend::Call, outcome: &mut Outcome) {
    if matches!(attempts, [(only, _)] if only.to_string() == call.origin.authority) {
        return;
    }
    for (target, result) in attempts {
        outcome.decided("attempt", |_| format!("{target}: {result}"));
    }
}

fn route(
    via: &Via,
    call: &mut backend::Call,
    routed: &Routed,
    backends: &Backends,
) -> Result<LocalRoute, Refusal> {
    if let Some(TargetKind::Private(private)) = routed.method.target().map(|target| &target.kind)
        && let Some(pool) = private.instances()
    {
        return Ok(LocalRoute::Pool(Local::of(&pool)));
    }
    let source =
        if let Peer::Address(address) = routed.request.peer { Some(address) } else { None };
    backends.balancers.route_locally(via, call, source).map_err(Refusal::configuration)
}

/// Reads what must not be streamed of a long response.
async fn buffer(
    answer: &mut backend::Answer,
    exchange: &Exchange,
    request: &Head,
    backends: &Backends,
) -> Result<(), Refusal> {
    let is_whole = exchange.is_buffered && !backend::is_event_stream(&answer.headers);
    // Many callers read nothing until they have sent their whole request.
    if is_whole && (answer.body.length().is_none() || exchange.is_uploading()) {
        answer.body = Body::Whole(tokio::select! {
            body = backends.response_body(answer.body.take(), request) => body?,
            error = exchange.caller_left() => return Err(refuse(error)),
        });
    }
    Ok(())
}
