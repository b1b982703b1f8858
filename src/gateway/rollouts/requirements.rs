//! The positive evidence that a step needs. A canary that is merely not worse may have served nobody,
//! or may be failing together with the base.

use std::time::Duration;

use turnpike_observe::route_figures::{ByRoute, RouteFigures};
use turnpike_observe::served::Class;
use turnpike_observe::side_figures::{OpenRequests, SideFigures};

use crate::statistics::Criteria;

/// The number of failures, or of expected successes, from which a route needs a success.
const MIN_MISSES: u64 = 3;
/// Routes that mostly fail are an outage from this share of the requests, in percent, or if they are a
/// third of all routes. Otherwise, one long-broken route would block every rollout.
const OUTAGE: u64 = 10;
/// During an outage, this share of the canary's responses must be plain successes, in percent.
const CONVINCING: u64 = 90;

/// Says how many successful responses are missing.
pub(crate) fn missing_successes(
    criteria: &Criteria,
    canary: &SideFigures,
    needed: u64,
) -> Option<String> {
    let successes = criteria.successes(canary);
    (successes < needed).then(|| {
        let mut text = format!(
            "waiting for {needed} successful responses from the canary's integrations: {successes} so far"
        );
        if canary.requests > successes {
            text += &format!(", in {} requests", canary.requests);
        }
        text
    })
}

/// Waits for the requests that started before the step had its duration and its successes. `spare`
/// is the surplus of both.
pub(crate) fn open_requests(open: OpenRequests, spare: (Duration, u64)) -> Option<String> {
    (open.oldest > spare.0 || open.measured_since > spare.1).then(|| {
        format!(
            "waiting for the canary's requests to end: {} open, the oldest for {} s",
            open.count,
            open.oldest.as_secs()
        )
    })
}

/// During an outage, names a route on which the canary is not clearly working. Any canary is as good
/// as a failing base, and a working health check could supply all the successes. `routes` covers a
/// part of `step`, or all of it.
pub(crate) fn outage(criteria: &Criteria, routes: &ByRoute, step: &ByRoute) -> Option<String> {
    let is_down =
        |side: &SideFigures| side.failures() >= MIN_MISSES && 2 * side.failures() > side.admitted();
    let down =
        || routes.iter().filter(|(_, it)| is_down(&it.base.figures) || is_down(&it.canary.figures));
    let affected: u64 =
        down().filter_map(|(name, _)| step.get(name)).map(|it| it.canary.figures.admitted()).sum();
    let all: u64 = step.values().map(|it| it.canary.figures.admitted()).sum();
    let is_outage = 100 * affected >= OUTAGE * all || 3 * down().count() >= step.len();
    down().filter(|_| is_outage).find_map(|(name, route)| {
        let canary = &route.canary.figures;
        let successes = criteria.successes(canary);
        // Only a working base can show that these are the intended responses.
        let doubtful = canary.classes.sum(&[Class::Html, Class::Empty, Class::Unfinished, Class::Redirect]);
        let plain = successes.saturating_sub(doubtful);
        let is_convincing =
            plain > 0 && 100 * plain >= CONVINCING * (successes + canary.failures());
        (!is_convincing && canary.requests > 0).then(|| {
            format!(
                "waiting for {name} to recover: the base failed {} of {} requests, and the canary \
                 returned data for {plain} of {}; to continue anyway, run `turnpike canary promote`",
                route.base.figures.failures(),
                route.base.figures.requests,
                canary.requests
            )
        })
    })
}

/// Names a route on which the canary should have had a success by now. Among many rejected strangers,
/// the loss of all real callers hardly changes the 4xx rate.
pub(crate) fn route_without_success(criteria: &Criteria, routes: &ByRoute) -> Option<String> {
    criteria.max_client_error_rate?;
    let is_overdue = |RouteFigures { base, canary, .. }: &RouteFigures| {
        // One more request keeps a base with few of them from looking perfect.
        let rate = criteria.successes(&base.figures) as f64 / (base.figures.requests + 1) as f64;
        let mut misses = (rate * canary.figures.requests as f64) as u64;
        if base.figures.requests == 0 {
            // Callers cause most 4xx responses, so those weigh less.
            misses = canary.figures.failures()
                + canary.lost
                + canary.figures.admitted_client_errors() / MIN_MISSES;
        }
        criteria.successes(&canary.figures) == 0 && misses >= MIN_MISSES
    };
    let (name, route) = routes.iter().find(|(_, route)| is_overdue(route))?;
    Some(format!(
        "waiting for a successful response from the canary on {name}: none in {} requests",
        route.canary.figures.requests
    ))
}
