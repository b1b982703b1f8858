//! Counts a request for the trial of its stage's canary, if one is being measured.

use std::rc::Rc;
use std::sync::Arc;

use http::{Method, StatusCode};

use super::access_log::{self, Ending};
use crate::execute::state::{Compared, Context, Outcome};
use crate::message::Head;
use crate::stage::{CompiledMethod, CompiledStage, CompiledTrial, Side};
use turnpike_http::Known;
use turnpike_observe::route_figures::{NO_ROUTE, RouteFigures, Served};

/// Values of a variable by which a request has not failed. A variable without a value is no failure
/// either.
const NO_FAILURE: [&str; 4] = ["", "-", "0", "false"];

/// Assigns a request to a route of the stage's trial, before a side serves it.
#[cold]
pub(crate) fn attribute_request(
    stage: &CompiledStage,
    head: &Head,
    path: &str,
    outcome: &mut Outcome,
) {
    if stage.trial().is_none() || stage.base.routes.is_some() {
        return;
    }
    let verb = verb(stage, head);
    let matches = [Side::Base, Side::Canary].map(|side| stage.deployed(side).matching(path, verb));
    outcome.context_mut().compared = attribute(stage, matches).map(Rc::new);
}

/// The method by which a request is routed. REST APIs let a header override it.
pub(crate) fn verb<'a>(stage: &CompiledStage, head: &'a Head) -> &'a str {
    let replaced = head.headers.last_text(Known::MethodOverride);
    let is_valid = |verb: &&str| Method::from_bytes(verb.as_bytes()).is_ok();
    replaced
        .filter(|verb| stage.base.http.is_none() && is_valid(verb))
        .unwrap_or(head.method.as_str())
}

/// Assigns a WebSocket message with this route key to a route of the stage's trial.
#[inline]
pub(crate) fn of_message(context: &Context, key: Option<&str>) -> Option<Rc<Compared>> {
    let stage = context.stage().filter(|stage| stage.trial().is_some())?;
    let matching = |side| Some(&*stage.deployed(side).routes.as_ref()?.of_message(key)?.method);
    attribute(stage, [Side::Base, Side::Canary].map(matching)).map(Rc::new)
}

/// Assigns the start or the end of a WebSocket connection. Both succeed without a route.
fn of_connection(context: &Context) -> Option<Compared> {
    let (stage, method) = context.stage().zip(context.method())?;
    let matching = |side| stage.deployed(side).declared(&method.resource_path, method.verb);
    Some(Compared { is_lost: false, ..attribute(stage, [Side::Base, Side::Canary].map(matching))? })
}

/// Chooses the route by the base's match, so that a request that the canary routes elsewhere, or
/// not at all, still counts against the route that its caller expects.
fn attribute(stage: &CompiledStage, matches: [Option<&CompiledMethod>; 2]) -> Option<Compared> {
    let ([base, canary], other) = (matches, stage.deployed(Side::Canary));
    let name = |method: &CompiledMethod| match &method.route {
        Some(route) => route.key.clone(),
        None if other.routes.is_some() => method.resource_path.clone(),
        None => format!("{} {}", method.verb, method.resource_path),
    };
    let slot = match (base, canary) {
        (Some(base), _) => base.number,
        (None, canary) => stage.base.size + canary.map_or(other.size, |canary| canary.number),
    };
    let route = stage.trial()?.route(slot, || {
        let is_gone = base.is_some_and(|it| other.declared(&it.resource_path, it.verb).is_none());
        let figures = RouteFigures {
            is_new: base.is_none() && canary.is_some(),
            falls_to: canary.filter(|_| is_gone).map(name),
            ..RouteFigures::default()
        };
        (base.or(canary).map_or_else(|| NO_ROUTE.to_owned(), name), figures)
    })?;
    Some(Compared {
        route: Arc::clone(route),
        is_lost: base.is_some() && canary.is_none(),
        is_routed_by_base: base.is_some(),
        mirror: Default::default(),
    })
}

/// Counts a request or an event. Those that are refused before their method is known count as well,
/// and belong to the side that would have served them. `status` is what they count as.
#[inline(always)]
pub(crate) fn record(outcome: &Outcome, ending: &Ending<'_>, status: StatusCode) {
    let context = outcome.context();
    if let Some(method) = context.method() {
        method.last_use.note(context.head().arrived);
    }
    let trial = context.stage().and_then(|stage| stage.trial());
    // A mirror step measures only the requests that it compares.
    if let Some((trial, side)) = trial.filter(|trial| trial.mirror.is_none()).zip(context.side()) {
        measure(outcome, ending, status, (trial, side));
    }
}

/// Counts a request that a side rejects because its endpoint is disabled or private. Such a request
/// is rejected before its context has a stage, so [`record`] does not see it.
#[cold]
pub(crate) fn record_closed(stage: &CompiledStage, side: Side, outcome: &Outcome) {
    let Some(trial) = stage.trial().filter(|trial| trial.mirror.is_none()) else { return };
    let status = StatusCode::FORBIDDEN.as_u16();
    trial.record(side, status, false, 0, outcome.elapsed());
    if let Some(compared) = &outcome.context().compared {
        let (mut figures, served) =
            (compared.route.figures.lock(), Served { status, ..Served::default() });
        match side {
            Side::Base => figures.base.record(served),
            Side::Canary => figures.canary.record(served),
        }
    }
}

#[inline(never)]
fn measure(
    outcome: &Outcome,
    ending: &Ending<'_>,
    status: StatusCode,
    (trial, side): (&CompiledTrial, Side),
) {
    let has_failed = |name: &String| {
        let value = access_log::value(outcome, ending, name);
        value.is_some_and(|value| !NO_FAILURE.contains(&&*value))
    };
    let counted = trial
        .failure_fields
        .iter()
        .enumerate()
        .fold(0, |bits, (at, name)| bits | u8::from(has_failed(name)) << at);
    let integration_failed = outcome.has_integration_failed(ending.refusal);
    trial.record(side, status.as_u16(), integration_failed, counted, outcome.elapsed());
    // A retry must not hide a canary whose backends fail.
    for _ in 0..outcome.retried {
        trial.record(side, StatusCode::BAD_GATEWAY.as_u16(), true, 0, outcome.elapsed());
    }
    let context = outcome.context();
    let connection = context.compared.is_none().then(|| of_connection(context)).flatten();
    let Some(compared) = context.compared.as_deref().or(connection.as_ref()) else { return };
    let is_lost = compared.is_lost && side == Side::Canary && ending.refusal.is_some();
    let served = Served { is_lost, integration_failed, counted, ..served(outcome, status) };
    let mut figures = compared.route.figures.lock();
    let figures = match side {
        Side::Base => &mut figures.base,
        Side::Canary => &mut figures.canary,
    };
    figures.record(served);
    for _ in 0..outcome.retried {
        let status = StatusCode::BAD_GATEWAY.as_u16();
        figures.record(Served { status, integration_failed: true, ..Served::default() });
    }
}

/// The status of a response, and its latency if that is comparable between the sides.
pub(crate) fn served(outcome: &Outcome, status: StatusCode) -> Served {
    let (context, status) = (outcome.context(), status.as_u16());
    // Each side caches authorizer results separately, and a small share misses its cache more
    // often.
    let authorizer = context.method().and_then(|method| method.authorizer.as_ref());
    let is_cached = authorizer.is_some_and(|authorizer| authorizer.cache.is_some());
    let waited = context.authorized().filter(|_| is_cached && !context.kind.is_websocket());
    let latency = outcome.elapsed().saturating_sub(waited.map(|it| it.latency).unwrap_or_default());
    let is_comparable = status < 400 && outcome.was_cached != Some(true);
    Served { status, latency: is_comparable.then_some(latency), ..Served::default() }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;
    use crate::execute::Owner;
    use crate::message::{Refusal, Request};
    use crate::stage::Side;
    use crate::stage::tests::{Stages, canary, head, stage, trial};
    use turnpike_http::Body;
    use turnpike_model::rest::{Canary, Stage, Trial};
    use turnpike_observe::per_thread::Local;
    use turnpike_observe::side_figures::SideFigures;

    #[test]
    fn requests_count_for_their_side_with_the_fields_that_say_they_failed() {
        let fields = ["$context.error.responseType", "$context.isCanaryRequest", "status", "none"];
        let trial = Trial { failure_fields: fields.map(str::to_owned).to_vec(), ..trial(1) };
        let canary = Canary { trial: Some(trial), ..canary(5.0) };
        let stage = Arc::new(Stages::new().compile(&Stage { canary: Some(canary), ..stage() }));
        let owner = Arc::new(Owner {
            account: String::new(),
            region: String::new(),
            private_networks: Vec::new(),
            nodes: None,
        });
        for (side, refusal, was_called) in [
            (Side::Base, None, true),
            (Side::Base, Some(Refusal::forbidden("no method was found")), false),
            (Side::Canary, Some(Refusal::timeout()), true),
        ] {
            let request = Request::new(head(1), Body::Empty);
            let mut outcome = Outcome::new(&Local::of(&owner), &request, Instant::now());
            outcome.context_mut().located(&Local::of(&stage), side, None);
            if was_called {
                outcome.integration_latency = Some(Duration::ZERO);
            }
            let status = refusal.as_ref().map_or(StatusCode::OK, |refusal| refusal.status);
            let ending = Ending { status, length: None, refusal: refusal.as_ref() };
            record(&outcome, &ending, status);
        }
        let measured = stage.trial().expect("a trial").read();
        let seen = |figures: SideFigures| {
            let SideFigures { requests, client_errors, server_errors, .. } = figures;
            let [response_type, is_canary, status, none, ..] = figures.counted;
            let errors = [client_errors, server_errors, figures.integration_errors];
            (requests, errors, [response_type, is_canary, status, none])
        };
        assert_eq!(seen(measured.base), (2, [1, 0, 0], [0, 0, 2, 0]));
        assert_eq!(seen(measured.canary), (1, [0, 1, 1], [1, 1, 1, 0]));
    }
}
